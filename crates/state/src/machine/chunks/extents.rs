//! Validates and writes the extents that a command adds to a version.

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
            staged::{self, ChunkMapSummary},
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
        self.0.iter().fold(0, |sum, (_, summary)| sum.saturating_add(summary.bytes))
    }

    /// The number of chunk losses that the least redundant metachunk survives.
    pub(crate) fn tolerance(&self) -> u32 {
        let more = |(extent, summary): &(&CommitExtent, ChunkMapSummary)| {
            summary.durable.saturating_sub(extent.method.data() as u32)
        };
        self.0.iter().map(more).min().unwrap_or(MAX_WIDTH as u32)
    }

    /// The policy of each extent.
    pub(crate) fn policies(&self) -> impl Iterator<Item = &PolicyName> {
        self.0.iter().map(|(extent, _)| &extent.policy)
    }

    /// The number of positions without a chunk.
    pub(crate) fn dropped(&self) -> u32 {
        self.0.iter().fold(0, |sum, (_, summary)| sum.saturating_add(summary.dropped))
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
        None => blob::check_committable(cx, blob)?,
    }
    if added.bytes() != size {
        let sum = added.bytes();
        return Err(Reason::SizeMismatch { stored: sum, size }.into());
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

/// As [`check()`], for a command that may carry up to `max_metachunks` itself, which must fit into one page.
pub(crate) fn check_within<'a>(
    cx: &ApplyContext,
    container: &ContainerId,
    extents: &'a [CommitExtent],
    max_metachunks: usize,
) -> Result<CheckedExtents<'a>, ApplyError> {
    let (mut blobs, mut inline) = (BTreeSet::new(), 0);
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
            ChunkMapSource::Staged(metachunks) => staged_summary(cx, extent, *metachunks)?,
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

/// Checks an extent with these metachunks that a recovery found on the volumes. It only has to be readable.
pub(crate) fn check_adopted<'a>(
    cx: &ApplyContext,
    extent: &'a CommitExtent,
    metachunks: &[Metachunk],
) -> Result<CheckedExtents<'a>, ApplyError> {
    check::shape(extent.method, extent.chunk_blocks)?;
    blob::check_committable(cx, &extent.blob)?;
    let mut summary = ChunkMapSummary::EMPTY;
    for (number, metachunk) in metachunks.iter().enumerate() {
        let unmoved = Metachunk { rewritten: Vec::new(), ..metachunk.clone() };
        match check::metachunk(extent.method, extent.chunk_blocks, number, &unmoved) {
            Err(Reason::TooFewDurableChunks { durable, .. }) if durable >= extent.method.data() => {
            }
            result => result?,
        }
        summary.add(metachunk);
    }
    Ok(CheckedExtents(vec![(extent, summary)]))
}

fn staged_summary(
    cx: &ApplyContext,
    extent: &CommitExtent,
    metachunks: u32,
) -> Result<ChunkMapSummary, ApplyError> {
    let blob = &extent.blob;
    let record: Option<staged::StagedRecord> = kv::get(&cx.txn, staged::key(blob).as_bytes())?;
    let Some(record) = record else {
        return Err(Reason::NothingStaged { blob: *blob }.into());
    };
    if (record.method, record.chunk_blocks) != (extent.method, extent.chunk_blocks) {
        return Err(Reason::StagedForOtherMethod { blob: *blob }.into());
    }
    if record.summary.metachunk_count != metachunks {
        let staged = record.summary.metachunk_count;
        return Err(Reason::StagedRowsMismatch { blob: *blob, staged, rows: metachunks }.into());
    }
    Ok(record.summary)
}

/// Writes the pages, owners and repair entries of new extents. Returns the extents in the form in which the caller
/// appends them to those in the version record.
pub(crate) fn write(
    cx: &mut ApplyContext,
    target: VersionRef,
    before: &[version::ExtentRecord],
    added: &CheckedExtents,
) -> Result<Vec<version::ExtentRecord>, ApplyError> {
    check_limits(before, added)?;
    let mut free_inline =
        MAX_INLINE_METACHUNKS.saturating_sub(before.iter().map(|extent| extent.inline.len()).sum());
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
            // A chunk map that was staged under the blob is not the committed one. If it stayed, its expiry would
            // remove the blob's pages.
            ChunkMapSource::Inline(_) => staging::discard(cx, &extent.blob)?,
            ChunkMapSource::Staged(_) => staging::forget(cx, &extent.blob)?,
        }
        match &extent.chunk_map {
            ChunkMapSource::Inline(metachunks) if metachunks.len() <= free_inline => {
                free_inline -= metachunks.len();
                written.inline.clone_from(metachunks);
            }
            ChunkMapSource::Inline(metachunks) => {
                chunk_map::write_page(&mut cx.txn, &extent.blob, 0, metachunks.clone())?;
            }
            ChunkMapSource::Staged(_) => {}
        }
        kv::put(&mut cx.txn, owner::key(&extent.blob), &target.owner())?;
        if summary.dropped > 0 || !cx.partition.lost_volumes.is_empty() {
            queue_dropped(cx, target, &written)?;
        }
        extents.push(written);
    }
    Ok(extents)
}

fn check_limits(before: &[version::ExtentRecord], added: &CheckedExtents) -> Result<(), Reason> {
    let add = |sum: u32, more: u32| sum.saturating_add(more);
    let count = before.len() + added.0.len();
    let total = before.iter().map(|extent| extent.metachunk_count).fold(0, add);
    let total = added.0.iter().map(|(_, summary)| summary.metachunk_count).fold(total, add);
    if count <= MAX_EXTENTS && total <= MAX_METACHUNKS {
        return Ok(());
    }
    Err(Reason::TooManyExtents { extents: count, metachunks: total })
}

/// Queues a repair for each position without a durable chunk.
fn queue_dropped(
    cx: &mut ApplyContext,
    target: VersionRef,
    extent: &version::ExtentRecord,
) -> Result<(), ApplyError> {
    for page in 0..chunk_map::page_count(extent.metachunk_count) {
        let metachunks: Vec<Metachunk> = match extent.inline.is_empty() {
            true => chunk_map::find_page(&cx.txn, &extent.blob, page)?.unwrap_or_default(),
            false => extent.inline.clone(),
        };
        for (number, metachunk) in (page * METACHUNKS_PER_PAGE as u32..).zip(&metachunks) {
            let lost =
                repair::missing_positions(metachunk) | repair::on_lost_volumes(cx, metachunk);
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

/// Writes a version record without updating counters or indexes. Outside `revisions`, only the location of its data
/// and its policy may have changed.
pub(crate) fn write_version(
    cx: &mut ApplyContext,
    target: VersionRef,
    record: &VersionRecord,
) -> Result<(), Fatal> {
    kv::put(
        &mut cx.txn,
        version::key(target.container, target.object.as_str(), target.version),
        record,
    )
}
