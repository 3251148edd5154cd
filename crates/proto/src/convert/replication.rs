//! The rules, queues and jobs of replication.

use super::{
    object::md5_from,
    replica::peer_from,
    unknown,
    wire::{Wire, decode, encode},
};
use crate::v1::{
    self,
    record_replication_request::{Compared, Connected, Opened, Release, Settle, Step},
    set_replication_request::{Action, Resume},
};
use model::{
    Change, ChangeOutcome, ComparedRange, Comparison, DataCheck, Error, FailureReason, Fingerprint,
    PauseReason, ReplicationAction, ReplicationFailure, ReplicationMode, ReplicationRule,
    ReplicationState, ReplicationStep,
};

/// Decodes the index of a variant.
fn variant<T: Copy>(all: &[T], number: u32, label: &str) -> Result<T, Error> {
    all.get(number as usize).copied().ok_or_else(|| unknown(label, number))
}

impl Wire<u32> for ReplicationMode {
    fn from_wire(number: u32) -> Result<Self, Error> {
        variant(&[Self::Mirror, Self::Copy], number, "replication mode")
    }
    fn into_wire(self) -> u32 {
        self as u32
    }
}

impl Wire<u32> for PauseReason {
    fn from_wire(number: u32) -> Result<Self, Error> {
        variant(Self::ALL, number, "pause reason")
    }
    fn into_wire(self) -> u32 {
        self as u32
    }
}

/// Decodes the replication state of an object.
pub fn replication_state_from(number: u32) -> Result<ReplicationState, Error> {
    use ReplicationState::*;
    variant(&[Pending, Failed, Completed, Replica], number, "replication state")
}

convert_infallible!(ReplicationRule <=> v1::ReplicationRule { remote, bucket, document });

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

convert_infallible!(DataCheck <=> v1::DataCheck {
    number, reads_data, versions_read, source_losses, target_losses,
});

convert!(Change <=> v1::Change { name, since, stamp, read, changed, lowest, sent, failure });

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
                Self::Connected { mode: decode(mode)?, peer: peer_from(peer)? }
            }
            Step::Settle(Settle { outcomes }) => Self::Settle(decode(outcomes)?),
            Step::Compare(_) => Self::Compare,
            Step::Compared(range) => Self::Compared(range.try_into()?),
            Step::Pause(reason) => Self::Pause(decode(reason)?),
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

convert!(Comparison <=> v1::ReplicationComparison {
    number, initial, started, ended, cursor, versions, skipped, differing, extra, names,
});

convert!(Fingerprint <=> v1::Fingerprint { size, md5: (md5_from, |md5: Option<[u8; 16]>| md5.map(Vec::from)) });
