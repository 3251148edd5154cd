//! Compares a pack with the one that would replace it.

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
    pub(super) fn of(volumes: &[Volume], pack: &Extent) -> Self {
        let (domains, metachunks) = (FailureDomains::new(volumes), || pack.metachunks.iter());
        Self {
            chunks: metachunks().map(|metachunk| metachunk.durable()).min().unwrap_or(0),
            survives_a_host: metachunks()
                .all(|metachunk| domains.survives_host_loss(pack.method, &metachunk.volumes)),
        }
    }

    pub(super) fn for_new_pack(map: &ClusterMap, policy: &Policy) -> Self {
        let (volumes, class) = (&map.pool_of(&policy.name), map.classes.get(&policy.name));
        Self {
            chunks: volumes.iter().filter(|volume| volume.takes_chunks()).count(),
            survives_a_host: FailureDomains::new(volumes).spreads_over_hosts(class, policy.method),
        }
    }

    /// Whether this redundancy is at least `other` in every respect.
    pub fn covers(self, other: Self) -> bool {
        self.chunks >= other.chunks && self.survives_a_host >= other.survives_a_host
    }
}
