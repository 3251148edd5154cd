//! Cuts the body of a PUT into batches for the disk, which consist of whole pages in memory and in the file.

use super::ChunkHttpError;
use bytes::{Buf, Bytes};
use disk::DIRECT_ALIGNMENT;
use futures::FutureExt;
use http_body::Body as HttpBody;
use http_body_util::BodyExt;
use std::{pin::Pin, time::Duration};
use transport::{BUFFERS, Buffer};

/// The timeout for a stalled body.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);

/// The size of the buffers into which frames are copied. With one size, every freed buffer can be reused.
const PIECE_BYTES: usize = 64 * 1024;

/// A frame of this length is worth a write of its own.
const MIN_UNCOPIED_BYTES: usize = 256 * 1024;

pub(super) struct BatchReader<'a, B> {
    body: &'a mut Pin<Box<B>>,
    /// Received bytes that are in no batch yet.
    frame: Bytes,
    /// The copied bytes that are in no batch yet, and their number.
    piece: Option<(Buffer, usize)>,
    pub(super) has_ended: bool,
}

impl<'a, B: HttpBody<Data = Bytes, Error: std::fmt::Display>> BatchReader<'a, B> {
    pub(super) fn new(body: &'a mut Pin<Box<B>>) -> Self {
        Self { body, frame: Bytes::new(), piece: None, has_ended: false }
    }

    /// The next batch. It ends early if further requests reduce its share of the memory.
    ///
    /// Large frames from this process are aligned like the file, and enter a batch without a copy. Their sender may be
    /// waiting for that memory, so such a batch waits for no further frame.
    pub(super) async fn next(
        &mut self,
        batch_bytes: impl Fn() -> usize,
    ) -> Result<Vec<Bytes>, ChunkHttpError> {
        let mut batch = Vec::new();
        while batch.len() < (batch_bytes() / PIECE_BYTES).max(1) && self.receive().await? {
            let filled = self.piece.as_ref().map_or(0, |(_, filled)| *filled);
            let head_bytes = filled.next_multiple_of(DIRECT_ALIGNMENT) - filled;
            let is_aligned =
                (self.frame.as_ptr().addr() + head_bytes).is_multiple_of(DIRECT_ALIGNMENT);
            if self.frame.len() < MIN_UNCOPIED_BYTES || !is_aligned {
                self.copy(self.frame.len().min(PIECE_BYTES - filled), &mut batch);
                continue;
            }
            self.copy(head_bytes, &mut batch);
            self.end_piece(&mut batch);
            batch.push(self.frame.split_to(self.frame.len() / DIRECT_ALIGNMENT * DIRECT_ALIGNMENT));
            self.copy(self.frame.len(), &mut batch);
            // The footer, if it is here already, saves a further job on the disk.
            while self.receive().now_or_never().transpose()? == Some(true)
                && self.frame.len() <= stripe::MAX_FOOTER_BYTES
                && self.piece.as_ref().is_none_or(|(_, filled)| *filled < DIRECT_ALIGNMENT)
            {
                self.copy(self.frame.len(), &mut batch);
            }
            break;
        }
        if self.has_ended {
            self.end_piece(&mut batch);
        }
        Ok(batch)
    }

    /// Moves bytes from the frame to the piece, which must have room for them.
    fn copy(&mut self, bytes: usize, batch: &mut Vec<Bytes>) {
        if bytes > 0 {
            let (buffer, filled) = self.piece.get_or_insert_with(|| (BUFFERS.take(PIECE_BYTES), 0));
            buffer.as_mut()[*filled..][..bytes].copy_from_slice(&self.frame[..bytes]);
            self.frame.advance(bytes);
            *filled += bytes;
            if *filled == PIECE_BYTES {
                self.end_piece(batch);
            }
        }
        if self.frame.is_empty() {
            // Even an empty slice holds its buffer.
            self.frame = Bytes::new();
        }
    }

    fn end_piece(&mut self, batch: &mut Vec<Bytes>) {
        batch.extend(self.piece.take().map(|(buffer, filled)| buffer.freeze().slice(..filled)));
    }

    /// Waits until `frame` has data. Returns false at the end of the body. Cancel-safe.
    async fn receive(&mut self) -> Result<bool, ChunkHttpError> {
        while self.frame.is_empty() && !self.has_ended {
            let frame = tokio::time::timeout(STALL_TIMEOUT, self.body.frame()).await;
            let stalled =
                |_| model::Error::unavailable(format!("the body stalled for {STALL_TIMEOUT:?}"));
            let Some(frame) = frame.map_err(stalled)? else {
                self.has_ended = true;
                break;
            };
            let frame = frame.map_err(|e| {
                ChunkHttpError::invalid(format!("the request body was interrupted: {e}"))
            })?;
            // Trailers are ignored.
            self.frame = frame.into_data().unwrap_or_default();
        }
        Ok(!self.has_ended)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use disk::testing::Rng;
    use futures::{StreamExt, stream};
    use http_body::Frame;
    use http_body_util::StreamBody;

    fn body(
        frames: impl futures::Stream<Item = Bytes>,
    ) -> Pin<Box<impl HttpBody<Data = Bytes, Error = String>>> {
        Box::pin(StreamBody::new(frames.map(|frame| Ok(Frame::data(frame)))))
    }

    #[tokio::test]
    async fn frames_of_any_length_and_alignment_become_whole_pages() {
        let mut rng = Rng(1);
        let mut buffer = BUFFERS.take(4 << 20);
        buffer.as_mut().fill_with(|| rng.next() as u8);
        let data = buffer.freeze();
        for seed in 0..100 {
            let (mut rng, mut rest) = (Rng(seed), data.clone());
            let frames = std::iter::repeat_with(|| {
                let limit = [10, 5000, 70_000, 900_000][rng.below(4) as usize];
                let frame = rest.split_to(rng.below(limit) as usize);
                if rng.one_in(4) { Bytes::copy_from_slice(&frame) } else { frame }
            });
            let frames = Vec::from_iter(frames.take(seed as usize % 5));
            let mut body = body(stream::iter(frames.clone()));
            let (mut reader, mut slices) = (BatchReader::new(&mut body), Vec::new());
            while !reader.has_ended {
                slices.extend(reader.next(|| 200_000).await.ok().unwrap());
            }
            assert!(slices.concat() == frames.concat(), "seed {seed}");
            for slice in slices.iter().rev().skip(1) {
                assert_eq!((slice.as_ptr().addr() | slice.len()) % DIRECT_ALIGNMENT, 0, "{seed}");
            }
        }
    }

    #[tokio::test]
    async fn a_large_frame_is_neither_copied_nor_held_while_the_body_waits() {
        let frame = BUFFERS.take(MIN_UNCOPIED_BYTES + 32).freeze();
        let mut body = body(stream::iter([frame.clone()]).chain(stream::pending()));
        let mut reader = BatchReader::new(&mut body);
        let batch = reader.next(|| 1 << 20).now_or_never().unwrap().ok().unwrap();
        assert_eq!((batch[0].as_ptr(), batch[0].len()), (frame.as_ptr(), MIN_UNCOPIED_BYTES));
        assert!(reader.frame.is_empty() && reader.frame.as_ptr() != frame.as_ptr_range().end);
    }
}
