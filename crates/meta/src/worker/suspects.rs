//! Volumes that have lost a chunk are suspects: they may have lost more.
//!
//! Each partition counts the losses that it has confirmed on each volume. With one replica set, every node has every
//! partition, so all nodes see the sum of these counts. A volume is a suspect in a partition until that partition has
//! examined it since the sum last changed. The partition's record of the `repair` worker stores
//! the counts as `alarms`, and the sums at the last examinations as `settled`.
//!
//! With several replica sets no node sees that sum. Losses are then also counted in the record of the directory, which
//! every node has. Once a volume has a count there, that count replaces the sum.

use super::{PartitionLeader, internal_error};
use crate::{
    config::PlantedFault,
    consensus::partition::{Partition, RequestError},
    node::{Node, worker_state::suspects::VolumeLosses},
};
use boxed::boxed;
use futures::FutureExt;
use model::{Administrative, Error, PartitionId, Passes, VolumeId, Worker};
use proto::v1;
use state::read;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use tokio::time::Instant;

/// How long a report of losses is repeated: longer than an election in the directory.
const REPORT_PATIENCE: Duration = Duration::from_secs(10);
const RETRY_DELAY: Duration = Duration::from_millis(500);

fn loss_counts(partition: &Partition) -> Result<BTreeMap<VolumeId, u64>, Error> {
    Ok(read::passes(&*partition.local_view(), Worker::Repair).map_err(internal_error)?.alarms)
}

impl Node {
    /// Counts one loss on each volume in the directory, which this node must lead.
    #[boxed]
    pub(crate) async fn count_losses(
        &self,
        mut volumes: BTreeSet<VolumeId>,
    ) -> Result<(), RequestError> {
        // After this read, the map has every volume that the caller can know.
        drop(self.directory().linearizable_view().await?);
        let map = self.registry.logged_map()?;
        volumes.retain(|id| map.volume(*id).is_some());
        if !volumes.is_empty() {
            let leader =
                PartitionLeader { node: self.clone(), partition: self.directory().clone() };
            leader.add_losses(volumes).await?;
        }
        Ok(())
    }

    /// Tells the directory of the volumes whose losses only local partitions have counted. Once a partition has
    /// moved to another set, that partition and the remaining ones would otherwise not see each other's losses.
    #[boxed]
    pub(crate) async fn share_losses(&self) -> Result<(), RequestError> {
        let shared = loss_counts(self.directory())?;
        let mut volumes = BTreeSet::new();
        for id in self.data_partition_ids() {
            if let Some(partition) = self.readable(id) {
                self.catch_up(partition).await?;
                volumes.extend(loss_counts(partition)?.into_keys());
            }
        }
        volumes.retain(|id| !shared.contains_key(id));
        if volumes.is_empty() || self.hides_losses() {
            return Ok(());
        }
        self.count_losses(volumes).await
    }

    /// A planted fault for tests: losses are not reported to the directory.
    fn hides_losses(&self) -> bool {
        self.config.hooks.is_planted(PlantedFault::LocalLosses)
    }

    /// Whether the directory must count the losses: the cluster has several sets, or the directory already has a count
    /// for one of the volumes.
    fn must_report_losses(&self, volumes: &BTreeSet<VolumeId>) -> Result<bool, Error> {
        let has_sets = self.has_sets() || self.registry.layout()?.has_sets();
        let is_shared = loss_counts(self.directory())?.keys().any(|id| volumes.contains(id));
        Ok((has_sets || is_shared) && !self.hides_losses())
    }

    #[boxed]
    async fn wait_for_current_directory(&self) -> Result<(), Error> {
        let began = Instant::now();
        loop {
            let outcome = self.catch_up(self.directory()).await;
            if outcome.is_ok() || began.elapsed() >= REPORT_PATIENCE {
                return outcome;
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }

    /// Reports losses to the directory's leader, and returns once the local replica of the directory has them. A retry
    /// may count a loss twice, which does no harm.
    #[boxed]
    async fn report_losses(&self, volumes: &BTreeSet<VolumeId>) -> Result<(), Error> {
        let send = |address: String| {
            let peer = self.peers.get(&address).map_err(|error| proto::to_status(&error));
            let request =
                v1::ReportLossesRequest { volumes: volumes.iter().map(|id| id.0).collect() };
            async move { peer?.report_losses(request).await.map(drop) }.boxed()
        };
        let began = Instant::now();
        loop {
            let outcome = match self.at_leader(PartitionId::DIRECTORY, &send).await {
                Ok(()) => self.catch_up(self.directory()).await,
                Err(error) => Err(error),
            };
            if outcome.is_ok() || began.elapsed() >= REPORT_PATIENCE {
                return outcome;
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }
}

impl PartitionLeader {
    /// The suspects: the volumes that this partition has not examined since their last loss. Volumes that are out need
    /// no examination.
    pub fn suspects(&self) -> Result<BTreeMap<VolumeId, VolumeLosses>, Error> {
        let mut cache = self.node.workers.suspects.cache.lock();
        // Refresh the cached record of each partition that has applied commands since, and with it the sums.
        for partition in self.node.partitions.values() {
            let id = partition.id();
            let applied = *partition.watch_applied().borrow();
            let is_cached = cache.records.get(&id).is_some_and(|(read_at, _)| *read_at == applied);
            if is_cached {
                continue;
            }
            let record =
                read::passes(&*partition.local_view(), Worker::Repair).map_err(internal_error)?;
            let alarms = record.alarms.clone();
            let previous = cache.records.insert(id, (applied, record));
            let has_new_counts = previous.is_none_or(|(_, previous)| previous.alarms != alarms);
            if has_new_counts {
                cache.update_sums();
            }
        }
        let examined = cache.records.get(&self.partition.id()).map(|(_, record)| &record.settled);
        let mut suspects = cache.sums.clone();
        // Compare for equality, because after a restore the sum may be lower than the examined one.
        suspects.retain(|id, sum| examined.and_then(|sums| sums.get(id)) != Some(&sum.losses));
        drop(cache);
        if !suspects.is_empty() {
            let map = self.node.registry.logged_map()?;
            let is_not_out = |volume: &model::Volume| volume.administrative != Administrative::Out;
            suspects.retain(|id, _| map.volume(*id).is_some_and(is_not_out));
        }
        Ok(suspects)
    }

    /// Marks volumes as suspects in all partitions. Counts a loss on each volume in this partition, and also in the
    /// directory if that is needed.
    pub(super) async fn mark_suspects(&self, volumes: BTreeSet<VolumeId>) -> Result<(), Error> {
        if volumes.is_empty() {
            return Ok(());
        }
        if self.node.must_report_losses(&volumes)? {
            self.node.report_losses(&volumes).await?;
            return self.add_losses(volumes).await;
        }
        self.add_losses(volumes.clone()).await?;
        // The local replica of the directory may not know yet that a second set has formed, so catch up and ask again.
        // A set that is formed after this check gets the count from `share_losses`.
        self.node.wait_for_current_directory().await?;
        if self.node.must_report_losses(&volumes)? {
            self.node.report_losses(&volumes).await?;
        }
        Ok(())
    }

    async fn add_losses(&self, volumes: BTreeSet<VolumeId>) -> Result<(), Error> {
        self.change_record(|record| {
            volumes.into_iter().for_each(|id| *record.alarms.entry(id).or_default() += 1);
        })
        .await
    }

    /// Records that a volume was examined. A loss since `examined` was read keeps it a suspect.
    #[boxed]
    pub async fn mark_examined(
        &self,
        volume: VolumeId,
        examined: VolumeLosses,
    ) -> Result<(), Error> {
        self.change_record(|record| _ = record.settled.insert(volume, examined.losses)).await
    }

    async fn change_record(&self, change: impl FnOnce(&mut Passes)) -> Result<(), Error> {
        let writers = &self.node.workers.suspects.writers;
        let writer = writers.lock().entry(self.partition.id()).or_default().clone();
        let _guard = writer.lock().await;
        let mut record = read::passes(&*self.partition.linearizable_view().await?, Worker::Repair)
            .map_err(internal_error)?;
        change(&mut record);
        Ok(self.save_passes(Worker::Repair, &mut record).await?)
    }
}
