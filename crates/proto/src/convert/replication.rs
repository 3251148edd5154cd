//! The rules, queues and jobs of replication.

use super::{
    missing, names_from, names_to,
    replica::{peer_from, position_from, position_to},
    unknown, versioning_from, versioning_to,
};
use crate::v1::{
    self,
    record_replication_request::{Compared, Connected, Opened, Release, Settle, Step},
    set_replication_request::Action,
};
use model::{
    Change, ChangeOutcome, ComparedRange, Comparison, Error, FailureReason, JobId, PauseReason,
    ReplicationAction, ReplicationFailure, ReplicationMode, ReplicationRule, ReplicationState,
    ReplicationStatus, ReplicationStep, Version,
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
        Self::new(m.remote, m.bucket, m.document)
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
            Action::Resume(resume) => Self::Resume { discard: resume.discard },
        }
    }
}

impl From<v1::ReplicationFailure> for ReplicationFailure {
    fn from(m: v1::ReplicationFailure) -> Self {
        let reason = FailureReason::ALL.get(m.reason as usize).unwrap_or(&FailureReason::Other);
        let mut failure = Self::new(*reason, &m.message);
        (failure.time, failure.attempts) = (m.time, m.attempts);
        failure
    }
}

impl From<ReplicationFailure> for v1::ReplicationFailure {
    fn from(f: ReplicationFailure) -> Self {
        Self { reason: f.reason as u32, message: f.message, time: f.time, attempts: f.attempts }
    }
}

impl From<v1::DataCheck> for model::DataCheck {
    fn from(m: v1::DataCheck) -> Self {
        let mut check = Self::default();
        check.number = m.number;
        check.reads_data = m.reads_data;
        check.versions_read = m.versions_read;
        check.source_losses = m.source_losses;
        check.target_losses = m.target_losses;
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

impl TryFrom<v1::Change> for Change {
    type Error = Error;
    fn try_from(m: v1::Change) -> Result<Self, Error> {
        let mut change = Self::new(m.name.parse()?, m.since, m.stamp, m.read);
        (change.sent, change.failure) = (m.sent.map(Version), m.failure.map(Into::into));
        change.changed = m.changed;
        Ok(change)
    }
}

impl From<Change> for v1::Change {
    fn from(c: Change) -> Self {
        Self { since: c.since, changed: c.changed, ..outcome_to(c.outcome(c.failure.clone())) }
    }
}

fn outcome_from(message: v1::Change) -> Result<ChangeOutcome, Error> {
    let Change { name, stamp, read, sent, failure, .. } = message.try_into()?;
    Ok(ChangeOutcome { name, stamp, read, sent, failure })
}

fn outcome_to(ChangeOutcome { name, stamp, read, sent, failure }: ChangeOutcome) -> v1::Change {
    let (sent, failure) = (sent.map(|version| version.0), failure.map(Into::into));
    v1::Change { name: name.to_string(), since: 0, changed: None, stamp, read, sent, failure }
}

impl TryFrom<Step> for ReplicationStep {
    type Error = Error;
    fn try_from(m: Step) -> Result<Self, Error> {
        Ok(match m {
            Step::Take(lease) => Self::Take { lease },
            Step::Renew(lease) => Self::Renew { lease },
            Step::Opened(m) => Self::Opened {
                peer: peer_from(m.peer)?,
                checkpoints: m.checkpoints.unwrap_or_default().into(),
            },
            Step::Connected(m) => {
                Self::Connected { mode: mode_from(m.mode)?, peer: peer_from(m.peer)? }
            }
            Step::Settle(m) => {
                Self::Settle(m.outcomes.into_iter().map(outcome_from).collect::<Result<_, _>>()?)
            }
            Step::Compare(_) => Self::Compare,
            Step::Compared(m) => Self::Compared(ComparedRange {
                number: m.number,
                cursor: position_from(m.cursor)?,
                ended: m.ended,
                versions: m.versions,
                skipped: m.skipped,
                extra: m.extra,
                differing: names_from(&m.differing)?,
            }),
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
                Self::Settle(Settle { outcomes: outcomes.into_iter().map(outcome_to).collect() })
            }
            ReplicationStep::Compare => Self::Compare(v1::Empty {}),
            ReplicationStep::Compared(range) => Self::Compared(Compared {
                number: range.number,
                cursor: position_to(range.cursor.as_ref()),
                ended: range.ended,
                versions: range.versions,
                skipped: range.skipped,
                extra: range.extra,
                differing: names_to(&range.differing),
            }),
            ReplicationStep::Pause(reason) => Self::Pause(reason as u32),
            ReplicationStep::Release { pause, idle, error } => {
                Self::Release(Release { pause, idle, error: error.map(Into::into) })
            }
        }
    }
}

impl TryFrom<v1::ReplicationComparison> for Comparison {
    type Error = Error;
    fn try_from(m: v1::ReplicationComparison) -> Result<Self, Error> {
        let mut comparison = Self::default();
        comparison.number = m.number;
        comparison.initial = m.initial;
        comparison.started = m.started;
        comparison.ended = m.ended;
        comparison.cursor = position_from(m.cursor)?;
        comparison.versions = m.versions;
        comparison.skipped = m.skipped;
        comparison.differing = m.differing;
        comparison.extra = m.extra;
        comparison.names = names_from(&m.names)?;
        Ok(comparison)
    }
}

impl From<Comparison> for v1::ReplicationComparison {
    fn from(c: Comparison) -> Self {
        Self {
            number: c.number,
            initial: c.initial,
            started: c.started,
            ended: c.ended,
            cursor: position_to(c.cursor.as_ref()),
            versions: c.versions,
            skipped: c.skipped,
            differing: c.differing,
            extra: c.extra,
            names: names_to(&c.names),
        }
    }
}

impl TryFrom<v1::ReplicationStatus> for ReplicationStatus {
    type Error = Error;
    fn try_from(m: v1::ReplicationStatus) -> Result<Self, Error> {
        let rule = m.rule.ok_or_else(|| missing("rule"))?.into();
        let mut status = Self::new(m.account.parse()?, m.container.parse()?, rule);
        status.revision = m.revision;
        status.started = m.started;
        status.time = m.time;
        status.identity = peer_from(m.identity)?;
        status.versioning = versioning_from(m.versioning)?;
        status.lock = m.lock.map(TryInto::try_into).transpose()?;
        status.discard = m.discard;
        status.mode = m.mode.map(mode_from).transpose()?;
        status.peer = m.peer.map(TryInto::try_into).transpose()?;
        status.connected = m.connected;
        status.confirmed = m.confirmed;
        status.error = m.error.map(Into::into);
        status.paused = m.paused.map(pause_from).transpose()?;
        status.holder = m.holder.as_deref().map(JobId::try_from).transpose()?;
        status.due = m.due;
        status.worker_paused = m.worker_paused;
        status.fenced = m.fenced;
        status.warnings = m.warnings;
        status.queued = m.queued;
        status.failed = m.failed;
        status.behind_since = m.behind_since;
        status.complete_up_to = m.complete_up_to;
        status.comparison = m.comparison.map(TryInto::try_into).transpose()?;
        status.compared = m.compared.map(TryInto::try_into).transpose()?;
        status.data_check = m.data_check.map(Into::into);
        status.date = m.date.unwrap_or(m.time);
        if m.date.is_some() {
            status.connected_date = m.connected_date;
            status.compared_date = m.compared_date;
        } else {
            status.connected_date = m.connected;
            status.compared_date = status.compared.as_ref().and_then(|last| last.ended);
        }
        Ok(status)
    }
}

impl From<ReplicationStatus> for v1::ReplicationStatus {
    fn from(s: ReplicationStatus) -> Self {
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
            queued: s.queued,
            failed: s.failed,
            behind_since: s.behind_since,
            complete_up_to: s.complete_up_to,
            comparison: s.comparison.map(Into::into),
            compared: s.compared.map(Into::into),
        }
    }
}
