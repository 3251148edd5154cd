//! Starts an upload again that busy servers have turned away.
//!
//! Servers refuse an upload before its first stripe has left the window. So a copy of as many bytes as the window holds
//! lets any source start again, even a stream.

use crate::{
    rpc::metadata::MetadataRpc,
    write::{
        source::{Sha256Slot, Source},
        source_file::FileChangeCheck,
    },
};
use parking_lot::Mutex;
use std::{
    io,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
    time::Duration,
};
use tokio::{
    io::{AsyncRead, ReadBuf},
    time::Instant,
};

/// How long an upload is started again. The S3 client of `object_store` retries for as long.
const BUSY_TIMEOUT: Duration = Duration::from_secs(180);

const FIRST_PAUSE: Duration = Duration::from_millis(100);
const MAX_PAUSE: Duration = Duration::from_secs(2);

/// No attempt starts this close to the deadline, so that the error names the busy server and not the deadline.
const MIN_ATTEMPT_TIME: Duration = Duration::from_secs(1);

/// The random and growing pauses between the attempts of one upload.
pub(super) struct Backoff {
    max_pause: Duration,
    deadline: Instant,
}

impl Backoff {
    pub(super) fn new(metadata: &MetadataRpc) -> Self {
        let timeout = Instant::now() + BUSY_TIMEOUT;
        let deadline = metadata.absolute_deadline().map_or(timeout, |own| own.min(timeout));
        Self { max_pause: FIRST_PAUSE, deadline }
    }

    /// The pause before the next attempt, or `None` if it is too late for one.
    pub(super) fn next_pause(&mut self, metadata: &MetadataRpc) -> Option<Duration> {
        let pause = metadata.jitter(self.max_pause);
        self.max_pause = (self.max_pause * 2).min(MAX_PAUSE);
        (Instant::now() + pause + MIN_ATTEMPT_TIME < self.deadline).then_some(pause)
    }
}

/// A source that can be read again from its start, as long as little of it has been read.
pub(super) struct RewindableSource {
    recording: Arc<Mutex<Recording>>,
    size: Option<u64>,
    file_check: Option<FileChangeCheck>,
    sha256: Sha256Slot,
}

impl RewindableSource {
    /// Keeps a copy of the data until more than `max_bytes` have been read.
    pub(super) fn new(source: Source, max_bytes: u64) -> Self {
        let capacity = source.size.unwrap_or(0).min(max_bytes) as usize;
        let recording = Recording {
            reader: source.reader,
            copy: Some(Vec::with_capacity(capacity)),
            max_bytes,
            position: 0,
            is_at_end: false,
        };
        let recording = Arc::new(Mutex::new(recording));
        Self { recording, size: source.size, file_check: source.file_check, sha256: source.sha256 }
    }

    /// The source for one attempt.
    pub(super) fn attempt(&self) -> Source {
        let mut source = Source::reader(RecordingReader(self.recording.clone()));
        source.size = self.size;
        source.file_check = self.file_check.clone();
        source.with_sha256(self.sha256.clone())
    }

    /// Returns to the start. Returns false if too much has been read.
    pub(super) fn rewind(&self) -> bool {
        let mut recording = self.recording.lock();
        recording.position = 0;
        recording.copy.is_some()
    }
}

struct Recording {
    reader: Pin<Box<dyn AsyncRead + Send>>,
    /// All that `reader` has supplied, or `None` once that exceeds `max_bytes`.
    copy: Option<Vec<u8>>,
    max_bytes: u64,
    /// The bytes that the current attempt has read.
    position: u64,
    /// Whether `reader` has ended. Not every reader may be polled after that.
    is_at_end: bool,
}

impl Recording {
    fn poll_read(
        &mut self,
        task: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if let Some(copy) = &self.copy
            && self.position < copy.len() as u64
        {
            let unread = &copy[self.position as usize..];
            let count = unread.len().min(buffer.remaining());
            buffer.put_slice(&unread[..count]);
            self.position += count as u64;
            return Poll::Ready(Ok(()));
        }
        if self.is_at_end {
            return Poll::Ready(Ok(()));
        }
        let before = buffer.filled().len();
        ready!(self.reader.as_mut().poll_read(task, buffer))?;
        let read = &buffer.filled()[before..];
        self.is_at_end = read.is_empty() && buffer.remaining() > 0;
        self.position += read.len() as u64;
        if self.position > self.max_bytes {
            self.copy = None;
        }
        if let Some(copy) = &mut self.copy {
            copy.extend_from_slice(read);
        }
        Poll::Ready(Ok(()))
    }
}

struct RecordingReader(Arc<Mutex<Recording>>);

impl AsyncRead for RecordingReader {
    fn poll_read(
        self: Pin<&mut Self>,
        task: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.0.lock().poll_read(task, buffer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::AsyncReadExt;

    async fn read(source: &RewindableSource, bytes: u64) -> String {
        let mut text = String::new();
        source.attempt().reader.take(bytes).read_to_string(&mut text).await.unwrap();
        text
    }

    #[tokio::test]
    async fn a_source_starts_again_until_it_is_read_beyond_its_copy() {
        let source = RewindableSource::new("0123456789".into(), 6);
        for expected in ["0123", "01", "012345"] {
            assert_eq!(read(&source, expected.len() as u64).await, expected);
            assert!(source.rewind());
        }
        assert_eq!(read(&source, 99).await, "0123456789");
        assert!(!source.rewind());
    }

    #[tokio::test]
    async fn a_short_source_starts_again_after_its_end() {
        let source = RewindableSource::new("012".into(), 6);
        for _ in 0..2 {
            assert_eq!(read(&source, 99).await, "012");
            assert!(source.rewind());
        }
    }
}
