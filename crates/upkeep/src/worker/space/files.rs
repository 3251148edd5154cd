//! Fetches the sizes of one volume's files, and adds each file to a category of the [`SpaceMeasurement`], such as
//! referenced, deleted or trashed chunks.

use super::reads::{KeyLookup, look_up_keys};
use meta::{Node, upkeep::PartitionRead};
use model::{
    Administrative, BlobId, ChunkName, Error, Liveness, SpaceMeasurement, Volume, VolumeId, Worker,
};
use proto::v1;
use state::read;

/// One volume's share of the fields of [`SpaceMeasurement`] with the same names.
#[derive(Default)]
pub(super) struct FileTally {
    checksums: u64,
    rounding: i64,
    deletions: u64,
    unreferenced: u64,
    trash: u64,
    shared: u64,
    volume_files: u64,
    on_disks: u64,
}

/// Measures a volume, one directory after another. `deleted` has the blobs in the deletion queues, sorted.
///
/// Returns `None` for a volume that is remote, removed, out or down, or whose server fails a call.
pub(super) async fn measure_volume(
    node: &Node,
    volume: &Volume,
    deleted: &[BlobId],
) -> Result<Option<FileTally>, Error> {
    let is_serving = volume.exists()
        && volume.liveness == Liveness::Up
        && volume.administrative != Administrative::Out;
    if volume.is_remote() || !is_serving {
        return Ok(None);
    }
    let id = volume.id;
    let mut tally = FileTally::default();
    let mut next =
        Some(v1::MeasureFilesRequest { volume: id.0, directory: 0, after: String::new() });
    while let Some(request) = next {
        let directory = request.directory;
        let call = node
            .call_volume(volume, |mut server| async move { server.measure_files(request).await });
        let mut page = match call.await {
            Ok(page) => page,
            Err(error) => {
                tracing::warn!(volume = id.0, %error, "cannot measure the files of a volume");
                return Ok(None);
            }
        };
        next = match page.next.take() {
            Some(after) => Some(v1::MeasureFilesRequest { volume: id.0, directory, after }),
            // The trash is the last directory.
            None if page.trash => None,
            None => Some(v1::MeasureFilesRequest {
                volume: id.0,
                directory: directory + 1,
                after: String::new(),
            }),
        };
        tally.volume_files += page.other_bytes;
        tally.on_disks += page.other_bytes;
        let files = page.files.len() as u64;
        if files > 0 {
            tally.add_files(node, id, &page, deleted).await?;
            node.usage.report.lock().measured_files += files;
            let rate = || node.registry.settings().rate(Worker::Comparison);
            node.workers.rate_limiter(Worker::Comparison, None).acquire(files, rate).await;
        }
    }
    Ok(Some(tally))
}

impl FileTally {
    async fn add_files(
        &mut self,
        node: &Node,
        volume: VolumeId,
        page: &v1::MeasureFilesResponse,
        deleted: &[BlobId],
    ) -> Result<(), Error> {
        let mut chunks: Vec<(ChunkName, VolumeId)> = Vec::new();
        for file in &page.files {
            chunks.push((file.chunk.parse()?, volume));
        }
        let lookup = KeyLookup::<(ChunkName, VolumeId), Option<u64>> {
            slot: |(chunk, _)| chunk.blob.slot(),
            request: |(chunk, volume)| PartitionRead::Referenced(*chunk, *volume),
            read: |view, (chunk, volume)| read::referenced_bytes(view, chunk, *volume),
        };
        let references = look_up_keys(node, chunks.clone(), lookup).await?;
        for ((file, (chunk, _)), referenced_bytes) in page.files.iter().zip(chunks).zip(references)
        {
            // Each hard link of a file counts for an equal share of its bytes, so no table of inodes is needed.
            let share = file.allocated / file.links.max(1);
            self.on_disks += share;
            self.shared += file.allocated - share;

            // The data of a referenced chunk is counted from the chunk maps, so only the file's overhead is added here.
            if let Some(fragment_bytes) = referenced_bytes {
                self.checksums += file.length.saturating_sub(fragment_bytes);
                self.rounding += file.allocated as i64 - file.length as i64;
            } else if page.trash {
                self.trash += file.allocated;
            } else if deleted.binary_search(&chunk.blob).is_ok() {
                self.deletions += file.allocated;
            } else {
                self.unreferenced += file.allocated;
            }
        }
        Ok(())
    }

    pub(super) fn add_to(&self, measurement: &mut SpaceMeasurement) {
        measurement.checksums += self.checksums;
        measurement.rounding += self.rounding;
        measurement.deletions += self.deletions;
        measurement.unreferenced += self.unreferenced;
        measurement.trash += self.trash;
        measurement.shared += self.shared;
        measurement.volume_files += self.volume_files;
        measurement.on_disks += self.on_disks;
    }
}
