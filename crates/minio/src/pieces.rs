//! The stream of bytes between the layers of a version's data.

use crate::invalid;
use std::io;

/// Bytes in pieces of at most 16 MiB. The caller stops at the first error.
pub type Pieces = Box<dyn Iterator<Item = io::Result<Vec<u8>>> + Send>;

/// Drops `skipped` bytes, and then yields exactly `length`.
pub fn cut(mut pieces: Pieces, mut skipped: u64, mut length: u64) -> Pieces {
    Box::new(std::iter::from_fn(move || {
        while length > 0 {
            let mut piece = match pieces.next().unwrap_or_else(|| Err(ends_early())) {
                Ok(piece) => piece,
                error => return Some(error),
            };
            let dropped = skipped.min(piece.len() as u64);
            skipped -= dropped;
            piece.drain(..dropped as usize);
            piece.truncate(length.min(piece.len() as u64) as usize);
            length -= piece.len() as u64;
            if !piece.is_empty() {
                return Some(Ok(piece));
            }
        }
        None
    }))
}

fn ends_early() -> io::Error {
    invalid("the data ends early")
}

/// Cuts pieces into the units of the next layer.
pub struct Splitter {
    pieces: Pieces,
    piece: Vec<u8>,
    used: usize,
}

impl Splitter {
    pub fn new(pieces: Pieces) -> Self {
        Self { pieces, piece: Vec::new(), used: 0 }
    }

    pub fn is_at_end(&mut self) -> io::Result<bool> {
        while self.used == self.piece.len() {
            let Some(piece) = self.pieces.next() else { return Ok(true) };
            (self.piece, self.used) = (piece?, 0);
        }
        Ok(false)
    }

    pub fn take(&mut self, length: usize) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::with_capacity(length);
        while bytes.len() < length {
            if self.is_at_end()? {
                return Err(ends_early());
            }
            let end = self.piece.len().min(self.used + length - bytes.len());
            bytes.extend_from_slice(&self.piece[self.used..end]);
            self.used = end;
        }
        Ok(bytes)
    }
}
