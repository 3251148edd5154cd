//! The verdict of a [`Report`] in a few plain words, with a level for its sign and color.

use super::Impact;
use crate::{Finding, Kind, Report, State, Verdict, words::format_count};
use model::Worker;

/// How urgent a [`Headline`] is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SafetyLevel {
    /// Nothing has failed, and the objects survive the loss of a disk.
    Safe,
    /// Nothing has failed, but the setup does not protect all objects against the loss of a disk.
    Notice,
    /// Something needs attention.
    Warning,
    /// Objects are unavailable, or one more failure would make them so.
    Danger,
    /// Nothing proves that the objects are readable.
    Unknown,
}

/// A summary that never promises more than the full verdict.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Headline {
    /// The urgency.
    pub level: SafetyLevel,
    /// Such as `Safe: survives 2 lost disks`. It fits one line of a phone.
    pub text: String,
    /// What that means for the objects, in a sentence or two.
    pub meaning: &'static str,
}

impl Headline {
    /// The headline of a front end that has no recent report.
    pub fn without_report() -> Self {
        let meaning = "The store has not reported its state.";
        Self::new(SafetyLevel::Unknown, "Unknown: no recent report", meaning)
    }

    fn new(level: SafetyLevel, text: impl Into<String>, meaning: &'static str) -> Self {
        Self { level, text: text.into(), meaning }
    }
}

impl Report {
    /// The most urgent thing that the verdict says.
    pub fn headline(&self) -> Headline {
        let is_lost = matches!(self.health.verdict, Verdict::Lost { .. });
        if is_lost && self.state == State::Attention {
            let meaning = "The host still serves. While it is off, some objects cannot be read.";
            return Headline::new(SafetyLevel::Warning, "Paused: a host may be off", meaning);
        }
        if let Some(headline) = self.unavailability().or_else(|| self.impact_headline()) {
            return headline;
        }
        let tasks = self.tasks().count() as u64;
        match self.health.verdict {
            Verdict::Lost { .. } | Verdict::Unknown { .. } => {
                let meaning = "It is not known whether all objects are readable.";
                Headline::new(SafetyLevel::Unknown, "Unknown: not checked yet", meaning)
            }
            Verdict::Reduced { survives } => self.reduced(survives),
            _ if self.has(Kind::Recovering) => {
                let meaning = "Objects that are newer than the metadata backup may be missing.";
                Headline::new(SafetyLevel::Warning, "Restored: finish the recovery", meaning)
            }
            _ if tasks > 0 => {
                let text = format!("Attention: {} to check", format_count(tasks, "thing"));
                Headline::new(SafetyLevel::Warning, text, "No object is known to be damaged.")
            }
            Verdict::Empty if self.health.new_disk_losses < 1 && self.shared_disk().is_none() => {
                self.intact(Some(0))
            }
            Verdict::Empty => self.intact(None),
            Verdict::Whole { .. } => self.intact(Some(self.health.disk_losses())),
        }
    }

    /// The headline if some objects cannot be reached now.
    fn unavailability(&self) -> Option<Headline> {
        let (text, meaning) = if self.health.verdict == (Verdict::Lost { metachunks: 0 }) {
            ("Danger: objects are unreadable", "The key of some encrypted objects is lost.")
        } else if matches!(self.health.verdict, Verdict::Lost { .. }) {
            ("Danger: objects are unreadable", "Too many disks are missing to read some objects.")
        } else if self.has(Kind::ObjectsLost) {
            ("Danger: objects may be lost", "The repair of some objects found too little of them.")
        } else if self.findings().any(Finding::is_outage) {
            ("Outage: buckets are unavailable", "Some buckets cannot be read or written.")
        } else if self.has(Kind::MetadataRolledBack) {
            (
                "Danger: objects are missing",
                "The metadata was rolled back, and lacks later objects.",
            )
        } else if self.has_stall() {
            ("Stalled: requests may fail", "A part of the store has stopped working.")
        } else {
            return None;
        };
        Some(Headline::new(SafetyLevel::Danger, text, meaning))
    }

    /// The headline if clients cannot do something, although the chunks of all objects may be there.
    fn impact_headline(&self) -> Option<Headline> {
        let impact = self.impact?;
        let (text, meaning) = impact.words();
        Some(match (self.state, self.health.verdict) {
            (State::Critical, Verdict::Reduced { survives: ..1 }) if !impact.stops_reads() => {
                Headline::new(SafetyLevel::Danger, format!("{text}, data at risk"), meaning)
            }
            (State::Critical, _) => Headline::new(SafetyLevel::Danger, text, meaning),
            _ if impact == Impact::Connections => Headline::new(SafetyLevel::Danger, text, meaning),
            _ => Headline::new(SafetyLevel::Warning, text, meaning),
        })
    }

    fn reduced(&self, survives: i32) -> Headline {
        let state = match survives {
            _ if self.is_rebuilding() => "Rebuilding",
            ..1 => "At risk",
            _ => "Degraded",
        };
        if survives < 1 {
            let text = format!("{state}: no redundancy left");
            let text =
                if self.health.exact { text } else { format!("{state}: redundancy in doubt") };
            let meaning = "All objects are readable, but some may not survive another lost disk.";
            let is_known = self.state == State::Critical;
            let level = if is_known { SafetyLevel::Danger } else { SafetyLevel::Warning };
            return Headline::new(level, text, meaning);
        }
        let text = match self.shared_disk() {
            Some(_) => format!("{state}: less redundancy"),
            None if survives == 1 => format!("{state}: survives 1 more loss"),
            None => format!("{state}: survives {survives} more losses"),
        };
        Headline::new(SafetyLevel::Warning, text, "All objects are readable.")
    }

    /// The headline of a store without faults. `survives` counts disks, and is `None` if the volumes hold no objects.
    fn intact(&self, survives: Option<i32>) -> Headline {
        let needs_system_disk = self.warnings.iter().any(|warning| {
            matches!(
                warning,
                Finding::MetadataCopies { off: true, .. }
                    | Finding::MetadataCopies { further_disks: ..0, .. }
            )
        });
        let (text, meaning) = match (self.shared_disk(), survives) {
            (Some(true), _) => (
                "Working, but all on one disk",
                "If that disk fails, all data is lost. Add disks before you store data that matters.",
            ),
            (Some(false), _) if self.health.disk_losses() < 1 => (
                "Working, but disks are shared",
                "Some directories of the store are on the same disk, and would fail together.",
            ),
            (_, Some(..1)) => {
                ("Working, without redundancy", "Some objects would not survive a lost disk.")
            }
            _ if needs_system_disk => (
                "Working, but needs its system disk",
                "The loss of the system disk could cost objects. Keep a metadata backup elsewhere.",
            ),
            (_, None) if self.health.waiting > 0 => (
                "Working: only small objects so far",
                "Until Cairn packs them, small objects are as safe as the metadata.",
            ),
            (_, None) => ("Ready: no data yet", "No object data is stored on the disks yet."),
            (_, Some(survives)) => {
                let text = format!(
                    "Safe: survives {}",
                    format_count(survives.unsigned_abs().into(), "lost disk")
                );
                let sleeps = self.has(Kind::DisksAsleep);
                let meaning = match self.health.waiting {
                    0 if sleeps => "No damage is known. Sleeping disks were not checked.",
                    0 => "All objects are readable, with no known damage.",
                    _ => "All objects are readable. New small objects are as safe as the metadata.",
                };
                return Headline::new(SafetyLevel::Safe, text, meaning);
            }
        };
        Headline::new(SafetyLevel::Notice, text, meaning)
    }

    /// `None` if each volume has its own disk, or else whether all are on the same.
    pub fn shared_disk(&self) -> Option<bool> {
        self.warnings.iter().find_map(|warning| match warning {
            Finding::SharedDisk { all, .. } => Some(*all),
            _ => None,
        })
    }

    /// Whether repairs are queued, and nothing keeps them from running.
    pub(super) fn is_rebuilding(&self) -> bool {
        let (mut waiting, mut lost) = (0, 0);
        for problem in &self.problems {
            match problem {
                Finding::RepairsWaiting { metachunks } => waiting += metachunks,
                Finding::ObjectsLost { metachunks } => lost += metachunks,
                _ => {}
            }
        }
        waiting > lost && self.can_repair()
    }

    /// Whether nothing keeps repairs from running.
    pub(super) fn can_repair(&self) -> bool {
        let is_held = self.health.workers.iter().any(|entry| {
            entry.worker == Worker::Repair
                && (entry.paused_until.is_some() || entry.trouble.is_some())
        });
        !(is_held
            || self.has(Kind::RepairFailing)
            || self.has(Kind::RepairsPaused)
            || self.has(Kind::RepairsWithoutVolume))
    }
}
