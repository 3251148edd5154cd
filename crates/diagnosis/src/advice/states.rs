//! The words for the states of volumes, rebuilds and workers.

use crate::{
    Rebuild, WorkerHealth,
    words::{human, span},
};
use model::{Administrative, Liveness, PassCounts, Unit, Volume, Worker};

/// `up` or `down`, and the state that the operator gave it.
pub fn volume_state(volume: &Volume) -> String {
    let liveness = match volume.liveness {
        _ if !volume.exists() => return "removed".to_owned(),
        Liveness::Up => "up",
        Liveness::Down => "down",
    };
    let wanted = match volume.administrative {
        Administrative::In => "in",
        Administrative::Locked => "locked",
        Administrative::Draining => "draining",
        Administrative::Out => "out",
    };
    format!("{liveness}, {wanted}")
}

impl Rebuild {
    /// How far it is.
    pub fn progress(&self) -> String {
        match (self.searching, self.is_done()) {
            (_, true) => "done, empty".to_owned(),
            (0, _) => format!("{} chunks left", self.left_text()),
            _ => format!("searching, {} %", self.searched / 10),
        }
    }
}

impl WorkerHealth {
    /// Its state at the time `now`.
    pub fn state(&self, now: u64) -> String {
        match self.paused_until {
            Some(until) => format!("paused for {}", span(until.saturating_sub(now) / 1_000_000)),
            None if self.trouble.is_some() => "failing".to_owned(),
            None if self.late => "late".to_owned(),
            None if self.busy || self.requested => "running".to_owned(),
            None => "idle".to_owned(),
        }
    }

    /// A rate in its unit; nothing for 0.
    pub fn speed(&self, rate: u64) -> String {
        match (self.unit, rate) {
            (None, _) | (_, 0) => String::new(),
            (Some(Unit::Bytes), _) => format!("{}/s", human(rate)),
            (Some(Unit::Chunks), _) => format!("{rate}/s"),
        }
    }

    /// The age and the counts of its last pass.
    pub fn last_pass(&self, now: u64) -> Option<String> {
        let counts = self.last.map(|counts| pass_counts(self.worker, counts)).unwrap_or_default();
        Some(format!("began {} ago{counts}", span(now.saturating_sub(self.proof?) / 1_000_000)))
    }
}

/// The counts of a pass that are not zero, after a colon.
pub fn pass_counts(worker: Worker, counts: PassCounts) -> String {
    let PassCounts { missing, trashed, purged, kept, moved, stuck, .. } = counts;
    let counts = [
        (missing, if worker == Worker::Scrub { "damaged" } else { "missing" }),
        (trashed, "to the trash"),
        (purged, "purged"),
        (kept, "kept as last copies"),
        (moved, "moved"),
        (stuck, "could not move"),
    ];
    let told: Vec<_> =
        counts.iter().filter(|it| it.0 > 0).map(|(n, words)| format!("{n} {words}")).collect();
    if told.is_empty() { String::new() } else { format!(": {}", told.join(", ")) }
}
