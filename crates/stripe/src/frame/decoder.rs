//! Turns the stored bytes of a range back into plain ones, one frame at a time.

use super::{Frame, FrameError, FrameIndex, codec};
use bytes::Bytes;
use std::{collections::VecDeque, ops::Range};

/// Decodes a range of a metachunk. It holds the stored bytes that it was given, and never more than one plain frame.
pub struct FrameDecoder {
    index: FrameIndex,
    /// The plain bytes that are still to be returned.
    range: Range<u64>,
    frames: VecDeque<Frame>,
    stored: VecDeque<Bytes>,
}

impl FrameDecoder {
    /// Prepares to decode a range of the plain data.
    pub fn new(index: FrameIndex, range: Range<u64>) -> Self {
        let frames = index.frames_in(&range).collect();
        Self { index, range, frames, stored: VecDeque::new() }
    }

    /// Adds the next bytes of [`FrameIndex::stored_range`].
    pub fn push(&mut self, stored: impl IntoIterator<Item = Bytes>) {
        self.stored.extend(stored.into_iter().filter(|piece| !piece.is_empty()));
    }

    /// The next plain bytes; `None` if more stored bytes are needed, or the range has ended. `new_buffer` returns
    /// memory of at least the given size.
    pub fn next<Buffer>(
        &mut self,
        new_buffer: impl FnOnce(usize) -> Buffer,
    ) -> Result<Option<Bytes>, FrameError>
    where
        Buffer: AsMut<[u8]> + AsRef<[u8]> + Send + 'static,
    {
        let Some(frame) = self.frames.front().cloned() else { return Ok(None) };
        let wanted = frame.overlap(&self.range);
        let wanted = wanted.start as usize..wanted.end as usize;
        let plain = if frame.is_compressed {
            let Some(stored) = self.take_all((frame.stored.end - frame.stored.start) as usize)
            else {
                return Ok(None);
            };
            let mut buffer = new_buffer(self.index.frame_bytes() as usize);
            let plain = &mut buffer.as_mut()[..(frame.plain.end - frame.plain.start) as usize];
            codec::decompress(&stored, self.index.seed(frame.number), plain)
                .ok_or(FrameError::Frame { number: frame.number })?;
            Bytes::from_owner(buffer).slice(wanted)
        } else {
            let Some(piece) = self.take_some(wanted.len()) else { return Ok(None) };
            piece
        };
        self.range.start += plain.len() as u64;
        if frame.overlap(&self.range).is_empty() {
            self.frames.pop_front();
        }
        Ok(Some(plain))
    }

    /// Up to `max` of the stored bytes, without a copy.
    fn take_some(&mut self, max: usize) -> Option<Bytes> {
        let first = self.stored.front_mut()?;
        if first.len() > max { Some(first.split_to(max)) } else { self.stored.pop_front() }
    }

    /// Exactly `bytes` of the stored bytes, if that many have arrived.
    fn take_all(&mut self, bytes: usize) -> Option<Bytes> {
        if self.stored.iter().map(Bytes::len).sum::<usize>() < bytes {
            return None;
        }
        let first = self.take_some(bytes)?;
        if first.len() == bytes {
            return Some(first);
        }
        let mut all = Vec::with_capacity(bytes);
        all.extend_from_slice(&first);
        while all.len() < bytes {
            all.extend_from_slice(&self.take_some(bytes - all.len())?);
        }
        Some(all.into())
    }
}
