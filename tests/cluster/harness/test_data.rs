//! Reproducible object data.

/// The size of an object that gets chunks of its own with any value of `small_bytes`.
pub const CHUNKED_BYTES: usize = 140_000;

/// Bytes that are always the same for a seed. Of each million, 100,000 are text and 100,000 mostly zeros, so that the
/// stripes of a large object are partly compressed. The first 200,000 are noise.
pub fn seeded_bytes(seed: u64, length: usize) -> Vec<u8> {
    const TEXT: &[u8] = b"GET /films/2026/cairn.mkv HTTP/1.1 200 \"Mozilla/5.0 (X11; Linux)\"\n";
    let mut bytes = noise(seed, length);
    for (number, run) in bytes.chunks_mut(100_000).enumerate() {
        // Each line keeps some noise, so that a misplaced block is noticed.
        let lines = run.as_chunks_mut::<{ TEXT.len() + 4 }>().0.iter_mut();
        match number % 10 {
            2 => lines.for_each(|line| line[4..].copy_from_slice(TEXT)),
            3 => lines.for_each(|line| line[4..].fill(0)),
            _ => {}
        }
    }
    bytes
}

/// Incompressible bytes, for a test that counts on their size on disk. BLAKE3 generates them because it is optimised
/// even in test builds, which a loop in this crate would not be.
fn noise(seed: u64, length: usize) -> Vec<u8> {
    let mut bytes = vec![0; length];
    blake3::Hasher::new().update(&seed.to_le_bytes()).finalize_xof().fill(&mut bytes);
    bytes
}
