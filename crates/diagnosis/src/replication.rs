//! The state of a bucket's replication, and the warnings about it.

use crate::{Finding, Note, advice::replication as text};
use model::ReplicationStatus;

const SECOND: u64 = 1_000_000;

/// The lag from which health warns.
const MAX_LAG: u64 = 15 * 60 * SECOND;

/// A running gateway takes a due job within seconds, unless all its slots are in use.
const MAX_OVERDUE: u64 = 45 * SECOND;

/// Everything that a front end shows about a replication, besides counts and times.
#[derive(Debug, Clone)]
pub struct ReplicationReport {
    /// `REMOTE/BUCKET`.
    pub target: String,
    /// `paused`, `failing`, `starting`, `comparing`, `behind`, `fenced` or `current`; the first that applies.
    pub state: &'static str,
    /// How long the target has lacked something.
    pub lag_seconds: u64,
    /// What holds the replication up, the most serious first.
    pub notes: Vec<Note>,
}

impl ReplicationReport {
    /// Evaluates a status.
    pub fn new(status: &ReplicationStatus) -> Self {
        // An idle job becomes due with its first change.
        let due = status.due.map(|due| due.max(status.behind_since.unwrap_or(0)));
        let is_overdue = due.is_some_and(|due| status.time.saturating_sub(due) > MAX_OVERDUE);
        let state = match status {
            _ if status.paused.is_some() || status.worker_paused => "paused",
            _ if status.error.is_some() || status.failed > 0 => "failing",
            _ if status.peer.is_none() || status.connected.is_none() => "starting",
            _ if status.complete_up_to.is_none() && status.comparison.is_some() => "comparing",
            _ if status.complete_up_to.is_none() || status.queued > 0 || is_overdue => "behind",
            _ if status.fenced => "fenced",
            _ => "current",
        };
        let mut notes: Vec<_> = replication_warnings(status).iter().map(Finding::note).collect();
        if status.worker_paused {
            notes.insert(0, text::worker_paused());
        } else if is_overdue {
            notes.push(text::overdue(&status.account, &status.container));
        }
        notes.extend(text::of_sites(status, &target(status)));
        Self { target: target(status), state, lag_seconds: status.lag() / SECOND, notes }
    }
}

/// The warnings of `cairn cluster health` about one replication.
pub fn replication_warnings(status: &ReplicationStatus) -> Vec<Finding> {
    let names = || (status.account.clone(), status.container.clone(), target(status));
    if let Some(reason) = status.paused {
        let (account, bucket, target) = names();
        return vec![Finding::ReplicationPaused { account, bucket, target, reason }];
    }
    let mut warnings = Vec::new();
    if status.error.is_some() || status.failed > 0 {
        let ((account, bucket, target), error) = (names(), status.error.clone());
        let failed = status.failed;
        warnings.push(Finding::ReplicationFailed { account, bucket, target, error, failed });
    }
    if status.lag() >= MAX_LAG {
        let (account, bucket, target) = names();
        let (lag_seconds, queued) = (status.lag() / SECOND, status.queued);
        warnings.push(Finding::ReplicationBehind { account, bucket, target, lag_seconds, queued });
    }
    warnings
}

fn target(status: &ReplicationStatus) -> String {
    format!("{}/{}", status.rule.remote, status.rule.bucket)
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{
        Comparison, FailureReason, PauseReason, Peer, ReplicationFailure, ReplicationRule,
    };

    /// The state, the kinds of warnings and the next steps, after one change of a healthy status.
    fn describe(change: impl FnOnce(&mut ReplicationStatus)) -> (String, String) {
        let rule = ReplicationRule::new("b".into(), "photos".into(), Default::default());
        let mut status =
            ReplicationStatus::new("acme".parse().unwrap(), "photos".parse().unwrap(), rule);
        (status.time, status.complete_up_to) = (MAX_LAG, Some(MAX_LAG));
        (status.peer, status.connected) = (Some(Peer::named(b"b")), Some(MAX_LAG));
        change(&mut status);
        let report = ReplicationReport::new(&status);
        let mut words = vec![report.state];
        words.extend(replication_warnings(&status).iter().map(Finding::name));
        (words.join(" "), report.notes.into_iter().filter_map(|note| note.step).collect())
    }

    #[test]
    fn only_a_complete_target_is_current() {
        let state = |change: fn(&mut ReplicationStatus)| describe(change).0;
        assert_eq!(state(|_| {}), "current");
        assert_eq!(state(|s| s.due = Some(0)), "behind");
        assert_eq!(state(|s| s.fenced = true), "fenced");
        assert_eq!(state(|s| s.peer = None), "starting");
        assert_eq!(state(|s| s.connected = None), "starting");
        assert_eq!(state(|s| s.complete_up_to = None), "behind");
        assert_eq!(
            state(|s| (s.complete_up_to, s.comparison) = (None, Some(Comparison::default()))),
            "comparing"
        );
        assert_eq!(state(|s| (s.queued, s.behind_since) = (1, Some(1))), "behind");
        assert_eq!(
            state(|s| (s.failed, s.behind_since) = (1, Some(0))),
            "failing replication_failed replication_behind"
        );
        assert_eq!(
            state(|s| s.error = Some(ReplicationFailure::new(FailureReason::Denied, "403"))),
            "failing replication_failed"
        );
    }

    #[test]
    fn many_warnings_are_counted_and_hide_no_other_note() {
        let mut notes = vec![text::overdue(&"a".parse().unwrap(), &"b".parse().unwrap()); 12];
        notes.push(Finding::NoMinParity { policy: "SINGLE".parse().unwrap(), parity: 0 }.note());
        let notes = text::shortened(notes);
        assert_eq!((notes[10].label, &*notes[11].text), ("access", "2 more replication warnings"));
    }

    #[test]
    fn pauses_and_missing_gateways_have_remedies() {
        for &reason in PauseReason::ALL {
            let (state, step) = describe(|s| s.paused = Some(reason));
            assert_eq!(state, "paused replication_paused");
            assert_eq!(step.contains("resume photos -a acme --discard"), reason.needs_discard());
        }
        assert!(describe(|s| s.due = Some(1)).1.contains("gateway"));
    }
}
