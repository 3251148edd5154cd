//! Renders the states of volumes, rebuilds and workers as text.

use crate::{
    RebuildProgress, WorkerHealth,
    words::{format_bytes, format_duration},
};
use model::{Administrative, Liveness, PassCounts, Unit, Volume, Worker};

/// Formats a volume's liveness and administrative state, such as `up, in` or `down, out`.
pub fn volume_state(volume: &Volume) -> String {
    let liveness = match volume.liveness {
        _ if !volume.exists() => return "removed".to_owned(),
        Liveness::Up => "up",
        Liveness::Down => "down",
    };
    let administrative = match volume.administrative {
        Administrative::In => "in",
        Administrative::Locked => "locked",
        Administrative::Draining => "draining",
        Administrative::Out => "out",
    };
    format!("{liveness}, {administrative}")
}

impl RebuildProgress {
    /// The rebuild's progress as text.
    pub fn progress(&self) -> String {
        match (self.searching, self.is_done()) {
            (_, true) => "done, empty".to_owned(),
            (0, _) => format!("{} chunks left", self.left_text()),
            _ => format!("searching, {} %", self.searched / 10),
        }
    }
}

impl WorkerHealth {
    /// The worker's state as text. `now` is in microseconds since 1970.
    pub fn state(&self, now: u64) -> String {
        match self.paused_until {
            Some(until) => {
                format!("paused for {}", format_duration(until.saturating_sub(now) / 1_000_000))
            }
            None if self.trouble.is_some() => "failing".to_owned(),
            None if self.late => "late".to_owned(),
            None if self.busy || self.requested => "running".to_owned(),
            None => "idle".to_owned(),
        }
    }

    /// Formats a rate in the worker's unit; empty for 0.
    pub fn speed(&self, rate: u64) -> String {
        match (self.unit, rate) {
            (None, _) | (_, 0) => String::new(),
            (Some(Unit::Bytes), _) => format!("{}/s", format_bytes(rate)),
            (Some(_), _) => format!("{rate}/s"),
        }
    }

    /// The age and the counts of the worker's last pass.
    pub fn last_pass(&self, now: u64) -> Option<String> {
        let counts = self.last.map(|counts| pass_counts(self.worker, counts)).unwrap_or_default();
        let verb = if self.worker == Worker::Backup { "stored" } else { "began" };
        Some(format!("{verb} {}{counts}", super::age_text(now, self.proof?)))
    }
}

/// Formats the nonzero counts of a pass, after a colon. Empty if all are zero.
pub fn pass_counts(worker: Worker, counts: PassCounts) -> String {
    let PassCounts { missing, trashed, purged, kept, moved, stuck, .. } = counts;
    let (done, failed) = match worker {
        Worker::Reencode => ("rewritten", "could not be rewritten"),
        _ if moved == 1 => ("chunk moved", "could not move"),
        _ => ("chunks moved", "could not move"),
    };
    let counts = [
        (missing, if worker == Worker::Scrub { "damaged" } else { "missing" }),
        (trashed, "moved to the trash"),
        (purged, "purged"),
        (kept, "kept as last copies"),
        (moved, done),
        (stuck, failed),
    ];
    let parts: Vec<_> = counts
        .iter()
        .filter(|entry| entry.0 > 0)
        .map(|(n, words)| format!("{n} {words}"))
        .collect();
    if parts.is_empty() { String::new() } else { format!(": {}", parts.join(", ")) }
}
