//! Chunk damage detected by readers.

use model::{BlobId, ChunkName, Object, VolumeId};
use parking_lot::Mutex;
use serde::Serialize;
use std::{fmt, sync::Arc};
use stripe::read::ChunkLoss;

/// The kind of a chunk's damage.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum DamageKind {
    /// The server does not have the chunk.
    Missing,
    /// The data is corrupt.
    Corrupt,
    /// The read timed out.
    Slow,
}

impl fmt::Display for DamageKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Missing => "missing",
            Self::Corrupt => "corrupt",
            Self::Slow => "slow",
        })
    }
}

/// A chunk that a reader could not use.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Damage {
    /// The chunk.
    pub chunk: ChunkName,
    /// The volume that should hold the chunk.
    pub volume: VolumeId,
    /// The kind of damage.
    pub kind: DamageKind,
    /// A human-readable description.
    pub detail: String,
}

/// The damage that a download has found so far. Cheap to clone, and still readable after the download.
#[derive(Debug, Clone, Default)]
pub struct Damages(Arc<Mutex<DamageLists>>);

#[derive(Debug, Default)]
struct DamageLists {
    found: Vec<Damage>,
    /// Chunks whose transfer broke off. Only their server can tell a bad sector from a broken connection.
    suspected: Vec<Damage>,
}

impl Damages {
    /// Returns the damage found so far.
    pub fn list(&self) -> Vec<Damage> {
        self.0.lock().found.clone()
    }

    /// The number of records, suspected damage included.
    pub(crate) fn count(&self) -> usize {
        let lists = self.0.lock();
        lists.found.len() + lists.suspected.len()
    }

    /// Records a failed read, unless the server was unreachable or the chunk is already recorded.
    pub(crate) fn record(&self, chunk: ChunkName, volume: VolumeId, loss: &ChunkLoss) {
        let DamageLists { found, suspected } = &mut *self.0.lock();
        let (damages, kind) = match loss {
            ChunkLoss::Missing => (found, DamageKind::Missing),
            ChunkLoss::Corrupt(_) => (found, DamageKind::Corrupt),
            ChunkLoss::Slow => (found, DamageKind::Slow),
            ChunkLoss::Interrupted(_) => (suspected, DamageKind::Corrupt),
            ChunkLoss::NoResponse(..) | ChunkLoss::TooManyTransfers | ChunkLoss::Unreachable(_) => {
                return;
            }
        };
        if !damages.iter().any(|d| d.chunk == chunk && d.volume == volume) {
            damages.push(Damage { chunk, volume, kind, detail: loss.to_string() });
        }
    }

    /// Removes the records of a metachunk that was re-encoded: its chunks were deleted on purpose.
    pub(crate) fn forget(&self, blob: BlobId, metachunk: u32) {
        self.0.lock().found.retain(|d| (d.chunk.blob, d.chunk.metachunk) != (blob, metachunk));
    }

    /// Returns the damage that is worth verifying on the chunk server: missing, corrupt or suspected chunks that
    /// `object` still references. Slow chunks are excluded: verifying them would slow their server further.
    pub(crate) fn defects_in(&self, object: &Object) -> Vec<Damage> {
        let is_referenced = |damage: &Damage| {
            let mut chunks = object.extents().iter().flat_map(|extent| extent.chunks());
            chunks.any(|chunk| chunk == (damage.volume, damage.chunk))
        };
        let is_defect = |damage: &Damage| damage.kind != DamageKind::Slow;
        let suspected = self.0.lock().suspected.clone();
        self.list()
            .into_iter()
            .chain(suspected)
            .filter(|damage| is_defect(damage) && is_referenced(damage))
            .collect()
    }
}
