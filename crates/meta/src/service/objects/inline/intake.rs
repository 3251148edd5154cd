//! Decides whether the leader accepts an object inline, or asks for chunks.
//!
//! *Inline* data travels in the command that stores the object, and stays in the metadata until the packer moves it
//! into a *pack* on the volumes. So the leader accepts it only while packing works and keeps up.

use crate::{
    node::backlog::{BacklogGuard, MAX_UNPACKED_BYTES},
    service::Services,
    storage::fence,
};
use model::{ClusterMap, Error, MAX_SMALL_BYTES, Policy, Worker};

/// Maximum size of a request with its inline data, so that its command fits into a log entry.
const MAX_REQUEST_BYTES: usize = 192 << 10;

/// Copies of inline data that are still to be written: one in the state store, and two in Raft snapshots.
const LATER_COPIES: u64 = 3;

/// Why an object must be written as chunks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ChunksReason {
    /// Inline data is disabled by the setting, or because no packer runs.
    Off,
    TooLarge,
    /// Too few volumes accept chunks of the policy. `Prepare` returns the details.
    Unplaceable,
    PackFailed,
    PacksPaused,
    LowDiskSpace,
    LogBacklog,
    PackBacklog,
}

impl ChunksReason {
    /// Its name in responses and metrics.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Off => "off",
            Self::TooLarge => "too_large",
            Self::Unplaceable => "unplaceable",
            Self::PackFailed => "pack_failed",
            Self::PacksPaused => "packs_paused",
            Self::LowDiskSpace => "disk_short",
            Self::LogBacklog => "log_backlog",
            Self::PackBacklog => "pack_backlog",
        }
    }

    /// Whether the reason currently applies to objects of every size and policy.
    pub(super) fn concerns_all(self) -> bool {
        !matches!(self, Self::TooLarge | Self::Unplaceable | Self::PackFailed)
    }
}

/// An object that a caller wants to store inline.
pub(crate) struct InlineOffer<'a> {
    pub(crate) map: &'a ClusterMap,
    pub(crate) policy: &'a Policy,
    pub(crate) size: u64,
    pub(crate) request_bytes: usize,
}

impl Services {
    /// The largest object that this node accepts inline while no resource is short.
    pub(crate) fn inline_limit(&self) -> u32 {
        if self.node.has_packer() {
            self.node.config.small_bytes.min(MAX_SMALL_BYTES) as u32
        } else {
            0
        }
    }

    /// Reserves room for an object in the log's backlog until the guard is dropped, or says why the object must be
    /// written as chunks.
    pub(crate) async fn accept_inline(
        &self,
        offer: InlineOffer<'_>,
    ) -> Result<Result<BacklogGuard<'_>, ChunksReason>, Error> {
        let node = &self.node;
        let limit = u64::from(self.inline_limit());
        let unpacked_bytes = node.backlog.unpacked_bytes(|| self.count_unpacked_bytes())?;
        Ok(if limit == 0 {
            Err(ChunksReason::Off)
        } else if offer.size > limit || offer.request_bytes > MAX_REQUEST_BYTES {
            Err(ChunksReason::TooLarge)
        } else if pack_tolerance(offer.map, offer.policy).is_none() {
            Err(ChunksReason::Unplaceable)
        } else if !self.node.accepts_inline(&offer.policy.name) {
            Err(ChunksReason::PackFailed)
        } else if node.registry.settings().pause(Worker::Packs, self.node.time()).is_some() {
            Err(ChunksReason::PacksPaused)
        } else if unpacked_bytes >= MAX_UNPACKED_BYTES {
            Err(ChunksReason::PackBacklog)
        } else if !node.space.has_ample_space(LATER_COPIES * unpacked_bytes).await {
            Err(ChunksReason::LowDiskSpace)
        } else {
            node.backlog.try_reserve(offer.size).ok_or(ChunksReason::LogBacklog)
        })
    }

    fn count_unpacked_bytes(&self) -> Result<u64, Error> {
        let led_partitions =
            self.node.partitions.values().filter(|partition| partition.is_leader());
        led_partitions
            .map(|partition| match state::read::status(&*partition.local_view()) {
                Ok(status) => Ok(status.small.unpacked_weight),
                Err(failure) => Err(fence::read_error(failure)),
            })
            .sum()
    }
}

/// The losses that a pack written now would survive; `None` if none can be placed. Placement fails only for lack of
/// volumes, so counting them is enough. Remote volumes get no packs, because compaction would read them back.
pub(super) fn pack_tolerance(map: &ClusterMap, policy: &Policy) -> Option<u32> {
    let method = policy.method;
    let class = map.classes.get(&policy.name);
    let pool = map.volumes.iter().filter(|v| v.class() == class);
    let width = method.width();
    let local = pool.clone().filter(|v| v.exists() && !v.is_remote()).take(width).count();
    let writable = pool.filter(|v| v.takes_chunks()).take(width).count();
    let placeable = local == width && writable >= method.quorum();
    placeable.then(|| (writable - method.data()) as u32)
}
