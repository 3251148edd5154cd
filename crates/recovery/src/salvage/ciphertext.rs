//! Distinguishes plaintext from possible ciphertext in chunks without an encryption mark.

/// Whether all byte values are about equally frequent. That is true of all ciphertext, but also of compressed or very
/// short data, so only `false` proves anything.
pub fn looks_random(bytes: &[u8]) -> bool {
    let mut counts = [0_u64; 256];
    bytes.iter().for_each(|byte| counts[usize::from(*byte)] += 1);
    let pairs = |count: u64| count * count.saturating_sub(1) / 2;
    let (equal_pairs, expected) =
        (counts.map(pairs).iter().sum::<u64>(), pairs(bytes.len() as u64) / 256);
    // `equal_pairs` counts the pairs of equal bytes. Random data exceeds this bound less than once in a billion times;
    // the 24 is a margin for short data.
    equal_pairs <= expected + 8 * (expected + 1).isqrt() + 24
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn random_bytes_of_any_length_are_never_taken_for_plaintext() {
        let mut random = blake3::Hasher::new().finalize_xof();
        for length in (0..600).chain([5000, 65_536, 1 << 20]) {
            let mut bytes = vec![0; length];
            random.fill(&mut bytes);
            assert!(looks_random(&bytes), "{length}");
        }
    }

    #[test]
    fn text_and_sparse_data_are_plaintext() {
        assert!(!looks_random(&include_bytes!("ciphertext.rs")[..100]));
        assert!(!looks_random(&[0; 16]));
    }
}
