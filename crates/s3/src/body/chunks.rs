//! The encoding `aws-chunked`, decoded by a state machine that buffers no object data.
//!
//! ```text
//! SIZE[;chunk-signature=HEX] CRLF DATA CRLF     for each chunk
//! 0[;chunk-signature=HEX] CRLF
//! [NAME:VALUE CRLF [x-amz-trailer-signature:HEX CRLF]] CRLF
//! ```

use crate::{Code, Error, Result, signature::SignatureChain};
use bytes::{Buf, Bytes};
use ring::digest::{Context, SHA256};

const MAX_LINE_BYTES: usize = 1024;
const MAX_TRAILER_BYTES: usize = 16 * 1024;

/// A trailer's name in lowercase, and its value.
pub type Trailer = (String, String);

#[derive(Clone, Copy, PartialEq, Eq)]
enum DecoderState {
    Size,
    Data { left: u64 },
    DataEnd,
    Trailers,
}

/// The decoder of an `aws-chunked` body.
pub struct ChunkDecoder {
    state: DecoderState,
    /// Buffers the incomplete line. After the last chunk, buffers the rest of the body.
    text: Vec<u8>,
    chain: Option<Box<SignatureChain>>,
    /// The current chunk's signature, and the hash of its data so far.
    signature: String,
    sha256: Box<Context>,
}

fn malformed(rule: &str) -> Error {
    Code::IncompleteBody.because(format!("The body is not valid aws-chunked: {rule}."))
}

/// The error for trailers that break `rule`.
pub fn bad_trailer(rule: &str) -> Error {
    Code::MalformedTrailerError.because(format!("The body's trailer is malformed: {rule}."))
}

impl ChunkDecoder {
    /// With a `chain`, every chunk and the trailer must be signed.
    pub fn new(chain: Option<Box<SignatureChain>>) -> Self {
        Self {
            state: DecoderState::Size,
            text: Vec::new(),
            chain,
            signature: String::new(),
            sha256: Box::new(Context::new(&SHA256)),
        }
    }

    /// Splits the next decoded data off `input`, without copying. `None` once `input` is consumed.
    pub fn decode(&mut self, input: &mut Bytes) -> Result<Option<Bytes>> {
        while !input.is_empty() {
            match self.state {
                DecoderState::Data { left } => return Ok(Some(self.split_off_data(input, left))),
                DecoderState::Size | DecoderState::DataEnd => self.read_line(input)?,
                DecoderState::Trailers if self.text.len() + input.len() > MAX_TRAILER_BYTES => {
                    return Err(bad_trailer("it can have at most 16 KiB"));
                }
                DecoderState::Trailers => self.text.extend_from_slice(&std::mem::take(input)),
            }
        }
        Ok(None)
    }

    fn split_off_data(&mut self, input: &mut Bytes, left: u64) -> Bytes {
        let data = input.split_to(left.min(input.len() as u64) as usize);
        if self.chain.is_some() {
            self.sha256.update(&data);
        }
        self.state = match left - data.len() as u64 {
            0 => DecoderState::DataEnd,
            left => DecoderState::Data { left },
        };
        data
    }

    fn read_line(&mut self, input: &mut Bytes) -> Result<()> {
        let end = input.iter().position(|byte| *byte == b'\n');
        let taken = end.map_or(input.len(), |end| end + 1);
        if self.text.len() + taken > MAX_LINE_BYTES {
            return Err(malformed("a chunk's size line can have at most 1 KiB"));
        }
        self.text.extend_from_slice(&input[..taken]);
        input.advance(taken);
        if end.is_none() {
            return Ok(());
        }
        self.state = match self.state {
            DecoderState::DataEnd if self.text == b"\r\n" => DecoderState::Size,
            DecoderState::DataEnd => return Err(malformed("a chunk's data must match its size")),
            _ => self.begin_chunk()?,
        };
        self.text.clear();
        match (&mut self.chain, self.state) {
            (Some(chain), DecoderState::Size | DecoderState::Trailers) => {
                let sha256 = std::mem::replace(&mut *self.sha256, Context::new(&SHA256)).finish();
                chain.verify_chunk(sha256.as_ref(), &self.signature)
            }
            _ => Ok(()),
        }
    }

    fn begin_chunk(&mut self) -> Result<DecoderState> {
        let line = str::from_utf8(&self.text).ok().and_then(|line| line.strip_suffix("\r\n"));
        let line = line.unwrap_or_default();
        let (size, signature) = match self.chain {
            Some(_) => (line.split_once(";chunk-signature="))
                .ok_or_else(|| malformed("each chunk must have a signature"))?,
            None => (line, ""),
        };
        signature.clone_into(&mut self.signature);
        match u64::from_str_radix(size, 16).ok().filter(|_| !size.starts_with('+')) {
            Some(0) => Ok(DecoderState::Trailers),
            Some(left) => Ok(DecoderState::Data { left }),
            None => Err(malformed("a chunk must begin with its size in hexadecimal")),
        }
    }

    /// Finishes the body, and returns its verified trailer.
    pub fn end(self) -> Result<Option<Trailer>> {
        if self.state != DecoderState::Trailers || !self.text.ends_with(b"\r\n") {
            return Err(malformed("it must end with an empty chunk and an empty line"));
        }
        let text = str::from_utf8(&self.text).map_err(|_| bad_trailer("it must be text"))?;
        let (mut trailer, mut signature) = (None, None);
        // MinIO's clients end a trailer with a line feed, and send an empty line before its signature.
        for line in text.lines().filter(|line| !line.is_empty()) {
            let (name, value) =
                line.split_once(':').ok_or_else(|| bad_trailer("it needs a colon"))?;
            let (name, value) = (name.to_ascii_lowercase(), value.trim());
            let repeated = match name == "x-amz-trailer-signature" && self.chain.is_some() {
                true => signature.replace(value).is_some(),
                false => trailer.replace((name, value.to_owned())).is_some(),
            };
            if repeated {
                return Err(bad_trailer("there can be only one"));
            }
        }
        if let Some(mut chain) = self.chain.filter(|_| trailer.is_some() || signature.is_some()) {
            let signature = signature.ok_or_else(|| bad_trailer("it must be signed"))?;
            let line = trailer.as_ref().map(|(name, value)| format!("{name}:{value}\n"));
            chain.verify_trailer(&line.unwrap_or_default(), signature)?;
        }
        Ok(trailer)
    }
}
