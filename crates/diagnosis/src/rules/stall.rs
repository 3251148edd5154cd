//! The rule that finds a stall of any cause: work waits, and none of it completes.

use crate::status::released::STALLED;
use model::PartitionId;
use std::time::Duration;

/// The seconds without progress that make a stall. A sleeping disk spins up sooner.
pub const STALL_SECONDS: u32 = 35;

/// Callers time out, and try again a little later. So work counts as waiting until none was seen for this long.
const RETRY_SECONDS: u32 = 10;

/// Watches one kind of work. It counts checks rather than seconds, so a pause of the whole process is no stall.
#[derive(Debug, Default)]
pub struct StallDetector {
    progress: u64,
    /// The checks from the first to the last one that found work waiting.
    waiting_checks: u32,
    /// The checks after those.
    quiet_checks: u32,
}

impl StallDetector {
    /// Checks once a second, and returns whether the work is stalled. `progress` changes whenever work completes.
    pub fn check(&mut self, is_waiting: bool, progress: u64) -> bool {
        if progress != self.progress || self.quiet_checks >= RETRY_SECONDS {
            *self = Self { progress, ..Self::default() };
        } else if is_waiting {
            let new_checks = 1 + std::mem::take(&mut self.quiet_checks);
            self.waiting_checks = self.waiting_checks.saturating_add(new_checks);
        } else if self.waiting_checks > 0 {
            self.quiet_checks += 1;
        }
        self.waiting_checks >= STALL_SECONDS
    }
}

/// The [trouble](crate::NodeStatus::trouble) of a node with these stalled replicas, if it has any.
pub fn stall_trouble(partitions: &[PartitionId]) -> Option<String> {
    let (first, others) = partitions.split_first()?;
    let more =
        if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
    Some(format!(
        "{STALLED} in partition {first}{more}: none has completed for over {STALL_SECONDS} s; see the node's log, \
         and restart the node if its disk and its peers work"
    ))
}

/// The same for a node whose slowest listing has been reading for this long without a result.
pub fn listing_stall_trouble(time: Duration) -> Option<String> {
    (time.as_secs() >= STALL_SECONDS.into()).then(|| {
        format!(
            "{STALLED} in a listing, which has not advanced for over {STALL_SECONDS} s; `cairn top` \
             shows the bucket; restart the node if its disk and its processors work"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The first and the last second of two minutes at which the work counts as stalled.
    fn stalled_seconds(sample: fn(u64) -> (bool, u64)) -> Option<(u64, u64)> {
        let mut detector = StallDetector::default();
        let seconds = Vec::from_iter((1..=120).filter(|second| {
            let (is_waiting, progress) = sample(*second);
            detector.check(is_waiting, progress)
        }));
        Some((*seconds.first()?, *seconds.last()?))
    }

    #[test]
    fn only_waiting_without_progress_is_a_stall() {
        assert_eq!(stalled_seconds(|_| (false, 0)), None, "idle");
        assert_eq!(stalled_seconds(|second| (true, second / 30)), None, "busy");
        assert_eq!(stalled_seconds(|second| (second <= 30, 0)), None, "one timeout");
        assert_eq!(stalled_seconds(|second| (true, second / 100)), Some((35, 99)));
        assert_eq!(stalled_seconds(|second| (second % 8 == 1, 0)), Some((41, 120)), "retries");
        assert_eq!(stalled_seconds(|second| (second <= 50, 0)), Some((35, 60)), "the callers left");
    }
}
