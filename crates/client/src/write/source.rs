//! Where the bytes of an upload come from.

use crate::{
    Error,
    small::hash_of,
    steady::{self, SteadyFile},
};
use bytes::Bytes;
use futures::{Stream, StreamExt};
use model::{Hash, ObjectName};
use std::{
    fmt,
    fs::{File, Metadata},
    io,
    path::Path,
    pin::Pin,
    task::{Context, Poll},
};
use tokio::io::{AsyncRead, AsyncReadExt, ReadBuf};

/// The bytes of an upload: there already, or read as they are needed.
pub struct Source {
    pub(crate) reader: Pin<Box<dyn AsyncRead + Send>>,
    pub(crate) size: Option<u64>,
    /// Where the bytes come from, if they must prove to have been there at one moment.
    pub(crate) steady: Option<SteadyFile>,
    name: Option<ObjectName>,
}

impl fmt::Debug for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Source").field("size", &self.size).finish_non_exhaustive()
    }
}

impl Source {
    /// Bytes read until the reader ends. They go straight into the fragments' buffers.
    pub fn reader(reader: impl AsyncRead + Send + 'static) -> Self {
        Self { reader: Box::pin(reader), size: None, steady: None, name: None }
    }

    /// The bytes of a file, whose size is known, and [its name](Self::name) too. A pipe or a device
    /// is read until it ends. Of a file that grows meanwhile, as a log does, it is the bytes that it
    /// had; one that is written to in other places, or cut, is not stored.
    ///
    /// # Errors
    /// [`Error::Source`] if it cannot be opened, or is a directory.
    pub async fn file(path: impl AsRef<Path>) -> Result<Self, Error> {
        let path = path.as_ref();
        Self::open(path).await.map_err(|error| Error::Source(about(path, error)))
    }

    async fn open(path: &Path) -> io::Result<Self> {
        let file = tokio::fs::File::open(path).await?;
        let metadata = file.metadata().await?;
        if metadata.is_dir() {
            return Err(io::ErrorKind::IsADirectory.into());
        }
        let name = path.file_name().and_then(|name| name.to_str()?.parse().ok());
        // Nor do files of the kernel know how many bytes they have: they say none.
        if !metadata.is_file() || metadata.len() == 0 {
            return Ok(Self { name, ..Self::reader(file) });
        }
        Ok(Self { name, ..Self::opened(file.into_std().await, metadata)? })
    }

    /// The bytes that a file had when it was looked at, from its first on; `seen` is what it was
    /// then. It is not stored if it is written to meanwhile, except at its end.
    ///
    /// # Errors
    /// The file cannot be rewound, or has bytes but says that it has none, as those in `/proc`: give
    /// these to [`reader`](Self::reader).
    pub fn opened(file: File, seen: Metadata) -> io::Result<Self> {
        let size = seen.len();
        let (steady, reader) = SteadyFile::new(file, seen)?;
        Ok(Self { steady: Some(steady), ..Self::reader(reader).sized(size) })
    }

    /// Has `advance` called with the number of bytes each time that some were read.
    pub fn watched(self, mut advance: impl FnMut(u64) + Send + Unpin + 'static) -> Self {
        self.changed(move |bytes| advance(bytes.len() as u64))
    }

    /// Has `change` called with the bytes, in their order, each time that some were read. They are
    /// stored as it leaves them: encrypted, for example.
    pub fn changed(self, change: impl FnMut(&mut [u8]) + Send + Unpin + 'static) -> Self {
        Self { reader: Box::pin(Watched { reader: self.reader, change }), ..self }
    }

    /// The last part of the path of a [file](Self::file), for an object of the same name; `None`
    /// if it is not UTF-8, and of other sources.
    pub fn name(&self) -> Option<ObjectName> {
        self.name.clone()
    }

    /// Bytes of a stream, until it ends.
    pub fn stream<S, E>(stream: S) -> Self
    where
        S: Stream<Item = Result<Bytes, E>> + Send + 'static,
        E: Into<Box<dyn std::error::Error + Send + Sync>>,
    {
        let stream = stream.map(|item| item.map_err(io::Error::other));
        Self::reader(tokio_util::io::StreamReader::new(stream))
    }

    /// Says how many bytes will come, which spares a look at the policy for small objects and
    /// places all metachunks at once. Another number of bytes is an error.
    pub fn sized(mut self, bytes: u64) -> Self {
        self.size = Some(bytes);
        self
    }

    /// Reads up to `most` bytes ahead; if the source ends there, its size is known.
    pub(crate) async fn read_ahead(mut self, most: u64) -> Result<Self, Error> {
        let head = self.read_beyond(most, Vec::new()).await?;
        if head.len() as u64 <= most {
            return Ok(head.into());
        }
        Ok(Self { reader: Box::pin(io::Cursor::new(head).chain(self.reader)), ..self })
    }

    /// All bytes of a small source, which must be as many as `expected`, and their hash.
    pub(crate) async fn gather(mut self, expected: u64) -> Result<(Bytes, Hash), Error> {
        let bytes = self.read_beyond(expected, Vec::with_capacity(expected as usize + 1)).await?;
        let (actual, hash) = (bytes.len() as u64, hash_of(&bytes));
        match self.steady {
            Some(_) if actual < expected => return Err(Error::Source(steady::rewritten())),
            _ if actual != expected => return Err(Error::LengthMismatch { expected, actual }),
            Some(file) => Box::pin(file.prove(hash)).await.map_err(Error::Source)?,
            None => {}
        }
        Ok((bytes.into(), hash))
    }

    /// Reads until the source ends or has given one byte more than `most`.
    async fn read_beyond(&mut self, most: u64, mut bytes: Vec<u8>) -> Result<Vec<u8>, Error> {
        let mut reader = (&mut self.reader).take(most.saturating_add(1));
        while reader.read_buf(&mut bytes).await.map_err(Error::Source)? > 0 {}
        Ok(bytes)
    }
}

/// A reader that hands its bytes to a function first.
struct Watched<F> {
    reader: Pin<Box<dyn AsyncRead + Send>>,
    change: F,
}

impl<F: FnMut(&mut [u8]) + Unpin> AsyncRead for Watched<F> {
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

/// An error with the file that it is about.
pub(crate) fn about(path: &Path, error: io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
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
