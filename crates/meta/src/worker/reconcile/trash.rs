//! The second look at the trash, and orders to chunk servers about it.

use super::listing::Shelf;
use crate::{
    volumes::known,
    worker::{Lead, failed},
};
use futures::future::join_all;
use model::{BlobId, ChunkName, ClusterMap, Error, Passes, Stage, VolumeId, WorkerPass};
use proto::v1;
use state::read::{self, Verdict};
use std::collections::BTreeMap;

/// Chunks in one request to a chunk server.
const REQUEST_CHUNKS: usize = 1000;

type ByVolume = BTreeMap<VolumeId, Vec<ChunkName>>;

/// An order about chunks and the trash.
#[derive(Debug, Clone, Copy)]
pub(super) enum Order {
    Trash,
    Return,
    Purge,
}

/// Reviews or purges the next chunks in the trash, and answers the first blob behind them.
pub(super) async fn step(
    lead: &Lead,
    map: &ClusterMap,
    passes: &mut Passes,
    pass: &mut WorkerPass,
) -> Result<Option<BlobId>, Error> {
    let volumes = map.volumes.iter().filter(|volume| volume.exists());
    let Some(held) = lead.list(map, volumes, Shelf::Trash, pass.position).await else {
        return Ok(None);
    };
    let view = lead.partition.read().await?;
    let has_repairs = read::status(&*view).map_err(failed)?.repairs > 0;
    let judge = move |(chunk, volume)| Ok((chunk, volume, read::judge(&*view, chunk, volume)?));
    let judged: Vec<_> =
        lead.read_long(move || held.chunks.into_iter().map(judge).collect()).await?;

    let (mut named, mut garbage, mut replaced) = (ByVolume::new(), ByVolume::new(), Vec::new());
    for (chunk, volume, verdict) in judged {
        match verdict {
            Verdict::Named => {
                tracing::error!(%chunk, %volume, "a named chunk is in the trash: purging stops");
                passes.alarms.insert(volume, map.epoch);
                named.entry(volume).or_default().push(chunk);
            }
            Verdict::Pending => {}
            // The other chunks of the objects that the brake holds are on any volume.
            Verdict::Orphan if !pass.held.is_empty() => {}
            // Restored metadata may name packs that were merged into this one, and are gone.
            Verdict::Orphan if chunk.blob.is_pack() && has_repairs => {}
            Verdict::LastCopy => lead.node.0.repairs.spares.add(chunk, volume),
            Verdict::Replaced(by, on) => replaced.push((chunk, volume, (by, on))),
            Verdict::Orphan => garbage.entry(volume).or_default().push(chunk),
        }
    }
    if !named.is_empty() {
        // Recorded first: once the chunks are back, nothing shows that they were there.
        lead.advance(model::Worker::Comparison, passes).await?;
        order(lead, map, Order::Return, named, pass).await;
        return Ok(held.to.filter(|_| pass.stage == Stage::Review));
    }
    if pass.stage == Stage::Purge {
        // The index vouched for a replacement, and the disk may know better.
        let replacements: Vec<_> = replaced.iter().map(|(.., by)| *by).collect();
        let doubts = lead.confirm_damage(&replacements).await?;
        for (chunk, volume, by) in replaced {
            match doubts.has(&by) {
                true => lead.node.0.repairs.spares.add(chunk, volume),
                false => garbage.entry(volume).or_default().push(chunk),
            }
        }
        pass.counts.purged += order(lead, map, Order::Purge, garbage, pass).await;
    }
    Ok(held.to)
}

/// Sends an order to all volumes at once, and answers the number of chunks that it concerned. A volume
/// that fails is left to the next pass.
pub(super) async fn order(
    lead: &Lead,
    map: &ClusterMap,
    order: Order,
    chunks: ByVolume,
    pass: &mut WorkerPass,
) -> u64 {
    let send = async |id: VolumeId, chunks: Vec<ChunkName>| {
        let mut done = 0;
        for chunks in chunks.chunks(REQUEST_CHUNKS) {
            let chunks = chunks.iter().map(ToString::to_string).collect();
            let request =
                v1::TrashRequest { volume: id.0, chunks, era: lead.node.0.registry.era()? };
            let asking = lead.node.ask_volume(known(map, id)?, |mut server| async move {
                match order {
                    Order::Trash => server.trash_chunks(request).await,
                    Order::Return => server.return_chunks(request).await,
                    Order::Purge => server.purge_trash(request).await,
                }
            });
            done += asking.await?.done;
        }
        Ok::<_, Error>(done)
    };
    let volumes: Vec<_> = chunks.keys().copied().collect();
    let answers = join_all(chunks.into_iter().map(|(id, chunks)| send(id, chunks))).await;
    let mut done = 0;
    for (volume, answer) in volumes.into_iter().zip(answers) {
        match answer {
            Ok(count) => done += count,
            Err(error) => {
                tracing::warn!(%volume, ?order, %error, "an order about the trash failed");
                pass.skipped.insert(volume);
            }
        }
    }
    done
}
