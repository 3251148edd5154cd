//! Objects that have too few chunks left to be read.

use super::{Services, read_failed, repair::rows_holding};
use crate::partition::Refusal;
use model::{BlobId, ContainerId, ObjectName, PartitionId, SmallPlace, Version};
use proto::v1::{self, list_lost_objects_response::Object};
use state::{
    Failure,
    read::{self, SmallContent},
};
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
        let places = self.0.0.repairs.progress(partition.id()).unreadable(after, PAGE);
        let (mut objects, mut next) = (Vec::new(), None);
        for (count, (blob, metachunk)) in (1..).zip(places) {
            objects.extend(objects_of(&*view, &blob, metachunk).map_err(read_failed)?);
            if count == PAGE || objects.len() >= PAGE {
                next = Some(v1::LostMetachunk { blob: blob.0.to_vec(), metachunk });
                break;
            }
        }
        objects.dedup();
        Ok(v1::ListLostObjectsResponse { objects, next })
    }
}

/// The objects with bytes in a metachunk. One that was repaired or deleted meanwhile is not lost, and
/// the hidden target of an unfinished snapshot is nobody's object yet.
fn objects_of(view: &dyn Read, blob: &BlobId, metachunk: u32) -> Result<Vec<Object>, Failure> {
    let Some(repair) = read::queued_repair(view, blob, metachunk)? else { return Ok(Vec::new()) };
    let Some(pack) = read::find_pack(view, blob)? else {
        let Some(version) = read::repaired_version(view, &repair)? else { return Ok(Vec::new()) };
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
