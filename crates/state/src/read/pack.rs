//! Packs, their utilization and their objects.

use super::{
    MAX_PAGE_ENTRIES,
    inline::{SmallObjectInfo, SmallObjectReader},
};
use crate::{
    Failure, LogTime,
    kv::{
        self, RecordKind,
        chunks::chunk_map,
        key::RecordKey,
        objects::version,
        packs::{
            pack::{self, PackUse},
            pack_index,
        },
    },
};
use kvstore::Read;
use model::{BlobId, Extent};
use std::ops::Bound;

/// A pack that holds the data of at least one version.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredPack {
    /// Its id, policy and chunks.
    pub extent: Extent,
    /// Log time at which it was stored.
    pub created: LogTime,
    /// Its utilization.
    pub usage: PackUse,
}

/// A pack, unless it was never stored or is gone.
pub fn find_pack(view: &dyn Read, id: &BlobId) -> Result<Option<StoredPack>, Failure> {
    let Some(record) = pack::read(view, id)? else { return Ok(None) };
    let usage = kv::required(view, &pack::use_key(id))?;
    Ok(Some(StoredPack {
        extent: chunk_map::read(view, &record.extent)?,
        created: record.created,
        usage,
    }))
}

/// Up to `limit` packs after `after`, in the order of their ids.
pub fn packs(
    view: &dyn Read,
    after: Option<BlobId>,
    limit: usize,
) -> Result<Vec<StoredPack>, Failure> {
    page(view, RecordKind::Pack, after, limit)
}

/// As [`packs`], but only those that may be worth compacting ([`PackUse::is_fragmented`]).
pub fn fragmented_packs(
    view: &dyn Read,
    after: Option<BlobId>,
    limit: usize,
) -> Result<Vec<StoredPack>, Failure> {
    page(view, RecordKind::Worn, after, limit)
}

/// Up to `limit` packs that have a record of this kind, whose key is the pack's id.
fn page(
    view: &dyn Read,
    kind: RecordKind,
    after: Option<BlobId>,
    limit: usize,
) -> Result<Vec<StoredPack>, Failure> {
    let from = match after {
        Some(id) => RecordKey::new(kind).bytes(&id.0),
        None => RecordKey::new(kind),
    };
    let end = RecordKey::new(kind).successor();
    let pairs = view.range(Bound::Excluded(from.as_bytes()), Bound::Excluded(&end), false);
    let mut page = Vec::new();
    for pair in pairs.take(limit.min(MAX_PAGE_ENTRIES as usize)) {
        let (key, _) = pair?;
        let id = pack::parse(&key)?;
        page.push(find_pack(view, &id)?.ok_or_else(|| kv::missing(&pack::key(&id)))?);
    }
    Ok(page)
}

/// Up to `limit` objects whose data is in a pack, by ascending offset. Reads only metadata, so it also works for a pack
/// that is beyond repair.
pub fn pack_objects(
    view: &dyn Read,
    id: &BlobId,
    limit: usize,
) -> Result<Vec<SmallObjectInfo>, Failure> {
    let mut contents = Vec::new();
    let mut reader = SmallObjectReader::new(view);
    for page in pack_index::pages(view, id) {
        for at in page? {
            if contents.len() >= limit {
                return Ok(contents);
            }
            // The index also has the versions that were deleted or moved since.
            if let Some(record) = version::read_if_unmoved(view, &at)? {
                contents.push(reader.describe(at, record)?);
            }
        }
    }
    Ok(contents)
}
