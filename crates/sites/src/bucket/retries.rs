//! When failed names are sent again. Times are those of the status, in microseconds since 1970.

use gateway::ReplicationTuning;
use model::{Backoff, ObjectName, ReplicationFailure, ReplicationStatus};
use std::time::Duration;

/// A duration in the unit of the job's records.
pub fn micros(duration: Duration) -> u64 {
    duration.as_micros().try_into().unwrap_or(u64::MAX)
}

/// A pause in microseconds that doubles with each attempt.
pub fn backoff(first: Duration, attempts: u32, longest: Duration) -> u64 {
    micros(Backoff { first, longest }.nth(attempts))
}

/// Plans the scans of the failed names, which the queue does not order by the time of their next attempt.
pub struct RetrySchedule {
    tuning: ReplicationTuning,
    /// The entry after which the running scan continues.
    pub cursor: Option<(u64, ObjectName)>,
    /// Failures before this time are retried without a pause.
    requested: u64,
    /// The earliest next attempt of any name that was seen since the last scan began.
    earliest: u64,
    /// The next scan does not begin before this time.
    rest_until: u64,
}

impl RetrySchedule {
    /// A schedule that begins with a scan.
    pub fn new(tuning: ReplicationTuning) -> Self {
        Self { tuning, cursor: None, requested: 0, earliest: 0, rest_until: 0 }
    }

    /// Makes all failed names due if a comparison has started, or an operator has resumed the job.
    pub fn observe(&mut self, status: &ReplicationStatus) {
        let started = status.comparison.as_ref().map_or(0, |comparison| comparison.started);
        let requested = if status.connected.is_none() { status.time } else { started };
        if requested > self.requested {
            *self = Self { requested, ..Self::new(self.tuning) };
        }
    }

    /// Microseconds until the next page should be read.
    pub fn wait(&self, status: &ReplicationStatus) -> u64 {
        match (status.failed, &self.cursor) {
            (0, _) => u64::MAX,
            (_, Some(_)) => 0,
            (_, None) => self.earliest.max(self.rest_until).saturating_sub(status.time),
        }
    }

    /// Whether a scan has ended since the last request.
    pub fn has_scanned(&self) -> bool {
        self.rest_until > 0
    }

    /// Notes that a page was read, before its entries are judged. `next` is `None` after the last page.
    pub fn advance(&mut self, next: Option<(u64, ObjectName)>, status: &ReplicationStatus) {
        let ReplicationTuning { poll, idle, page, .. } = self.tuning;
        if self.cursor.is_none() {
            self.earliest = status.time + micros(idle);
        }
        if next.is_none() {
            let rest = micros(poll).saturating_mul(1 + status.failed / u64::from(page));
            self.rest_until = status.time + rest.min(micros(idle));
        }
        self.cursor = next;
    }

    /// Whether a name with this failure should be sent now. If not, a later scan is planned for it.
    pub fn is_due(&mut self, failure: &ReplicationFailure, now: u64) -> bool {
        let due = failure.time + backoff(self.tuning.poll, failure.attempts, self.tuning.idle);
        let is_due = due <= now || failure.time < self.requested;
        if !is_due {
            self.earliest = self.earliest.min(due);
        }
        is_due
    }

    /// Plans a scan, because a name has just failed.
    pub fn note_failure(&mut self) {
        self.earliest = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Comparison, FailureReason, ReplicationRule};

    const SECOND: u64 = 1_000_000;

    fn failed_once(attempts: u32) -> (RetrySchedule, ReplicationStatus, ReplicationFailure) {
        let rule = ReplicationRule::new("b".into(), "c".into(), String::new());
        let mut status = ReplicationStatus::new("a".parse().unwrap(), "c".parse().unwrap(), rule);
        (status.time, status.connected, status.failed) = (SECOND, Some(0), 1);
        let mut failure = ReplicationFailure::new(FailureReason::Full, "");
        (failure.time, failure.attempts) = (SECOND, attempts);
        let mut schedule = RetrySchedule::new(ReplicationTuning::default());
        schedule.advance(None, &status);
        assert!(!schedule.is_due(&failure, status.time));
        (schedule, status, failure)
    }

    #[test]
    fn pauses_double_up_to_five_minutes() {
        for (attempts, seconds) in [(1, 2), (5, 32), (9, 300), (u32::MAX, 300)] {
            let (mut schedule, status, failure) = failed_once(attempts);
            assert_eq!(schedule.wait(&status), seconds * SECOND);
            assert!(schedule.is_due(&failure, status.time + seconds * SECOND));
        }
    }

    #[test]
    fn a_comparison_makes_earlier_failures_due_once() {
        let (mut schedule, mut status, mut failure) = failed_once(9);
        status.time += 1;
        status.comparison.insert(Comparison::default()).started = status.time;
        schedule.observe(&status);
        assert_eq!((schedule.wait(&status), schedule.has_scanned()), (0, false));
        schedule.advance(None, &status);
        assert!(schedule.is_due(&failure, status.time));
        failure.time = status.time;
        schedule.observe(&status);
        assert!(schedule.has_scanned() && !schedule.is_due(&failure, status.time));
    }

    #[test]
    fn a_long_list_is_scanned_less_often() {
        let (mut schedule, mut status, _) = failed_once(1);
        status.failed = 99_000;
        schedule.advance(None, &status);
        schedule.note_failure();
        assert_eq!(schedule.wait(&status), 100 * SECOND);
    }
}
