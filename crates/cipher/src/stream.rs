//! Encrypts and decrypts streams, a segment at a time.

use crate::{
    key::{DataKey, StreamId, StreamKey, aead},
    layout::{Format, HEADER_BYTES, SEGMENT, SEGMENT_BYTES, TAG_BYTES},
};
use chacha20::{
    ChaCha20,
    cipher::{KeyIvInit, StreamCipher, StreamCipherSeek},
};
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce};
use std::{collections::VecDeque, mem, ops::Range};

/// The segments under one nonce of the legacy format: 128 GiB, half the range of ChaCha20's counter.
const SECTION_SEGMENTS: u64 = 1 << 21;

/// Stored data is not what was encrypted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the encrypted data was modified or cut short")]
pub struct InvalidCiphertext;

enum SegmentCipher {
    Legacy { key: [u8; 32], salt: [u8; 12] },
    Authenticated(Box<LessSafeKey>),
}

impl SegmentCipher {
    fn new(StreamKey { sealed, salt, key }: &StreamKey) -> Self {
        match Format::of(sealed) {
            Format::Legacy => Self::Legacy { key: *key, salt: *salt },
            Format::Authenticated => Self::Authenticated(Box::new(aead(&AES_256_GCM, key))),
        }
    }
}

fn nonce(segment: u64, is_last: bool) -> Nonce {
    let mut nonce = [0; 12];
    nonce[3..11].copy_from_slice(&segment.to_be_bytes());
    nonce[11] = is_last.into();
    Nonce::assume_unique_for_key(nonce)
}

fn apply_legacy(key: [u8; 32], mut nonce: [u8; 12], segment: u64, bytes: &mut [u8]) {
    let section = (segment / SECTION_SEGMENTS).to_le_bytes();
    nonce.iter_mut().zip(section).for_each(|(byte, section_byte)| *byte ^= section_byte);
    let mut stream = ChaCha20::new(&key.into(), &nonce.into());
    stream.seek(segment % SECTION_SEGMENTS * SEGMENT);
    stream.apply_keystream(bytes);
}

/// Encrypts one stream.
pub struct Encryptor {
    cipher: SegmentCipher,
    /// The header, until the first segment takes it.
    header: Vec<u8>,
    next_segment: u64,
}

impl Encryptor {
    /// Starts the stream of a key.
    pub fn new(key: StreamKey) -> Self {
        let header = match Format::of(&key.sealed) {
            Format::Legacy => Vec::new(),
            Format::Authenticated => [&key.sealed.key.0[..], &key.salt].concat(),
        };
        Self { cipher: SegmentCipher::new(&key), header, next_segment: 0 }
    }

    /// Returns the stored bytes of the next segment. An empty stream has no segments.
    ///
    /// # Panics
    /// Unless the segment has [`SEGMENT_BYTES`], or is the last and has between 1 and that many.
    pub fn encrypt(&mut self, clear: &[u8], is_last: bool) -> Vec<u8> {
        let shortest = if is_last { 1 } else { SEGMENT_BYTES };
        assert!((shortest..=SEGMENT_BYTES).contains(&clear.len()), "wrong length of a segment");
        let mut stored = mem::take(&mut self.header);
        let (start, segment) = (stored.len(), self.next_segment);
        self.next_segment += 1;
        stored.reserve_exact(clear.len() + TAG_BYTES);
        stored.extend_from_slice(clear);
        let bytes = &mut stored[start..];
        match &self.cipher {
            SegmentCipher::Legacy { key, salt } => apply_legacy(*key, *salt, segment, bytes),
            SegmentCipher::Authenticated(key) => {
                let tag =
                    key.seal_in_place_separate_tag(nonce(segment, is_last), Aad::empty(), bytes);
                stored.extend_from_slice(tag.expect("a segment is short").as_ref());
            }
        }
        stored
    }
}

/// A range of the plaintext of a stream.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StreamRange {
    pub id: StreamId,
    /// The size of the stream's plaintext.
    pub size: u64,
    /// The bytes to read.
    pub range: Range<u64>,
}

/// Decrypts ranges of the streams of one data key. Its input is the [`Format::stored_range`] of each range that is not
/// empty, in order.
pub struct Decryptor {
    key: DataKey,
    /// The plaintext that has not been returned yet.
    ranges: VecDeque<StreamRange>,
    /// The cipher of the first range.
    cipher: Option<SegmentCipher>,
    /// The stored bytes of an incomplete segment.
    buffer: Vec<u8>,
    has_failed: bool,
}

impl Decryptor {
    /// Starts to read ranges, which are clipped to their streams.
    pub fn new(key: DataKey, mut ranges: Vec<StreamRange>) -> Self {
        ranges.retain_mut(|StreamRange { size, range, .. }| {
            range.end = range.end.min(*size);
            range.start < range.end
        });
        Self { key, ranges: ranges.into(), cipher: None, buffer: Vec::new(), has_failed: false }
    }

    /// Takes the next stored bytes, and returns the plaintext of the segments that they complete.
    ///
    /// # Errors
    /// A tag is wrong, or the input is too long. All later calls fail too.
    pub fn push(&mut self, mut stored: &[u8]) -> Result<Vec<Vec<u8>>, InvalidCiphertext> {
        let mut clear = Vec::new();
        while !stored.is_empty() && !self.has_failed {
            match self.fill_segment(&mut stored) {
                Ok(segment) => clear.extend(segment),
                Err(InvalidCiphertext) => self.has_failed = true,
            }
        }
        if self.has_failed { Err(InvalidCiphertext) } else { Ok(clear) }
    }

    /// Checks that all ranges were returned.
    ///
    /// # Errors
    /// The input was too short, or an earlier call failed.
    pub fn finish(&self) -> Result<(), InvalidCiphertext> {
        if self.ranges.is_empty() && !self.has_failed { Ok(()) } else { Err(InvalidCiphertext) }
    }

    fn fill_segment(&mut self, stored: &mut &[u8]) -> Result<Option<Vec<u8>>, InvalidCiphertext> {
        let StreamRange { id, size, range } = self.ranges.front_mut().ok_or(InvalidCiphertext)?;
        let span =
            Format::of(self.key.sealed()).stored_range(*size, &(range.start..range.start + 1));
        let missing = (span.end - span.start) as usize - self.buffer.len();
        let (taken, rest) = stored.split_at(missing.min(stored.len()));
        *stored = rest;
        self.buffer.reserve_exact(missing);
        self.buffer.extend_from_slice(taken);
        if taken.len() < missing {
            return Ok(None);
        }
        let (mut bytes, segment) = (mem::take(&mut self.buffer), range.start / SEGMENT);
        let start = segment * SEGMENT;
        let derive = || SegmentCipher::new(&StreamKey::derive(&self.key, *id));
        match self.cipher.get_or_insert_with(derive) {
            SegmentCipher::Legacy { key, salt } => apply_legacy(*key, *salt, segment, &mut bytes),
            SegmentCipher::Authenticated(key) => {
                let header = if segment == 0 { HEADER_BYTES } else { 0 };
                let nonce = nonce(segment, *size - start <= SEGMENT);
                key.open_within(nonce, Aad::empty(), &mut bytes, header..)
                    .map_err(|_| InvalidCiphertext)?;
            }
        }
        let length = SEGMENT.min(range.end - start);
        bytes.truncate(length as usize);
        bytes.drain(..(range.start - start) as usize);
        range.start = start + length;
        if range.start == range.end {
            self.ranges.pop_front();
            self.cipher = None;
        }
        Ok(Some(bytes))
    }
}
