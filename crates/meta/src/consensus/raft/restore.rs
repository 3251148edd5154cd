//! Creates a single-member Raft group from a state that has no log, for a restore.

use super::{
    LogStore, Membership, SnapshotDir, Vote, log_id, machine::raft_records, snapshot::Meta,
};
use kvstore::Store;
use openraft::{BasicNode, storage::RaftLogStorage};
use std::{collections::BTreeMap, io, ops::Bound::Unbounded};

/// Any term works, because no node of the old cluster is a member.
const TERM: u64 = 1;

/// Makes `store` the state of a new group at log `index`, with `node` as its only member. Writes two snapshots of the
/// store, as a purge requires, and a log that is purged up to `index`.
pub async fn create_group(
    node: &model::Node,
    index: u64,
    store: &dyn Store,
    snapshots: &SnapshotDir,
    mut log: LogStore,
) -> io::Result<()> {
    let id = node.id.0;
    let last = log_id(TERM, id, index);
    let nodes = BTreeMap::from([(id, BasicNode::new(&node.address))]);
    let last_membership = Membership::new(Some(last), nodes.into());
    let driver_records = raft_records(Some(last), &last_membership)?;
    store.write(driver_records).and_then(|()| store.sync()).map_err(io::Error::other)?;
    let meta = Meta { last_log_id: Some(last), last_membership };
    snapshots.write(&meta, store.scan(Unbounded, Unbounded))?;
    snapshots.copy_newest()?;
    log.purge(last).await?;
    // The vote needs the snapshot's term: openraft never commits an entry with an earlier term than its snapshot.
    log.save_vote(&Vote::new(TERM, id)).await
}
