//! The numbers that a volume gives its starts.
//!
//! The upper 40 bits count the earlier starts whose registration the metadata nodes have acknowledged, from a random
//! origin. The rest is random. Releases up to 0.4 draw all 64 bits at random.

const RANDOM_BITS: u32 = 24;
const RANDOM_MASK: u64 = (1 << RANDOM_BITS) - 1;

/// Numbers whose counts are further apart are unrelated.
const MAX_DISTANCE: u64 = 1 << 16;

/// The number of the start after `previous`.
pub fn next(previous: u64, was_registered: bool, random: u64) -> u64 {
    let count = (previous >> RANDOM_BITS) + u64::from(was_registered);
    (count << RANDOM_BITS) | (random & RANDOM_MASK)
}

/// The acknowledged starts from `earlier` up to, but not including, `later`. 0 for unrelated numbers.
pub fn registered_between(earlier: u64, later: u64) -> u64 {
    let distance = (later & !RANDOM_MASK).wrapping_sub(earlier & !RANDOM_MASK) >> RANDOM_BITS;
    if distance <= MAX_DISTANCE { distance } else { 0 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_acknowledged_starts_count() {
        for first in [0, 0x1234_5678_9abc_def0, u64::MAX] {
            let second = next(first, true, 7);
            let third = next(second, false, u64::MAX);
            let fourth = next(third, true, 0);
            let counts = [first, second, third, fourth].map(|it| registered_between(first, it));
            assert_eq!(counts, [0, 1, 1, 2]);
            assert_eq!(registered_between(fourth, first), 0);
        }
    }
}
