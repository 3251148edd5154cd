//! Files that others may write to while they are stored.

use model::Hash;
use std::{
    fs::{File, Metadata},
    io::{self, Read, Seek},
    os::unix::fs::{FileExt, MetadataExt},
};
use tokio::{
    io::{AsyncRead, AsyncReadExt},
    task::spawn_blocking,
};

/// Bytes read from a file at once.
const READ_BYTES: usize = 1 << 20;

/// A file of which the bytes that it had when it was looked at are stored, if all of them were there
/// at one moment.
pub(crate) struct SteadyFile {
    file: File,
    before: Metadata,
}

impl SteadyFile {
    /// The file, and a reader of the bytes that it had when `before` was looked at.
    ///
    /// # Errors
    /// The file cannot be rewound; or it has bytes but says that it has none, as those in `/proc`:
    /// read these until they end.
    pub(crate) fn new(
        file: File,
        before: Metadata,
    ) -> io::Result<(Self, impl AsyncRead + Send + 'static)> {
        if before.len() == 0 && file.read_at(&mut [0], 0)? > 0 && file.metadata()?.len() == 0 {
            return Err(io::Error::other("it has bytes, but says that it has none"));
        }
        (&file).rewind()?;
        let mut reader = tokio::fs::File::from_std(file.try_clone()?);
        reader.set_max_buf_size(READ_BYTES);
        let reader = reader.take(before.len());
        Ok((Self { file, before }, reader))
    }

    /// Fails unless the bytes that were read, which have this hash, were all there at one moment. If
    /// the file was written to meanwhile, they are read again. Where they are the same as before, the
    /// file was only added to, as a log is.
    pub(crate) async fn prove(self, read: Hash) -> io::Result<()> {
        if !changed(&self.before, &self.file.metadata()?) {
            return Ok(());
        }
        let again = spawn_blocking(move || hash(&self.file, self.before.len()));
        match again.await.map_err(io::Error::other)?? == read {
            true => Ok(()),
            false => Err(rewritten()),
        }
    }
}

/// A file was not only added to.
pub(crate) fn rewritten() -> io::Error {
    io::Error::other(
        "it changed while it was read, and not only at its end: store a copy or a snapshot of it, \
         or try again when nothing writes to it",
    )
}

/// The hash of the first bytes of a file.
fn hash(mut file: &File, bytes: u64) -> io::Result<Hash> {
    file.rewind()?;
    let hash = blake3::Hasher::new().update_reader(file.take(bytes))?.finalize();
    Ok(Hash(*hash.as_bytes()))
}

/// Whether a file was written to between two looks at it.
fn changed(before: &Metadata, after: &Metadata) -> bool {
    let of = |m: &Metadata| (m.len(), m.mtime(), m.mtime_nsec(), m.ctime(), m.ctime_nsec());
    of(before) != of(after)
}
