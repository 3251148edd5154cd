//! The rule of a source, and the state of its job. Writes of objects touch only the queue, never this record.

use super::{
    peers,
    queue::{self, Queue},
    superseded,
};
use crate::{
    Fatal, LogTime, MAX_REMOVED, Reserved,
    error::ApplyError,
    kv::{
        self, Record, RecordKey, RecordKind,
        containers::container::{self, ContainerRecord},
    },
    reason::Reason,
    txn::Txn,
};
use kvstore::Read;
use model::{
    Comparison, ContainerId, JobId, PauseReason, Peer, ReplicationFailure, ReplicationMode,
};
use serde::{Deserialize, Serialize};

/// Fields without a comment are as in [`model::ReplicationStatus`].
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct SourceRecord {
    pub(crate) remote: String,
    pub(crate) bucket: String,
    pub(crate) revision: u64,
    pub(crate) started: LogTime,
    /// The cluster's generation. The job is paused in any other.
    pub(crate) generation: u64,
    pub(crate) discard: bool,
    pub(crate) target: Option<(ReplicationMode, Peer)>,
    pub(crate) connected: Option<LogTime>,
    pub(crate) confirmed: LogTime,
    pub(crate) error: Option<ReplicationFailure>,
    /// The turns that have failed since the last one that succeeded or sent a name.
    pub(crate) failed_turns: u32,
    pub(crate) paused: Option<PauseReason>,
    pub(crate) holder: Option<JobId>,
    /// When the job is due if it has work.
    pub(crate) busy_due: LogTime,
    /// When the job is due otherwise.
    pub(crate) idle_due: LogTime,
    /// When the target's contents last became unknown. Earlier transfers prove nothing.
    pub(crate) reset: LogTime,
    /// A name that has been queued since this time or longer may also lack changes from before it was queued.
    pub(crate) unproven: LogTime,
    pub(crate) comparison: Option<Comparison>,
    pub(crate) compared: Option<Comparison>,
    /// Feature level 13.
    pub(crate) data_check: Option<(model::DataCheck, Option<Reserved>)>,
}

impl Record for SourceRecord {}

/// The rule's `ReplicationConfiguration`.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct RuleDocument(pub(crate) String);

impl Record for RuleDocument {}

impl SourceRecord {
    /// Why the job is paused in this generation of the cluster.
    pub(crate) fn pause(&self, generation: u64) -> Option<PauseReason> {
        if generation != self.generation && self.paused != Some(PauseReason::Stopping) {
            return Some(PauseReason::SourceRestored);
        }
        self.paused
    }

    /// When the job is due, unless it is paused.
    pub(crate) fn due(&self, queue: &Queue) -> LogTime {
        if queue.pending.length > 0 || self.comparison.is_some() {
            self.busy_due
        } else {
            self.idle_due
        }
    }

    /// Sets the holder, and the time from which any gateway can take the job.
    pub(crate) fn lease(&mut self, holder: Option<JobId>, due: LogTime) {
        (self.holder, self.busy_due, self.idle_due) = (holder, due, due);
    }

    /// Pauses the job, and ends the lease.
    pub(crate) fn set_paused(&mut self, reason: PauseReason) {
        (self.paused, self.holder, self.error) = (Some(reason), None, None);
    }

    /// The initial comparison, until it ends.
    pub(crate) fn initial(&self) -> Option<&Comparison> {
        self.comparison.as_ref().filter(|comparison| comparison.initial)
    }
}

pub(crate) fn key(id: &ContainerId) -> RecordKey {
    RecordKey::new(RecordKind::Replication).bytes(&id.0)
}

pub(crate) fn document_key(id: &ContainerId) -> RecordKey {
    RecordKey::new(RecordKind::ReplicationRule).bytes(&id.0)
}

pub(crate) fn read(view: &dyn Read, id: &ContainerId) -> Result<Option<SourceRecord>, Fatal> {
    kv::get(view, key(id).as_bytes())
}

pub(crate) fn document(view: &dyn Read, id: &ContainerId) -> Result<String, Fatal> {
    Ok(kv::required::<RuleDocument>(view, &document_key(id))?.0)
}

/// The record of a job that is not paused, and that `holder` holds if one is given.
pub(crate) fn running(
    view: &dyn Read,
    id: &ContainerId,
    holder: Option<JobId>,
) -> Result<SourceRecord, ApplyError> {
    let generation = super::generation(view)?;
    let record = read(view, id)?.filter(|record| {
        record.pause(generation).is_none() && (holder.is_none() || record.holder == holder)
    });
    Ok(record.ok_or(Reason::JobNotAvailable)?)
}

/// Ends the lease and makes the job due, so that a new session brings the container's settings to the replica. Until
/// then the job is not connected, and the time up to which the target is complete stands still.
pub(crate) fn interrupt(txn: &mut Txn, id: &ContainerId, now: LogTime) -> Result<(), Fatal> {
    let Some(mut record) = read(txn, id)? else { return Ok(()) };
    record.lease(None, now);
    if record.connected.take().is_some() && record.error.is_none() {
        record.confirmed = now;
    }
    kv::put(txn, key(id), &record)
}

/// One bounded step of removing a rule and its queue. Returns whether both are gone. The job is paused in between,
/// because a partial queue would make the target look complete.
pub(crate) fn remove(
    txn: &mut Txn,
    id: &ContainerId,
    container: &mut ContainerRecord,
) -> Result<bool, Fatal> {
    let Some(mut record) = read(txn, id)? else { return Ok(true) };
    let paused = record.pause(super::generation(txn)?).filter(|reason| reason.needs_discard());
    if let (Some(_), Some((_, peer))) = (paused, record.target) {
        peers::update(txn, id, peer, |history| history.paused = paused)?;
    }
    container.role.rule = None;
    kv::put(txn, container::key(id), container)?;
    let complete = queue::clear(txn, id, MAX_REMOVED as usize)?;
    if complete {
        txn.delete(key(id).into_bytes());
        txn.delete(document_key(id).into_bytes());
        txn.delete(superseded::key(id).into_bytes());
    } else {
        (record.paused, record.holder) = (Some(PauseReason::Stopping), None);
        kv::put(txn, key(id), &record)?;
    }
    Ok(complete)
}
