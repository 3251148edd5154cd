//! Objects that have too few chunks left to be read.

use super::{Services, read_failed};
use crate::partition::Refusal;
use model::{BlobId, PartitionId};
use proto::v1::{self, list_lost_objects_response::Object};
use state::read;

/// Metachunks of one page.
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
        let mut objects = Vec::new();
        for (blob, metachunk) in &places {
            // One that was repaired or deleted meanwhile is not lost, and the hidden target of an
            // unfinished snapshot is nobody's object yet.
            let repair = read::queued_repair(&*view, blob, *metachunk).map_err(read_failed)?;
            let Some(repair) = repair else { continue };
            let container = read::find_container(&*view, &repair.container).map_err(read_failed)?;
            let Some(container) = container else { continue };
            let version = read::repaired_version(&*view, &repair).map_err(read_failed)?;
            let Some(version) = version else { continue };
            objects.push(Object {
                account: container.account.to_string(),
                container: container.name.to_string(),
                object: repair.object.to_string(),
                version: version.0,
            });
        }
        objects.dedup();
        let last = places.last().filter(|_| places.len() == PAGE);
        let next = last.map(|(blob, metachunk)| v1::LostMetachunk {
            blob: blob.0.to_vec(),
            metachunk: *metachunk,
        });
        Ok(v1::ListLostObjectsResponse { objects, next })
    }
}
