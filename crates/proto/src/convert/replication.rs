//! The rules, queues and jobs of replication.

use super::{
    missing,
    object::md5_from,
    replica::peer_from,
    unknown, versioning_from, versioning_to,
    wire::{decode, encode},
};
use crate::v1::{
    self,
    record_replication_request::{Compared, Connected, Opened, Release, Settle, Step},
    set_replication_request::{Action, Resume},
};
use model::{
    Change, ChangeOutcome, ComparedRange, Comparison, Error, FailureReason, Fingerprint, JobId,
    PauseReason, ReplicationAction, ReplicationFailure, ReplicationMode, ReplicationRule,
    ReplicationState, ReplicationStatus, ReplicationStep,
};

/// Decodes the index of a variant.
fn variant<T: Copy>(all: &[T], number: u32, label: &str) -> Result<T, Error> {
    all.get(number as usize).copied().ok_or_else(|| unknown(label, number))
}

fn mode_from(number: u32) -> Result<ReplicationMode, Error> {
    variant(&[ReplicationMode::Mirror, ReplicationMode::Copy], number, "replication mode")
}

fn pause_from(number: u32) -> Result<PauseReason, Error> {
    variant(PauseReason::ALL, number, "pause reason")
}

/// Decodes the replication state of an object.
pub fn replication_state_from(number: u32) -> Result<ReplicationState, Error> {
    use ReplicationState::*;
    variant(&[Pending, Failed, Completed, Replica], number, "replication state")
}

impl From<v1::ReplicationRule> for ReplicationRule {
    fn from(m: v1::ReplicationRule) -> Self {
        let v1::ReplicationRule { remote, bucket, document } = m;
        Self::new(remote, bucket, document)
    }
}

impl From<ReplicationRule> for v1::ReplicationRule {
    fn from(r: ReplicationRule) -> Self {
        Self { remote: r.remote, bucket: r.bucket, document: r.document }
    }
}

impl From<Action> for ReplicationAction {
    fn from(m: Action) -> Self {
        match m {
            Action::Start(rule) => Self::Start(rule.into()),
            Action::Stop(_) => Self::Stop,
            Action::Verify(_) | Action::VerifyData(_) => Self::Verify,
            Action::Resume(Resume { discard }) => Self::Resume { discard },
        }
    }
}

impl From<v1::ReplicationFailure> for ReplicationFailure {
    fn from(m: v1::ReplicationFailure) -> Self {
        let v1::ReplicationFailure { reason, message, time, attempts } = m;
        let reason = FailureReason::ALL.get(reason as usize).unwrap_or(&FailureReason::Other);
        let mut failure = Self::new(*reason, &message);
        failure.time = time;
        failure.attempts = attempts;
        failure
    }
}

impl From<ReplicationFailure> for v1::ReplicationFailure {
    fn from(f: ReplicationFailure) -> Self {
        Self { reason: f.reason as u32, message: f.message, time: f.time, attempts: f.attempts }
    }
}

impl_wire!(ReplicationFailure: From<v1::ReplicationFailure>);

impl From<v1::DataCheck> for model::DataCheck {
    fn from(m: v1::DataCheck) -> Self {
        let v1::DataCheck { number, reads_data, versions_read, source_losses, target_losses } = m;
        let mut check = Self::default();
        check.number = number;
        check.reads_data = reads_data;
        check.versions_read = versions_read;
        check.source_losses = source_losses;
        check.target_losses = target_losses;
        check
    }
}

impl From<model::DataCheck> for v1::DataCheck {
    fn from(check: model::DataCheck) -> Self {
        Self {
            number: check.number,
            reads_data: check.reads_data,
            versions_read: check.versions_read,
            source_losses: check.source_losses,
            target_losses: check.target_losses,
        }
    }
}

convert_non_exhaustive!(Change::new(name, since, stamp, read) <=> v1::Change {
    changed, lowest, sent, failure,
});

convert!(ChangeOutcome <=> v1::Change {
    name, stamp, read, sent, failure,
} message_only {
    since: 0,
    changed: None,
    lowest: None,
});

convert!(ComparedRange <=> Compared { number, cursor, ended, versions, skipped, extra, differing });

impl TryFrom<Step> for ReplicationStep {
    type Error = Error;
    fn try_from(m: Step) -> Result<Self, Error> {
        Ok(match m {
            Step::Take(lease) => Self::Take { lease },
            Step::Renew(lease) => Self::Renew { lease },
            Step::Opened(Opened { peer, checkpoints }) => Self::Opened {
                peer: peer_from(peer)?,
                checkpoints: checkpoints.unwrap_or_default().into(),
            },
            Step::Connected(Connected { mode, peer }) => {
                Self::Connected { mode: mode_from(mode)?, peer: peer_from(peer)? }
            }
            Step::Settle(Settle { outcomes }) => Self::Settle(decode(outcomes)?),
            Step::Compare(_) => Self::Compare,
            Step::Compared(range) => Self::Compared(range.try_into()?),
            Step::Pause(reason) => Self::Pause(pause_from(reason)?),
            Step::Release(Release { pause, idle, error }) => {
                Self::Release { pause, idle, error: error.map(Into::into) }
            }
        })
    }
}

impl From<ReplicationStep> for Step {
    fn from(step: ReplicationStep) -> Self {
        match step {
            ReplicationStep::Take { lease } => Self::Take(lease),
            ReplicationStep::Renew { lease } => Self::Renew(lease),
            ReplicationStep::Opened { peer, checkpoints } => Self::Opened(Opened {
                peer: Some(peer.into()),
                checkpoints: Some(checkpoints.into()),
            }),
            ReplicationStep::Connected { mode, peer } => {
                Self::Connected(Connected { mode: mode as u32, peer: Some(peer.into()) })
            }
            ReplicationStep::Settle(outcomes) => {
                Self::Settle(Settle { outcomes: encode(outcomes) })
            }
            ReplicationStep::Compare => Self::Compare(v1::Empty {}),
            ReplicationStep::Compared(range) => Self::Compared(range.into()),
            ReplicationStep::Pause(reason) => Self::Pause(reason as u32),
            ReplicationStep::Release { pause, idle, error } => {
                Self::Release(Release { pause, idle, error: error.map(Into::into) })
            }
        }
    }
}

convert_non_exhaustive!(Comparison::default() <=> v1::ReplicationComparison {
    number, initial, started, ended, cursor, versions, skipped, differing, extra, names,
});

impl TryFrom<v1::ReplicationStatus> for ReplicationStatus {
    type Error = Error;
    fn try_from(m: v1::ReplicationStatus) -> Result<Self, Error> {
        let v1::ReplicationStatus {
            account,
            container,
            rule,
            revision,
            started,
            time,
            identity,
            versioning,
            lock,
            discard,
            mode,
            peer,
            connected,
            error,
            paused,
            holder,
            due,
            queued,
            failed,
            behind_since,
            complete_up_to,
            comparison,
            compared,
            confirmed,
            date,
            connected_date,
            compared_date,
            data_check,
            worker_paused,
            fenced,
            warnings,
            superseded_count,
            superseded_latest,
        } = m;
        let rule = rule.ok_or_else(|| missing("rule"))?.into();
        let mut status = Self::new(account.parse()?, container.parse()?, rule);
        status.revision = revision;
        status.started = started;
        status.time = time;
        status.identity = peer_from(identity)?;
        status.versioning = versioning_from(versioning)?;
        status.lock = lock.map(TryInto::try_into).transpose()?;
        status.discard = discard;
        status.mode = mode.map(mode_from).transpose()?;
        status.peer = peer.map(TryInto::try_into).transpose()?;
        status.connected = connected;
        status.confirmed = confirmed;
        status.error = error.map(Into::into);
        status.paused = paused.map(pause_from).transpose()?;
        status.holder = holder.as_deref().map(JobId::try_from).transpose()?;
        status.due = due;
        status.worker_paused = worker_paused;
        status.fenced = fenced;
        status.warnings = warnings;
        status.superseded.count = superseded_count;
        for v1::Fingerprint { size, md5 } in superseded_latest {
            status.superseded.latest.push(Fingerprint { size, md5: md5_from(md5)? });
        }
        status.queued = queued;
        status.failed = failed;
        status.behind_since = behind_since;
        status.complete_up_to = complete_up_to;
        status.comparison = comparison.map(TryInto::try_into).transpose()?;
        status.compared = compared.map(TryInto::try_into).transpose()?;
        status.data_check = data_check.map(Into::into);
        status.date = date.unwrap_or(time);
        if date.is_some() {
            status.connected_date = connected_date;
            status.compared_date = compared_date;
        } else {
            status.connected_date = connected;
            status.compared_date = status.compared.as_ref().and_then(|last| last.ended);
        }
        Ok(status)
    }
}

impl From<ReplicationStatus> for v1::ReplicationStatus {
    fn from(s: ReplicationStatus) -> Self {
        let fingerprint =
            |Fingerprint { size, md5 }| v1::Fingerprint { size, md5: md5.map(Vec::from) };
        Self {
            account: s.account.to_string(),
            container: s.container.to_string(),
            rule: Some(s.rule.into()),
            revision: s.revision,
            started: s.started,
            time: s.time,
            date: Some(s.date),
            connected_date: s.connected_date,
            compared_date: s.compared_date,
            data_check: s.data_check.map(Into::into),
            identity: Some(s.identity.into()),
            versioning: versioning_to(s.versioning),
            lock: s.lock.map(Into::into),
            discard: s.discard,
            mode: s.mode.map(|mode| mode as u32),
            peer: s.peer.map(Into::into),
            connected: s.connected,
            confirmed: s.confirmed,
            error: s.error.map(Into::into),
            paused: s.paused.map(|reason| reason as u32),
            holder: s.holder.map(|holder| holder.0.to_vec()),
            due: s.due,
            worker_paused: s.worker_paused,
            fenced: s.fenced,
            warnings: s.warnings,
            superseded_count: s.superseded.count,
            superseded_latest: s.superseded.latest.into_iter().map(fingerprint).collect(),
            queued: s.queued,
            failed: s.failed,
            behind_since: s.behind_since,
            complete_up_to: s.complete_up_to,
            comparison: s.comparison.map(Into::into),
            compared: s.compared.map(Into::into),
        }
    }
}
