//! The body of a request: a content flows on while it is verified, a document is read whole.

use crate::{
    http::{ahead::read_ahead, body::Payload},
    objects::gateway::Gateway,
    s3::refusal::{Refusal, Result},
};
use bytes::Bytes;
use client::ChecksumAlgorithm;
use futures::{StreamExt, TryStreamExt, stream::BoxStream};
use http::{HeaderMap, header};
use md5::{Digest, Md5};
pub use s3::body::Sums;
use s3::{
    Code,
    body::{Decoder, Ended},
    operation::Operation,
    signature::Framing,
};
use std::{ops::Deref, sync::Arc, time::Duration};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};

/// From this size on, one task computes the SHA-256 of a signed content while another encodes it.
const OVERLAPPED_BYTES: u64 = 2 << 20;

/// A document up to this size takes nothing of the gateway's budget, so that large ones never hold it
/// up. It is smaller than the buffer of its connection.
const SMALL_DOCUMENT_BYTES: usize = 64 * 1024;

/// A slow sender keeps its share of the budget no longer than this.
const DOCUMENT_TIME: Duration = Duration::from_secs(120);

/// Bytes as they come.
pub type Frames = BoxStream<'static, s3::Result<Bytes>>;

/// The body of a request. It can be read once.
pub struct Body {
    payload: Payload,
    framing: Framing,
    budget: Arc<Semaphore>,
}

/// A content on its way in.
pub struct Incoming {
    /// Its announced length.
    pub length: Option<u64>,
    /// Its decoded bytes. They are not verified until `check` says so.
    pub frames: Frames,
    /// The verdict, once `frames` has ended.
    pub check: Check,
}

/// The verdict on a content.
pub struct Check(oneshot::Receiver<Ended>);

/// A verified document, with its share of the budget.
#[derive(Default)]
pub struct Document {
    bytes: Vec<u8>,
    share: Option<OwnedSemaphorePermit>,
}

impl Body {
    /// The body of a request whose head has announced this framing.
    pub fn new(gateway: &Gateway, payload: Payload, framing: Framing) -> Self {
        Self { payload, framing, budget: gateway.outsider_budget.clone() }
    }

    /// Moves the body from the outsiders' budget to that for callers of the bucket's account.
    pub fn trust(&mut self, gateway: &Gateway) {
        self.budget = gateway.document_budget.clone();
    }

    /// The bytes as they are sent, neither decoded nor verified.
    pub fn raw(&mut self) -> Frames {
        self.payload.frames().map_err(|error| Refusal::from(error).0).boxed()
    }

    /// The body as a content of at most `most` bytes. The checksum to `keep` is by default the
    /// client's. Nothing is read, and no `100 Continue` sent, until the frames are asked for.
    pub fn stream(
        &mut self,
        headers: &HeaderMap,
        most: u64,
        keep: Option<ChecksumAlgorithm>,
    ) -> Result<Incoming> {
        if !headers.contains_key(header::CONTENT_LENGTH)
            && !headers.contains_key(header::TRANSFER_ENCODING)
        {
            let message = "You must provide the Content-Length HTTP header.";
            return Err(Code::MissingContentLength.because(message).into());
        }
        let decoder = Decoder::of_content(self.framing.clone(), headers, 0..=most, keep)?;
        let mut incoming = Incoming::new(self.raw(), decoder);
        let signed =
            matches!(self.framing, Framing::Hashed(_) | Framing::Chunks { chain: Some(_), .. });
        if signed && incoming.length.is_some_and(|length| length >= OVERLAPPED_BYTES) {
            incoming.frames = read_ahead(incoming.frames);
        }
        Ok(incoming)
    }

    /// The whole body of an operation, verified. A large one waits for room in the budget.
    pub async fn collect(&mut self, headers: &HeaderMap, operation: Operation) -> Result<Document> {
        let decoder = Decoder::of_document(self.framing.clone(), headers, operation)?;
        let Incoming { length, frames, check } = Incoming::new(self.raw(), decoder);
        let most = u32::try_from(length.unwrap_or(operation.most_bytes())).unwrap_or(u32::MAX);
        let late = |_| Code::RequestTimeout.because("The body was not read in time. Try again.");
        let read = Document::read(frames, most, &self.budget);
        let document = tokio::time::timeout(DOCUMENT_TIME, read).await.map_err(late)??;
        check.ended()?.finish(|| Md5::digest(&*document).into())?;
        Ok(document)
    }
}

impl Incoming {
    /// The content that `decoder` makes of `raw`.
    pub fn new(raw: Frames, decoder: Decoder) -> Self {
        let length = decoder.length();
        let (verdict, check) = oneshot::channel();
        let decoding = Box::new(Decoding { raw, input: Bytes::new(), decoder, verdict });
        let frames = futures::stream::try_unfold(decoding, Decoding::step).fuse().boxed();
        Self { length, frames, check: Check(check) }
    }
}

struct Decoding {
    raw: Frames,
    /// The rest of the latest frame.
    input: Bytes,
    decoder: Decoder,
    verdict: oneshot::Sender<Ended>,
}

impl Decoding {
    async fn step(mut self: Box<Self>) -> s3::Result<Option<(Bytes, Box<Self>)>> {
        loop {
            if let Some(data) = self.decoder.decode(&mut self.input)? {
                return Ok(Some((data, self)));
            }
            let Some(input) = self.raw.try_next().await? else { break };
            self.input = input;
        }
        // Without a receiver nothing is stored.
        let _ = self.verdict.send(self.decoder.end()?);
        Ok(None)
    }
}

impl Check {
    /// The checksums of the content, if it has ended and, with this MD5, is all that was announced.
    pub fn finish(self, md5: [u8; 16]) -> s3::Result<Sums> {
        self.ended()?.finish(|| md5)
    }

    fn ended(mut self) -> s3::Result<Ended> {
        self.0.try_recv().map_err(|_| Code::IncompleteBody.because("The body has not ended."))
    }
}

impl Document {
    /// Takes the share for `most` bytes at once: readers that each held a part could wait for ever.
    async fn read(mut frames: Frames, most: u32, budget: &Arc<Semaphore>) -> s3::Result<Self> {
        let mut document = Self::default();
        while let Some(data) = frames.try_next().await? {
            if document.share.is_none() && document.len() + data.len() > SMALL_DOCUMENT_BYTES {
                document.share = budget.clone().acquire_many_owned(most).await.ok();
                document.bytes.reserve_exact(most as usize - document.bytes.len());
            }
            document.bytes.extend_from_slice(&data);
        }
        Ok(document)
    }
}

impl Deref for Document {
    type Target = [u8];
    fn deref(&self) -> &[u8] {
        &self.bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    #[test]
    fn only_large_documents_wait_for_the_budget() {
        let budget = Arc::new(Semaphore::new(100_000));
        let read = |bytes: u32| {
            let frames = futures::stream::iter([Ok(Bytes::from(vec![0; bytes as usize]))]);
            Document::read(frames.boxed(), bytes, &budget).now_or_never()
        };
        let first = read(100_000).unwrap();
        assert!(read(70_000).is_none());
        assert!(read(60_000).is_some());
        drop(first);
        assert!(read(70_000).is_some());
    }
}
