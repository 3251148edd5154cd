//! Detects concurrent modification of a file that is being uploaded.

use model::Hash;
use std::{
    fs::{File, Metadata},
    io::{self, Read, Seek},
    os::unix::fs::{FileExt, MetadataExt},
    sync::Arc,
};
use tokio::{
    io::{AsyncRead, AsyncReadExt, BufReader},
    task::spawn_blocking,
};

/// The size of each read from the file.
const READ_BYTES: usize = 512 << 10;

/// Verifies that the bytes read from a file are a consistent snapshot of it.
#[derive(Clone)]
pub(crate) struct FileChangeCheck {
    file: Arc<File>,
    before: Metadata,
}

impl FileChangeCheck {
    /// Returns the check, and a reader of the file up to its size in `before`.
    ///
    /// # Errors
    /// Fails if the file cannot be rewound, or if it has data but reports a size of 0, as files in `/proc` do.
    pub(crate) fn new(
        file: File,
        before: Metadata,
    ) -> io::Result<(Self, impl AsyncRead + Send + 'static)> {
        if before.len() == 0 && file.read_at(&mut [0], 0)? > 0 && file.metadata()?.len() == 0 {
            return Err(io::Error::other("the file has data, but reports a size of 0"));
        }
        (&file).rewind()?;
        let mut reader = tokio::fs::File::from_std(file.try_clone()?);
        reader.set_max_buf_size(READ_BYTES);
        // Each read of the file switches to another thread and back, and an upload asks for one block at a time.
        let buffer_bytes = before.len().clamp(1, READ_BYTES as u64) as usize;
        let reader = BufReader::with_capacity(buffer_bytes, reader.take(before.len()));
        Ok((Self { file: Arc::new(file), before }, reader))
    }

    /// Fails unless the uploaded bytes, whose hash is `uploaded_hash`, all existed at the same time. If the file's
    /// metadata has changed, this hashes the same range again: an equal hash means that the file was only appended to,
    /// like a log.
    pub(crate) async fn verify(self, uploaded_hash: Hash) -> io::Result<()> {
        if !has_changed(&self.before, &self.file.metadata()?) {
            return Ok(());
        }
        let rehash = spawn_blocking(move || hash(&self.file, self.before.len()));
        match rehash.await.map_err(io::Error::other)?? == uploaded_hash {
            true => Ok(()),
            false => Err(modified_error()),
        }
    }
}

/// The error for a file that was modified other than by appending.
pub(crate) fn modified_error() -> io::Error {
    io::Error::other(
        "the file changed while it was read, and not only at its end: upload a copy or a \
         snapshot of it, or try again when nothing writes to it",
    )
}

/// Hashes the first `bytes` bytes of a file.
fn hash(mut file: &File, bytes: u64) -> io::Result<Hash> {
    file.rewind()?;
    let hash = blake3::Hasher::new().update_reader(file.take(bytes))?.finalize();
    Ok(Hash(*hash.as_bytes()))
}

/// Whether a file was modified between two `stat` calls.
fn has_changed(before: &Metadata, after: &Metadata) -> bool {
    let fingerprint =
        |m: &Metadata| (m.len(), m.mtime(), m.mtime_nsec(), m.ctime(), m.ctime_nsec());
    fingerprint(before) != fingerprint(after)
}
