//! Makes one chunk of a metachunk on a volume, and names it: the core of a repair and of a move.
//!
//! The chunk is announced first. So it is either named or given up, here or by the next leader.

use super::{GIVE_UP_GRACE, claims::Claim, targets::sources};
use crate::{volumes::known, worker::Lead};
use model::{ChunkName, ClusterMap, Error, ErrorKind, VolumeId, WriteId};
use proto::v1::{self, rebuild_chunk_request::Source};
use state::{
    Command, Rebuilding, Swap,
    read::{Repair, RepairRow},
};
use std::time::Duration;

/// How long one chunk may take: 64 MiB from a busy disk, and its turn.
const DEADLINE: Duration = Duration::from_secs(120);

/// A metachunk as it was read.
pub struct Making<'a> {
    pub lead: &'a Lead,
    pub map: &'a ClusterMap,
    pub entry: &'a Repair,
    pub found: &'a RepairRow,
}

/// How the making of a chunk ended without an error.
pub enum Outcome {
    /// It is named, and has so many bytes.
    Named(u64),
    /// The metachunk has changed since it was read, or is gone.
    Stale,
}

impl Making<'_> {
    /// The name of the chunk that the row has at a position.
    pub fn name(&self, position: u8) -> ChunkName {
        let Repair { blob, metachunk, .. } = *self.entry;
        ChunkName { blob, metachunk, position, write: self.found.row.write_of(position) }
    }

    /// The chunks that can be read, best first; none of the positions in `damaged`.
    pub fn sources(&self, damaged: &[u8]) -> Vec<(ChunkName, VolumeId)> {
        let readable = sources(self.map, &self.found.row, damaged).into_iter();
        readable.map(|(position, volume)| (self.name(position), volume)).collect()
    }

    /// Makes the chunk of a position on a target. Sources that turn out to be damaged are queued.
    pub async fn make(
        &self,
        claim: &Claim<'_>,
        from: &[(ChunkName, VolumeId)],
        (position, target): (u8, VolumeId),
    ) -> Result<Outcome, Error> {
        let node = &self.lead.node;
        let millis = node.mint_time(self.lead.log_time())? / 1000;
        let write = WriteId::new(millis, u16::from_le_bytes(node.0.seams.bytes()));
        let chunk = ChunkName { write, ..self.name(position) };
        claim.announce(chunk);
        let rebuilds = vec![Rebuilding { chunk, volume: target }];
        self.lead.propose(Command::BeginRebuilds { rebuilds }).await?;
        let rebuilt = match self.rebuild(from, chunk, target).await {
            Ok(rebuilt) => rebuilt,
            Err(error) => {
                self.give_up(chunk).await;
                if error.kind == ErrorKind::Corrupt {
                    self.lead.confirm_damage(from).await?;
                }
                return Err(error);
            }
        };
        match self.lead.propose(self.swap(chunk, target)).await.map_err(Error::from) {
            Ok(_) => {}
            // Perhaps it was named: the next look at the announcements finds out.
            Err(error) if error.kind == ErrorKind::Indeterminate => return Err(error),
            Err(error) => {
                self.give_up(chunk).await;
                let stale = matches!(error.kind, ErrorKind::Conflict | ErrorKind::NotFound);
                return if stale { Ok(Outcome::Stale) } else { Err(error) };
            }
        }
        node.0.board.counts.note_change(self.lead.partition.id());
        let is_lost = |it: &(ChunkName, VolumeId)| rebuilt.lost.contains(&it.0.position.into());
        let lost: Vec<_> = from.iter().copied().filter(is_lost).collect();
        self.lead.confirm_damage(&lost).await?;
        Ok(Outcome::Named(rebuilt.bytes))
    }

    fn swap(&self, chunk: ChunkName, volume: VolumeId) -> Command {
        let Repair { container, object, version, .. } = self.entry.clone();
        let ChunkName { blob, metachunk, position, write } = chunk;
        let old = self.found.row.volumes.get(usize::from(position)).copied().flatten();
        Command::Swap(Swap {
            container,
            object,
            version,
            blob,
            metachunk,
            position,
            old: old.map(|volume| (volume, self.found.row.write_of(position))),
            volume,
            write,
            delete_grace: self.lead.node.0.config.delete_grace.as_micros() as u64,
        })
    }

    async fn rebuild(
        &self,
        from: &[(ChunkName, VolumeId)],
        chunk: ChunkName,
        target: VolumeId,
    ) -> Result<v1::RebuildChunkResponse, Error> {
        let sources = from.iter().filter_map(|(name, volume)| {
            let address = self.map.volume(*volume)?.address.clone();
            let (position, write) = (name.position.into(), name.write.0);
            Some(Source { position, write, volume: volume.0, address })
        });
        let request = v1::RebuildChunkRequest {
            volume: target.0,
            chunk: chunk.to_string(),
            origin: self.found.origin.0.to_vec(),
            method: self.found.method.to_string(),
            length: self.found.row.length,
            sources: sources.collect(),
            deadline: DEADLINE.as_millis() as u64,
            era: self.lead.node.0.registry.era()?,
        };
        self.lead.node.rebuild_chunk(known(self.map, target)?, request).await
    }

    async fn give_up(&self, chunk: ChunkName) {
        let delete_grace = GIVE_UP_GRACE.as_micros() as u64;
        let command = Command::EndRebuilds { chunks: vec![chunk], delete_grace };
        if let Err(refusal) = self.lead.propose(command).await {
            tracing::debug!(%chunk, ?refusal, "a chunk that was given up is forgotten later");
        }
    }
}
