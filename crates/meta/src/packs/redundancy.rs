//! Compares the redundancy of a pack with that of the pack that would replace it.

use model::{ClusterMap, Extent, Policy, Volume};
use placement::FailureDomains;

/// The failures that a pack survives.
#[derive(Debug, Clone, Copy)]
pub struct PackRedundancy {
    /// The chunks of its weakest metachunk.
    chunks: usize,
    survives_a_host: bool,
}

impl PackRedundancy {
    /// The redundancy of a stored pack.
    pub(super) fn of(volumes: &[Volume], pack: &Extent) -> Self {
        let domains = FailureDomains::new(volumes);
        let chunks = pack.metachunks.iter().map(|metachunk| metachunk.durable()).min().unwrap_or(0);
        let survives_a_host = pack
            .metachunks
            .iter()
            .all(|metachunk| domains.survives_host_loss(pack.method, &metachunk.volumes));
        Self { chunks, survives_a_host }
    }

    /// The most that a pack of `policy` could get now. Each volume that accepts chunks counts as one chunk.
    pub(super) fn for_new_pack(map: &ClusterMap, policy: &Policy) -> Self {
        let volumes = &map.pool_of(&policy.name);
        let class = map.classes.get(&policy.name);
        Self {
            chunks: volumes.iter().filter(|volume| volume.takes_chunks()).count(),
            survives_a_host: FailureDomains::new(volumes).spreads_over_hosts(class, policy.method),
        }
    }

    /// Whether this redundancy is at least `other` in every respect.
    pub fn covers(self, other: Self) -> bool {
        self.chunks >= other.chunks && (self.survives_a_host || !other.survives_a_host)
    }
}
