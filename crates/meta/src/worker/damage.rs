//! Queues chunks for repair that are suspected of damage, once their own servers have confirmed it.
//!
//! Scrubs tell their finds with heartbeats, until the leader of the chunk's partition has dealt with them.

use super::{IDLE, Lead, failed};
use crate::{
    service::COMMAND_DAMAGES,
    volumes::{Found, known},
};
use futures::{StreamExt, stream};
use model::{ChunkName, Error, PartitionId, VolumeId};
use parking_lot::Mutex;
use state::{Command, read};
use std::collections::{BTreeMap, BTreeSet};
use work::{Meter, Next, Work};

/// Chunks that one partition has verified at once.
const AT_ONCE: usize = 8;

/// Most chunks that wait in a partition, and most that are noted for a volume. Others are told again.
const MOST: usize = 1024;

type Chunk = (ChunkName, VolumeId);

/// The finds of scrubs.
#[derive(Default)]
pub(crate) struct Inbox {
    waiting: Mutex<BTreeMap<PartitionId, BTreeSet<Chunk>>>,
    noted: Mutex<BTreeMap<VolumeId, BTreeSet<ChunkName>>>,
}

impl Inbox {
    /// Takes in a find, for a partition that this node leads.
    pub(crate) fn add(&self, partition: PartitionId, chunk: Chunk) {
        let mut all = self.waiting.lock();
        let waiting = all.entry(partition).or_default();
        if waiting.len() < MOST {
            waiting.insert(chunk);
        }
    }

    /// The finds of a volume that were dealt with since its last heartbeat.
    pub(crate) fn take_noted(&self, volume: VolumeId) -> BTreeSet<ChunkName> {
        self.noted.lock().remove(&volume).unwrap_or_default()
    }

    fn note(&self, (chunk, volume): Chunk) {
        let mut all = self.noted.lock();
        let noted = all.entry(volume).or_default();
        if noted.len() < MOST {
            noted.insert(chunk);
        }
    }
}

/// The metadata's half of the scrub.
pub(super) struct Confirmation(pub(super) Lead);

impl Work for Confirmation {
    async fn step(&mut self, _: &Meter) -> Result<Next, Error> {
        let inbox = &self.0.node.0.board.inbox;
        let Some(finds) = inbox.waiting.lock().remove(&self.0.partition.id()) else {
            return Ok(IDLE);
        };
        let finds = Vec::from_iter(finds);
        let confirmed = self.0.confirm_damage(&finds).await?;
        finds
            .into_iter()
            .filter(|it| !confirmed.unknown.contains(it))
            .for_each(|it| inbox.note(it));
        Ok(Next::More)
    }
}

/// The outcome of a look at suspected chunks.
#[derive(Default)]
pub(super) struct Confirmed {
    /// Those that are missing or damaged, and queued now.
    pub(super) lost: BTreeSet<Chunk>,
    /// Those whose servers did not say.
    pub(super) unknown: BTreeSet<Chunk>,
}

impl Confirmed {
    /// Whether a chunk is lost, or could not be verified.
    pub(super) fn has(&self, chunk: &Chunk) -> bool {
        self.lost.contains(chunk) || self.unknown.contains(chunk)
    }
}

impl Lead {
    /// Has chunks verified that rows name, and queues those that are missing or damaged.
    pub(super) async fn confirm_damage(&self, chunks: &[Chunk]) -> Result<Confirmed, Error> {
        let (mut confirmed, mut named) = (Confirmed::default(), Vec::new());
        if chunks.is_empty() {
            return Ok(confirmed);
        }
        let (map, view) = (self.node.0.registry.logged()?, self.partition.read().await?);
        for &(chunk, volume) in chunks {
            if read::find_chunk(&*view, &chunk).map_err(failed)? == Some(volume)
                && let Some(owner) = read::blob_owner(&*view, &chunk.blob).map_err(failed)?
            {
                let (node, on) = (self.node.clone(), known(&map, volume)?.clone());
                let damage = owner.damage(volume, &chunk);
                named.push(async move { (chunk, damage, node.verify_chunk(&on, chunk).await) });
            }
        }
        drop(view);
        let mut damages = Vec::new();
        let mut verified = stream::iter(named).buffered(AT_ONCE);
        while let Some((chunk, damage, found)) = verified.next().await {
            let volume = damage.volume;
            match found {
                Found::Whole => {}
                Found::Lost(reason) => {
                    tracing::warn!(%chunk, %volume, reason, "damage is confirmed");
                    confirmed.lost.insert((chunk, volume));
                    damages.push(damage);
                }
                Found::Unknown(_) => _ = confirmed.unknown.insert((chunk, volume)),
            }
        }
        metrics::counter!("cairn_damaged_chunks_total").increment(damages.len() as u64);
        for damages in damages.chunks(COMMAND_DAMAGES) {
            self.propose(Command::QueueRepair { damages: damages.to_vec() }).await?;
            self.node.0.board.counts.note_change(self.partition.id());
        }
        Ok(confirmed)
    }
}
