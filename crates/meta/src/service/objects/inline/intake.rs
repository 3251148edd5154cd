//! Whether the leader takes a content as bytes, or asks for chunks.

use crate::{
    backlog::{MAX_WAITING_BYTES, Unlogged},
    partition::Partition,
    service::Services,
};
use model::{ClusterMap, Error, MAX_SMALL_BYTES, PartitionId, Policy, Worker};
use state::SMALL_LEVEL;

/// Most bytes of a request with its content, so that its command fits an entry of the log.
const MAX_REQUEST_BYTES: usize = 192 << 10;

/// Copies of a waiting content that are still to be written: a table of the store, two snapshots.
const LATER_COPIES: u64 = 3;

/// The reason why a content is to be written as chunks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum AsChunks {
    /// By the setting, for want of a packer, or below the feature level.
    Off,
    TooLarge,
    /// Too few volumes take chunks of the policy. `Prepare` tells the details.
    Unplaceable,
    PackFailed,
    PacksPaused,
    DiskShort,
    LogBacklog,
    PackBacklog,
}

impl AsChunks {
    /// Its name in answers and in metrics.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Off => "off",
            Self::TooLarge => "too_large",
            Self::Unplaceable => "unplaceable",
            Self::PackFailed => "pack_failed",
            Self::PacksPaused => "packs_paused",
            Self::DiskShort => "disk_short",
            Self::LogBacklog => "log_backlog",
            Self::PackBacklog => "pack_backlog",
        }
    }

    /// Whether contents of every size and policy get the same answer at the moment.
    pub(super) fn concerns_all(self) -> bool {
        !matches!(self, Self::TooLarge | Self::Unplaceable | Self::PackFailed)
    }
}

/// A content that a caller offers as bytes.
pub(super) struct Offer<'a> {
    pub(super) map: &'a ClusterMap,
    pub(super) policy: &'a Policy,
    pub(super) size: u64,
    pub(super) request_bytes: usize,
}

impl Services {
    /// The largest content that a partition takes as bytes while nothing is short.
    pub(super) fn small_bytes(&self, partition: &Partition) -> u32 {
        match partition.level() >= SMALL_LEVEL && self.0.has_packer() {
            true => self.0.0.config.small_bytes.min(MAX_SMALL_BYTES) as u32,
            false => 0,
        }
    }

    /// The limit that the map tells: the least of all data partitions.
    pub(in crate::service) fn announced_small_bytes(&self) -> u32 {
        let data = self.0.0.partitions.values().filter(|p| p.id() != PartitionId::DIRECTORY);
        data.map(|partition| self.small_bytes(partition)).min().unwrap_or(0)
    }

    /// Counts a content as on its way into the log, unless it is to be written as chunks.
    pub(super) async fn take_in(
        &self,
        partition: &Partition,
        offer: Offer<'_>,
    ) -> Result<Result<Unlogged<'_>, AsChunks>, Error> {
        let (node, limit) = (&self.0.0, u64::from(self.small_bytes(partition)));
        let waiting = node.backlog.waiting(|| self.count_waiting())?;
        Ok(if limit == 0 {
            Err(AsChunks::Off)
        } else if offer.size > limit || offer.request_bytes > MAX_REQUEST_BYTES {
            Err(AsChunks::TooLarge)
        } else if pack_tolerance(offer.map, offer.policy).is_none() {
            Err(AsChunks::Unplaceable)
        } else if !self.0.takes_small(&offer.policy.name) {
            Err(AsChunks::PackFailed)
        } else if node.registry.settings().pause(Worker::Packs, self.0.time()).is_some() {
            Err(AsChunks::PacksPaused)
        } else if waiting >= MAX_WAITING_BYTES {
            Err(AsChunks::PackBacklog)
        } else if !node.room.has_ample(LATER_COPIES * waiting).await {
            Err(AsChunks::DiskShort)
        } else {
            node.backlog.enter(offer.size).ok_or(AsChunks::LogBacklog)
        })
    }

    fn count_waiting(&self) -> Result<u64, Error> {
        let led = self.0.0.partitions.values().filter(|partition| partition.leads());
        led.map(|partition| match state::read::status(&*partition.local()) {
            Ok(status) => Ok(status.small.waiting_weight),
            Err(failure) => Err(Error::internal(failure.to_string())),
        })
        .sum()
    }
}

/// The losses that a pack written now would survive; `None` if none can be placed. Placement fails
/// only for want of volumes, so counting them is enough. Buckets get no packs: emptying one reads it again.
pub(super) fn pack_tolerance(map: &ClusterMap, policy: &Policy) -> Option<u32> {
    let (method, pool) = (policy.method, map.pool_of(&policy.name));
    let exist = pool.iter().filter(|v| v.exists() && !v.is_remote());
    let take = pool.iter().filter(|v| v.takes_chunks()).take(method.width()).count();
    let placeable = exist.take(method.width()).count() == method.width() && take >= method.quorum();
    placeable.then(|| (take - method.data()) as u32)
}
