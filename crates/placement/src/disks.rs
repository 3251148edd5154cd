//! The limit on a metachunk's chunks on one disk, for volumes that share disks.

use crate::quota::host_bound;
use model::{Spread, Volume, volumes_by_disk};
use std::collections::BTreeMap;

/// For each host, the number of volumes on each of its disks.
#[derive(Debug, Clone, Default)]
pub(crate) struct DiskLayout(pub(crate) Vec<Vec<usize>>);

impl DiskLayout {
    pub(crate) fn new<'a>(volumes: impl IntoIterator<Item = &'a Volume>) -> Self {
        let mut hosts = BTreeMap::<_, Vec<_>>::new();
        for disk in volumes_by_disk(volumes) {
            hosts.entry(disk[0].location.host()).or_default().push(disk.len());
        }
        Self(hosts.into_values().collect())
    }

    /// The lowest limit on chunks per disk with which the hosts can hold a metachunk within their own limit.
    pub(crate) fn chunk_limit(&self, Spread { method, per_host }: Spread) -> usize {
        let width = method.width();
        let sizes: Vec<usize> = self.0.iter().map(|disks| disks.iter().sum()).collect();
        let per_host = host_bound(&sizes, width, per_host.max(1));
        let capacity = |limit: usize| -> usize {
            let on_host = |disks: &[usize]| disks.iter().map(|size| limit.min(*size)).sum();
            self.0.iter().map(|disks| per_host.min(on_host(disks))).sum()
        };
        (1..width).find(|limit| capacity(*limit) >= width).unwrap_or(width)
    }
}

/// How many disks may fail, whichever they are, once a metachunk is placed on these volumes.
pub fn disk_losses_after_placing(volumes: &[&Volume], spread: impl Into<Spread>) -> i32 {
    let (layout, spread) = (DiskLayout::new(volumes.iter().copied()), spread.into());
    let limit = layout.chunk_limit(spread);
    let spare = spread.method.width().min(volumes.len()).saturating_sub(spread.method.data());
    model::disk_losses(spare as i32, layout.0.iter().flatten().map(|size| limit.min(*size)))
}
