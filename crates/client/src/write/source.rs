//! The data source of an upload.

use crate::{
    Error,
    error::with_path,
    read::small::hash_of,
    write::source_file::{self, FileChangeCheck},
};
use bytes::Bytes;
use futures::{Stream, StreamExt};
use model::{Hash, ObjectName};
use multimd5::{Hashers, Md5, Md5Stream};
use std::{
    fmt,
    fs::{File, Metadata},
    io,
    path::Path,
    pin::Pin,
    sync::{Arc, OnceLock},
    task::{Context, Poll},
};
use tokio::io::{AsyncRead, AsyncReadExt, ReadBuf};

/// The data of an upload: a buffer, a file, a reader or a stream. Buffers and strings convert with `into()`.
pub struct Source {
    pub(crate) reader: Pin<Box<dyn AsyncRead + Send>>,
    pub(crate) size: Option<u64>,
    /// The file behind the reader, if it must be checked for concurrent modification.
    pub(crate) file_check: Option<FileChangeCheck>,
    pub(crate) sha256: Sha256Slot,
    name: Option<ObjectName>,
}

impl fmt::Debug for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Source").field("size", &self.size).finish_non_exhaustive()
    }
}

impl Source {
    /// Reads from `reader` until its end, directly into the upload's buffers.
    pub fn reader(reader: impl AsyncRead + Send + 'static) -> Self {
        Self {
            reader: Box::pin(reader),
            size: None,
            file_check: None,
            sha256: Sha256Slot::default(),
            name: None,
        }
    }

    /// Reads a file, which also provides the size and the [name](Self::name). A pipe or a device is read until its end.
    ///
    /// If the file grows during the upload, like a log, the bytes that it had at the start are stored. If it is
    /// modified in any other way, the upload fails and stores nothing.
    ///
    /// # Errors
    /// [`Error::Source`] if the file cannot be opened, or is a directory.
    pub async fn file(path: impl AsRef<Path>) -> Result<Self, Error> {
        let path = path.as_ref();
        Self::open(path).await.map_err(|error| Error::Source(with_path(path, error)))
    }

    async fn open(path: &Path) -> io::Result<Self> {
        let file = tokio::fs::File::open(path).await?;
        let metadata = file.metadata().await?;
        if metadata.is_dir() {
            return Err(io::ErrorKind::IsADirectory.into());
        }
        let name = path.file_name().and_then(|name| name.to_str()?.parse().ok());
        // Files in `/proc` and `/sys` report a size of 0, so read them to their end too.
        if !metadata.is_file() || metadata.len() == 0 {
            return Ok(Self { name, ..Self::reader(file) });
        }
        Ok(Self { name, ..Self::opened(file.into_std().await, metadata)? })
    }

    /// Reads an open file from its start, up to the size in `metadata`, which the caller obtained before the upload.
    /// The upload fails if the file is modified in the meantime, except by appending.
    ///
    /// # Errors
    /// Fails if the file cannot be rewound, or if it has data but reports a size of 0, as files in `/proc` do. Pass
    /// such files to [`reader`](Self::reader).
    pub fn opened(file: File, metadata: Metadata) -> io::Result<Self> {
        let size = metadata.len();
        let (file_check, reader) = FileChangeCheck::new(file, metadata)?;
        Ok(Self { file_check: Some(file_check), ..Self::reader(reader).sized(size) })
    }

    /// Calls `advance` with the number of bytes after each read, for example to show progress.
    pub fn watched(self, mut advance: impl FnMut(u64) + Send + Unpin + 'static) -> Self {
        self.changed(move |bytes| advance(bytes.len() as u64))
    }

    /// Calls `change` with the bytes of each read, in order. It may modify them in place before they are stored, for
    /// example to encrypt them.
    pub fn changed(self, change: impl FnMut(&mut [u8]) + Send + Unpin + 'static) -> Self {
        Self { reader: Box::pin(CallbackReader { reader: self.reader, change }), ..self }
    }

    /// The last component of a [file](Self::file)'s path, as an object name. Returns `None` if it is not UTF-8, and for
    /// other sources.
    pub fn name(&self) -> Option<ObjectName> {
        self.name.clone()
    }

    /// Reads a stream until its end.
    pub fn stream<S, E>(stream: S) -> Self
    where
        S: Stream<Item = Result<Bytes, E>> + Send + 'static,
        E: Into<Box<dyn std::error::Error + Send + Sync>>,
    {
        let stream = stream.map(|item| item.map_err(io::Error::other));
        Self::reader(tokio_util::io::StreamReader::new(stream))
    }

    /// Declares the source's length. The upload then need not read ahead to choose a policy, and places its metachunks
    /// in fewer calls. Any other length fails with [`Error::LengthMismatch`].
    pub fn sized(mut self, bytes: u64) -> Self {
        self.size = Some(bytes);
        self
    }

    /// For gateways: an upload of chunks that computes the MD5 of this source also fills `slot`.
    #[doc(hidden)]
    pub fn with_sha256(self, slot: Sha256Slot) -> Self {
        Self { sha256: slot, ..self }
    }

    /// Reads up to `max` bytes ahead. If the source ends within them, its size becomes known.
    pub(crate) async fn read_ahead(mut self, max: u64) -> Result<Self, Error> {
        let prefix = self.read_beyond(max, Vec::new()).await?;
        if prefix.len() as u64 <= max {
            return Ok(prefix.into());
        }
        Ok(Self { reader: Box::pin(io::Cursor::new(prefix).chain(self.reader)), ..self })
    }

    /// Reads all of a small source, which must have `expected` bytes. Returns the data and its hash.
    pub(crate) async fn read_all(mut self, expected: u64) -> Result<(Bytes, Hash), Error> {
        let bytes = self.read_beyond(expected, Vec::with_capacity(expected as usize + 1)).await?;
        let (actual, hash) = (bytes.len() as u64, hash_of(&bytes));
        match self.file_check {
            Some(_) if actual < expected => {
                return Err(Error::Source(source_file::modified_error()));
            }
            _ if actual != expected => return Err(Error::LengthMismatch { expected, actual }),
            Some(file) => Box::pin(file.verify(hash)).await.map_err(Error::Source)?,
            None => {}
        }
        Ok((bytes.into(), hash))
    }

    /// Reads until the source ends, or has supplied `max + 1` bytes.
    async fn read_beyond(&mut self, max: u64, mut bytes: Vec<u8>) -> Result<Vec<u8>, Error> {
        let mut reader = (&mut self.reader).take(max.saturating_add(1));
        while reader.read_buf(&mut bytes).await.map_err(read_error)? > 0 {}
        Ok(bytes)
    }
}

/// Receives the SHA-256 of a source, which costs little beside its MD5. The default one stays empty.
#[derive(Clone, Default)]
pub struct Sha256Slot(Option<Arc<OnceLock<[u8; 32]>>>);

impl Sha256Slot {
    /// `None` if this processor cannot compute both hashes together.
    pub fn new() -> Option<Self> {
        Md5::with_sha256().map(|_| Self(Some(Arc::default())))
    }

    /// The digest, once the upload has read all data.
    pub fn get(&self) -> Option<[u8; 32]> {
        self.0.as_ref()?.get().copied()
    }

    pub(crate) fn start(&self, hashers: &Hashers) -> Md5Stream {
        hashers.stream(self.0.as_ref().and_then(|_| Md5::with_sha256()).unwrap_or_default())
    }

    /// Fills the slot, and returns the MD5.
    pub(crate) async fn finish(&self, stream: Md5Stream) -> [u8; 16] {
        let hashes = stream.into_state().await;
        if let Some((slot, sha256)) = self.0.as_ref().zip(hashes.sha256()) {
            slot.set(sha256).ok();
        }
        hashes.finish()
    }
}

/// The error of a source that found its own input to have the wrong length.
#[derive(Debug, thiserror::Error)]
#[error("expected {expected} bytes, but read {actual}")]
pub(crate) struct WrongLength {
    pub(crate) expected: u64,
    pub(crate) actual: u64,
}

/// Converts the error of reading a source.
pub(crate) fn read_error(error: io::Error) -> Error {
    match error.downcast() {
        Ok(WrongLength { expected, actual }) => Error::LengthMismatch { expected, actual },
        Err(error) => Error::Source(error),
    }
}

/// A reader that passes its bytes through a callback.
struct CallbackReader<F> {
    reader: Pin<Box<dyn AsyncRead + Send>>,
    change: F,
}

impl<F: FnMut(&mut [u8]) + Unpin> AsyncRead for CallbackReader<F> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        task: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let polled = self.reader.as_mut().poll_read(task, buffer);
        let read = &mut buffer.filled_mut()[before..];
        if !read.is_empty() {
            (self.change)(read);
        }
        polled
    }
}

impl From<Bytes> for Source {
    fn from(bytes: Bytes) -> Self {
        let size = Some(bytes.len() as u64);
        Self { size, ..Self::reader(io::Cursor::new(bytes)) }
    }
}

impl From<Vec<u8>> for Source {
    fn from(bytes: Vec<u8>) -> Self {
        Bytes::from(bytes).into()
    }
}

impl From<String> for Source {
    fn from(text: String) -> Self {
        Bytes::from(text).into()
    }
}

impl From<&'static [u8]> for Source {
    fn from(bytes: &'static [u8]) -> Self {
        Bytes::from_static(bytes).into()
    }
}

impl From<&'static str> for Source {
    fn from(text: &'static str) -> Self {
        text.as_bytes().into()
    }
}
