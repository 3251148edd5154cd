//! An injectable source of randomness, so that simulations are deterministic.

use std::{sync::Arc, time::Duration};

/// Fills a buffer with random bytes.
pub type FillRandom = dyn Fn(&mut [u8]) + Send + Sync;

/// A source of random bytes. Cheap to clone.
#[derive(Clone)]
pub(crate) struct RandomSource(pub(crate) Arc<FillRandom>);

impl RandomSource {
    /// The thread-local generator, seeded by the operating system.
    pub(crate) fn system() -> Self {
        Self(Arc::new(|buffer| rand::Rng::fill_bytes(&mut rand::rng(), buffer)))
    }

    pub(crate) fn bytes<const N: usize>(&self) -> [u8; N] {
        let mut bytes = [0; N];
        (self.0)(&mut bytes);
        bytes
    }

    /// Returns a number in `0..bound`, or 0 if `bound` is 0. The modulo bias is negligible for spreading load.
    pub(crate) fn below(&self, bound: u64) -> u64 {
        u64::from_le_bytes(self.bytes()).checked_rem(bound).unwrap_or(0)
    }

    /// Returns a duration between `max / 2` and `max`, so that callers that failed together do not retry together.
    pub(crate) fn jitter(&self, max: Duration) -> Duration {
        let half = max / 2;
        half + Duration::from_nanos(self.below(half.as_nanos() as u64 + 1))
    }
}
