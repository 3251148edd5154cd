//! Pauses that double after each failure.

use std::time::Duration;

/// An exponential backoff.
#[derive(Debug, Clone, Copy)]
pub struct Backoff {
    /// The first pause.
    pub first: Duration,
    /// The longest pause.
    pub longest: Duration,
}

impl Backoff {
    /// The pause that follows `pause`. The first pause follows zero.
    pub fn after(self, pause: Duration) -> Duration {
        pause.saturating_mul(2).max(self.first).min(self.longest)
    }

    /// The pause that follows this many earlier pauses.
    pub fn nth(self, earlier: u32) -> Duration {
        self.first.saturating_mul(2u32.saturating_pow(earlier)).min(self.longest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_up_to_the_longest() {
        let backoff = Backoff { first: Duration::from_secs(2), longest: Duration::from_secs(9) };
        let mut pause = Duration::ZERO;
        for (earlier, seconds) in [(0, 2), (1, 4), (2, 8), (3, 9), (u32::MAX, 9)] {
            pause = backoff.after(pause);
            assert_eq!([pause, backoff.nth(earlier)], [Duration::from_secs(seconds); 2]);
        }
    }
}
