//! One compressed frame: a checksum of its plain bytes, a zstd frame, and zeros up to the unit of the index.

use bytes::Bytes;
use crc32fast::Hasher;
use std::cell::RefCell;
use zstd_safe::{CCtx, DCtx};

const LEVEL: i32 = 1;
const CHECKSUM_BYTES: usize = 4;

const SAMPLES: usize = 16;
const SAMPLE_BYTES: usize = 128;

/// What a thread keeps between frames, so that no transfer holds it.
#[derive(Default)]
struct Compressor {
    context: CCtx<'static>,
    plain: Vec<u8>,
    stored: Vec<u8>,
}

thread_local! {
    static COMPRESSOR: RefCell<Compressor> = RefCell::default();
    static DECOMPRESSOR: RefCell<DCtx<'static>> = RefCell::default();
}

/// Whether samples of these pieces have less than 7 bits of collision entropy per byte. That takes a microsecond, and
/// spares compressed and encrypted data the attempt.
pub fn looks_compressible(pieces: &[impl AsRef<[u8]>]) -> bool {
    let mut counts = [0u32; 256];
    let samples_per_piece = SAMPLES.div_ceil(pieces.len().max(1));
    for piece in pieces.iter().map(AsRef::as_ref) {
        for section in piece.chunks(piece.len().div_ceil(samples_per_piece).max(1)) {
            for &byte in &section[..section.len().min(SAMPLE_BYTES)] {
                counts[usize::from(byte)] += 1;
            }
        }
    }
    let bytes: u64 = counts.iter().copied().map(u64::from).sum();
    let squares: u64 = counts.iter().map(|&count| u64::from(count).pow(2)).sum();
    // Two of the sampled bytes are equal more often than 1 in 2^7.
    (squares - bytes) * 128 > bytes * bytes.saturating_sub(1)
}

/// Returns the frame, padded to a multiple of `unit`, unless it is longer than `limit`.
pub(super) fn compress(
    pieces: &[Bytes],
    mut seed: Hasher,
    limit: usize,
    unit: usize,
) -> Option<Bytes> {
    COMPRESSOR.with_borrow_mut(|Compressor { context, plain, stored }| {
        plain.clear();
        pieces.iter().for_each(|piece| plain.extend_from_slice(piece));
        stored.resize(limit, 0);
        let (checksum, frame) = stored.split_first_chunk_mut::<CHECKSUM_BYTES>()?;
        let end = CHECKSUM_BYTES + context.compress(frame, plain, LEVEL).ok()?;
        seed.update(plain);
        *checksum = seed.finalize().to_le_bytes();
        let padded = &mut stored[..end.next_multiple_of(unit)];
        padded[end..].fill(0);
        Some(Bytes::copy_from_slice(padded))
    })
}

/// Decodes a frame, which must fill `plain` exactly. After `None`, the bytes of `plain` must not be used.
pub(super) fn decompress(stored: &[u8], mut seed: Hasher, plain: &mut [u8]) -> Option<()> {
    let (checksum, padded) = stored.split_first_chunk::<CHECKSUM_BYTES>()?;
    let frame = padded.get(..zstd_safe::find_frame_compressed_size(padded).ok()?)?;
    let length = DECOMPRESSOR.with_borrow_mut(|context| context.decompress(plain, frame)).ok()?;
    seed.update(plain);
    (length == plain.len() && seed.finalize().to_le_bytes() == *checksum).then_some(())
}

pub(super) fn decodes_to(stored: &[u8], seed: Hasher, pieces: &[Bytes]) -> bool {
    let expected = pieces.concat();
    let mut plain = vec![0; expected.len()];
    decompress(stored, seed, &mut plain).is_some() && plain == expected
}
