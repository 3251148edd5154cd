//! Compares a pack with the one that would replace it.

use model::{ClusterMap, Extent, Policy, Volume};
use placement::Domains;

/// The losses that a pack is proof against.
#[derive(Debug, Clone, Copy)]
pub struct Redundancy {
    /// The chunks of its weakest metachunk.
    chunks: usize,
    survives_a_host: bool,
}

impl Redundancy {
    pub(super) fn of(volumes: &[Volume], pack: &Extent) -> Self {
        let (domains, rows) = (Domains::new(volumes), || pack.metachunks.iter());
        Self {
            chunks: rows().map(|row| row.durable()).min().unwrap_or(0),
            survives_a_host: rows().all(|row| domains.survives_a_host(pack.method, &row.volumes)),
        }
    }

    pub(super) fn offered(map: &ClusterMap, policy: &Policy) -> Self {
        let (volumes, class) = (&map.pool_of(&policy.name), map.classes.get(&policy.name));
        Self {
            chunks: volumes.iter().filter(|volume| volume.takes_chunks()).count(),
            survives_a_host: Domains::new(volumes).spreads_over_hosts(class, policy.method),
        }
    }

    /// Whether it is in no way less than another.
    pub fn covers(self, other: Self) -> bool {
        self.chunks >= other.chunks && self.survives_a_host >= other.survives_a_host
    }
}
