//! Renders the state of replication as text.

use super::{Note, note};
use crate::words::{format_count, format_duration};
use model::{
    AccountName, ContainerName, FailureReason, PauseReason, ReplicationFailure, ReplicationStatus,
    text::shell_word,
};

const LABEL: &str = "sites";

/// One lost target fails all its buckets, which must not bury the other notes.
const MAX_NOTES: usize = 10;

/// A replicated bucket and its target.
pub(super) struct Route<'a>(pub &'a AccountName, pub &'a ContainerName, pub &'a str);

impl Route<'_> {
    fn note(&self, text: &str, step: String) -> Note {
        let Self(account, bucket, target) = self;
        note(LABEL, format!("replication of {account}/{bucket} to {target} {text}"), step)
    }

    fn command(&self, action: &str, flags: &str) -> String {
        let account = shell_word(self.0.as_str());
        let bucket = shell_word(self.1.as_str());
        format!("`cairn replication {action} {bucket} -a {account}{flags}`")
    }

    fn is_of_account(&self) -> bool {
        self.2.split('/').next().and_then(model::sites::account_remote).is_some()
    }

    pub fn behind(&self, lag_seconds: u64, queued: u64) -> Note {
        let (lag, queued) = (format_duration(lag_seconds), format_count(queued, "object"));
        let status = self.command("status", "");
        let step = format!("if {status} shows no progress, check the gateways and the target");
        self.note(&format!("is {lag} behind, with {queued} queued"), step)
    }

    pub fn failed(&self, error: Option<&ReplicationFailure>, failed: u64) -> Note {
        match error {
            Some(error) => {
                let step = match error.reason {
                    FailureReason::Other => format!(
                        "{} tries again now; if that fails too, {}",
                        self.command("resume", ""),
                        remedy(error.reason)
                    ),
                    FailureReason::UnknownRemote if !self.is_of_account() => format!(
                        "{}; if the account must not use that remote, run {}",
                        remedy(error.reason),
                        self.command("stop", " --discard")
                    ),
                    reason => remedy(reason).to_owned(),
                };
                self.note(&format!("fails: {}", error.message), step)
            }
            None => self.note(
                &format!("fails for {}", format_count(failed, "object")),
                format!("{} lists the causes", self.command("status", " --names")),
            ),
        }
    }

    pub fn paused(&self, reason: PauseReason) -> Note {
        let choose_a_side = format!(
            "to keep the target's data, fail over to a mirror, or download from a copy; to overwrite that data, run {}",
            self.command("resume", " --discard")
        );
        let (cause, step) = match reason {
            PauseReason::SourceRestored => {
                ("this cluster was restored, so the target may have newer data", choose_a_side)
            }
            PauseReason::Diverged => (
                "the target has data that this bucket lacks, as after a rollback of its disks",
                choose_a_side,
            ),
            PauseReason::Promoted if self.is_of_account() => (
                "the target was promoted",
                format!("see `cairn replication status --all -a {}`", shell_word(self.0.as_str())),
            ),
            PauseReason::Promoted => (
                "the target was promoted",
                format!(
                    "send the writers to the target, then fail back with {}",
                    self.command("accept", " --user USER")
                ),
            ),
            PauseReason::OtherSource => (
                "the target is the replica of another source",
                "choose another target, or promote this one and replicate from it".to_owned(),
            ),
            _ => ("its removal is incomplete", format!("run {}", self.command("stop", ""))),
        };
        self.note(&format!("is paused: {cause}"), step)
    }
}

fn remedy(reason: FailureReason) -> &'static str {
    match reason {
        FailureReason::UnknownRemote => {
            "check `cairn remote list`, or [[s3.remote]] in the settings of every gateway"
        }
        FailureReason::Unreachable => "check the target and the remote's url",
        FailureReason::Denied => "check the remote's key_file, and its user's rights at the target",
        FailureReason::ClockSkew => "synchronize the clocks of both sites",
        FailureReason::NoBucket => {
            "create the bucket at the target; for a mirror, with `cairn replication accept BUCKET -a ACCOUNT --user USER`"
        }
        FailureReason::NotReplica => {
            "run `cairn replication accept BUCKET -a ACCOUNT --user USER` at the target"
        }
        FailureReason::Loop => "choose a target that has no replication rule",
        FailureReason::Full => "free some space at the target, or raise its quota",
        FailureReason::Unsupported => "change the rule, or the remote's mode",
        _ => "see the logs of the gateways at both sites",
    }
}

/// The notes about a source's fence, and about the settings that its replica lacks.
pub fn of_sites(status: &ReplicationStatus, target: &str) -> Vec<Note> {
    let route = Route(&status.account, &status.container, target);
    let mut notes = Vec::new();
    if status.fenced && !route.is_of_account() {
        let step = format!("to take writes at both sites, run {}", route.command("unfence", ""));
        notes.push(route.note("is fenced: this bucket takes no writes", step));
    }
    for warning in &status.warnings {
        let step = format!("after a change at the target, run {}", route.command("resume", ""));
        notes.push(route.note(&format!("warns: {warning}"), step));
    }
    notes
}

pub fn account_failed(account: &AccountName, problem: &str) -> Note {
    let step = format!("see `cairn replication status --all -a {}`", shell_word(account.as_str()));
    note(LABEL, format!("account {account} is not mirrored whole: {problem}"), step)
}

pub fn worker_paused() -> Note {
    let step = "`cairn worker set replication --resume` resumes it".to_owned();
    note(LABEL, "an operator has paused the replication worker".to_owned(), step)
}

pub fn overdue(account: &AccountName, bucket: &ContainerName) -> Note {
    let text = format!("no gateway has taken up the replication of {account}/{bucket}");
    note(LABEL, text, "check that a gateway of this release is running".to_owned())
}

/// Keeps the first notes about replication, and counts the rest.
pub fn shortened(mut notes: Vec<Note>) -> Vec<Note> {
    let mut count = 0;
    notes.retain(|note| {
        count += usize::from(note.label == LABEL);
        note.label != LABEL || count <= MAX_NOTES
    });
    if count > MAX_NOTES {
        let text = format_count((count - MAX_NOTES) as u64, "more replication warning");
        notes.push(note(LABEL, text, "`cairn replication status` lists all".to_owned()));
    }
    notes
}

/// The line about all replicated buckets, if there are any.
pub(super) fn summary(sources: &[ReplicationStatus]) -> Option<Note> {
    let lag = format_duration(sources.iter().map(ReplicationStatus::lag).max()? / 1_000_000);
    let buckets = format_count(sources.len() as u64, "bucket");
    let unknown = match sources.iter().filter(|source| source.complete_up_to.is_none()).count() {
        0 => String::new(),
        count => format!("; {count} not known to be complete"),
    };
    Some(note(
        LABEL,
        format!("{buckets} with replication, the largest lag is {lag}{unknown}"),
        None,
    ))
}
