//! Objects that have too few chunks left to be read, or whose key is lost.
//!
//! The census and the repairs only name suspects. Operators delete what this list names, so the chunk servers verify
//! the remaining chunks of each suspect first.
//!
//! The *census* is the background scan that counts, from the metadata, the losses that each metachunk survives. A
//! request with `counted` takes its suspects from the last census, and any other takes those that repair has given up
//! on. A *pack* is a blob with the data of many small objects.

use crate::{consensus::partition::RequestError, node::chunk_rpc::VerifyResult, service::Services};
use futures::{StreamExt, future::join_all, stream};
use kvstore::Read;
use model::{
    BlobId, ChunkName, ClusterMap, ContainerId, Liveness, ObjectName, PartitionId, SmallPlace,
    Version,
};
use proto::v1::{self, list_lost_objects_response::Object};
use state::{
    Failure,
    read::{self, RepairMetachunk, SmallObjectInfo},
};
use std::{
    ops::{Bound, Range},
    time::Duration,
};
use stripe::StripeGeometry;
use tokio::time::{Instant, timeout};

/// A page ends after this many metachunks, or with the metachunk that brings it to this many objects.
const PAGE_SIZE: usize = 1000;

/// A page also ends with the metachunk that takes it past this time, so that the response comes in time.
const PAGE_TIME: Duration = Duration::from_secs(1);

/// How many objects of a damaged pack are read concurrently. A page cannot end within a pack, which has thousands.
const CONCURRENT_READS: usize = 16;

/// A chunk that is not verified in this time counts as unavailable, as it would for a reader.
const VERIFY_TIMEOUT: Duration = Duration::from_secs(8);

/// A metachunk that may be unreadable, and the objects with data in it.
struct Suspect {
    blob: BlobId,
    index: u32,
    metachunk: RepairMetachunk,
    objects: Vec<SuspectObject>,
}

struct SuspectObject {
    object: Object,
    /// The range of a packed object in the metachunk. Any other object needs the whole metachunk.
    range: Option<Range<u64>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ChunkState {
    Intact,
    /// Some of its blocks may still be readable.
    Damaged,
    Unavailable,
}

impl Services {
    pub(crate) async fn list_lost_objects(
        &self,
        message: v1::ListLostObjectsRequest,
    ) -> Result<v1::ListLostObjectsResponse, RequestError> {
        let started = Instant::now();
        let partition = self.node.partition(PartitionId(message.partition))?;
        partition.linearizable_view().await?;
        if let Some(offset) = message.lost_keys_from {
            return Ok(self.without_key(
                &*partition.local_view(),
                partition.id(),
                offset as usize,
            )?);
        }
        let map = self.node.registry.map()?;
        let after = match message.after {
            Some(after) => Some((BlobId::try_from(&after.blob[..])?, after.metachunk)),
            None => None,
        };
        let metachunks = if message.counted {
            self.lost_in_last_census(partition.id(), after)
        } else {
            self.node.repairs.progress(partition.id()).unreadable(after, PAGE_SIZE)
        };
        let mut page = v1::ListLostObjectsResponse::default();
        for (count, (blob, metachunk)) in (1..).zip(metachunks) {
            let suspect = find_suspect(&*partition.local_view(), blob, metachunk, message.counted);
            if let Some(mut suspect) = suspect? {
                if let Some(id) = &message.only_in {
                    suspect.objects.retain(|suspect| is_in(&suspect.object, id));
                }
                if !suspect.objects.is_empty() {
                    page.objects.extend(self.unreadable_objects_of(suspect, &map).await);
                }
            }
            let is_full = count == PAGE_SIZE || page.objects.len() >= PAGE_SIZE;
            if is_full || started.elapsed() > PAGE_TIME {
                page.next = Some(v1::LostMetachunk { blob: blob.0.to_vec(), metachunk });
                break;
            }
        }
        page.objects.dedup();
        Ok(page)
    }

    /// A page of the versions for which the last census found no key.
    fn without_key(
        &self,
        view: &dyn Read,
        partition: PartitionId,
        offset: usize,
    ) -> Result<v1::ListLostObjectsResponse, Failure> {
        let mut page = v1::ListLostObjectsResponse::default();
        let Some(census) = self.node.workers.census.last(partition) else { return Ok(page) };
        let listed = &census.lost_keys.listed;
        for (container, object, version) in listed.iter().skip(offset).take(PAGE_SIZE) {
            page.objects.extend(describe_object(view, container, object, *version)?);
        }
        let next = offset.saturating_add(PAGE_SIZE);
        page.lost_keys_next = (next < listed.len()).then_some(next as u32);
        Ok(page)
    }

    /// A page of the metachunks that the last census found unreadable, each as its blob and its index in the blob.
    fn lost_in_last_census(
        &self,
        partition: PartitionId,
        after: Option<(BlobId, u32)>,
    ) -> Vec<(BlobId, u32)> {
        let Some(census) = self.node.workers.census.last(partition) else { return Vec::new() };
        let start = after.map_or(Bound::Unbounded, Bound::Excluded);
        census.lost.range((start, Bound::Unbounded)).take(PAGE_SIZE).copied().collect()
    }

    /// Those objects of a suspect that cannot be read. With enough intact chunks to decode, there are none. Otherwise
    /// an ordinary object is lost, but an object in a pack may lie entirely in blocks that have survived.
    async fn unreadable_objects_of(&self, suspect: Suspect, map: &ClusterMap) -> Vec<Object> {
        let chunks = self.verify_suspect(&suspect, map).await;
        let count = |state| chunks.iter().filter(|chunk| **chunk == state).count();
        let geometry = StripeGeometry::new(suspect.metachunk.method);
        if count(ChunkState::Intact) >= geometry.data() {
            return Vec::new();
        }
        let may_decode = count(ChunkState::Intact) + count(ChunkState::Damaged) >= geometry.data();
        let chunks = &chunks;
        let length = suspect.metachunk.locations.stored_length();
        let if_unreadable = |SuspectObject { object, range }| async move {
            let Some(range) = range else { return Some(object) };
            // A packed object needs only the data chunks that hold its bytes.
            let mut needed: Vec<&ChunkState> = Vec::new();
            for stripe in geometry.range(length, range) {
                needed.extend(stripe.fragments().filter_map(|(position, _)| chunks.get(position)));
            }
            let is_readable = if needed.iter().all(|state| **state == ChunkState::Intact) {
                true
            } else if may_decode || !needed.contains(&&ChunkState::Unavailable) {
                // Only a read shows whether the damage is in this object's blocks.
                self.can_read_packed(&object).await
            } else {
                false
            };
            (!is_readable).then_some(object)
        };
        let checks: Vec<_> = suspect.objects.into_iter().map(if_unreadable).collect();
        let checked: Vec<_> = stream::iter(checks).buffered(CONCURRENT_READS).collect().await;
        checked.into_iter().flatten().collect()
    }

    /// The state of each chunk, by position.
    async fn verify_suspect(&self, suspect: &Suspect, map: &ClusterMap) -> Vec<ChunkState> {
        let RepairMetachunk { origin, method, locations, .. } = &suspect.metachunk;
        let serving = |id| map.volume(id).filter(|volume| volume.liveness == Liveness::Up);
        let volumes: Vec<_> = locations.volumes.iter().map(|id| id.and_then(serving)).collect();
        let is_pack = suspect.objects.iter().any(|object| object.range.is_some());
        // Without enough chunks to decode, only the objects of a pack can still be readable.
        let has_enough_volumes = volumes.iter().flatten().count() >= method.data();
        if !is_pack && !has_enough_volumes {
            return vec![ChunkState::Unavailable; volumes.len()];
        }
        let checks = (0u8..).zip(volumes).map(|(position, volume)| async move {
            let Some(volume) = volume else { return ChunkState::Unavailable };
            let write = locations.write_of(position);
            let name = ChunkName { blob: suspect.blob, metachunk: suspect.index, position, write };
            match timeout(VERIFY_TIMEOUT, self.node.verify_chunk(volume, name, *origin)).await {
                Ok(VerifyResult::Intact) => ChunkState::Intact,
                Ok(VerifyResult::Damaged(_)) => ChunkState::Damaged,
                _ => ChunkState::Unavailable,
            }
        });
        join_all(checks).await
    }

    async fn can_read_packed(&self, object: &Object) -> bool {
        let request = v1::LocateRequest {
            account: object.account.clone(),
            container: object.container.clone(),
            object: object.object.clone(),
            version: Some(object.version),
            cipher_text: true,
            small: true,
            ..Default::default()
        };
        // `false` locates as for a caller that is no daemon. The node then reads the object from its pack itself, so
        // success shows that the object is readable.
        Box::pin(self.locate(request, false)).await.is_ok()
    }
}

/// `None` if the metachunk was deleted meanwhile, or has left the repair queue that named it.
fn find_suspect(
    view: &dyn Read,
    blob: BlobId,
    index: u32,
    from_census: bool,
) -> Result<Option<Suspect>, Failure> {
    let entry = if from_census {
        read::entry_for(view, blob, index)?
    } else {
        read::queued_repair(view, &blob, index)?
    };
    let Some(entry) = entry else { return Ok(None) };
    let Some(metachunk) = read::metachunk_of_repair(view, &entry)? else { return Ok(None) };
    let objects = objects_in_metachunk(view, &entry)?;
    Ok(Some(Suspect { blob, index, metachunk, objects }))
}

/// The objects with data in a metachunk. The hidden target of an unfinished snapshot has no objects yet.
fn objects_in_metachunk(
    view: &dyn Read,
    repair: &read::RepairRecord,
) -> Result<Vec<SuspectObject>, Failure> {
    let Some(pack) = read::find_pack(view, &repair.blob)? else {
        let Some(version) = read::repaired_version(view, repair)? else { return Ok(Vec::new()) };
        let object = describe_object(view, &repair.container, &repair.object, version)?;
        return Ok(object
            .into_iter()
            .map(|object| SuspectObject { object, range: None })
            .collect());
    };
    // The blob is a pack. Its objects count if they overlap the metachunk's bytes, `start..end`.
    let offset_of = |index: u32| -> u64 {
        pack.extent.metachunks.iter().take(index as usize).map(|earlier| earlier.length).sum()
    };
    let start = offset_of(repair.metachunk);
    let end = offset_of(repair.metachunk + 1);
    let Some(row) = pack.extent.metachunks.get(repair.metachunk as usize) else {
        return Ok(Vec::new());
    };
    let mut objects = Vec::new();
    // The packer limits the number of objects in a pack.
    for SmallObjectInfo { at, size, .. } in read::pack_objects(view, &repair.blob, usize::MAX)? {
        if let SmallPlace::Packed { offset, .. } = at.location
            && offset < end
            && start < offset + size
            && let Some(object) = describe_object(view, &at.container, &at.object, at.version)?
        {
            let range = offset.saturating_sub(start)..offset + size - start;
            let range =
                stripe::frame::stored_range(pack.extent.origin, repair.metachunk, row, range);
            objects.push(SuspectObject { object, range: Some(range) });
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

fn is_in(object: &Object, container_id: &[u8]) -> bool {
    let parsed = crate::service::parse_container(&object.account, &object.container);
    parsed.is_ok_and(|(_, _, id)| id.0 == container_id)
}
