//! Queues damaged chunks for repair, once their chunk servers have confirmed the damage.
//!
//! Readers, repairs, reconciliation and object checks all report here. Chunk servers send the findings of their scrubs
//! with each heartbeat, until the leader of the chunk's partition has handled them.

use super::{IDLE, PartitionLeader, internal_error};
use crate::node::{
    chunk_rpc::{VerifyResult, find_volume},
    worker_state::damage_reports::ReportedChunk,
};
use boxed::boxed;
use futures::{StreamExt, stream};
use model::{Error, VolumeId};
use state::{Command, DamagedChunk, read};
use std::collections::BTreeSet;
use work::{BackgroundTask, NextStep, WorkMeter};

/// Maximum concurrent verifications per partition.
const MAX_CONCURRENT: usize = 8;

/// Maximum damaged chunks per command. They fit even with the longest object names.
const MAX_DAMAGES_PER_COMMAND: usize = 128;

/// The metadata side of the scrub: verifies the reported chunks and queues them for repair.
pub(super) struct DamageWorker {
    pub(super) leader: PartitionLeader,
}

impl BackgroundTask for DamageWorker {
    async fn step(&mut self, _: &WorkMeter) -> Result<NextStep, Error> {
        let inbox = &self.leader.node.workers.damage_reports;
        let Some(reports) = inbox.take_pending(self.leader.partition.id()) else {
            return Ok(IDLE);
        };
        let reports = Vec::from_iter(reports);
        let verified_chunks = self.leader.confirm_damage(&reports).await?;
        for report in reports {
            if !verified_chunks.unknown.contains(&report) {
                inbox.mark_handled(report);
            }
        }
        Ok(NextStep::More)
    }
}

/// The result of verifying suspected chunks.
#[derive(Default)]
pub struct VerifiedChunks {
    /// Chunks that are missing or damaged.
    pub lost: BTreeSet<ReportedChunk>,
    /// Chunks whose servers gave no verdict.
    pub unknown: BTreeSet<ReportedChunk>,
    damages: Vec<DamagedChunk>,
    /// The volumes of the lost chunks that were not in the repair queue before.
    newly_damaged_volumes: BTreeSet<VolumeId>,
}

impl VerifiedChunks {
    /// Whether a chunk is lost, or could not be verified.
    pub fn is_lost_or_unknown(&self, chunk: &ReportedChunk) -> bool {
        self.lost.contains(chunk) || self.unknown.contains(chunk)
    }
}

impl PartitionLeader {
    /// Verifies those of `chunks` that are referenced, and queues the missing or damaged ones for repair. Their volumes
    /// become suspects.
    #[boxed]
    pub async fn confirm_damage(&self, chunks: &[ReportedChunk]) -> Result<VerifiedChunks, Error> {
        let verified_chunks = self.verify_referenced(chunks).await?;
        // Mark the volumes as suspects first. If the node crashes between the two commands, an examination then finds
        // the chunks.
        self.mark_suspects(verified_chunks.newly_damaged_volumes.clone()).await?;
        self.queue_repairs(&verified_chunks).await?;
        Ok(verified_chunks)
    }

    /// Verifies those of `chunks` that a chunk map references.
    #[boxed]
    pub async fn verify_referenced(
        &self,
        chunks: &[ReportedChunk],
    ) -> Result<VerifiedChunks, Error> {
        let mut verified_chunks = VerifiedChunks::default();
        if chunks.is_empty() {
            return Ok(verified_chunks);
        }
        let map = self.node.registry.logged_map()?;
        let view = self.partition.linearizable_view().await?;
        let mut verifications = Vec::new();
        for &(chunk, volume) in chunks {
            if read::find_chunk(&*view, &chunk).map_err(internal_error)? == Some(volume)
                && let Some(owner) =
                    read::blob_owner(&*view, &chunk.blob).map_err(internal_error)?
                && let Some(origin) = owner.origin(&*view, &chunk.blob).map_err(internal_error)?
            {
                let node = self.node.clone();
                let chunk_volume = find_volume(&map, volume)?.clone();
                let damage = owner.damage(volume, &chunk);
                let entry = read::queued_repair(&*view, &chunk.blob, chunk.metachunk)
                    .map_err(internal_error)?;
                let is_queued =
                    entry.is_some_and(|entry| entry.positions >> chunk.position & 1 == 1);
                verifications.push(async move {
                    let result = node.verify_chunk(&chunk_volume, chunk, origin).await;
                    (chunk, damage, is_queued, result)
                });
            }
        }
        drop(view);
        let mut verified = stream::iter(verifications).buffered(MAX_CONCURRENT);
        while let Some((chunk, damage, is_queued, result)) = verified.next().await {
            let volume = damage.volume;
            match result {
                VerifyResult::Intact => {}
                VerifyResult::Missing | VerifyResult::Damaged(_) => {
                    if !is_queued {
                        tracing::warn!(%chunk, %volume, reason = result.loss(), "a chunk is confirmed missing or damaged");
                        metrics::counter!("cairn_damaged_chunks_total").increment(1);
                        verified_chunks.newly_damaged_volumes.insert(volume);
                    }
                    verified_chunks.lost.insert((chunk, volume));
                    verified_chunks.damages.push(damage);
                }
                VerifyResult::Unknown(_) => _ = verified_chunks.unknown.insert((chunk, volume)),
            }
        }
        Ok(verified_chunks)
    }

    /// Queues the lost chunks for repair.
    #[boxed]
    pub async fn queue_repairs(&self, verified_chunks: &VerifiedChunks) -> Result<(), Error> {
        for damages in verified_chunks.damages.chunks(MAX_DAMAGES_PER_COMMAND) {
            self.propose(Command::QueueRepair { damages: damages.to_vec() }).await?;
            self.node.workers.census.note_change(self.partition.id());
        }
        Ok(())
    }
}
