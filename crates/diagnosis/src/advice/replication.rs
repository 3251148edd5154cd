//! Renders the state of replication as text.

use super::{Impact, Note, Wording, note};
use crate::{
    Text,
    words::text::text,
    words::{format_count, format_duration},
};
use model::{
    AccountName, ContainerName, FailureReason, PauseReason, ReplicationFailure, ReplicationStatus,
    sites::MirrorRole, text::shell_word,
};

const LABEL: &str = "sites";

/// One lost target fails all its buckets, which must not bury the other notes.
const MAX_NOTES: usize = 10;

/// A replicated bucket and its target.
pub(super) struct Route<'a>(pub &'a AccountName, pub &'a ContainerName, pub &'a str);

impl Route<'_> {
    fn wording(&self, text: &str, step: Text) -> Wording {
        let Self(account, bucket, target) = self;
        Wording::new(LABEL, format!("replication of {account}/{bucket} to {target} {text}"))
            .step(step)
            .short(text!(Say "check ", See "replication status"))
    }

    /// The arguments that select the bucket.
    fn bucket(&self) -> String {
        format!("{} -a {}", shell_word(self.1.as_str()), shell_word(self.0.as_str()))
    }

    fn is_of_account(&self) -> bool {
        self.2.split('/').next().and_then(model::sites::account_remote).is_some()
    }

    pub fn behind(&self, lag_seconds: u64, queued: u64) -> Wording {
        let bucket = self.bucket();
        let step = text!(
            Say "if ", See "replication status {bucket}", Say " shows no progress, check the gateways and the target"
        );
        let (lag, queued) = (format_duration(lag_seconds), format_count(queued, "object"));
        self.wording(&format!("is {lag} behind, with {queued} queued"), step)
    }

    pub fn failed(&self, error: Option<&ReplicationFailure>, failed: u64) -> Wording {
        let bucket = self.bucket();
        let Some(error) = error else {
            let step = text!(See "replication status {bucket} --names", Say " lists the causes");
            return self.wording(&format!("fails for {}", format_count(failed, "object")), step);
        };
        let remedy = remedy(error.reason);
        let step = match error.reason {
            FailureReason::Other => {
                text!(Run "replication resume {bucket}", Say " tries again now; if that fails too, {remedy}")
            }
            FailureReason::UnknownRemote if !self.is_of_account() => text!(
                Say "{remedy}; if the account must not use that remote, run ",
                Run "replication stop {bucket} --discard"
            ),
            _ => remedy.into(),
        };
        self.wording(&format!("fails: {}", error.message), step)
    }

    pub fn paused(&self, reason: PauseReason) -> Wording {
        let bucket = self.bucket();
        let choose_a_side = text!(
            Say "to keep the target's data, fail over to a mirror, or download from a copy; to overwrite that \
                 data, run ",
            Run "replication resume {bucket} --discard"
        );
        let (cause, step) = match reason {
            PauseReason::SourceRestored => {
                ("this cluster was restored, so the target may have newer data", choose_a_side)
            }
            PauseReason::Diverged => (
                "the target may have data that this bucket lacks, as after a rollback of its disks",
                choose_a_side,
            ),
            PauseReason::Promoted if self.is_of_account() => {
                ("the target was promoted", account_status_step(self.0))
            }
            PauseReason::Promoted => (
                "the target was promoted",
                text!(
                    Say "send the writers to the target, then fail back with ",
                    Run "replication accept {bucket} --user USER --save",
                    Say ", which first saves what the target may lack, and at the target with ",
                    See "replication start BUCKET -a ACCOUNT --to REMOTE"
                ),
            ),
            PauseReason::OtherSource => (
                "the target is the replica of another source",
                "choose another target, or promote this one and replicate from it".into(),
            ),
            _ => ("its removal is incomplete", text!(Say "run ", Run "replication stop {bucket}")),
        };
        self.wording(&format!("is paused: {cause}"), step)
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
    let bucket = route.bucket();
    let mut notes = Vec::new();
    if status.fenced && !route.is_of_account() {
        let step =
            text!(Say "to take writes at both sites, run ", Run "replication unfence {bucket}");
        notes.push(route.wording("is fenced: this bucket takes no writes", step).note(""));
    }
    for warning in &status.warnings {
        let step =
            text!(Say "after a change at the target, run ", Run "replication resume {bucket}");
        notes.push(route.wording(&format!("warns: {warning}"), step).note(""));
    }
    notes
}

pub fn account_failed(account: &AccountName, problem: &str) -> Wording {
    Wording::new(LABEL, format!("account {account} is not mirrored whole: {problem}"))
        .step(account_status_step(account))
}

fn account_status_step(account: &AccountName) -> Text {
    let account = shell_word(account.as_str());
    text!(Say "see ", See "replication status --all -a {account}")
}

pub fn worker_paused() -> Note {
    let step = "`cairn worker set replication --resume` resumes it".to_owned();
    note(LABEL, "an operator has paused the replication worker".to_owned(), step)
}

pub fn overdue(account: &AccountName, bucket: &ContainerName) -> Note {
    let text = format!("no gateway has taken up the replication of {account}/{bucket}");
    note(LABEL, text, "check that a gateway of this release is running".to_owned())
}

pub(super) fn site_role(
    role: MirrorRole,
    accounts: &[AccountName],
    silence: Option<u64>,
) -> Wording {
    let accounts = match accounts {
        [account] => format!("account {account}"),
        _ => format_count(accounts.len() as u64, "account"),
    };
    let contact = silence.map_or("none".to_owned(), |it| format!("{} ago", format_duration(it)));
    let text = match role {
        MirrorRole::Replica => {
            format!(
                "replica of {accounts}: it takes no writes; last contact of a source: {contact}"
            )
        }
        MirrorRole::Preparing => format!("source of {accounts}, preparing a switch"),
        _ => format!("source of {accounts}"),
    };
    Wording::new("role", text)
}

pub(super) fn mirror_stopped(account: &AccountName, remote: &str, role: MirrorRole) -> Wording {
    let wording = |state: &str| Wording::new("role", format!("account {account} is {state}"));
    let [name, remote] = [account.as_str(), remote].map(shell_word);
    match role {
        MirrorRole::Fenced => wording("fenced at this site, because the other site has taken over")
            .urgent_step(text!(
                Say "send the clients to the other site, and make this one its replica with ",
                Run "replication accept --all --from {remote} -a {name}"
            ))
            .impact(Impact::Fenced),
        MirrorRole::Drill => {
            wording("in a drill, and receives no changes from its source").step(text!(
                Say "end the drill, and discard its changes, with ",
                Run "replication accept --all --from {remote} -a {name} --discard"
            ))
        }
        _ => wording("being switched to the other site, and takes no writes")
            .step(account_status_step(account))
            .impact(Impact::SomeUploads),
    }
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
pub fn summary(sources: &[ReplicationStatus]) -> Option<Note> {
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
