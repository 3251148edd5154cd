//! Creates and removes the log, store and snapshots of a replica that is not running.
//!
//! A partition can leave this node and return, and each such replica has a higher number, its *incarnation*. The
//! [`ReplicaRecord`] has the latest incarnation and its state: open, discarding or discarded. The record is written
//! after the files are ready, and before they are removed. So a power cut at any point leaves an intact replica or
//! none.

use crate::{
    Error, LogEvent, PlantedFault,
    consensus::{partition::Partition, raft::SnapshotDir},
    node::replica::ReplicaOpener,
    storage::replica_record::{ReplicaRecord, ReplicaState, incarnation_in_name, snapshot_dir},
};
use model::PartitionId;
use std::io;

impl ReplicaOpener<'_> {
    /// At a start: opens the node's replica of a partition, if there is one, and completes an interrupted discard.
    pub(in crate::node) async fn resume(
        &self,
        id: PartitionId,
    ) -> Result<Option<Partition>, Error> {
        let Some(record) = self.load_record(id)? else { return Ok(None) };
        let has_ever_discarded = record.has_discarded(0);
        if has_ever_discarded {
            self.remove_old_snapshots(id, record.clone()).await;
        }
        match record.state {
            ReplicaState::Open => self.open_replica(id, record.incarnation).await.map(Some),
            ReplicaState::Discarding => self.discard_files(id, record).await.map(|()| None),
            ReplicaState::Discarded => Ok(None),
        }
    }

    pub(super) fn load_record(&self, id: PartitionId) -> Result<Option<ReplicaRecord>, Error> {
        ReplicaRecord::load(self.wal, self.set, id).map_err(|error| self.log_error(error))
    }

    /// Prepares an empty replica, which inherits the Raft `vote` of its predecessor, so that the node cannot vote twice
    /// in a term.
    pub(super) async fn create_files(
        &self,
        id: PartitionId,
        incarnation: u64,
        vote: Option<Vec<u8>>,
    ) -> Result<(), Error> {
        self.clear_log_and_store(id).await?;
        let disk = self.seams.disk.clone();
        let path = snapshot_dir(&self.config.data_dir, id, incarnation);
        let create = move || {
            let created = disk.create_dir_all(&path);
            created.map_err(|source| Error::Io { action: "create", path, source })
        };
        disk::offload(&*self.seams.disk, create).await?;
        let drops_vote = self.config.hooks.is_planted(PlantedFault::DropVote);
        if let Some(vote) = vote
            && !drops_vote
        {
            self.log(id).inherit_vote(&vote).await.map_err(|error| self.log_error(error))?;
        }
        self.save_record(id, &ReplicaRecord::open(incarnation)).await
    }

    /// Removes everything of a replica except its vote.
    pub(super) async fn discard_files(
        &self,
        id: PartitionId,
        mut record: ReplicaRecord,
    ) -> Result<(), Error> {
        let log = self.log(id);
        if record.state == ReplicaState::Open {
            record.state = ReplicaState::Discarding;
            record.vote = log.encoded_vote();
            self.save_record(id, &record).await?;
        }
        log.report(LogEvent::Discarded);
        // The snapshots go first, because clearing a store needs some free space.
        self.remove_old_snapshots(id, record.clone()).await;
        self.clear_log_and_store(id).await?;
        record.state = ReplicaState::Discarded;
        self.save_record(id, &record).await
    }

    async fn clear_log_and_store(&self, id: PartitionId) -> Result<(), Error> {
        self.wal.drop_group(id.0).await.map_err(|error| self.log_error(io::Error::other(error)))?;
        let store = self.store(id)?;
        Ok(disk::offload(&*self.seams.disk, move || store.clear()).await?)
    }

    /// Removes the snapshots of a partition's discarded replicas. Nothing reads them, so a failure only costs space
    /// until the next start.
    async fn remove_old_snapshots(&self, id: PartitionId, record: ReplicaRecord) {
        let disk = self.seams.disk.clone();
        let parent = self.config.data_dir.join("snapshots");
        let remove = move || -> io::Result<()> {
            for entry in disk.read_dir(&parent)? {
                let incarnation = incarnation_in_name(&entry.name, id);
                if incarnation.is_some_and(|incarnation| record.has_discarded(incarnation)) {
                    SnapshotDir::remove(&*disk, &parent.join(entry.name))?;
                }
            }
            Ok(())
        };
        if let Err(error) = disk::offload(&*self.seams.disk, remove).await {
            tracing::warn!(partition = %id, %error, "cannot remove the snapshots of a discarded replica");
        }
    }

    async fn save_record(&self, id: PartitionId, record: &ReplicaRecord) -> Result<(), Error> {
        record.save(self.wal, id).await.map_err(|error| self.log_error(error))
    }

    fn log_error(&self, source: io::Error) -> Error {
        Error::Io { action: "use the log in", path: self.config.data_dir.join("log"), source }
    }
}
