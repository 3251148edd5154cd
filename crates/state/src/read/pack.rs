//! Packs, their use and their contents.

use super::{
    MAX_PAGE_ENTRIES,
    small::{Describer, SmallContent},
};
use crate::{
    Failure,
    kv::{
        self, Kind, chunks, head,
        key::Key,
        pack::{self, PackUse},
        roster,
    },
};
use model::{BlobId, Extent};
use std::ops::Bound;
use store::Read;

/// A pack that holds the content of at least one version.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredPack {
    /// Its id, policy and chunks.
    pub extent: Extent,
    /// Log time at which it was stored, in microseconds.
    pub created: u64,
    /// Its use.
    pub used: PackUse,
}

/// A pack, unless it was never stored or is gone.
pub fn find_pack(view: &dyn Read, id: &BlobId) -> Result<Option<StoredPack>, Failure> {
    let Some(record) = pack::read(view, id)? else { return Ok(None) };
    let used = kv::required(view, &pack::use_key(id))?;
    Ok(Some(StoredPack {
        extent: chunks::read(view, &record.extent)?,
        created: record.created,
        used,
    }))
}

/// The packs behind `after` in the order of their ids, at most `limit`.
pub fn packs(
    view: &dyn Read,
    after: Option<BlobId>,
    limit: usize,
) -> Result<Vec<StoredPack>, Failure> {
    page(view, Kind::Pack, after, limit)
}

/// As [`packs`], but only those that may be worth emptying ([`PackUse::is_worn`]).
pub fn worn_packs(
    view: &dyn Read,
    after: Option<BlobId>,
    limit: usize,
) -> Result<Vec<StoredPack>, Failure> {
    page(view, Kind::Worn, after, limit)
}

fn page(
    view: &dyn Read,
    kind: Kind,
    after: Option<BlobId>,
    limit: usize,
) -> Result<Vec<StoredPack>, Failure> {
    let from = Key::new(kind).bytes(after.as_ref().map_or(&[], |id| &id.0));
    let end = Key::new(kind).successor();
    let pairs = view.range(Bound::Excluded(from.as_bytes()), Bound::Excluded(&end), false);
    let mut page = Vec::new();
    for pair in pairs.take(limit.min(MAX_PAGE_ENTRIES as usize)) {
        let id = pack::parse(&pair?.0)?;
        page.push(find_pack(view, &id)?.ok_or_else(|| kv::missing(&pack::key(&id)))?);
    }
    Ok(page)
}

/// The contents that versions have in a pack, at most `limit`, by rising offset. The metadata alone
/// knows them, so a pack beyond repair has them too.
pub fn pack_contents(
    view: &dyn Read,
    id: &BlobId,
    limit: usize,
) -> Result<Vec<SmallContent>, Failure> {
    let (mut contents, mut describer) = (Vec::new(), Describer::new(view));
    for page in roster::pages(view, id) {
        for at in page? {
            if contents.len() >= limit {
                return Ok(contents);
            }
            if let Some(head) = head::at_place(view, &at)? {
                contents.push(describer.describe(at, head)?);
            }
        }
    }
    Ok(contents)
}
