//! The census (redundancy scan) of a partition, and a metadata node's report on its background work.

use crate::{ChunkName, Margin, PartitionReport};
use serde::Serialize;

impl Margin {
    /// The margin of an empty set.
    pub const NONE: Self = Self { losses: i32::MAX, metachunks: 0 };

    /// The margin of the union of two sets.
    pub fn with(self, other: Self) -> Self {
        let metachunks = self.metachunks + other.metachunks;
        match self.losses.cmp(&other.losses) {
            _ if self.losses.max(other.losses) < 0 => {
                Self { losses: self.losses.min(other.losses), metachunks }
            }
            std::cmp::Ordering::Less => self,
            std::cmp::Ordering::Greater => other,
            std::cmp::Ordering::Equal => Self { metachunks, ..self },
        }
    }
}

/// The number and size of the chunks on a volume.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct Load {
    /// The number of chunks.
    pub chunks: u64,
    /// The bytes of their fragments.
    pub bytes: u64,
}

impl std::ops::AddAssign for Load {
    fn add_assign(&mut self, other: Self) {
        self.chunks += other.chunks;
        self.bytes += other.bytes;
    }
}

impl PartitionReport {
    /// Whether a goal that the census found met is still met, in the cluster map of this epoch.
    pub fn proves_goals(&self, map_epoch: u64) -> bool {
        self.current
            && !self.weakened
            && self.census.as_ref().is_some_and(|census| census.epoch >= map_epoch)
    }
}

/// A chunk that no metadata references.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Garbage {
    /// Its name.
    pub chunk: ChunkName,
    /// Whether it is in the trash already.
    pub in_trash: bool,
    /// The size in bytes.
    pub bytes: u64,
    /// `account/container/object` from its footer; `None` if the footer is unreadable.
    pub written_for: Option<String>,
}
