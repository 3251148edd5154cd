//! Reviews the trash before it is purged, and sends trash requests to chunk servers.
//!
//! Garbage first goes to its volume's trash. A later pass goes through the trash twice, and judges each chunk again
//! both times. The stage `Review` only returns referenced chunks to their volumes, and raises an *alarm*, which stops
//! all purges until an operator acknowledges it. The stage `Purge` also deletes the *orphans*, for which no chunk map
//! has a position, and the *replaced* chunks whose replacements are intact. A possible *last copy* of a position is
//! kept for repairs.

use super::listing::{VolumeArea, list_chunks};
use futures::future::join_all;
use meta::upkeep::{PartitionLeader, find_volume, internal_error};
use model::{BlobId, ChunkName, ClusterMap, Error, Passes, Stage, VolumeId, WorkerPass};
use proto::v1;
use state::read::{self, ChunkVerdict};
use std::collections::BTreeMap;

/// Chunks in one request to a chunk server.
const REQUEST_CHUNKS: usize = 1000;

type ChunksByVolume = BTreeMap<VolumeId, Vec<ChunkName>>;

/// A request that moves chunks into or out of the trash.
#[derive(Debug, Clone, Copy)]
pub(super) enum TrashAction {
    Trash,
    Return,
    Purge,
}

/// Reviews or purges the next chunks in the trash. Returns the blob at which to continue, or `None` at the stage's end.
pub(super) async fn step(
    leader: &PartitionLeader,
    map: &ClusterMap,
    passes: &mut Passes,
    pass: &mut WorkerPass,
) -> Result<Option<BlobId>, Error> {
    let volumes = map.volumes.iter().filter(|volume| volume.exists());
    let Some(listing) = list_chunks(leader, map, volumes, VolumeArea::Trash, pass.position).await
    else {
        return Ok(None);
    };
    let view = leader.partition.linearizable_view().await?;
    let has_repairs = read::status(&*view).map_err(internal_error)?.repairs > 0;
    // All orphans are kept if a volume had too many of them (`held`), or has shown that the metadata was rolled back.
    // The objects that the metadata then lacks may have chunks on any volume.
    let holds_orphans = !pass.held.is_empty() || !leader.node.registry.newer_volumes()?.is_empty();
    let judge = move |(chunk, volume)| Ok((chunk, volume, read::judge(&*view, chunk, volume)?));
    let judged: Vec<_> =
        leader.run_long_read(move || listing.chunks.into_iter().map(judge).collect()).await?;

    let mut referenced = ChunksByVolume::new();
    let mut garbage = ChunksByVolume::new();
    let mut replaced = Vec::new();
    for (chunk, volume, verdict) in judged {
        match verdict {
            ChunkVerdict::Referenced => {
                tracing::error!(%chunk, %volume, "a referenced chunk is in the trash: restoring it, and stopping the purge");
                passes.alarms.insert(volume, map.epoch);
                referenced.entry(volume).or_default().push(chunk);
            }
            ChunkVerdict::Pending => {}
            ChunkVerdict::Orphan if holds_orphans => {}
            // After a restore, the metadata may reference deleted packs whose objects were merged into this pack. Keep
            // it while repairs are queued.
            ChunkVerdict::Orphan if chunk.blob.is_pack() && has_repairs => {}
            ChunkVerdict::LastCopy => leader.node.repairs.last_copies.add(chunk, volume),
            ChunkVerdict::Replaced(replacement, replacement_volume) => {
                replaced.push((chunk, volume, (replacement, replacement_volume)))
            }
            ChunkVerdict::Orphan => garbage.entry(volume).or_default().push(chunk),
        }
    }
    if !referenced.is_empty() {
        // Record the alarm first: once the chunks are restored, nothing shows that they were in the trash.
        leader.save_passes(model::Worker::Comparison, passes).await?;
        send_trash_requests(leader, map, TrashAction::Return, referenced, pass).await;
        // A review continues, but a purge ends here.
        return Ok(if pass.stage == Stage::Review { listing.to } else { None });
    }
    if pass.stage == Stage::Purge {
        // So far only the chunk server's index has confirmed each replacement, so verify it on the disk.
        let replacements: Vec<_> = replaced.iter().map(|(.., replacement)| *replacement).collect();
        let verified = leader.confirm_damage(&replacements).await?;
        for (chunk, volume, replacement) in replaced {
            if verified.is_lost_or_unknown(&replacement) {
                leader.node.repairs.last_copies.add(chunk, volume);
            } else {
                garbage.entry(volume).or_default().push(chunk);
            }
        }
        pass.counts.purged +=
            send_trash_requests(leader, map, TrashAction::Purge, garbage, pass).await;
    }
    Ok(listing.to)
}

/// Sends a request to all volumes concurrently, and returns the number of chunks affected. A volume that fails is left
/// to the next pass.
pub(super) async fn send_trash_requests(
    leader: &PartitionLeader,
    map: &ClusterMap,
    action: TrashAction,
    chunks: ChunksByVolume,
    pass: &mut WorkerPass,
) -> u64 {
    let send = async |id: VolumeId, chunks: Vec<ChunkName>| {
        // The copies of the metadata must be current first, or a node that starts from one could need these chunks.
        if !matches!(action, TrashAction::Return) {
            leader.node.copies.wait_before_deletion().await?;
        }
        let mut done = 0;
        for chunks in chunks.chunks(REQUEST_CHUNKS) {
            let chunks = chunks.iter().map(ToString::to_string).collect();
            let request =
                v1::TrashRequest { volume: id.0, chunks, era: leader.node.registry.generation()? };
            let call = leader.node.call_volume(find_volume(map, id)?, |mut server| async move {
                match action {
                    TrashAction::Trash => server.trash_chunks(request).await,
                    TrashAction::Return => server.return_chunks(request).await,
                    TrashAction::Purge => server.purge_trash(request).await,
                }
            });
            done += call.await?.done;
        }
        Ok::<_, Error>(done)
    };
    let volumes: Vec<_> = chunks.keys().copied().collect();
    let responses = join_all(chunks.into_iter().map(|(id, chunks)| send(id, chunks))).await;
    let mut done = 0;
    for (volume, response) in volumes.into_iter().zip(responses) {
        match response {
            Ok(count) => done += count,
            Err(error) => {
                let order = match action {
                    TrashAction::Trash => "trash",
                    TrashAction::Return => "return",
                    TrashAction::Purge => "purge",
                };
                tracing::warn!(%volume, order, %error, "a trash request to a volume failed");
                pass.skipped.insert(volume);
            }
        }
    }
    done
}
