//! Objects that have too few chunks left to be read.

use crate::{
    consensus::partition::RequestError,
    service::{Services, objects::verify::metachunks_holding, read_failed},
};
use kvstore::Read;
use model::{BlobId, ContainerId, ObjectName, PartitionId, SmallPlace, Version};
use proto::v1::{self, list_lost_objects_response::Object};
use state::{
    Failure,
    read::{self, SmallObjectInfo},
};
use std::ops::Bound;

/// A page ends after this many metachunks, or with the metachunk that brings it to this many objects.
const PAGE_SIZE: usize = 1000;

impl Services {
    pub(crate) async fn list_lost_objects(
        &self,
        message: v1::ListLostObjectsRequest,
    ) -> Result<v1::ListLostObjectsResponse, RequestError> {
        let partition = self.node.partition(PartitionId(message.partition))?;
        let view = partition.linearizable_view().await?;
        let after = match message.after {
            Some(after) => Some((BlobId::try_from(&after.blob[..])?, after.metachunk)),
            None => None,
        };
        let metachunks = match message.counted {
            true => {
                let last_census = self.node.workers.census.last(partition.id());
                let from = (after.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded);
                last_census
                    .iter()
                    .flat_map(|census| census.lost.range(from))
                    .take(PAGE_SIZE)
                    .copied()
                    .collect()
            }
            false => self.node.repairs.progress(partition.id()).unreadable(after, PAGE_SIZE),
        };
        let (mut objects, mut next) = (Vec::new(), None);
        for (count, (blob, metachunk)) in (1..).zip(metachunks) {
            // A metachunk that was repaired meanwhile is not lost.
            let entry = match message.counted {
                true => read::entry_for(&*view, blob, metachunk),
                false => read::queued_repair(&*view, &blob, metachunk),
            };
            if let Some(entry) = entry.map_err(read_failed)? {
                objects.extend(objects_in_metachunk(&*view, &entry).map_err(read_failed)?);
            }
            if count == PAGE_SIZE || objects.len() >= PAGE_SIZE {
                next = Some(v1::LostMetachunk { blob: blob.0.to_vec(), metachunk });
                break;
            }
        }
        objects.dedup();
        Ok(v1::ListLostObjectsResponse { objects, next })
    }
}

/// The objects with data in a metachunk. The hidden target of an unfinished snapshot has no objects yet.
fn objects_in_metachunk(
    view: &dyn Read,
    repair: &read::RepairRecord,
) -> Result<Vec<Object>, Failure> {
    let (blob, metachunk) = (&repair.blob, repair.metachunk);
    let Some(pack) = read::find_pack(view, blob)? else {
        let Some(version) = read::repaired_version(view, repair)? else { return Ok(Vec::new()) };
        return Ok(Vec::from_iter(describe_object(
            view,
            &repair.container,
            &repair.object,
            version,
        )?));
    };
    let mut objects = Vec::new();
    // The packer limits the number of objects in a pack.
    for SmallObjectInfo { at, size, .. } in read::pack_objects(view, blob, usize::MAX)? {
        if let SmallPlace::Packed { offset, .. } = at.location
            && metachunks_holding(&pack.extent, offset, size).any(|(index, _)| index == metachunk)
        {
            objects.extend(describe_object(view, &at.container, &at.object, at.version)?);
        }
    }
    Ok(objects)
}

fn describe_object(
    view: &dyn Read,
    container: &ContainerId,
    object: &ObjectName,
    version: Version,
) -> Result<Option<Object>, Failure> {
    Ok(read::find_container(view, container)?.map(|container| Object {
        account: container.account.to_string(),
        container: container.name.to_string(),
        object: object.to_string(),
        version: version.0,
    }))
}
