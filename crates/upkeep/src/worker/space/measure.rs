//! Explains, on request, why the disks hold more bytes than the objects have: it measures redundancy, checksums,
//! pending deletions and the other terms of a [`SpaceMeasurement`].
//!
//! The chunk maps give the bytes that the volumes should hold. The volumes' files add only the terms that the metadata
//! cannot know. So if a file is lost, the sum of the terms differs from the bytes on the disks.

use super::{
    files::{FileTally, measure_volume},
    reads::{confirm_all_partitions, scan_partition},
    usage::usage_report,
};
use futures::{FutureExt, StreamExt, stream};
use meta::{Node, upkeep::PartitionRead};
use model::{BlobId, DataKind, Error, PartitionId, SpaceMeasurement, SpaceReport, VolumeId};
use state::read::{self, ChunkMapCursor, ChunkMapPage};
use std::{collections::BTreeMap, panic::AssertUnwindSafe};

/// Records plus metachunks in one read.
const CHUNK_MAP_PAGE: usize = 8192;

/// The same for a partition of another set, whose records must fit in a response.
const FOREIGN_CHUNK_MAP_PAGE: usize = 512;

const DELETION_PAGE: usize = 256;

/// The most blob ids read from the deletion queues, which take 16 MiB. The chunks of further blobs count as
/// unreferenced.
const MAX_DELETED_BLOBS: usize = 1 << 20;

const CONCURRENT_VOLUMES: usize = 8;

/// The bytes of the fragments that chunk maps place on each volume.
type ExpectedBytes = BTreeMap<VolumeId, u64>;

/// Starts a measurement unless one is running. The caller recognizes its result by the end time, which is no
/// earlier than the `time` of the returned report.
pub(crate) fn request_measurement(node: &Node) -> SpaceReport {
    let mut report = node.usage.report.lock();
    report.time = node.time();
    if !report.measuring {
        report.measuring = true;
        report.measured_files = 0;
        report.failure = None;
        node.usage.requested.notify_one();
    }
    report.clone()
}

pub async fn run(node: Node) {
    loop {
        node.usage.requested.notified().await;
        // Callers poll until the measurement has an outcome, so a panic needs one too.
        let outcome = AssertUnwindSafe(measure(&node).boxed()).catch_unwind().await;
        let panicked = |_| Err(Error::internal("a bug: see the metadata node's log"));
        record(&node, outcome.unwrap_or_else(panicked));
    }
}

fn record(node: &Node, outcome: Result<SpaceMeasurement, Error>) {
    let mut report = node.usage.report.lock();
    report.measuring = false;
    match outcome {
        Ok(mut measurement) => {
            measurement.ended = node.time().max(report.time);
            measurement.chunk_files = report.measured_files;
            report.measurement = Some(measurement);
        }
        Err(error) => report.failure = Some(error.message),
    }
}

async fn measure(node: &Node) -> Result<SpaceMeasurement, Error> {
    let mut measurement = SpaceMeasurement { began: node.time(), ..Default::default() };
    confirm_all_partitions(node).await?;
    measurement.sizes = usage_report(node, None, 1).await?.largest.total;
    let expected = add_chunk_maps(node, &mut measurement).await?;
    let deleted = deleted_blobs(node).await?;

    let map = node.registry.map()?;
    let walks: Vec<_> =
        map.volumes.iter().map(|volume| measure_volume(node, volume, &deleted)).collect();
    let tallies: Vec<Result<Option<FileTally>, Error>> =
        stream::iter(walks).buffered(CONCURRENT_VOLUMES).collect().await;
    for (volume, tally) in map.volumes.iter().zip(tallies) {
        let bytes = expected.get(&volume.id).copied().unwrap_or(0);
        match tally? {
            Some(tally) => tally.add_to(&mut measurement),
            None if volume.is_remote() => measurement.remote += bytes,
            None => {
                measurement.unmeasured += bytes;
                if volume.exists() {
                    measurement.unmeasured_volumes.push(volume.id);
                }
            }
        }
    }
    Ok(measurement)
}

async fn add_chunk_maps(
    node: &Node,
    measurement: &mut SpaceMeasurement,
) -> Result<ExpectedBytes, Error> {
    let mut expected = ExpectedBytes::new();
    for id in node.data_partition_ids() {
        let mut next = Some(ChunkMapCursor::default());
        while let Some(after) = next {
            let limit =
                if node.readable(id).is_some() { CHUNK_MAP_PAGE } else { FOREIGN_CHUNK_MAP_PAGE };
            let requests = vec![PartitionRead::ChunkMaps(after.clone(), limit)];
            let scan = scan_partition(node, id, requests, move |view| {
                read::chunk_maps(view, &after, limit)
            });
            let page = scan.await?;
            add_page(&page, measurement, &mut expected);
            next = page.next;
        }
    }
    Ok(expected)
}

fn add_page(page: &ChunkMapPage, measurement: &mut SpaceMeasurement, expected: &mut ExpectedBytes) {
    measurement.encryption += page.encryption;
    measurement.discarded = measurement.discarded.saturating_add(page.discarded);
    measurement.inline += page.inline.iter().map(|(_, size, _)| size).sum::<u64>();
    for (extent, used) in page.extents.iter().zip(&page.uses) {
        if used.kind == DataKind::Packed {
            measurement.pack_unused += extent.length().saturating_sub(used.bytes);
        }
        // A dropped part still has its chunk map, but only waits for its removal.
        let is_dropped = page.dropped_parts.contains(&extent.blob);
        for metachunk in &extent.metachunks {
            let chunk_bytes = extent.method.chunk_bytes(metachunk.stored_length());
            let encoded = chunk_bytes * extent.method.width() as u64;
            if is_dropped {
                measurement.deletions += encoded;
            } else {
                measurement.redundancy += encoded.saturating_sub(metachunk.stored_length());
                measurement.compression +=
                    metachunk.length.saturating_sub(metachunk.stored_length());
            }
            for position in &metachunk.volumes {
                match position {
                    Some(volume) => *expected.entry(*volume).or_default() += chunk_bytes,
                    None => measurement.missing += chunk_bytes,
                }
            }
        }
    }
}

/// The blobs in the deletion queues, sorted.
async fn deleted_blobs(node: &Node) -> Result<Vec<BlobId>, Error> {
    let mut blobs = Vec::new();
    for id in [PartitionId::DIRECTORY].into_iter().chain(node.data_partition_ids()) {
        let mut after = None;
        while blobs.len() + DELETION_PAGE <= MAX_DELETED_BLOBS {
            let requests = vec![PartitionRead::DeletedBlobs(after, DELETION_PAGE)];
            let scan = scan_partition(node, id, requests, move |view| {
                read::deleted_blobs(view, after, DELETION_PAGE)
            });
            let page = scan.await?;
            let Some((last, _)) = page.last() else { break };
            after = Some(*last);
            blobs.extend(page.iter().map(|(_, blob)| *blob));
        }
    }
    node.run_long_read(move || {
        blobs.sort_unstable();
        Ok(blobs)
    })
    .await
}
