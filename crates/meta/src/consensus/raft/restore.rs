//! Makes a group of one out of a state that no log has led to.

use super::{
    LogId, LogStore, Membership, SnapshotDir,
    machine::own_records,
    snapshot::{Format, Meta},
};
use openraft::{BasicNode, CommittedLeaderId, Vote, storage::RaftLogStorage};
use std::{collections::BTreeMap, io};
use store::Store;

/// Any term does: no node of the old cluster is a member.
const TERM: u64 = 1;

/// Writes two snapshots of the store, and a log that is cut behind them at `index`. The vote is of the same
/// term: the library never commits an entry of an earlier one than its snapshot has.
pub async fn plant(
    node: &model::Node,
    index: u64,
    store: &dyn Store,
    snapshots: &SnapshotDir,
    mut log: LogStore,
) -> io::Result<()> {
    let id = node.id.0;
    let last = LogId::new(CommittedLeaderId::new(TERM, id), index);
    let nodes = BTreeMap::from([(id, BasicNode::new(&node.address))]);
    let last_membership =
        Membership::new(Some(last), openraft::Membership::new(vec![[id].into()], nodes));
    let own = own_records(Some(last), &last_membership)?;
    store.write(own).and_then(|()| store.sync()).map_err(io::Error::other)?;
    let meta = Meta { last_log_id: Some(last), last_membership, snapshot_id: last.to_string() };
    snapshots.write(Format::at_level(state::FEATURE_LEVEL), &meta, &*store.snapshot())?;
    snapshots.copy_newest()?;
    log.purge(last).await.map_err(io::Error::other)?;
    log.save_vote(&Vote::new(TERM, id)).await.map_err(io::Error::other)
}
