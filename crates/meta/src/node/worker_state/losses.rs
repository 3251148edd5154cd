//! Decides which volumes count as lost: those that an operator has marked out, and those that have been down for longer
//! than the grace period, unless an operator has paused them. A remote volume is lost only when it is out. Also decides
//! whether all repair must pause.

use crate::node::Node;
use model::{Administrative, ClusterMap, Error, Liveness, VolumeId};
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};
use tokio::time::Instant;

/// Repair pauses while this percentage of the volumes is down, not counting the worst-hit machine. A network or power
/// failure is then likelier than so many dead disks, and the chunks are not lost.
const MAX_DOWN_PERCENT: usize = 20;

/// Tracks how long each volume has been down. After a restart the node counts from its own start, so it errs towards
/// waiting longer.
#[derive(Debug, Default)]
pub struct LossTracker {
    since: Mutex<BTreeMap<VolumeId, Instant>>,
}

/// The state of the cluster, as far as repair needs it.
#[derive(Debug, Clone)]
pub struct RepairOutlook {
    /// The map, with the volumes' latest reports.
    pub map: Arc<ClusterMap>,
    /// Volumes whose chunks are lost.
    pub lost: BTreeSet<VolumeId>,
    /// Why repair is paused, if it is.
    pub paused: Option<String>,
}

impl LossTracker {
    /// Assesses the volumes. Those in `already_lost` were declared lost earlier, by any node, and stay lost until they
    /// are up.
    pub fn assess(&self, node: &Node, already_lost: &[VolumeId]) -> Result<RepairOutlook, Error> {
        let map = node.registry.map_for_repairs()?;
        let logged = node.registry.logged_map()?;
        let lost = self.lost_volumes(node, &logged, already_lost);
        Ok(RepairOutlook { map, lost, paused: pause_reason(&logged) })
    }

    /// The volumes of the map in the log that are out, or have been down for longer than their grace.
    pub fn lost_volumes(
        &self,
        node: &Node,
        logged: &ClusterMap,
        already_lost: &[VolumeId],
    ) -> BTreeSet<VolumeId> {
        let is_down = |id| logged.volume(id).is_some_and(|v| v.liveness == Liveness::Down);
        let mut since = self.since.lock();
        since.retain(|id, _| is_down(*id));
        let now = node.time();
        let mut lost = BTreeSet::new();
        for volume in &logged.volumes {
            let id = volume.id;
            let mut is_overdue = false;
            if is_down(id) && !volume.is_remote() {
                let down_for = since.entry(id).or_insert_with(Instant::now).elapsed();
                let has_used_grace = down_for >= node.config.volume_grace && !volume.is_paused(now);
                is_overdue = has_used_grace || already_lost.contains(&id);
            }
            if is_overdue || volume.administrative == Administrative::Out {
                lost.insert(id);
            }
        }
        lost
    }
}

/// Why repair must pause, if it must. Volumes that are out do not count, because an operator has declared them lost. A
/// single failure never pauses repair, however small the cluster: one machine with all its volumes, or one volume if
/// there is only one machine.
fn pause_reason(map: &ClusterMap) -> Option<String> {
    let counted =
        || map.volumes.iter().filter(|v| v.administrative != Administrative::Out && !v.is_remote());
    let first_host = counted().next()?.location.host();
    let has_several_hosts = counted().any(|volume| volume.location.host() != first_host);
    let mut down_by_domain = BTreeMap::<&str, usize>::new();
    for volume in counted().filter(|v| v.liveness == Liveness::Down) {
        let location = &volume.location;
        let domain = if has_several_hosts { location.host() } else { location.as_str() };
        *down_by_domain.entry(domain).or_default() += 1;
    }
    let down: usize = down_by_domain.values().sum();
    let total = counted().count();
    let down_in_worst_domain = down_by_domain.values().max()?;
    let must_pause = (down - down_in_worst_domain) * 100 >= total * MAX_DOWN_PERCENT;
    must_pause.then(|| {
        format!(
            "repair is paused because {down} of {total} volumes are down, which suggests a \
             network or power failure. Bring them back, or mark the lost ones out with `cairn \
             volume rebuild VOLUME`"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{ClusterId, PartitionTable, Volume};

    /// Machines, each with volumes that are up (`+`), down (`-`) or down and out (`x`).
    fn cluster(machines: &[&str]) -> ClusterMap {
        let disks = machines.iter().enumerate().flat_map(|(machine, disks)| {
            disks.chars().enumerate().map(move |(disk, state)| (machine, disk, state))
        });
        let volumes = (1..).zip(disks).map(|(id, (machine, disk, state))| Volume {
            id: VolumeId(id),
            identity: format!("{id:032x}"),
            address: format!("h{machine}:1"),
            location: format!("site.rack.h{machine}.d{disk}").parse().unwrap(),
            capacity: 1 << 40,
            free: 1 << 39,
            score: 100,
            liveness: if state == '+' { Liveness::Up } else { Liveness::Down },
            administrative: if state == 'x' { Administrative::Out } else { Administrative::In },
            trouble: None,
            standing: Default::default(),
            vitals: Default::default(),
        });
        ClusterMap {
            classes: Default::default(),
            epoch: 1,
            cluster: ClusterId([1; 16]),
            nodes: Vec::new(),
            volumes: volumes.collect(),
            policies: Vec::new(),
            default_policy: "EC22".parse().unwrap(),
            partitions: Vec::new(),
            slots: PartitionTable::even(1),
        }
    }

    #[test]
    fn repair_pauses_only_when_several_machines_fail() {
        let with_down_machines =
            |down: usize, total: usize| [vec!["----"; down], vec!["++++"; total - down]].concat();
        let table = [
            ("no volumes", vec![], false),
            ("one of three machines", vec!["--", "++", "++"], false),
            ("one of two machines", vec!["--", "++"], false),
            ("two disks of three machines", vec!["+-", "+-", "++"], false),
            ("two of three machines", vec!["--", "--", "++"], true),
            ("two of four machines with a disk each", vec!["-", "-", "+", "+"], true),
            ("two of five machines", with_down_machines(2, 5), true),
            ("a machine and a disk", vec!["----", "+++-", "++++"], false),
            ("one of four machines, another is out", vec!["xx", "--", "++", "++"], false),
            ("all machines", vec!["--", "--", "--"], true),
            ("two disks of the only machine", vec!["--++++"], false),
            ("half of the disks of the only machine", vec!["---+++"], true),
            ("two of thirty machines", with_down_machines(2, 30), false),
            ("six of thirty machines", with_down_machines(6, 30), false),
            ("seven of thirty machines", with_down_machines(7, 30), true),
        ];
        for (case, machines, expected) in table {
            let paused = pause_reason(&cluster(&machines));
            assert_eq!(paused.is_some(), expected, "{case}: {paused:?}");
        }
    }
}
