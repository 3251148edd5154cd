//! The state of a replica: its user, its source and its session.

use crate::{
    Date, Fatal, Reserved,
    error::ApplyError,
    kv::{self, Record, RecordKey, RecordKind, containers::container::ContainerRecord},
    reason::Reason,
};
use kvstore::Read;
use model::{Checkpoints, ContainerId, JobId, Peer, UserName};
use serde::{Deserialize, Serialize};

/// Fields without a comment are as in [`model::ReplicaStatus`].
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ReplicaRecord {
    pub(crate) user: UserName,
    /// The log index at which the container became a replica.
    pub(crate) accepted: u64,
    pub(crate) source: Option<Peer>,
    /// The last session, with the cluster's generation in which it is valid.
    pub(crate) session: Option<(JobId, u64)>,
    pub(crate) contact: Option<Date>,
    pub(crate) complete_up_to: Option<u64>,
    pub(crate) checkpoints: Checkpoints,
    pub(crate) reserved: Option<Reserved>,
}

impl Record for ReplicaRecord {}

pub(crate) fn key(id: &ContainerId) -> RecordKey {
    RecordKey::new(RecordKind::Replica).bytes(&id.0)
}

pub(crate) fn read(view: &dyn Read, id: &ContainerId) -> Result<Option<ReplicaRecord>, Fatal> {
    kv::get(view, key(id).as_bytes())
}

/// The record of a replica. Fails if the container is none, or if `session` is given and has ended.
pub(crate) fn existing(
    view: &dyn Read,
    id: &ContainerId,
    container: &ContainerRecord,
    session: Option<JobId>,
) -> Result<ReplicaRecord, ApplyError> {
    let name = || container.name.clone();
    let record = read(view, id)?.ok_or_else(|| Reason::NotReplica { container: name() })?;
    if let Some(session) = session
        && record.session != Some((session, super::generation(view)?))
    {
        return Err(Reason::SessionEnded { container: name() }.into());
    }
    Ok(record)
}
