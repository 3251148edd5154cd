//! Volumes that have lost a chunk are suspects: they may have lost more.
//!
//! Each partition counts the losses that it has confirmed on each volume. Every node has a replica of every partition,
//! so all nodes see the sum. A volume is a suspect in a partition until that partition has
//! [examined](super::examination) it since the sum last changed. The partition's record of the `repair` worker stores
//! the counts as `alarms`, and the sums at the last examinations as `settled`.

use super::{PartitionLeader, internal_error};
use crate::node::worker_state::suspects::VolumeLosses;
use model::{Administrative, Error, Passes, VolumeId, Worker};

use state::read;
use std::collections::{BTreeMap, BTreeSet};

impl PartitionLeader {
    /// The volumes that this partition has not examined since their last loss. Those that are out need no
    /// examination.
    pub(crate) fn suspects(&self) -> Result<BTreeMap<VolumeId, VolumeLosses>, Error> {
        let mut cache = self.node.workers.suspects.cache.lock();
        for (id, partition) in &self.node.partitions {
            let applied = *partition.watch_applied().borrow();
            if cache.records.get(id).is_some_and(|(at, _)| *at == applied) {
                continue;
            }
            let record =
                read::passes(&*partition.local_view(), Worker::Repair).map_err(internal_error)?;
            let alarms = record.alarms.clone();
            if cache
                .records
                .insert(*id, (applied, record))
                .is_none_or(|previous| previous.1.alarms != alarms)
            {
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
            suspects
                .retain(|id, _| self.records_passes() && map.volume(*id).is_some_and(is_not_out));
        }
        Ok(suspects)
    }

    /// Marks volumes as suspects in all partitions.
    pub(super) async fn mark_suspects(&self, volumes: BTreeSet<VolumeId>) -> Result<(), Error> {
        if volumes.is_empty() || !self.records_passes() {
            return Ok(());
        }
        self.change_record(|record| {
            volumes.into_iter().for_each(|id| *record.alarms.entry(id).or_default() += 1);
        })
        .await
    }

    /// Records that a volume was examined. A loss since `examined` was read keeps it a suspect.
    pub(super) async fn mark_examined(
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
