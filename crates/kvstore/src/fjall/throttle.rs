//! Slows a partition's writer down to the speed of its compactions.
//!
//! Each flush adds an *unmerged run* of tables, which every read must search. A compaction can take a minute, so a
//! writer that waited for one would look like a hung one. It pauses briefly after its writes instead.

use std::time::Duration;

/// With this many unmerged runs, a writer may write the size of the buffers once a second. Each further run halves
/// that rate. Merges begin at four runs.
const THROTTLED_RUNS: usize = 8;

/// The rate is halved at most this often, so that small writes stay quick: 96 KiB a second with the default buffers.
const MAX_HALVINGS: usize = 8;

/// Shorter pauses are saved up, because timers are too coarse for them.
const MIN_PAUSE: Duration = Duration::from_millis(5);

const MAX_PAUSE: Duration = Duration::from_secs(1);

/// The pause that a writer owes.
#[derive(Default)]
pub struct WriteThrottle {
    owed: Duration,
}

impl WriteThrottle {
    /// Counts a write of `bytes`.
    pub fn charge(&mut self, bytes: usize, buffer_bytes: u64, unmerged_runs: usize) {
        let Some(halvings) = unmerged_runs.checked_sub(THROTTLED_RUNS) else { return };
        let bytes_per_second = (buffer_bytes >> halvings.min(MAX_HALVINGS)).max(1);
        let pause = Duration::from_secs_f64(bytes as f64 / bytes_per_second as f64);
        self.owed = (self.owed + pause).min(MAX_PAUSE);
    }

    pub fn take_pause(&mut self) -> Option<Duration> {
        (self.owed >= MIN_PAUSE).then(|| std::mem::take(&mut self.owed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_grow_with_the_backlog_but_stay_short() {
        let mut throttle = WriteThrottle::default();
        let mut millis = |bytes, runs| {
            throttle.charge(bytes, 1_000_000, runs);
            throttle.take_pause().map(|pause| pause.as_millis())
        };
        assert_eq!(millis(125_000, 7), None);
        assert_eq!(millis(125_000, 8), Some(125));
        assert_eq!(millis(125_000, 10), Some(500));
        assert_eq!(millis(125_000, 200), Some(1000));
        assert_eq!([millis(3000, 8), millis(3000, 8)], [None, Some(6)]);
    }
}
