//! Request bodies. Object data is verified while it streams; other bodies, such as XML, are buffered.

use crate::{
    http::{body::RequestPayload, read_ahead::read_ahead},
    objects::{gateway::Gateway, shared::reservation::UNRESERVED_BYTES},
    s3::error::{Result, S3Error},
};
use bytes::Bytes;
use client::{ChecksumAlgorithm, Sha256Slot};
use futures::{StreamExt, TryStreamExt, stream::BoxStream};
use http::{HeaderMap, header};
use md5::{Digest, Md5};
pub use s3::body::BodyChecksums;
use s3::{
    Code,
    body::{BodyDecoder, FinishedBody, SignedHash},
    operation::Operation,
    signature::BodyFraming,
    xml::XmlElement,
};
use std::time::Duration;
use tokio::sync::oneshot;

/// From this size on, one task computes the SHA-256 of signed data while another encodes it, unless the processor has
/// instructions for that hash.
const READ_AHEAD_FROM_BYTES: u64 = 2 << 20;

/// Timeout for reading a buffered body, so that a slow client cannot hold its memory.
const BUFFER_TIMEOUT: Duration = Duration::from_secs(120);

/// A stream of body bytes.
pub type Frames = BoxStream<'static, s3::Result<Bytes>>;

/// The memory that a request needs if its body has this length.
pub type MemoryForLength<'a> = &'a (dyn Fn(u64) -> u64 + Sync);

/// The body of a request. It can be read once.
pub struct S3RequestBody {
    payload: RequestPayload,
    framing: BodyFraming,
    gateway: Gateway,
}

/// Incoming object data.
pub struct IncomingData {
    /// The declared length.
    pub length: Option<u64>,
    /// The decoded bytes. They are unverified until `check` succeeds.
    pub frames: Frames,
    /// The verification result, available once `frames` has ended.
    pub check: PendingVerification,
}

/// The pending verification result of a body.
pub struct PendingVerification {
    body: oneshot::Receiver<FinishedBody>,
    /// Set if the upload computes the SHA-256 together with the MD5.
    sha256: Option<(SignedHash, Sha256Slot)>,
}

impl S3RequestBody {
    /// Wraps a request's body with the framing that its headers declare.
    pub fn new(gateway: &Gateway, payload: RequestPayload, framing: BodyFraming) -> Self {
        Self { payload, framing, gateway: gateway.clone() }
    }

    /// The raw bytes, neither decoded nor verified.
    pub fn raw(&mut self) -> Frames {
        self.payload.frames().map_err(|error| S3Error::from(error).0).boxed()
    }

    /// Streams the body as object data of at most `max` bytes. `stored_algorithm` is the algorithm of the checksum to
    /// store, by default the client's. Nothing is read, and no `100 Continue` sent, until the frames are polled.
    pub fn stream(
        &mut self,
        headers: &HeaderMap,
        max: u64,
        stored_algorithm: Option<ChecksumAlgorithm>,
    ) -> Result<IncomingData> {
        if !headers.contains_key(header::CONTENT_LENGTH)
            && !headers.contains_key(header::TRANSFER_ENCODING)
        {
            let message = "You must provide the Content-Length HTTP header.";
            return Err(Code::MissingContentLength.because(message).into());
        }
        let mut decoder =
            BodyDecoder::for_object(self.framing.clone(), headers, 0..=max, stored_algorithm)?;
        let length = decoder.length().unwrap_or(0);
        // The library computes the SHA-256 only of data that it writes as chunks.
        if length > model::MAX_SMALL_BYTES
            && let Some(slot) = Sha256Slot::new()
            && let Some(signed) = decoder.take_signed_hash()
        {
            let mut incoming = IncomingData::new(self.raw(), decoder);
            incoming.check.sha256 = Some((signed, slot));
            return Ok(incoming);
        }
        let mut incoming = IncomingData::new(self.raw(), decoder);
        let signed = matches!(
            self.framing,
            BodyFraming::Hashed(_) | BodyFraming::Chunks { chain: Some(_), .. }
        );
        if signed && length >= READ_AHEAD_FROM_BYTES && Sha256Slot::new().is_none() {
            incoming.frames = read_ahead(incoming.frames);
        }
        Ok(incoming)
    }

    /// Buffers and verifies the body of an operation. It reserves the memory of the parsed document.
    pub async fn collect(&mut self, headers: &HeaderMap, operation: Operation) -> Result<Vec<u8>> {
        self.collect_for(headers, operation, &|_| 0).await
    }

    /// Like [`Self::collect`], and also reserves `work_bytes`, which gets the length of the body.
    pub async fn collect_for(
        &mut self,
        headers: &HeaderMap,
        operation: Operation,
        work_bytes: MemoryForLength<'_>,
    ) -> Result<Vec<u8>> {
        let decoder = BodyDecoder::for_xml_or_json(self.framing.clone(), headers, operation)?;
        let IncomingData { length, frames, check } = IncomingData::new(self.raw(), decoder);
        let max = operation.max_body_bytes();
        let timed_out =
            |_| Code::RequestTimeout.because("Timed out reading the request body. Try again.");
        let elements = operation.max_body_elements();
        let memory = |length| XmlElement::memory_bytes(length, elements) + work_bytes(length);
        if let Some(length) = length {
            self.gateway.reserve(None, memory(length.min(max))).await?;
        }
        let read = buffer_body(&self.gateway, frames, length.unwrap_or(max).min(max), &memory);
        let document = tokio::time::timeout(BUFFER_TIMEOUT, read).await.map_err(timed_out)??;
        check.into_finished_body()?.finish(|| Md5::digest(&document).into())?;
        Ok(document)
    }
}

impl IncomingData {
    /// Decodes `raw` with `decoder`.
    pub fn new(raw: Frames, decoder: BodyDecoder) -> Self {
        let length = decoder.length();
        let (verdict, check) = oneshot::channel();
        let decoding = Box::new(DecodingStream { raw, input: Bytes::new(), decoder, verdict });
        let frames = futures::stream::try_unfold(decoding, DecodingStream::step).fuse().boxed();
        Self { length, frames, check: PendingVerification { body: check, sha256: None } }
    }
}

struct DecodingStream {
    raw: Frames,
    /// The rest of the latest frame.
    input: Bytes,
    decoder: BodyDecoder,
    verdict: oneshot::Sender<FinishedBody>,
}

impl DecodingStream {
    async fn step(mut self: Box<Self>) -> s3::Result<Option<(Bytes, Box<Self>)>> {
        loop {
            if let Some(data) = self.decoder.decode(&mut self.input)? {
                return Ok(Some((data, self)));
            }
            let Some(input) = self.raw.try_next().await? else { break };
            self.input = input;
        }
        // If the receiver is gone, nothing is stored anyway.
        let _ = self.verdict.send(self.decoder.end()?);
        Ok(None)
    }
}

impl PendingVerification {
    /// The slot that the upload's source must have.
    pub fn sha256_slot(&self) -> Sha256Slot {
        self.sha256.as_ref().map(|(_, slot)| slot.clone()).unwrap_or_default()
    }

    /// Returns the checksums if the body is complete and, given this MD5, matches the request's headers.
    pub fn finish(self, md5: [u8; 16]) -> s3::Result<BodyChecksums> {
        self.into_finished_body()?.finish(|| md5)
    }

    fn into_finished_body(mut self) -> s3::Result<FinishedBody> {
        let incomplete = || Code::IncompleteBody.because("The request body is incomplete.");
        let body = self.body.try_recv().map_err(|_| incomplete())?;
        if let Some((signed, slot)) = self.sha256 {
            signed.check(&slot.get().ok_or_else(incomplete)?)?;
        }
        Ok(body)
    }
}

/// Buffers a body of at most `max` bytes. Memory is reserved in one step: readers that each held a partial reservation
/// could deadlock.
async fn buffer_body(
    gateway: &Gateway,
    mut frames: Frames,
    max: u64,
    memory: MemoryForLength<'_>,
) -> Result<Vec<u8>> {
    let (mut document, mut is_reserved) = (Vec::new(), false);
    while let Some(data) = frames.try_next().await? {
        if !is_reserved && memory((document.len() + data.len()) as u64) > UNRESERVED_BYTES {
            gateway.reserve(None, memory(max)).await?;
            is_reserved = true;
        }
        document.extend_from_slice(&data);
    }
    Ok(document)
}
