//! Validates and writes the extents that a command adds to a version.
//!
//! An *extent* is the data of one blob, with its chunk map. The command either carries that map (`Inline`), or earlier
//! commands have stored it page by page (`Staged`). The *owner* record of a blob names the version that has the blob.

mod check;

use super::{blob, repair, staging};
use crate::{
    ChunkMapSource, CommitExtent, Fatal, MAX_EXTENTS, MAX_INLINE_METACHUNKS, MAX_METACHUNKS,
    METACHUNKS_PER_PAGE, SmallVersion, VersionKey,
    error::ApplyError,
    kv::{
        self,
        chunks::{
            chunk_map,
            owner::{self, BlobOwner},
            staged::ChunkMapSummary,
        },
        objects::version::{self, VersionRecord},
    },
    machine::ApplyContext,
    reason::Reason,
};
use model::{BlobId, ContainerId, MAX_WIDTH, Metachunk, ObjectName, PolicyName, Version};
use std::collections::BTreeSet;

pub(crate) use check::{above_watermark, chunk_map, prepared_for};

/// The version that extents become part of.
#[derive(Clone, Copy)]
pub(crate) struct VersionRef<'a> {
    pub(crate) container: &'a ContainerId,
    pub(crate) object: &'a ObjectName,
    pub(crate) version: Version,
}

impl VersionRef<'_> {
    pub(crate) fn key(self) -> VersionKey {
        VersionKey {
            container: *self.container,
            object: self.object.clone(),
            version: self.version,
        }
    }

    /// The record that maps a blob to this version.
    pub(crate) fn owner(self) -> BlobOwner {
        let Self { container, object, version } = self;
        BlobOwner { container: *container, object: object.clone(), version, part: None }
    }
}

impl<'a> From<&'a SmallVersion> for VersionRef<'a> {
    fn from(at: &'a SmallVersion) -> Self {
        Self { container: &at.container, object: &at.object, version: at.version }
    }
}

impl<'a> From<&'a VersionKey> for VersionRef<'a> {
    fn from(at: &'a VersionKey) -> Self {
        Self { container: &at.container, object: &at.object, version: at.version }
    }
}

/// Extents that passed validation.
pub(crate) struct CheckedExtents<'a>(Vec<(&'a CommitExtent, ChunkMapSummary)>);

impl CheckedExtents<'_> {
    /// The bytes of data in the extents.
    pub(crate) fn bytes(&self) -> u64 {
        self.0.iter().map(|(_, summary)| summary.bytes).fold(0, u64::saturating_add)
    }

    /// The number of chunk losses that the least redundant metachunk survives.
    pub(crate) fn tolerance(&self) -> u32 {
        let tolerances = self.0.iter().map(|(extent, summary)| {
            let data_chunks = extent.method.data() as u32;
            summary.durable.saturating_sub(data_chunks)
        });
        // Without extents, there is no chunk to lose.
        tolerances.min().unwrap_or(MAX_WIDTH as u32)
    }

    /// The policy of each extent.
    pub(crate) fn policies(&self) -> impl Iterator<Item = &PolicyName> {
        self.0.iter().map(|(extent, _)| &extent.policy)
    }

    /// The number of positions without a chunk.
    pub(crate) fn dropped(&self) -> u32 {
        self.0.iter().map(|(_, summary)| summary.dropped).fold(0, u32::saturating_add)
    }
}

/// Checks the extents of `size` bytes of data that was prepared under `blob`.
pub(crate) fn check_data<'a>(
    cx: &ApplyContext,
    container: &ContainerId,
    blob: &BlobId,
    extents: &'a [CommitExtent],
    size: u64,
) -> Result<CheckedExtents<'a>, ApplyError> {
    prepared_for(container, blob)?;
    let added = check(cx, container, extents)?;
    match extents.first() {
        Some(first) if first.blob != *blob => {
            return Err(Reason::WrongFirstExtent.into());
        }
        Some(_) => {}
        // Empty data has no extent, so its blob has not been checked yet.
        None => blob::check_committable(cx, blob)?,
    }
    if added.bytes() != size {
        return Err(Reason::SizeMismatch { stored: added.bytes(), size }.into());
    }
    Ok(added)
}

/// Checks extents, with the metachunks that were staged for them.
pub(crate) fn check<'a>(
    cx: &ApplyContext,
    container: &ContainerId,
    extents: &'a [CommitExtent],
) -> Result<CheckedExtents<'a>, ApplyError> {
    check_within(cx, container, extents, MAX_INLINE_METACHUNKS)
}

/// As [`check()`], with another limit on the metachunks that the command itself carries. The limit must not exceed a
/// page, because `write` stores such a chunk map in at most one page.
pub(crate) fn check_within<'a>(
    cx: &ApplyContext,
    container: &ContainerId,
    extents: &'a [CommitExtent],
    max_metachunks: usize,
) -> Result<CheckedExtents<'a>, ApplyError> {
    let mut blobs = BTreeSet::new();
    let mut inline = 0;
    let mut checked = Vec::new();
    for extent in extents {
        check::prepared_for(container, &extent.blob)?;
        check::shape(extent.method, extent.chunk_blocks)?;
        if !blobs.insert(extent.blob) {
            return Err(Reason::DuplicateBlob { blob: extent.blob }.into());
        }
        let summary = match &extent.chunk_map {
            ChunkMapSource::Inline(metachunks) => {
                inline += metachunks.len();
                check::chunk_map(extent.method, extent.chunk_blocks, metachunks)?
            }
            ChunkMapSource::Staged(count) => staged_summary(cx, extent, *count)?,
        };
        check::above_watermark(&summary, cx.partition.gc_watermark)?;
        blob::check_committable(cx, &extent.blob)?;
        checked.push((extent, summary));
    }
    if inline > max_metachunks {
        return Err(Reason::TooManyInlineRows { rows: inline, max: max_metachunks }.into());
    }
    Ok(CheckedExtents(checked))
}

/// Checks an extent whose metachunks a recovery found on the volumes. They need no quorum, only enough chunks to be
/// read.
pub(crate) fn check_adopted<'a>(
    cx: &ApplyContext,
    extent: &'a CommitExtent,
    metachunks: &[Metachunk],
) -> Result<CheckedExtents<'a>, ApplyError> {
    check::shape(extent.method, extent.chunk_blocks)?;
    blob::check_committable(cx, &extent.blob)?;
    let method = extent.method;
    let mut summary = ChunkMapSummary::EMPTY;
    for (number, metachunk) in metachunks.iter().enumerate() {
        // `check::metachunk` is for new metachunks, and rejects rewritten chunks. These chunks may have been repaired
        // or moved, so it gets a copy without that list.
        let unmoved = Metachunk { rewritten: Vec::new(), ..metachunk.clone() };
        check::metachunk(method, extent.chunk_blocks, number, &unmoved)?;
        let durable = metachunk.durable();
        if durable < method.data() {
            return Err(Reason::TooFewDurableChunks { number, durable, method }.into());
        }
        summary.add(metachunk);
    }
    Ok(CheckedExtents(vec![(extent, summary)]))
}

/// The summary of an extent's staged chunk map, which must have the extent's encoding and this number of metachunks.
fn staged_summary(
    cx: &ApplyContext,
    extent: &CommitExtent,
    metachunks: u32,
) -> Result<ChunkMapSummary, ApplyError> {
    let blob = &extent.blob;
    let Some(record) = staging::find(cx, blob)? else {
        return Err(Reason::NothingStaged { blob: *blob }.into());
    };
    if record.method != extent.method || record.chunk_blocks != extent.chunk_blocks {
        return Err(Reason::StagedForOtherMethod { blob: *blob }.into());
    }
    if record.summary.metachunk_count != metachunks {
        let staged = record.summary.metachunk_count;
        return Err(Reason::StagedRowsMismatch { blob: *blob, staged, rows: metachunks }.into());
    }
    Ok(record.summary)
}

/// Writes the pages, owners and repair entries of new extents. Returns their records, which the caller appends to those
/// that the version had `before`. A chunk map stays inline in its record while the version has room, and otherwise gets
/// a page.
pub(crate) fn write(
    cx: &mut ApplyContext,
    target: VersionRef,
    before: &[version::ExtentRecord],
    added: &CheckedExtents,
) -> Result<Vec<version::ExtentRecord>, ApplyError> {
    check_limits(before, added)?;
    let used_inline: usize = before.iter().map(|extent| extent.inline.len()).sum();
    let mut free_inline = MAX_INLINE_METACHUNKS.saturating_sub(used_inline);
    let mut extents = Vec::new();
    for (extent, summary) in &added.0 {
        let mut written = version::ExtentRecord {
            blob: extent.blob,
            origin: extent.origin,
            policy: extent.policy.clone(),
            method: extent.method,
            chunk_blocks: extent.chunk_blocks,
            bytes: summary.bytes,
            metachunk_count: summary.metachunk_count,
            inline: Vec::new(),
        };
        match &extent.chunk_map {
            ChunkMapSource::Staged(_) => staging::forget(cx, &extent.blob)?,
            ChunkMapSource::Inline(metachunks) => {
                // A chunk map that was staged under the blob is not the committed one. If it stayed, its expiry would
                // remove the blob's pages.
                staging::discard(cx, &extent.blob)?;
                if metachunks.len() <= free_inline {
                    free_inline -= metachunks.len();
                    written.inline.clone_from(metachunks);
                } else {
                    chunk_map::write_page(&mut cx.txn, &extent.blob, 0, metachunks.clone())?;
                }
            }
        }
        kv::put(&mut cx.txn, owner::key(&extent.blob), &target.owner())?;
        let may_need_repair = summary.dropped > 0 || !cx.partition.lost_volumes.is_empty();
        if may_need_repair {
            queue_repairs(cx, target, &written)?;
        }
        extents.push(written);
    }
    Ok(extents)
}

fn check_limits(before: &[version::ExtentRecord], added: &CheckedExtents) -> Result<(), Reason> {
    let extents = before.len() + added.0.len();
    let old_counts = before.iter().map(|extent| extent.metachunk_count);
    let new_counts = added.0.iter().map(|(_, summary)| summary.metachunk_count);
    let metachunks = old_counts.chain(new_counts).fold(0, u32::saturating_add);
    if extents > MAX_EXTENTS || metachunks > MAX_METACHUNKS {
        return Err(Reason::TooManyExtents { extents, metachunks });
    }
    Ok(())
}

/// Queues a repair for each position without a durable chunk.
fn queue_repairs(
    cx: &mut ApplyContext,
    target: VersionRef,
    extent: &version::ExtentRecord,
) -> Result<(), ApplyError> {
    for page in 0..chunk_map::page_count(extent.metachunk_count) {
        let metachunks: Vec<Metachunk> = if extent.inline.is_empty() {
            chunk_map::find_page(&cx.txn, &extent.blob, page)?.unwrap_or_default()
        } else {
            extent.inline.clone()
        };
        let page_start = page * METACHUNKS_PER_PAGE as u32;
        for (number, metachunk) in (page_start..).zip(&metachunks) {
            let lost = repair::lost_positions(cx, metachunk);
            if lost != 0 {
                let at = repair::MetachunkRef {
                    container: *target.container,
                    object: target.object.clone(),
                    version: target.version,
                    blob: extent.blob,
                    metachunk: number,
                };
                repair::queue(cx, at, metachunk, extent.method.data(), lost)?;
            }
        }
    }
    Ok(())
}

/// Writes a version record without updating counters or indexes. The module `revisions` updates those itself. Any other
/// caller may have changed only the location of the version's data and its policy.
pub(crate) fn write_version(
    cx: &mut ApplyContext,
    target: VersionRef,
    record: &VersionRecord,
) -> Result<(), Fatal> {
    let key = version::key(target.container, target.object.as_str(), target.version);
    kv::put(&mut cx.txn, key, record)
}
