//! Objects that have too few chunks left to be read.

use super::{Services, read_failed, repair::rows_holding};
use crate::partition::Refusal;
use model::{BlobId, ContainerId, ObjectName, PartitionId, SmallPlace, Version};
use proto::v1::{self, list_lost_objects_response::Object};
use state::{
    Failure,
    read::{self, SmallContent},
};
use std::ops::Bound;
use store::Read;

/// A page ends with this many metachunks, or with the one that brings it to this many objects.
const PAGE: usize = 1000;

impl Services {
    pub(super) async fn lost_objects(
        &self,
        message: v1::ListLostObjectsRequest,
    ) -> Result<v1::ListLostObjectsResponse, Refusal> {
        let partition = self.0.partition(PartitionId(message.partition))?;
        let view = partition.read().await?;
        let after = match message.after {
            Some(after) => Some((BlobId::try_from(&after.blob[..])?, after.metachunk)),
            None => None,
        };
        let places = match message.counted {
            true => {
                let counted = self.0.0.board.counts.last(partition.id());
                let from = (after.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded);
                counted.iter().flat_map(|it| it.lost.range(from)).take(PAGE).copied().collect()
            }
            false => self.0.0.repairs.progress(partition.id()).unreadable(after, PAGE),
        };
        let (mut objects, mut next) = (Vec::new(), None);
        for (count, (blob, metachunk)) in (1..).zip(places) {
            // One that was repaired meanwhile is not lost.
            let entry = match message.counted {
                true => read::entry_for(&*view, blob, metachunk),
                false => read::queued_repair(&*view, &blob, metachunk),
            };
            if let Some(entry) = entry.map_err(read_failed)? {
                objects.extend(objects_of(&*view, &entry).map_err(read_failed)?);
            }
            if count == PAGE || objects.len() >= PAGE {
                next = Some(v1::LostMetachunk { blob: blob.0.to_vec(), metachunk });
                break;
            }
        }
        objects.dedup();
        Ok(v1::ListLostObjectsResponse { objects, next })
    }
}

/// The objects with bytes in a metachunk. The hidden target of an unfinished snapshot is nobody's
/// object yet.
fn objects_of(view: &dyn Read, repair: &read::Repair) -> Result<Vec<Object>, Failure> {
    let (blob, metachunk) = (&repair.blob, repair.metachunk);
    let Some(pack) = read::find_pack(view, blob)? else {
        let Some(version) = read::repaired_version(view, repair)? else { return Ok(Vec::new()) };
        return Ok(Vec::from_iter(named(view, &repair.container, &repair.object, version)?));
    };
    let mut objects = Vec::new();
    // The packer bounds the contents of a pack.
    for SmallContent { at, size, .. } in read::pack_contents(view, blob, usize::MAX)? {
        if let SmallPlace::Packed { offset, .. } = at.place
            && rows_holding(&pack.extent, offset, size).any(|(number, _)| number == metachunk)
        {
            objects.extend(named(view, &at.container, &at.object, at.version)?);
        }
    }
    Ok(objects)
}

fn named(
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
