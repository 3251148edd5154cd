//! Files that are written from their first byte to their last, with holes in place of zeros: a
//! sparse file that was stored takes no more room when it comes back.

use std::{fmt, fs::File, io, os::unix::fs::FileExt, sync::Arc};
use tokio::task::{JoinHandle, spawn_blocking};

/// Bytes gathered before they are written: contents come in blocks of 64 KiB.
const BUFFER_BYTES: usize = 1 << 20;

/// The smallest hole, and what holes are aligned to: a block of most file systems.
const BLOCK: usize = 4096;

static ZEROS: [u8; BLOCK] = [0; BLOCK];

/// A new file that is being written.
pub struct SparseFile {
    file: Arc<File>,
    /// Bytes that are not written yet.
    buffer: Vec<u8>,
    /// Where they go: a multiple of [`BUFFER_BYTES`].
    at: u64,
    /// The buffer before, which comes back empty.
    writing: Option<JoinHandle<io::Result<Vec<u8>>>>,
}

impl fmt::Debug for SparseFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SparseFile").field("at", &self.at).finish_non_exhaustive()
    }
}

impl SparseFile {
    /// Of a file without content.
    pub fn new(file: File) -> Self {
        Self { file: Arc::new(file), buffer: Vec::new(), at: 0, writing: None }
    }

    /// Takes the next bytes.
    ///
    /// # Errors
    /// Those of writing these bytes, or some before.
    pub async fn write(&mut self, mut bytes: &[u8]) -> io::Result<()> {
        while !bytes.is_empty() {
            let room = BUFFER_BYTES - self.buffer.len();
            let (next, rest) = bytes.split_at(room.min(bytes.len()));
            self.buffer.extend_from_slice(next);
            bytes = rest;
            if self.buffer.len() == BUFFER_BYTES {
                let empty = self.written().await?;
                let mut full = std::mem::replace(&mut self.buffer, empty);
                let (file, at) = (self.file.clone(), self.at);
                self.at += BUFFER_BYTES as u64;
                self.writing = Some(spawn_blocking(move || {
                    write_data(&file, &full, at)?;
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
    /// Those of writing. The file is of no use then.
    pub async fn finish(&mut self) -> io::Result<Arc<File>> {
        self.written().await?;
        let (file, at) = (self.file.clone(), self.at);
        let buffer = std::mem::take(&mut self.buffer);
        let last = spawn_blocking(move || {
            write_data(&file, &buffer, at)?;
            // The end may be a hole.
            file.set_len(at + buffer.len() as u64)?;
            Ok(file)
        });
        last.await.map_err(io::Error::other)?
    }

    /// Waits for the buffer before.
    async fn written(&mut self) -> io::Result<Vec<u8>> {
        match self.writing.take() {
            Some(writing) => writing.await.map_err(io::Error::other)?,
            None => Ok(Vec::new()),
        }
    }
}

/// Writes the blocks that are not zeros, as few times as they lie apart.
fn write_data(file: &File, bytes: &[u8], at: u64) -> io::Result<()> {
    let mut start = 0;
    for (number, block) in bytes.chunks(BLOCK).enumerate() {
        if *block == ZEROS[..block.len()] {
            let hole = number * BLOCK;
            file.write_all_at(&bytes[start..hole], at + start as u64)?;
            start = hole + block.len();
        }
    }
    file.write_all_at(&bytes[start..], at + start as u64)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::MetadataExt;

    #[tokio::test]
    async fn zeros_become_holes_and_all_bytes_are_right() {
        let mut bytes = vec![0; 5 * BUFFER_BYTES + 777];
        for (at, length) in [(0, 1), (BUFFER_BYTES - 5, 10), (3 * BUFFER_BYTES + 100, 5000)] {
            bytes[at..at + length].fill(7);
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
            assert!(on_disk < BUFFER_BYTES as u64, "{name} has {on_disk} bytes on its disk");
        }
        let mut empty = SparseFile::new(File::create_new(dir.path().join("empty")).unwrap());
        assert_eq!(empty.finish().await.unwrap().metadata().unwrap().len(), 0);
    }
}
