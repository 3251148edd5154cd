//! Contents that can be made again.

/// Bytes that look random, always the same for a seed. BLAKE3 is optimised in test builds, and a loop here would not be.
pub fn content(seed: u64, length: usize) -> Vec<u8> {
    let mut bytes = vec![0; length];
    blake3::Hasher::new().update(&seed.to_le_bytes()).finalize_xof().fill(&mut bytes);
    bytes
}
