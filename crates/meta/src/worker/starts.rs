//! The starts of volumes that a partition has not checked yet. The worker for that is in the crate `upkeep`.

use super::{PartitionLeader, internal_error, waits_for_recovery};
use crate::node::registry::VolumeStart;
use model::{Administrative, Error, VolumeId, Worker};
use state::read;
use std::{collections::BTreeMap, time::Duration};

/// How long `cairn cluster health` waits after a volume starts. A pass over a large partition takes hours.
pub const HEALTH_WAIT: Duration = Duration::from_secs(5 * 60);

impl PartitionLeader {
    /// The volume starts that this partition has not checked yet.
    pub fn unchecked_starts(&self) -> Result<BTreeMap<VolumeId, VolumeStart>, Error> {
        let registry = &self.node.registry;
        let mut volumes = registry.volume_starts()?;
        if volumes.is_empty() {
            return Ok(BTreeMap::new());
        }
        let map = registry.logged_map()?;
        let record =
            read::passes(&*self.partition.local_view(), Worker::Scrub).map_err(internal_error)?;
        // Remote volumes are skipped: the provider bills for listing, and their chunks do not depend on the chunk
        // server.
        let needs_check = |volume: &model::Volume| {
            volume.administrative != Administrative::Out && !volume.is_remote()
        };
        volumes.retain(|id, start| {
            record.settled.get(id) != Some(&start.number)
                && map.volume(*id).is_some_and(needs_check)
        });
        Ok(volumes)
    }

    /// The volumes whose check `cairn cluster health` waits for. There are none while their check is inactive. It has
    /// no `Worker` of its own: it pauses with `Scrub`, and waits for a recovery as `Comparison` does.
    pub(super) fn awaited_starts(&self) -> Result<Vec<VolumeId>, Error> {
        let pause = self.node.registry.settings().pause(Worker::Scrub, self.node.time());
        if pause.is_some() || waits_for_recovery(Worker::Comparison, &self.partition) {
            return Ok(Vec::new());
        }
        let starts = self.unchecked_starts()?.into_iter();
        Ok(starts
            .filter(|(_, start)| start.first_seen.elapsed() < HEALTH_WAIT)
            .map(|(id, _)| id)
            .collect())
    }
}
