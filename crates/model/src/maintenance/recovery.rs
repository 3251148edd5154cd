//! A cluster whose metadata were restored from a backup, and the chunks that it finds.

use crate::{
    AccountName, BlobId, ChunkName, ContainerName, Error, Extent, MAX_CHUNK_BLOCKS, Metachunk,
    Method, ObjectName, PolicyName, VolumeId,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The account of the cluster's own objects. Only operators reach it.
pub const SYSTEM_ACCOUNT: &str = crate::PACKS_ACCOUNT;

/// Its container of backups.
pub const BACKUPS_CONTAINER: &str = "backups";

/// The last restore, as one partition records it. Times are microseconds since 1970.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recovery {
    /// The time of the restore in seconds. Volumes obey one era, and never go back to an earlier one.
    pub era: u64,
    /// When the backup was begun; 0 if there was none.
    pub backup: u64,
    /// The log time of the restore.
    pub began: u64,
    /// When an operator let garbage go.
    pub finished: Option<u64>,
    /// Chunks that had moved since the backup, and are named at their new places.
    pub adopted: u64,
    /// The last complete look at the volumes.
    pub pass: Option<RecoveryPass>,
}

/// The finds of one look at the volumes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecoveryPass {
    /// The volumes that listed all their chunks.
    pub volumes: BTreeSet<VolumeId>,
    /// Chunks on them.
    pub chunks: u64,
    /// Chunks that the backup names on them, and that are gone.
    pub missing: u64,
    /// Chunks of contents that the backup does not know.
    pub unclaimed: u64,
    /// Those of them that were written for containers with object lock.
    pub locked: u64,
    /// Unclaimed packs that could not be searched for contents of the backup.
    pub unread_packs: u64,
}

/// The words of a chunk's footer about its content.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Label {
    /// The blob under which the bytes were first written.
    pub origin: BlobId,
    /// The content that they were written for; of a part, its upload and number.
    pub content: BlobId,
    /// Bytes of content in the metachunk.
    pub length: u64,
    /// The policy.
    pub policy: PolicyName,
    /// The method.
    pub method: Method,
    /// The account.
    pub account: AccountName,
    /// The container.
    pub container: ContainerName,
    /// The object.
    pub object: ObjectName,
}

/// A blob as its chunks alone describe it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Remains {
    /// The label of its first metachunk that has one.
    pub label: Label,
    /// Its table; without rows if too few chunks are left to read it. Nothing shows whether rows at its
    /// end are missing.
    pub extent: Extent,
}

impl Remains {
    /// Puts the chunks of one blob, in their order, together. `describe` answers `None` for a chunk whose
    /// footer is damaged or gone; so does this if all are.
    pub async fn gather<F: Future<Output = Result<Option<Label>, Error>>>(
        chunks: &[(ChunkName, VolumeId)],
        describe: impl Fn(ChunkName, VolumeId) -> F,
    ) -> Result<Option<Self>, Error> {
        let (mut first, mut metachunks, mut is_whole) = (None, Vec::new(), true);
        let rows: Vec<_> = chunks.chunk_by(|a, b| a.0.metachunk == b.0.metachunk).collect();
        for chunks in rows {
            let mut found = None;
            for &(chunk, volume) in chunks {
                found = describe(chunk, volume).await?;
                if found.is_some() {
                    break;
                }
            }
            let Some(label) = found else {
                is_whole = false;
                continue;
            };
            let row = row_of(chunks, &label);
            is_whole &= chunks[0].0.metachunk as usize == metachunks.len()
                && row.durable() >= label.method.data();
            metachunks.push(row);
            first.get_or_insert(label);
        }
        Ok(first.map(|label| {
            let extent = Extent {
                blob: chunks[0].0.blob,
                origin: label.origin,
                policy: label.policy.clone(),
                method: label.method,
                chunk_blocks: MAX_CHUNK_BLOCKS,
                metachunks: if is_whole { metachunks } else { Vec::new() },
            };
            Self { label, extent }
        }))
    }

    /// When its first chunk was written, in milliseconds since 1970; `None` if it cannot be read.
    pub fn written(&self) -> Option<u64> {
        Some(self.extent.metachunks.first()?.write.millis())
    }
}

/// The row with the newest chunk of each position.
fn row_of(chunks: &[(ChunkName, VolumeId)], label: &Label) -> Metachunk {
    let write = chunks.iter().map(|it| it.0.write).fold(chunks[0].0.write, Ord::min);
    let volumes = vec![None; label.method.width()];
    let mut row = Metachunk { length: label.length, write, volumes, rewritten: Vec::new() };
    chunks.iter().for_each(|(chunk, volume)| row.name(chunk, *volume));
    row
}
