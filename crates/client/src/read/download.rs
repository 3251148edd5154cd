//! The stream that delivers an object's data to the caller.

use crate::{
    Error,
    memory::MemoryPermit,
    read::{damage::Damages, locate::LocatedRevision},
    timings::StageTimer,
};
use boxed::boxed;
use bytes::{Bytes, BytesMut};
use futures::{Stream, StreamExt, future::BoxFuture, stream::BoxStream};
use model::Object;
use parking_lot::Mutex;
use std::{
    fmt, io,
    ops::Range,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};
use tokio::{
    io::{AsyncRead, AsyncWrite, AsyncWriteExt},
    sync::mpsc,
};
use tokio_util::task::AbortOnDropHandle;

/// A message from the reader task: the data of a stripe or two, the end of the stream, or an error.
pub(crate) enum ReaderMessage {
    Bytes(Vec<Bytes>, MemoryPermit),
    End,
    Failed(Error),
}

/// The origin of a download's bytes.
enum DownloadFeed {
    /// A task reads ahead.
    Task {
        object: Box<Object>,
        messages: mpsc::Receiver<ReaderMessage>,
        _task: AbortOnDropHandle<()>,
    },
    /// A small object is read whole when the stream is first polled. The mutex is never locked: it only keeps the
    /// download `Sync`.
    Small { located: Arc<LocatedRevision>, data: Mutex<BoxFuture<'static, Result<Bytes, Error>>> },
    /// Another download is decrypted.
    Stream { object: Arc<Object>, data: Mutex<BoxStream<'static, Result<Bytes, Error>>> },
}

/// An object's data as a stream of bytes, with the object's metadata.
///
/// The stream yields exactly the requested bytes or an error. A whole object is verified against its hash
/// before the stream finishes, unless its encryption authenticates every byte. Dropping the stream cancels the read.
pub struct Download {
    feed: DownloadFeed,
    ranges: Vec<Range<u64>>,
    damages: Damages,
    /// The next buffers and their memory permit, which is released when the caller polls for more.
    current: (std::vec::IntoIter<Bytes>, Option<MemoryPermit>),
    finished: bool,
    timer: StageTimer,
}

impl fmt::Debug for Download {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Download")
            .field("object", &self.object().entry.name)
            .field("ranges", &self.ranges)
            .finish_non_exhaustive()
    }
}

impl Download {
    pub(crate) fn new(
        object: Object,
        ranges: Vec<Range<u64>>,
        damages: Damages,
        messages: mpsc::Receiver<ReaderMessage>,
        task: AbortOnDropHandle<()>,
    ) -> Self {
        Self::with_feed(
            DownloadFeed::Task { object: Box::new(object), messages, _task: task },
            ranges,
            damages,
        )
    }

    /// Creates a download of ranges of a small object. The future `data` yields all of the object's data, verified.
    pub(crate) fn from_small(
        located: Arc<LocatedRevision>,
        ranges: Vec<Range<u64>>,
        damages: Damages,
        data: BoxFuture<'static, Result<Bytes, Error>>,
    ) -> Self {
        Self::with_feed(DownloadFeed::Small { located, data: Mutex::new(data) }, ranges, damages)
    }

    /// Creates a download whose ranges come from a stream.
    pub(crate) fn from_stream(
        object: Arc<Object>,
        ranges: Vec<Range<u64>>,
        damages: Damages,
        data: BoxStream<'static, Result<Bytes, Error>>,
    ) -> Self {
        Self::with_feed(DownloadFeed::Stream { object, data: Mutex::new(data) }, ranges, damages)
    }

    fn with_feed(feed: DownloadFeed, ranges: Vec<Range<u64>>, damages: Damages) -> Self {
        let current = (Vec::new().into_iter(), None);
        let timer = StageTimer::start(None);
        Self { feed, ranges, damages, current, finished: false, timer }
    }

    /// Makes the download record the times to the first and the last byte.
    pub(crate) fn with_timer(self, timer: StageTimer) -> Self {
        Self { timer, ..self }
    }

    /// The object's metadata; the same as [`OpenObject::object`](crate::OpenObject::object).
    pub fn object(&self) -> &Object {
        match &self.feed {
            DownloadFeed::Task { object, .. } => object,
            DownloadFeed::Small { located, .. } => &located.object,
            DownloadFeed::Stream { object, .. } => object,
        }
    }

    /// The ranges that the stream yields, in request order and clipped to the object's size. Without requested
    /// ranges, one range covers the whole object.
    pub fn ranges(&self) -> &[Range<u64>] {
        &self.ranges
    }

    /// Total length of the stream in bytes.
    pub fn length(&self) -> u64 {
        self.ranges.iter().map(|r| r.end - r.start).sum()
    }

    /// The damaged chunks found so far. The list grows while the stream is read.
    pub fn damages(&self) -> Damages {
        self.damages.clone()
    }

    /// Collects all data in memory.
    ///
    /// # Errors
    /// Any read error.
    #[boxed]
    pub async fn bytes(mut self) -> Result<Bytes, Error> {
        let mut data = BytesMut::new();
        while let Some(bytes) = self.next().await.transpose()? {
            if data.is_empty() && bytes.len() as u64 == self.length() {
                // All data arrived in one buffer, but poll to the end, where errors are reported.
                return match self.next().await.transpose()? {
                    None => Ok(bytes),
                    Some(_) => {
                        Err(Error::internal("the download returned more bytes than its length"))
                    }
                };
            }
            data.extend_from_slice(&bytes);
        }
        Ok(data.freeze())
    }

    /// Writes all data to a destination and flushes it. Returns the number of bytes.
    ///
    /// # Errors
    /// Any read error; [`Error::Destination`] if writing fails.
    pub async fn write_to(
        mut self,
        destination: &mut (impl AsyncWrite + Unpin),
    ) -> Result<u64, Error> {
        let mut written = 0;
        while let Some(mut bytes) = self.next().await.transpose()? {
            written += bytes.len() as u64;
            destination.write_all_buf(&mut bytes).await.map_err(Error::Destination)?;
        }
        destination.flush().await.map_err(Error::Destination)?;
        Ok(written)
    }

    /// Converts the stream into an `AsyncRead`. Read errors are wrapped in an `io::Error` of the kind `Other`.
    /// [`OpenObject::reader`](crate::OpenObject::reader) can also seek.
    pub fn into_reader(self) -> impl AsyncRead + Send {
        tokio_util::io::StreamReader::new(self.map(|item| item.map_err(io::Error::other)))
    }
}

impl Stream for Download {
    type Item = Result<Bytes, Error>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = &mut *self;
        loop {
            if let Some(bytes) = this.current.0.next() {
                this.timer.record_since_start(|s| &mut s.ttfb);
                return Poll::Ready(Some(Ok(bytes)));
            }
            if this.finished {
                return Poll::Ready(None);
            }
            this.current.1 = None;
            let message = match &mut this.feed {
                DownloadFeed::Task { messages, .. } => ready!(messages.poll_recv(cx)),
                DownloadFeed::Stream { data, .. } => {
                    match ready!(data.get_mut().poll_next_unpin(cx)) {
                        Some(Ok(bytes)) => {
                            this.timer.record_since_start(|s| &mut s.ttfb);
                            return Poll::Ready(Some(Ok(bytes)));
                        }
                        Some(Err(error)) => Some(ReaderMessage::Failed(error)),
                        None => Some(ReaderMessage::End),
                    }
                }
                DownloadFeed::Small { data, .. } => {
                    match ready!(data.get_mut().as_mut().poll(cx)) {
                        Ok(bytes) => {
                            let slice_of =
                                |r: &Range<u64>| bytes.slice(r.start as usize..r.end as usize);
                            this.current.0 =
                                Vec::from_iter(this.ranges.iter().map(slice_of)).into_iter();
                            this.timer.record_since_start(|s| &mut s.ttfb);
                            Some(ReaderMessage::End)
                        }
                        Err(error) => Some(ReaderMessage::Failed(error)),
                    }
                }
            };
            match message {
                Some(ReaderMessage::Bytes(bytes, permit)) => {
                    this.current = (bytes.into_iter(), Some(permit))
                }
                Some(ReaderMessage::End) => {
                    this.finished = true;
                    this.timer.record_since_start(|s| &mut s.ttlb);
                }
                Some(ReaderMessage::Failed(error)) => {
                    this.finished = true;
                    return Poll::Ready(Some(Err(error)));
                }
                // The task exited without sending `End`, so the data is incomplete.
                None => {
                    this.finished = true;
                    return Poll::Ready(Some(Err(Error::internal(
                        "the read stopped before the end of the data",
                    ))));
                }
            }
        }
    }
}
