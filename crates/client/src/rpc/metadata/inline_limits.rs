//! Tracks each partition's size limit for inline data, and its log time: the clock that stamps its Raft log entries.

use super::{CallRoute, MetadataRpc};
use model::{MAX_SMALL_BYTES, PartitionId};
use proto::v1;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

/// How long a limit reported by a leader overrides the cluster map's.
const LIMIT_TTL: Duration = Duration::from_secs(5);

/// A partition's inline limit and log time at one moment.
#[derive(Clone, Copy, Default)]
pub(crate) struct InlineLimit {
    /// The maximum size of inline data; 0 if the partition accepts none.
    pub(crate) limit: u64,
    /// The estimated log time, in microseconds since 1970. Inline writes carry it; if it is wrong, the leader responds
    /// with the correct time.
    pub(crate) log_time: u64,
}

impl InlineLimit {
    pub(crate) fn accepts(&self, size: u64) -> bool {
        self.limit > 0 && size <= self.limit
    }
}

/// The values last reported by the servers.
#[derive(Default)]
pub(super) struct InlineLimits {
    pub(super) map_limit: u64,
    reported: BTreeMap<PartitionId, (InlineLimit, Instant)>,
}

impl MetadataRpc {
    /// A partition's current values. The limit is 0 until the first map is fetched.
    pub(crate) fn inline_limit(&self, route: CallRoute<'_>) -> InlineLimit {
        let Some(map) = self.known_map() else { return InlineLimit::default() };
        let limits = &self.map.lock().inline_limits;
        let (limit, log_time) = match limits.reported.get(&route.partition(&map)) {
            None => (limits.map_limit, self.time.now().unwrap_or(1)),
            Some((reported, reported_at)) => {
                let age = reported_at.elapsed();
                let limit = if age < LIMIT_TTL { reported.limit } else { limits.map_limit };
                (limit, reported.log_time.saturating_add(age.as_micros() as u64))
            }
        };
        InlineLimit { limit: limit.min(MAX_SMALL_BYTES), log_time }
    }

    pub(crate) fn record_inline_limit(&self, route: CallRoute<'_>, response: &v1::SmallResponse) {
        let Some(map) = self.known_map() else { return };
        let reported =
            InlineLimit { limit: response.small_bytes.into(), log_time: response.log_time };
        self.map
            .lock()
            .inline_limits
            .reported
            .insert(route.partition(&map), (reported, Instant::now()));
    }
}
