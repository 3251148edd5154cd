//! Rebuilds one chunk of a metachunk on a volume, and records it in the chunk map. Repairs and moves both use this.
//!
//! The new chunk's name is committed to the Raft log first (`BeginRebuilds`), so this leader or the next always either
//! adds the chunk to the chunk map or abandons it, which deletes it.
//!
//! So a rebuild has three steps: *announce* the new chunk, have the target's server write it, and *swap* it for the old
//! chunk in the chunk map.

use super::{gate::CommandGates, targets::sources};
use meta::upkeep::{
    ABANDON_GRACE, Freshness, PartitionLeader, PartitionRead, RepairGuard, find_volume,
};
use model::{ChunkName, ClusterMap, Error, ErrorKind, VolumeId, WriteId};
use proto::v1::{self, rebuild_chunk_request::Source};
use state::{
    AnnouncedChunk, Command, SwapChunk,
    read::{self, RepairMetachunk, RepairRecord},
};
use std::time::Duration;

/// Timeout for one chunk: 64 MiB from a busy disk, plus the wait for that disk.
const DEADLINE: Duration = Duration::from_secs(120);

/// How long a rebuild waits for another set to locate the origin of a link.
const ORIGIN_TIMEOUT: Duration = Duration::from_millis(500);

/// A metachunk whose chunk is to be rebuilt, as it was read from the metadata.
pub struct RebuildTask<'a> {
    pub leader: &'a PartitionLeader,
    pub map: &'a ClusterMap,
    pub entry: &'a RepairRecord,
    pub metachunk: &'a RepairMetachunk,
    /// Where the announcement and the swap wait for the commands of other rebuilds.
    pub gate: Option<&'a CommandGates>,
}

/// The result of a rebuild that did not fail.
pub enum RebuildOutcome {
    /// The chunk is recorded. Holds its size in bytes.
    Recorded(u64),
    /// The metachunk was changed or deleted since it was read.
    Stale,
}

impl RebuildTask<'_> {
    /// The name of the chunk at a position.
    pub fn chunk_name(&self, position: u8) -> ChunkName {
        let RepairRecord { blob, metachunk, .. } = *self.entry;
        ChunkName { blob, metachunk, position, write: self.metachunk.locations.write_of(position) }
    }

    /// The readable chunks, best first, except for the positions in `damaged`.
    pub fn sources(&self, damaged: &[u8]) -> Vec<(ChunkName, VolumeId)> {
        let readable = sources(self.map, &self.metachunk.locations, damaged).into_iter();
        readable.map(|(position, volume)| (self.chunk_name(position), volume)).collect()
    }

    /// Rebuilds the chunk of a position on a target volume. Sources that turn out to be damaged are queued for repair.
    pub async fn run(
        &self,
        guard: &RepairGuard<'_>,
        source_chunks: &[(ChunkName, VolumeId)],
        (position, target): (u8, VolumeId),
    ) -> Result<RebuildOutcome, Error> {
        let node = &self.leader.node;
        let millis = node.mint_time(self.leader.log_time())?.as_millis();
        let write = WriteId::new(millis, u16::from_le_bytes(node.seams.random_bytes()));
        let chunk = ChunkName { write, ..self.chunk_name(position) };
        // Tell the repair worker first. It abandons every announced chunk that this node is not rebuilding.
        guard.announce(chunk);
        let rebuilds = vec![AnnouncedChunk { chunk, volume: target }];
        if let Some(gate) = self.gate {
            gate.announcements.wait().await;
        }
        self.propose(Command::BeginRebuilds { rebuilds }).await?;
        let rebuilt = match self.rebuild(source_chunks, chunk, target).await {
            Ok(rebuilt) => rebuilt,
            Err(error) => {
                self.abandon(chunk).await;
                if error.kind == ErrorKind::Corrupt {
                    self.leader.confirm_damage(source_chunks).await?;
                }
                return Err(error);
            }
        };
        if let Some(gate) = self.gate {
            gate.swaps.wait().await;
        }
        match self.propose(self.swap_command(chunk, target)).await {
            Ok(()) => {}
            // The chunk may have been recorded. If it was not, the next check of the announced chunks abandons it.
            Err(error) if error.kind == ErrorKind::Indeterminate => return Err(error),
            Err(error) => {
                self.abandon(chunk).await;
                let stale = matches!(error.kind, ErrorKind::Conflict | ErrorKind::NotFound);
                return if stale { Ok(RebuildOutcome::Stale) } else { Err(error) };
            }
        }
        node.workers.census.note_change(self.leader.partition.id());
        // The response names the positions of the sources that the rebuild could not read.
        let mut lost = source_chunks.to_vec();
        lost.retain(|(source, _)| rebuilt.lost.contains(&source.position.into()));
        self.leader.confirm_damage(&lost).await?;
        Ok(RebuildOutcome::Recorded(rebuilt.bytes))
    }

    async fn propose(&self, command: Command) -> Result<(), Error> {
        self.leader.propose(command).await?;
        Ok(())
    }

    fn swap_command(&self, chunk: ChunkName, volume: VolumeId) -> Command {
        let RepairRecord { container, object, version, .. } = self.entry.clone();
        let ChunkName { blob, metachunk, position, write } = chunk;
        let old = self.metachunk.locations.volumes.get(usize::from(position)).copied().flatten();
        Command::Swap(SwapChunk {
            container,
            object,
            version,
            blob,
            metachunk,
            position,
            old: old.map(|volume| (volume, self.metachunk.locations.write_of(position))),
            volume,
            write,
            delete_grace: self.leader.node.config.delete_grace.as_micros() as u64,
        })
    }

    async fn rebuild(
        &self,
        source_chunks: &[(ChunkName, VolumeId)],
        chunk: ChunkName,
        target: VolumeId,
    ) -> Result<v1::RebuildChunkResponse, Error> {
        let origin_write = self.origin_write(chunk, target).await;
        let sources = source_chunks.iter().filter_map(|(name, volume)| {
            let address = self.map.volume(*volume)?.address.clone();
            let (position, write) = (name.position.into(), name.write.0);
            Some(Source { position, write, volume: volume.0, address })
        });
        let request = v1::RebuildChunkRequest {
            volume: target.0,
            chunk: chunk.to_string(),
            origin: self.metachunk.origin.0.to_vec(),
            method: self.metachunk.method.to_string(),
            length: self.metachunk.locations.stored_length(),
            sources: sources.collect(),
            deadline: DEADLINE.as_millis() as u64,
            era: self.leader.node.registry.generation()?,
            origin_write: Some(origin_write.map_or(0, |write| write.0)),
        };
        self.leader.node.rebuild_chunk(find_volume(self.map, target)?, request).await
    }

    /// The write id of the origin's chunk at the same position, if that chunk is on `target`. The *origin* is the blob
    /// under which the bytes were first written: for a link, another blob than this one. The target can then clone that
    /// chunk's file instead of storing a second copy. A stale result only costs space.
    async fn origin_write(&self, chunk: ChunkName, target: VolumeId) -> Option<WriteId> {
        let origin = &self.metachunk.origin;
        let node = &self.leader.node;
        let id = node.partition_id(origin.slot()).ok()?;
        let reads = [PartitionRead::Metachunk(*origin, chunk.metachunk)];
        let reading = node.read_partition(id, &reads, Freshness::Local);
        let Ok(Ok(partition)) = tokio::time::timeout(ORIGIN_TIMEOUT, reading).await else {
            return None;
        };
        let Ok(Some(metachunk)) = read::find_metachunk(&*partition.view, origin, chunk.metachunk)
        else {
            return None;
        };
        let is_on_target =
            metachunk.volumes.get(usize::from(chunk.position)) == Some(&Some(target));
        is_on_target.then(|| metachunk.write_of(chunk.position))
    }

    async fn abandon(&self, chunk: ChunkName) {
        let delete_grace = ABANDON_GRACE.as_micros() as u64;
        let command = Command::EndRebuilds { chunks: vec![chunk], delete_grace };
        if let Err(error) = self.leader.propose(command).await {
            tracing::debug!(%chunk, error = %Error::from(error), "cannot abandon a chunk now; retrying later");
        }
    }
}
