//! Records of replication: a source's rule and queue, a replica's session, and the aliases of imported versions.

pub(crate) mod alias;
pub(crate) mod peers;
pub(crate) mod queue;
pub(crate) mod renames;
pub(crate) mod replica;
pub(crate) mod source;
pub(crate) mod superseded;

use super::{admin::recovery, containers::container::ContainerRecord, get};
use crate::Fatal;
use kvstore::Read;
use model::{ContainerId, Peer, Recovery};

/// The cluster's generation: 0 until its first restore.
pub(crate) fn generation(view: &dyn Read) -> Result<u64, Fatal> {
    Ok(get::<Recovery>(view, recovery::key().as_bytes())?.map_or(0, |recovery| recovery.era))
}

/// The identity of a container.
pub(crate) fn identity(
    view: &dyn Read,
    (id, container): (&ContainerId, &ContainerRecord),
    accepted: u64,
) -> Result<Peer, Fatal> {
    let hash = Peer::container_hash(id, container.incarnation, container.created.as_micros());
    Ok(Peer::new(hash, generation(view)?, accepted))
}
