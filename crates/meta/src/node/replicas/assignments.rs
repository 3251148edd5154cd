//! Opens and discards replicas as the directory assigns partitions to *replica sets*, the groups of nodes of a large
//! cluster. The *layout* has an *assignment* for each partition: its set, and any move in progress. This node's
//! *record* of a partition says which replica it holds, or held last.
//!
//! The local replica of the directory can show an old assignment: it loses its latest changes in a power cut, and on a
//! new node it replays the whole history. So every decision must be right for any old state of the directory.

use crate::{
    Error, PlantedFault,
    consensus::raft::applied_sequence,
    node::{Node, NodeState},
    storage::replica_record::{ReplicaRecord, ReplicaState},
};
use boxed::boxed;
use model::{Assignment, PartitionId, SetId, SetLayout};
use std::{
    sync::{Arc, Weak, atomic::Ordering},
    time::Duration,
};
use tokio::{sync::watch, time::sleep};

/// The pause after a failure of the disk or the directory's store.
const RETRY_DELAY: Duration = Duration::from_secs(10);

#[derive(Debug, PartialEq, Eq)]
enum ReplicaChange {
    Open { incarnation: u64 },
    Discard,
}

/// What a node of `set` must do next with its replica of a partition, of which it has this `record`.
///
/// Each step of a move raises the assignment's number. A replica's *incarnation* is the number of the assignment that
/// brought the partition to the set, and the set keeps that incarnation until the partition leaves. So a later
/// assignment without the incarnation proves that the partition has left, while an earlier assignment proves nothing.
fn next_change(
    set: SetId,
    assignment: &Assignment,
    record: Option<&ReplicaRecord>,
) -> Option<ReplicaChange> {
    let wanted = assignment.incarnation_in(set);
    let open = wanted.map(|incarnation| ReplicaChange::Open { incarnation });
    let Some(record) = record else { return open };
    match record.state {
        ReplicaState::Open => {
            let has_left =
                assignment.number > record.incarnation && wanted != Some(record.incarnation);
            has_left.then_some(ReplicaChange::Discard)
        }
        ReplicaState::Discarding => Some(ReplicaChange::Discard),
        ReplicaState::Discarded => {
            let has_returned = wanted.is_some_and(|incarnation| incarnation > record.incarnation);
            if has_returned { open } else { None }
        }
    }
}

async fn follow_directory(state: Weak<NodeState>, mut applied: watch::Receiver<u64>) {
    loop {
        applied.mark_unchanged();
        let Some(inner) = state.upgrade() else { return };
        let node = Node { inner };
        let retry_delay = node.apply_layout().await;
        drop(node);
        if let Some(delay) = retry_delay {
            sleep(delay).await;
        } else if applied.changed().await.is_err() {
            return;
        }
    }
}

impl Node {
    /// Follows the directory until the node closes. This is no worker, because a joining node needs its replicas before
    /// its workers start.
    pub(in crate::node) fn start_following_directory(&self) {
        self.partitions.has_sets.store(!self.partitions.is_unmoved(), Ordering::Release);
        if let Ok(Some(layout)) = self.applied_layout() {
            self.note_layout(&layout);
        }
        let applied = self.directory().watch_applied();
        tokio::spawn(follow_directory(Arc::downgrade(&self.inner), applied));
    }

    /// `None` if the directory is empty, or half filled from a snapshot.
    fn applied_layout(&self) -> Result<Option<SetLayout>, state::Failure> {
        let view = self.directory().local_view();
        if applied_sequence(&*view).is_none() {
            return Ok(None);
        }
        state::read::set_layout(&*view).map(Some)
    }

    fn note_layout(&self, layout: &SetLayout) {
        let has_sets = layout.has_sets() || !self.partitions.is_unmoved();
        self.partitions.has_sets.store(has_sets, Ordering::Release);
        self.peers.copy_rate.store(layout.settings.bytes_per_second, Ordering::Relaxed);
    }

    /// Opens and discards replicas to match the directory. If some work is left, returns the delay until the next try.
    async fn apply_layout(&self) -> Option<Duration> {
        if self.is_closing.load(Ordering::Acquire) {
            return None;
        }
        let layout = match self.applied_layout() {
            Ok(layout) => layout?,
            Err(error) => {
                tracing::error!(%error, "cannot read which partitions this node holds; retrying");
                return Some(RETRY_DELAY);
            }
        };
        self.note_layout(&layout);
        let mut retry_delay = None;
        for (id, assignment) in layout.assignments {
            // A partition that has never moved is on the first set, whose nodes open it when they start.
            let has_never_moved = assignment.number == 0;
            if has_never_moved {
                continue;
            }
            // Until its peers have admitted this node, its data directory with the records may be an older copy.
            if !self.admission.is_admitted() {
                return Some(self.config.step_interval);
            }
            if let Err(error) = self.apply_assignment(id, assignment).await {
                let error: &dyn std::error::Error = &error;
                tracing::error!(partition = %id, error, "cannot open or discard a replica; retrying");
                retry_delay = Some(RETRY_DELAY);
            }
        }
        retry_delay
    }

    /// Discards or opens this node's replica of a partition, or both. A call that has failed can be repeated.
    #[boxed]
    pub(crate) async fn apply_assignment(
        &self,
        id: PartitionId,
        assignment: Assignment,
    ) -> Result<(), Error> {
        let _changing = self.partitions.change_lock.lock().await;
        while !self.is_closing.load(Ordering::Acquire) {
            let record = self.replica_opener().load_record(id)?;
            let change = next_change(self.set, &assignment, record.as_ref());
            match (change.or(self.planted_change(id, &assignment)), record) {
                (Some(ReplicaChange::Discard), Some(record)) => {
                    self.discard_replica(id, record).await?;
                }
                (Some(ReplicaChange::Open { incarnation }), previous) => {
                    self.create_replica(id, incarnation, previous).await?;
                }
                _ => break,
            }
        }
        Ok(())
    }

    /// A fault for tests: the source of a move discards its replica before the move has ended.
    fn planted_change(&self, id: PartitionId, assignment: &Assignment) -> Option<ReplicaChange> {
        let is_planted = self.config.hooks.is_planted(PlantedFault::DiscardEarly);
        let is_source = assignment.moving.is_some() && assignment.home.set == self.set;
        let is_open = self.partitions.get(&id).is_some();
        (is_planted && is_source && is_open).then_some(ReplicaChange::Discard)
    }

    async fn discard_replica(&self, id: PartitionId, record: ReplicaRecord) -> Result<(), Error> {
        self.partitions.has_sets.store(true, Ordering::Release);
        if let Some(replica) = self.partitions.get(&id) {
            tracing::info!(partition = %id, "discarding a replica: its partition is on other nodes");
            replica.close(&*self.seams.disk).await;
            self.partitions.announce_change();
        }
        self.replica_opener().discard_files(id, record).await
    }

    async fn create_replica(
        &self,
        id: PartitionId,
        incarnation: u64,
        previous: Option<ReplicaRecord>,
    ) -> Result<(), Error> {
        tracing::info!(partition = %id, incarnation, "opening a new replica of a partition");
        let opener = self.replica_opener();
        opener.create_files(id, incarnation, previous.and_then(|record| record.vote)).await?;
        match opener.open_replica(id, incarnation).await {
            Ok(replica) => {
                self.watch_for_failure_of(&replica);
                self.partitions.insert(replica);
            }
            // This is fatal, like any failure of a replica. The next start finds the record and opens the replica.
            Err(error) => {
                let _ = self.fatal.send(error.or_full(&self.config.data_dir));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Holder, MoveStage, PartitionMove};

    /// A cancelled move to set 1, a finished one, and the move back.
    fn history() -> Vec<Assignment> {
        let mut history = vec![Assignment::default()];
        let mut home = Holder::default();
        for (set, end) in [(1, MoveStage::Cancel), (1, MoveStage::Switch), (0, MoveStage::Switch)] {
            let to = Holder { set: SetId(set), incarnation: history.len() as u64 };
            for stage in [MoveStage::Copy, end] {
                let moving = Some(PartitionMove { to, stage });
                history.push(Assignment { number: history.len() as u64, home, moving });
            }
            if end == MoveStage::Switch {
                home = to;
            }
            history.push(Assignment { number: history.len() as u64, home, moving: None });
        }
        history
    }

    fn follow(set: SetId, assignment: &Assignment, record: &mut Option<ReplicaRecord>) {
        while let Some(change) = next_change(set, assignment, record.as_ref()) {
            match change {
                ReplicaChange::Open { incarnation } => {
                    *record = Some(ReplicaRecord::open(incarnation));
                }
                ReplicaChange::Discard => record.as_mut().unwrap().state = ReplicaState::Discarded,
            }
        }
    }

    #[test]
    fn a_node_follows_new_assignments_and_ignores_old_ones() {
        let history = history();
        for set in [SetId::FIRST, SetId(1)] {
            let mut record = (set == SetId::FIRST).then(|| ReplicaRecord::open(0));
            for (number, assignment) in history.iter().enumerate() {
                follow(set, assignment, &mut record);
                for old in &history[..number] {
                    assert_eq!(next_change(set, old, record.as_ref()), None, "{old:?} {record:?}");
                }
                for later in &history[number..] {
                    let mut record = record.clone();
                    follow(set, later, &mut record);
                    let open = record.filter(|record| record.state == ReplicaState::Open);
                    assert_eq!(open.map(|record| record.incarnation), later.incarnation_in(set));
                }
            }
        }
    }
}
