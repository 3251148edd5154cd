//! A scan of all chunk maps in the order of their records, which reads no record twice.

use crate::{
    Failure, Fatal,
    kv::{
        self, RecordKind,
        chunks::chunk_map,
        key::RecordKey,
        multipart::part::PartRecord,
        objects::version::{self, VersionBody, VersionRecord},
        packs::pack::PackRecord,
    },
};
use kvstore::Read;
use model::Extent;
use std::ops::Bound;

/// The kinds of records that have chunk maps, in the order of their keys.
const KINDS: [RecordKind; 3] = [RecordKind::Head, RecordKind::Part, RecordKind::Pack];

/// The last record that a scan has visited. The default is the start.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ChunkMapCursor(Vec<u8>);

/// A page of chunk maps.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ChunkMapPage {
    /// Complete chunk maps of versions, parts and packs.
    pub extents: Vec<Extent>,
    /// Where the next page starts; `None` at the end.
    pub next: Option<ChunkMapCursor>,
}

/// The chunk maps after a cursor. A page ends with the record at which records plus metachunks reach `limit`.
pub fn chunk_maps(
    view: &dyn Read,
    after: &ChunkMapCursor,
    limit: usize,
) -> Result<ChunkMapPage, Failure> {
    let (mut page, mut seen) = (ChunkMapPage::default(), 0);
    for kind in KINDS {
        let (first, end) = (RecordKey::new(kind).into_bytes(), RecordKey::new(kind).successor());
        if after.0 >= end {
            continue;
        }
        let from = first.max(after.0.clone());
        for pair in view.range(Bound::Excluded(&from), Bound::Excluded(&end), false) {
            let (key, value) = pair?;
            seen += 1;
            for extent in extents(kind, &key, &value)? {
                seen += extent.metachunk_count as usize;
                page.extents.push(chunk_map::read(view, &extent)?);
            }
            if seen >= limit {
                return Ok(ChunkMapPage { next: Some(ChunkMapCursor(key)), ..page });
            }
        }
    }
    Ok(page)
}

fn extents(
    kind: RecordKind,
    key: &[u8],
    value: &[u8],
) -> Result<Vec<version::ExtentRecord>, Fatal> {
    Ok(match kind {
        RecordKind::Part => Vec::from_iter(kv::decode::<PartRecord>(key, value)?.extent),
        RecordKind::Pack => vec![kv::decode::<PackRecord>(key, value)?.extent],
        _ => match kv::decode::<VersionRecord>(key, value)?.body {
            VersionBody::Extents(extents) => extents,
            _ => Vec::new(),
        },
    })
}
