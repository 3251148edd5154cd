//! Reproducible object data.

/// The size of an object that gets chunks of its own with any value of `small_bytes`.
pub const CHUNKED_BYTES: usize = 140_000;

/// Pseudorandom bytes, always the same for a seed. BLAKE3 generates them because it is optimised even in test builds,
/// which a loop in this crate would not be.
pub fn seeded_bytes(seed: u64, length: usize) -> Vec<u8> {
    let mut bytes = vec![0; length];
    blake3::Hasher::new().update(&seed.to_le_bytes()).finalize_xof().fill(&mut bytes);
    bytes
}
