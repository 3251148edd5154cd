//! Chunk maps. Short ones are stored in the version record, long ones in separate pages.

use crate::{
    Fatal, METACHUNKS_PER_PAGE,
    kv::{Record, RecordKey, RecordKind, decode, get, objects::version, put, required},
    txn::Txn,
};
use kvstore::Read;
use model::{BlobId, Extent, Metachunk};
use serde::{Deserialize, Serialize};
use std::ops::Range;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoredPage(Vec<Metachunk>);

impl Record for StoredPage {}

pub(crate) fn page_key(blob: &BlobId, page: u32) -> RecordKey {
    RecordKey::new(RecordKind::ChunkPage).bytes(&blob.0).u32(page)
}

/// The metachunks in the record of a page.
pub(crate) fn decode_page(key: &[u8], value: &[u8]) -> Result<Vec<Metachunk>, Fatal> {
    Ok(decode::<StoredPage>(key, value)?.0)
}

/// Writes a page.
pub(crate) fn write_page(
    txn: &mut Txn,
    blob: &BlobId,
    page: u32,
    metachunks: Vec<Metachunk>,
) -> Result<(), Fatal> {
    put(txn, page_key(blob, page), &StoredPage(metachunks))
}

/// The metachunks of a page, if there is one.
pub(crate) fn find_page(
    view: &dyn Read,
    blob: &BlobId,
    page: u32,
) -> Result<Option<Vec<Metachunk>>, Fatal> {
    Ok(get::<StoredPage>(view, page_key(blob, page).as_bytes())?.map(|page| page.0))
}

/// The metachunks of an extent in runs of at most [`METACHUNKS_PER_PAGE`], each with the number of its first.
pub(crate) fn runs<'a>(
    view: &'a dyn Read,
    extent: &'a version::ExtentRecord,
) -> impl Iterator<Item = Result<(u32, Vec<Metachunk>), Fatal>> + 'a {
    runs_from(view, extent, 0)
}

/// As `runs`, starting with the run that contains the given metachunk.
pub(crate) fn runs_from<'a>(
    view: &'a dyn Read,
    extent: &'a version::ExtentRecord,
    metachunk: u32,
) -> impl Iterator<Item = Result<(u32, Vec<Metachunk>), Fatal>> + 'a {
    let numbers = match extent.inline.is_empty() {
        true => metachunk / METACHUNKS_PER_PAGE as u32..page_count(extent.metachunk_count),
        false => 0..1,
    };
    numbers.map(move |number| {
        if !extent.inline.is_empty() {
            return Ok((0, extent.inline.clone()));
        }
        Ok((number * METACHUNKS_PER_PAGE as u32, page(view, &extent.blob, number)?))
    })
}

/// Bytes of data in the first metachunks of an extent.
pub(crate) fn bytes(
    view: &dyn Read,
    extent: &version::ExtentRecord,
    metachunks: u32,
) -> Result<u64, Fatal> {
    if metachunks == extent.metachunk_count {
        return Ok(extent.bytes);
    }
    let mut sum = 0u64;
    for run in runs(view, extent) {
        let (first, run) = run?;
        if first >= metachunks {
            break;
        }
        let kept = run.iter().take((metachunks - first) as usize);
        sum = kept.fold(sum, |sum, metachunk| sum.saturating_add(metachunk.length));
    }
    Ok(sum)
}

/// The whole extent.
pub(crate) fn read(view: &dyn Read, extent: &version::ExtentRecord) -> Result<Extent, Fatal> {
    let mut metachunks = Vec::new();
    for run in runs(view, extent) {
        metachunks.append(&mut run?.1);
    }
    Ok(Extent {
        blob: extent.blob,
        origin: extent.origin,
        policy: extent.policy.clone(),
        method: extent.method,
        chunk_blocks: extent.chunk_blocks,
        metachunks,
    })
}

/// The metachunk with this number, if the extent has it.
pub(crate) fn read_metachunk(
    view: &dyn Read,
    extent: &version::ExtentRecord,
    number: u32,
) -> Result<Option<Metachunk>, Fatal> {
    if number >= extent.metachunk_count {
        return Ok(None);
    }
    if let Some(metachunk) = extent.inline.get(number as usize) {
        return Ok(Some(metachunk.clone()));
    }
    let metachunks = page(view, &extent.blob, number / METACHUNKS_PER_PAGE as u32)?;
    Ok(metachunks.into_iter().nth(number as usize % METACHUNKS_PER_PAGE))
}

/// Replaces a metachunk. The version record must be written by the caller.
pub(crate) fn replace(
    txn: &mut Txn,
    extent: &mut version::ExtentRecord,
    number: u32,
    metachunk: Metachunk,
) -> Result<(), Fatal> {
    if let Some(inline) = extent.inline.get_mut(number as usize) {
        *inline = metachunk;
        return Ok(());
    }
    let page_number = number / METACHUNKS_PER_PAGE as u32;
    let mut metachunks = page(txn, &extent.blob, page_number)?;
    if let Some(old) = metachunks.get_mut(number as usize % METACHUNKS_PER_PAGE) {
        *old = metachunk;
    }
    put(txn, page_key(&extent.blob, page_number), &StoredPage(metachunks))
}

/// Truncates a chunk map to its first `keep` metachunks. The caller must write the version record.
pub(crate) fn truncate(
    txn: &mut Txn,
    extent: &mut version::ExtentRecord,
    keep: u32,
) -> Result<(), Fatal> {
    if extent.inline.is_empty() {
        let within = keep as usize % METACHUNKS_PER_PAGE;
        if within > 0 {
            let page_number = keep / METACHUNKS_PER_PAGE as u32;
            let mut metachunks = page(txn, &extent.blob, page_number)?;
            metachunks.truncate(within);
            write_page(txn, &extent.blob, page_number, metachunks)?;
        }
        remove_pages(txn, &extent.blob, page_count(keep)..page_count(extent.metachunk_count));
    }
    extent.inline.truncate(keep as usize);
    extent.metachunk_count = keep;
    Ok(())
}

/// Removes the pages of an extent.
pub(crate) fn remove(txn: &mut Txn, extent: &version::ExtentRecord) {
    if extent.inline.is_empty() {
        remove_pages(txn, &extent.blob, 0..page_count(extent.metachunk_count));
    }
}

/// Removes some pages of a blob.
pub(crate) fn remove_pages(txn: &mut Txn, blob: &BlobId, pages: Range<u32>) {
    for page in pages {
        txn.delete(page_key(blob, page).into_bytes());
    }
}

/// The number of pages that this many metachunks need.
pub(crate) fn page_count(metachunks: u32) -> u32 {
    metachunks.div_ceil(METACHUNKS_PER_PAGE as u32)
}

fn page(view: &dyn Read, blob: &BlobId, number: u32) -> Result<Vec<Metachunk>, Fatal> {
    Ok(required::<StoredPage>(view, &page_key(blob, number))?.0)
}
