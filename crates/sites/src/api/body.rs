//! Reads a request's message, and verifies the data that follows it.

use super::error::Result;
use bytes::Bytes;
use client::{AccountName, Source, requests::Uploaded, types::Encryption};
use futures::{StreamExt, TryStreamExt, stream};
use gateway::{
    Gateway,
    s3::{body::Frames, error::S3Error},
};
use model::Hash;
use parking_lot::Mutex;
use replication::{
    Cipher,
    wire::{self, Request},
};
use s3::Code;
use std::{
    sync::{Arc, OnceLock},
    time::Duration,
};

/// Timeout for reading a message, so that a slow client cannot hold its memory.
const MESSAGE_TIMEOUT: Duration = Duration::from_secs(300);

/// The memory for each byte of a message: the frame, the decoded message, and the commands made from it.
const MEMORY_FACTOR: u64 = 4;

/// The unread rest of a request's body.
pub struct BodyReader {
    frames: Frames,
    /// The rest of the latest frame.
    input: Bytes,
}

impl BodyReader {
    /// Starts to read a body.
    pub fn new(frames: Frames) -> Self {
        Self { frames, input: Bytes::new() }
    }

    /// Reads the message, and reserves its memory.
    pub async fn message(&mut self, gateway: &Gateway, account: &AccountName) -> Result<Request> {
        let length = wire::rest_length(&self.exactly(wire::PREFIX_BYTES).await.map_err(S3Error)?)?;
        gateway.reserve(Some(account), length as u64 * MEMORY_FACTOR).await?;
        let rest = tokio::time::timeout(MESSAGE_TIMEOUT, self.exactly(length)).await;
        let rest = rest.unwrap_or_else(|_| {
            Err(Code::RequestTimeout.because("Timed out reading the message."))
        });
        Ok(wire::decode_rest(&rest.map_err(S3Error)?)?)
    }

    /// Streams `length` bytes of data, which their hash follows.
    pub fn data(self, length: u64) -> IncomingBytes {
        let sent = Arc::new(OnceLock::new());
        let step = |(mut body, left, sent): (Self, u64, Arc<OnceLock<Hash>>)| async move {
            if left > 0 {
                let bytes = body.up_to(left).await?;
                let left = left - bytes.len() as u64;
                return Ok(Some((bytes, (body, left, sent))));
            }
            let trailer = body.exactly(Hash::LEN).await?;
            body.end().await?;
            sent.get_or_init(|| Hash(std::array::from_fn(|index| trailer[index])));
            Ok::<_, s3::Error>(None)
        };
        let source = Source::stream(stream::try_unfold((self, length, sent.clone()), step).fuse());
        IncomingBytes { source: source.sized(length), sent: Some(sent) }
    }

    /// Checks that nothing follows.
    pub async fn end(&mut self) -> s3::Result<()> {
        match self.has_input().await? {
            true => {
                Err(Code::UnexpectedContent.because("The body is longer than its message says."))
            }
            false => Ok(()),
        }
    }

    async fn has_input(&mut self) -> s3::Result<bool> {
        while self.input.is_empty() {
            let Some(frame) = self.frames.try_next().await? else { return Ok(false) };
            self.input = frame;
        }
        Ok(true)
    }

    async fn up_to(&mut self, max: u64) -> s3::Result<Bytes> {
        if !self.has_input().await? {
            return Err(Code::IncompleteBody.because("The body is shorter than its message says."));
        }
        Ok(self.input.split_to(max.min(self.input.len() as u64) as usize))
    }

    async fn exactly(&mut self, length: usize) -> s3::Result<Vec<u8>> {
        let mut bytes = Vec::with_capacity(length);
        while bytes.len() < length {
            let more = self.up_to((length - bytes.len()) as u64).await?;
            bytes.extend_from_slice(&more);
        }
        Ok(bytes)
    }
}

/// The unverified data of a version or a part.
pub struct IncomingBytes {
    source: Source,
    /// The hash in the trailer, once that is read. Data inside a message has none, because the frame's hash covers it.
    sent: Option<Arc<OnceLock<Hash>>>,
}

impl IncomingBytes {
    /// Data inside a message, which must have `length` bytes.
    pub fn inline(bytes: Bytes, length: u64) -> Self {
        Self { source: Source::from(bytes).sized(length), sent: None }
    }

    /// Plaintext with an expected MD5. `encrypts` says whether the library will encrypt it.
    pub fn imported(self, md5: Option<[u8; 16]>, encrypts: bool) -> (Source, DataCheck) {
        let needs_own_hash = encrypts && self.sent.is_some();
        self.checked(None, md5, needs_own_hash.then(Bytes::new))
    }

    /// A source's stored bytes with their expected hash. The replica's `sealed` key replaces the source's in the
    /// header, so that `cairn recovery claim` can open the data.
    pub fn stored(self, hash: Option<Hash>, sealed: Option<&Encryption>) -> (Source, DataCheck) {
        let sealed = sealed.filter(|sealed| Cipher::of(sealed) == Cipher::MANAGED);
        self.checked(hash, None, sealed.map(|sealed| Bytes::copy_from_slice(&sealed.key.0)))
    }

    /// With `new_start`, hashes the bytes as they arrive, and then overwrites the first ones.
    fn checked(
        self,
        hash: Option<Hash>,
        md5: Option<[u8; 16]>,
        new_start: Option<Bytes>,
    ) -> (Source, DataCheck) {
        let mut check = DataCheck { sent: self.sent, hash, md5, received: None };
        let Some(mut new_start) = new_start else { return (self.source, check) };
        let hasher = check.received.get_or_insert_default().clone();
        let source = self.source.changed(move |bytes| {
            hasher.lock().update(bytes);
            let count = new_start.len().min(bytes.len());
            bytes[..count].copy_from_slice(&new_start.split_to(count));
        });
        (source, check)
    }
}

/// The verification between the last byte and the commit.
pub struct DataCheck {
    sent: Option<Arc<OnceLock<Hash>>>,
    hash: Option<Hash>,
    md5: Option<[u8; 16]>,
    /// Set if the stored bytes differ from the received ones, so that the library's hash is of no use.
    received: Option<Arc<Mutex<blake3::Hasher>>>,
}

impl DataCheck {
    /// Rejects data that lacks one of its expected hashes.
    pub fn verify(self, uploaded: &Uploaded) -> std::result::Result<(), client::Error> {
        let compare = |algorithm, expected: &[u8], actual: &[u8]| match expected == actual {
            true => Ok(()),
            false => Err(client::Error::EtagMismatch {
                algorithm,
                expected: hex::encode(expected),
                actual: hex::encode(actual),
            }),
        };
        let received =
            self.received.map_or(uploaded.hash, |hasher| Hash(hasher.lock().finalize().into()));
        let sent = self.sent.map(|sent| sent.get().copied().unwrap_or(Hash([0; Hash::LEN])));
        for expected in sent.into_iter().chain(self.hash) {
            compare("BLAKE3", &expected.0, &received.0)?;
        }
        self.md5.map_or(Ok(()), |md5| compare("MD5", &md5, &uploaded.md5.unwrap_or_default()))
    }
}
