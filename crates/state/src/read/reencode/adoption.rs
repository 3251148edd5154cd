//! Blobs that were re-encoded after a backup, and that a recovery can adopt in place of the restored extents.
//!
//! A blob id contains the address of its first byte, and a byte keeps its address when it is re-encoded. So the address
//! leads from the new blob to the old extent.

use super::replacement;
use crate::{
    Failure, Fatal, MAX_METACHUNKS, ReplaceExtent,
    kv::{
        self,
        chunks::{
            chunk_map,
            owner::{self, BlobOwner},
        },
        key::RecordKey,
        objects::version::ExtentRecord,
    },
};
use kvstore::Read;
use model::{
    BLOCK_BYTES, BlobId, ContainerId, Extent, MAX_CHUNK_BLOCKS, MAX_WIDTH, Metachunk, Remains,
};
use std::{collections::BTreeSet, ops::Bound};

/// No extent is longer. This is less than 1/100,000 of all addresses.
const MAX_EXTENT_BYTES: u64 =
    MAX_METACHUNKS as u64 * MAX_WIDTH as u64 * MAX_CHUNK_BLOCKS as u64 * BLOCK_BYTES;

/// An unclaimed blob that holds re-encoded bytes of a restored extent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Adoptable {
    /// The extent that has the blob's first address.
    pub current: Extent,
    /// The offset of that address in the extent.
    pub offset: u64,
    /// The adoption, without a grace period. `None` unless the blob is readable, begins with a metachunk of the
    /// extent and ends where the extent ends. So the segments of an extent are adopted last first.
    pub command: Option<ReplaceExtent>,
}

/// Finds the extent or part that an unclaimed blob was re-encoded from.
pub fn adoptable(view: &dyn Read, remains: &Remains) -> Result<Option<Adoptable>, Failure> {
    let Some(record) = find_old_extent(view, remains)? else { return Ok(None) };
    let current = chunk_map::read(view, &record)?;
    let mut new = remains.extent.clone();
    for metachunk in &mut new.metachunks {
        keep_one_chunk_per_volume(metachunk);
    }

    let offset = current.blob.offset_of(new.blob.address(0));
    let has_same_end = new.length() == current.length() - offset;
    let is_readable =
        new.metachunks.iter().all(|metachunk| metachunk.durable() >= new.method.data());
    let mut command = None;
    if has_same_end
        && is_readable
        && let Some(keep) = metachunks_before(&current, offset)
    {
        command = Some(ReplaceExtent { adopt: true, ..replacement(&current, keep, new) });
    }
    Ok(Some(Adoptable { current, offset, command }))
}

/// An abandoned rebuild may have left a second chunk of a metachunk on one volume.
fn keep_one_chunk_per_volume(metachunk: &mut Metachunk) {
    let mut used = BTreeSet::new();
    for holder in &mut metachunk.volumes {
        let Some(volume) = *holder else { continue };
        let is_first_on_volume = used.insert(volume);
        if !is_first_on_volume {
            *holder = None;
        }
    }
}

/// The number of metachunks before an offset; `None` unless a metachunk begins exactly there.
fn metachunks_before(extent: &Extent, offset: u64) -> Option<u32> {
    let mut start = 0;
    for (number, metachunk) in extent.metachunks.iter().enumerate() {
        if start == offset {
            return Some(number as u32);
        }
        start += metachunk.length;
    }
    None
}

/// The extent of the same object that contains the first address of the unclaimed blob.
fn find_old_extent(view: &dyn Read, remains: &Remains) -> Result<Option<ExtentRecord>, Fatal> {
    let new_blob = remains.extent.blob;
    let is_link = remains.extent.origin != new_blob;
    if new_blob.is_pack() || is_link {
        return Ok(None);
    }
    let label = &remains.label;
    let container = ContainerId::of(&label.account, &label.container);
    let address = new_blob.address(0);
    for (first, last) in possible_starts(address) {
        let from = owner_prefix(&new_blob, first).into_bytes();
        let end = owner_prefix(&new_blob, last).successor();
        let nearest_first = view.range(Bound::Included(&from), Bound::Excluded(&end), true);
        for pair in nearest_first {
            let (key, value) = pair?;
            let blob = owner::parse(&key)?;
            let owner: BlobOwner = kv::decode(&key, &value)?;
            let is_same_object = owner.container == container && owner.object == label.object;
            if !is_same_object {
                continue;
            }
            let Some(extent) = owner.extent(view, &blob)? else { continue };
            let contains_address = blob.offset_of(address) < extent.bytes;
            if contains_address {
                let is_already_adopted = blob == new_blob;
                return Ok(if is_already_adopted { None } else { Some(extent) });
            }
        }
    }
    Ok(None)
}

/// The first and last address at which an extent that contains `address` can begin. Addresses wrap around, so there may
/// be two such ranges. The nearer one comes first.
fn possible_starts(address: u64) -> Vec<(u64, u64)> {
    let (lowest, wraps) = address.overflowing_sub(MAX_EXTENT_BYTES);
    if wraps { vec![(0, address), (lowest, u64::MAX)] } else { vec![(lowest, address)] }
}

/// The key prefix of the owners whose blobs are in the slot of `blob` and begin at `address`.
fn owner_prefix(blob: &BlobId, address: u64) -> RecordKey {
    let slot = &blob.0[..2];
    owner::all().bytes(slot).u64(address)
}
