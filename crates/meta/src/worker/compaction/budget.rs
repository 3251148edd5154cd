//! The budget of the log that all partitions share. It follows the smallest and the fullest disk that holds the log: the
//! metadata's own, or a data disk with a copy.

use crate::node::Node;
use diagnosis::DiskStatus;
use model::{Administrative, Volume};
use std::sync::atomic::Ordering;

/// The log may take one byte in this many of a disk.
const DISK_DIVISOR: u64 = 16;

/// The log may take one byte in this many of the space that it shares with future writes.
const ROOM_DIVISOR: u64 = 4;

/// Two segments of the smallest size.
const MIN_BUDGET_BYTES: u64 = 4 << 20;

/// Once the log has one byte in this many of a disk, small objects are written as chunks. So no burst of uploads fills
/// the disk between two checks.
const INLINE_DISK_DIVISOR: u64 = 4;

/// A disk that holds the log or a copy of it.
#[derive(Debug, Clone, Copy)]
struct LogDisk {
    total: u64,
    /// The bytes that can be written before the disk counts as full.
    room: u64,
}

impl LogDisk {
    fn of_volume(volume: &Volume) -> Self {
        // The default reserve of a chunk server. Heartbeats do not report a configured one.
        let reserve = (volume.capacity / 100).clamp(64 << 20, 4 << 30);
        let room = if volume.is_full() { 0 } else { volume.free.saturating_sub(reserve) };
        Self { total: volume.capacity, room }
    }

    fn budget(self, log_bytes: u64) -> u64 {
        let share_of_room = self.room.saturating_add(log_bytes) / ROOM_DIVISOR;
        (self.total / DISK_DIVISOR).min(share_of_room).max(MIN_BUDGET_BYTES)
    }
}

/// Sets the budget from the latest measurement and heartbeats.
pub(super) fn apply(node: &Node) {
    let mut disks = Vec::new();
    if let Some(space) = node.space.last_measurement() {
        let room = space.usable.saturating_sub(DiskStatus::resumes_at(node.config.reserve_bytes));
        disks.push(LogDisk { total: space.total, room });
    }
    let has_copies = node.is_single() && node.copies.status().is_some_and(|status| !status.is_off);
    if has_copies && let Ok(map) = node.registry.map() {
        // Any of these may get a copy.
        let is_local_disk = |volume: &&Volume| {
            volume.administrative != Administrative::Out
                && !volume.is_remote()
                && node.registry.has_heartbeat(volume.id)
        };
        disks.extend(map.volumes.iter().filter(is_local_disk).map(LogDisk::of_volume));
    }
    // A failed volume reports no size, and neither do some network file systems.
    disks.retain(|disk| disk.total > 0);
    let log_bytes = node.wal.file_bytes();
    node.wal.set_budget(disks.iter().map(|disk| disk.budget(log_bytes)).min().unwrap_or(u64::MAX));
    let smallest = disks.iter().map(|disk| disk.total).min().unwrap_or(u64::MAX);
    node.space.max_log_bytes.store(smallest / INLINE_DISK_DIVISOR, Ordering::Relaxed);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_budget_follows_the_size_of_a_disk_until_it_is_nearly_full() {
        let budget_mib = |total: u64, room: u64, log: u64| {
            LogDisk { total: total << 20, room: room << 20 }.budget(log << 20) >> 20
        };
        assert_eq!(budget_mib(256, 192, 0), 16);
        assert_eq!(budget_mib(16_000, 8000, 900), 1000);
        assert_eq!(budget_mib(16_000, 100, 900), 250);
        assert_eq!(budget_mib(16_000, 0, 5), 4);
    }
}
