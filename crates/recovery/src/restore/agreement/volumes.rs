//! Makes the restored directory list every volume that the restored data partitions refer to.

use super::{editor::StateEditor, notes::Topic};
use model::{ClusterMap, PartitionId, VolumeId};
use state::{
    Failure,
    restore::{self, References},
};
use std::collections::{BTreeMap, BTreeSet};

impl StateEditor {
    /// Adds a placeholder for each volume that `map`, the restored directory's, lacks, so that no new volume gets its
    /// number. `references` has what each data partition refers to.
    pub(super) fn mend_volumes(
        &mut self,
        map: &ClusterMap,
        references: &BTreeMap<PartitionId, References>,
    ) -> Result<(), Failure> {
        let mut with_data = BTreeSet::<VolumeId>::new();
        // The volumes of chunks that wait for their deletion, or were being rebuilt.
        let mut queued = BTreeSet::<VolumeId>::new();
        for found in references.values() {
            with_data.extend(&found.volumes);
            queued.extend(&found.queued_volumes);
        }
        for &id in with_data.union(&queued) {
            let has_data = with_data.contains(&id);
            match map.volume(id) {
                None => {
                    let changes = restore::add_placeholder(&*self.directory(), id, has_data)?;
                    self.edit_directory(changes)?;
                    if has_data {
                        let sentence = format!(
                            "volume {id} has data but is newer than the restored list of volumes: \
                             start its server with the address of the restored node, or run \
                             `cairn volume rebuild {id}` if the disk is gone"
                        );
                        self.notes.add(Topic::Volumes, sentence);
                    }
                }
                // An older partition still has chunks on a volume that was removed since. Partitions look for such
                // chunks only while the volume is out, so the removal is undone.
                Some(volume) if has_data && !volume.exists() => {
                    self.edit_directory(restore::undo_removal(&*self.directory(), id)?)?;
                }
                Some(_) => {}
            }
        }
        Ok(())
    }
}
