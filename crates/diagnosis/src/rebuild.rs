//! The progress of a lost volume's rebuild.

use crate::Leaders;
use model::{PartitionId, VolumeId};
use serde::Serialize;

/// The progress of finding a lost volume's chunks and rebuilding them elsewhere.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct RebuildProgress {
    /// The share of the metadata that has been searched for the volume's chunks, in thousandths.
    pub searched: u32,
    /// Partitions whose search is not done, or has not begun.
    pub searching: usize,
    /// The number of the volume's chunks found so far.
    pub found: u64,
    /// The number of found chunks that remain to be rebuilt elsewhere.
    pub left: u64,
    /// Whether `left` is only a lower bound, because the repair queues are too long to count.
    pub more: bool,
}

impl RebuildProgress {
    /// Sums a volume's progress over `partitions`. A partition without a leader counts as not searched.
    pub fn of(volume: VolumeId, partitions: &[PartitionId], leaders: &Leaders<'_>) -> Self {
        let mut rebuild = Self::default();
        let mut searched = 0;
        for partition in partitions {
            let searches = leaders.get(partition).map(|(_, replica)| &replica.searches);
            // A partition that has not learned of the volume's loss yet has no search for it.
            let search = searches.into_iter().flatten().find(|search| search.volume == volume);
            rebuild.searching += usize::from(search.is_none_or(|search| !search.done));
            let Some(search) = search else { continue };
            searched += search.permille;
            rebuild.found += search.chunks;
            rebuild.left += search.left;
            rebuild.more |= search.more;
        }
        rebuild.searched = searched / partitions.len().max(1) as u32;
        rebuild
    }

    /// Whether nothing on the volume is needed any more.
    pub fn is_done(&self) -> bool {
        self.searching == 0 && self.left == 0 && !self.more
    }

    /// Formats the number of remaining chunks.
    pub fn left_text(&self) -> String {
        match self.more {
            true => format!("more than {}", self.left),
            false => self.left.to_string(),
        }
    }
}
