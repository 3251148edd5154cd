//! The data that a listing of the volumes lacks, and the versions and uploads that need it.

use crate::{
    Failure,
    kv::{
        containers::container,
        multipart::layout::{self, UploadStage},
        objects::version::{self, StoredRevision},
    },
    read::{self, ListedChunks, reconcile::chunk_maps_of},
};
use kvstore::Read;
use model::{
    AccountName, BlobId, ChunkName, ContainerId, ContainerName, ContainerRole, Extent, Frozen,
    Lock, ObjectName, SmallPlace, UploadId, Version, VolumeId, WriteId,
};
use std::{collections::BTreeMap, ops::Range};

/// A blob of which some metachunk may have too few chunks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LostCandidate {
    pub extent: Extent,
    /// Those metachunks by number, each with the positions that are known to exist, as bits.
    pub present: BTreeMap<u32, u32>,
}

/// The candidates in the range of a listing, and the first blob that was not compared. Stops at the first blob after
/// `limit` metachunks.
pub fn lost_candidates(
    view: &dyn Read,
    listed: &ListedChunks,
    limit: usize,
) -> Result<(Vec<LostCandidate>, Option<BlobId>), Failure> {
    let (maps, next) = chunk_maps_of(view, listed, limit)?;
    let has_queue = read::status(view)?.repairs > 0;
    let mut candidates = Vec::new();
    for (blob, extent) in maps {
        let queued = if has_queue { read::queued_positions(view, &blob)? } else { BTreeMap::new() };
        let mut present: BTreeMap<u32, u32> =
            (0..extent.metachunks.len() as u32).map(|number| (number, 0)).collect();
        let first = ChunkName { blob, metachunk: 0, position: 0, write: WriteId(0) };
        let of_blob = listed.chunks.range((first, VolumeId(0))..);
        for (chunk, volume) in of_blob.take_while(|(chunk, _)| chunk.blob == blob) {
            let Some(metachunk) = extent.metachunks.get(chunk.metachunk as usize) else { continue };
            let Some(holder) = metachunk.volumes.get(usize::from(chunk.position)) else { continue };
            let bit = 1 << chunk.position;
            // A stray counts, because a repair can use it. An index may list a file that is known to be lost.
            let is_referenced =
                *holder == Some(*volume) && metachunk.write_of(chunk.position) == chunk.write;
            let is_queued = queued.get(&chunk.metachunk).is_some_and(|lost| lost & bit != 0);
            if !is_referenced || !is_queued {
                *present.entry(chunk.metachunk).or_default() |= bit;
            }
        }
        present.retain(|_, positions| (positions.count_ones() as usize) < extent.method.data());
        if !present.is_empty() {
            candidates.push(LostCandidate { extent, present });
        }
    }
    Ok((candidates, next))
}

/// A version or an open upload that needs bytes of a blob.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DataOwner {
    pub account: AccountName,
    pub container: ContainerName,
    /// The container's part in replication.
    pub role: ContainerRole,
    /// Whether the container is frozen.
    pub frozen: Frozen,
    pub object: ObjectName,
    pub holder: Holder,
    /// The bytes of a packed object. Any other needs the whole blob.
    pub range: Option<Range<u64>>,
}

/// The record that references a blob.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Holder {
    Version {
        version: Version,
        lock: Lock,
        is_current: bool,
        /// The version that takes its place if it is removed while it is current; never a delete marker.
        successor: Option<Version>,
        /// The next older revision, unless that is a delete marker.
        older: Option<Version>,
    },
    Upload(UploadId),
}

/// All that needs a blob. Leaves out what no client can reach: orphan parts, and the target of an unfinished snapshot.
pub fn owners_of_data(view: &dyn Read, blob: &BlobId) -> Result<Vec<DataOwner>, Failure> {
    let Some(owner) = read::blob_owner(view, blob)? else { return Ok(Vec::new()) };
    let mut owners = Vec::new();
    if owner.is_pack() {
        // The packer limits the number of objects in a pack.
        for packed in read::pack_objects(view, blob, usize::MAX)? {
            let at = packed.at;
            let SmallPlace::Packed { offset, .. } = at.location else { continue };
            let Some(holder) = version_holder(view, &at.container, &at.object, at.version)? else {
                continue;
            };
            let range = Some(offset..offset + packed.size);
            owners.extend(describe(view, &at.container, at.object, holder, range)?);
        }
        return Ok(owners);
    }
    let as_version = |version| version_holder(view, &owner.container, &owner.object, version);
    let holder = match owner.part {
        None => as_version(owner.version)?,
        Some(part) => {
            let layout = layout::referenced(view, &part.upload)?;
            match layout.stage {
                UploadStage::Open => Some(Holder::Upload(part.upload)),
                UploadStage::Completed { version, .. } if layout.has(part.number) => {
                    as_version(version)?
                }
                _ => None,
            }
        }
    };
    if let Some(holder) = holder {
        owners.extend(describe(view, &owner.container, owner.object, holder, None)?);
    }
    Ok(owners)
}

fn version_holder(
    view: &dyn Read,
    container: &ContainerId,
    object: &ObjectName,
    number: Version,
) -> Result<Option<Holder>, Failure> {
    let Some(record) = version::exact(view, container, object, number)? else { return Ok(None) };
    let Some(newest) = version::latest(view, container, object)? else { return Ok(None) };
    let current = version::marked_current(view, container, object, newest.clone())?;
    let is_current = current.is_some_and(|(current, _)| current == number);
    let was_made_current = is_current && newest.0 != number;
    let as_version = |(number, record): StoredRevision| (!record.is_marker()).then_some(number);
    let older = version::before(view, container, object, number)?.and_then(as_version);
    Ok(Some(Holder::Version {
        version: number,
        lock: record.visible_lock(view)?,
        is_current,
        successor: if was_made_current { as_version(newest) } else { older },
        older,
    }))
}

fn describe(
    view: &dyn Read,
    id: &ContainerId,
    object: ObjectName,
    holder: Holder,
    range: Option<Range<u64>>,
) -> Result<Option<DataOwner>, Failure> {
    Ok(container::read(view, id)?.map(|container| DataOwner {
        account: container.account,
        container: container.name,
        role: container.role,
        frozen: container.frozen,
        object,
        holder,
        range,
    }))
}
