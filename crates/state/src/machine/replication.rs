//! Commands of replication: `rule`, `job` and `comparison` at a source, `replica` and `sync` at a replica.

mod comparison;
pub(super) mod data_check;
pub(super) mod heal;
pub(crate) mod job;
pub(crate) mod replica;
pub(crate) mod rule;
pub(crate) mod sync;

use super::ApplyContext;
use crate::{
    error::ApplyError,
    kv::{
        containers::container::{self, ContainerRecord},
        format1,
    },
};
use model::ContainerId;

/// The container that a command addresses, even if it is frozen. A record of format 1 is upgraded, because that format
/// cannot store the container's role in replication.
pub(super) fn addressed(
    cx: &ApplyContext,
    id: &ContainerId,
    incarnation: u64,
) -> Result<ContainerRecord, ApplyError> {
    let mut container = container::existing(&cx.txn, id)?;
    container.check_incarnation(incarnation)?;
    format1::upgrade_container(&cx.txn, id, &mut container)?;
    Ok(container)
}
