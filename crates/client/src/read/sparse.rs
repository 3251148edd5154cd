//! Writes files sequentially, with holes in place of zeros, so that a sparse file uses no more space after a download
//! than before its upload.

use std::{fmt, fs::File, io, os::unix::fs::FileExt, sync::Arc};
use tokio::task::{JoinHandle, spawn_blocking};

/// The size of the write buffer. Data arrives in blocks of 64 KiB.
const BUFFER_BYTES: usize = 1 << 20;

/// The minimum size and the alignment of holes: the block size of most file systems.
const BLOCK: usize = 4096;

static ZEROS: [u8; BLOCK] = [0; BLOCK];

/// Writes a new file sequentially, leaving holes for blocks of zeros.
pub struct SparseFile {
    file: Arc<File>,
    /// Bytes that are not written yet.
    buffer: Vec<u8>,
    /// The file offset of `buffer`: a multiple of [`BUFFER_BYTES`].
    offset: u64,
    /// The pending write of the previous buffer. It returns that buffer, cleared, for reuse.
    pending_write: Option<JoinHandle<io::Result<Vec<u8>>>>,
}

impl fmt::Debug for SparseFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SparseFile").field("at", &self.offset).finish_non_exhaustive()
    }
}

impl SparseFile {
    /// Wraps an empty file.
    pub fn new(file: File) -> Self {
        Self { file: Arc::new(file), buffer: Vec::new(), offset: 0, pending_write: None }
    }

    /// Appends bytes.
    ///
    /// # Errors
    /// Fails if writing these bytes, or earlier ones, fails.
    pub async fn write(&mut self, mut bytes: &[u8]) -> io::Result<()> {
        while !bytes.is_empty() {
            let free = BUFFER_BYTES - self.buffer.len();
            let (next, rest) = bytes.split_at(free.min(bytes.len()));
            self.buffer.extend_from_slice(next);
            bytes = rest;
            if self.buffer.len() == BUFFER_BYTES {
                let empty = self.await_pending_write().await?;
                let mut full = std::mem::replace(&mut self.buffer, empty);
                let (file, offset) = (self.file.clone(), self.offset);
                self.offset += BUFFER_BYTES as u64;
                self.pending_write = Some(spawn_blocking(move || {
                    write_data(&file, &full, offset)?;
                    full.clear();
                    Ok(full)
                }));
            }
        }
        Ok(())
    }

    /// Writes the remaining bytes and sets the file's length. The file is not synced yet.
    ///
    /// # Errors
    /// Fails if a write fails. The file is then incomplete.
    pub async fn finish(&mut self) -> io::Result<Arc<File>> {
        self.await_pending_write().await?;
        let (file, offset) = (self.file.clone(), self.offset);
        let buffer = std::mem::take(&mut self.buffer);
        let last_write = spawn_blocking(move || {
            write_data(&file, &buffer, offset)?;
            // The end may be a hole.
            file.set_len(offset + buffer.len() as u64)?;
            Ok(file)
        });
        last_write.await.map_err(io::Error::other)?
    }

    /// Waits for the write of the previous buffer, and returns that buffer.
    async fn await_pending_write(&mut self) -> io::Result<Vec<u8>> {
        match self.pending_write.take() {
            Some(writing) => writing.await.map_err(io::Error::other)?,
            None => Ok(Vec::new()),
        }
    }
}

/// Writes the non-zero blocks, with one write for each contiguous run.
fn write_data(file: &File, bytes: &[u8], offset: u64) -> io::Result<()> {
    let mut start = 0;
    for (number, block) in bytes.chunks(BLOCK).enumerate() {
        if *block == ZEROS[..block.len()] {
            let hole = number * BLOCK;
            file.write_all_at(&bytes[start..hole], offset + start as u64)?;
            start = hole + block.len();
        }
    }
    file.write_all_at(&bytes[start..], offset + start as u64)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::MetadataExt;

    #[tokio::test]
    async fn zeros_become_holes_and_data_is_preserved() {
        let mut bytes = vec![0; 5 * BUFFER_BYTES + 777];
        for (offset, length) in [(0, 1), (BUFFER_BYTES - 5, 10), (3 * BUFFER_BYTES + 100, 5000)] {
            bytes[offset..offset + length].fill(7);
        }
        let dir = tempfile::tempdir().unwrap();
        for (name, piece) in [("small", 1000), ("odd", 65_537), ("large", 3 * BUFFER_BYTES)] {
            let path = dir.path().join(name);
            let mut file = SparseFile::new(File::create_new(&path).unwrap());
            for piece in bytes.chunks(piece) {
                file.write(piece).await.unwrap();
            }
            let file = file.finish().await.unwrap();
            file.sync_all().unwrap();
            assert!(std::fs::read(&path).unwrap() == bytes, "{name}");
            let on_disk = file.metadata().unwrap().blocks() * 512;
            assert!(on_disk < BUFFER_BYTES as u64, "{name} uses {on_disk} bytes on disk");
        }
        let mut empty = SparseFile::new(File::create_new(dir.path().join("empty")).unwrap());
        assert_eq!(empty.finish().await.unwrap().metadata().unwrap().len(), 0);
    }
}
