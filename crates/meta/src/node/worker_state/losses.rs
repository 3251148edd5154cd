//! Which volumes count as lost: those that are out, and those that are down for longer than the
//! grace period and not paused. A bucket is lost only when it is out.

use crate::node::Node;
use model::{Administrative, ClusterMap, Error, Liveness, VolumeId};
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};
use tokio::time::Instant;

/// While this share of the volumes is down, not counting those of the machine that misses most,
/// nothing is rebuilt: the network or the power failed rather than so many disks, and their chunks
/// are not lost.
const MAX_DOWN_PERCENT: usize = 20;

/// What a node knows of volumes that are down, and since when. A node that starts counts from
/// its start: it waits longer rather than shorter.
#[derive(Debug, Default)]
pub struct Losses {
    since: Mutex<BTreeMap<VolumeId, Instant>>,
}

/// The cluster as repair sees it.
#[derive(Debug, Clone)]
pub struct Outlook {
    /// The map, with the volumes' latest reports.
    pub map: Arc<ClusterMap>,
    /// Volumes whose chunks are lost.
    pub lost: BTreeSet<VolumeId>,
    /// Why nothing is rebuilt, if nothing is.
    pub paused: Option<String>,
}

impl Losses {
    /// Looks at the volumes. Those in `before` were lost when last looked at, by whichever node,
    /// and are so until they are up.
    pub fn look(&self, node: &Node, before: &[VolumeId]) -> Result<Outlook, Error> {
        let map = node.0.registry.map_for_repairs()?;
        let logged = node.0.registry.logged()?;
        let down = |id| logged.volume(id).is_some_and(|v| v.liveness == Liveness::Down);
        let mut since = self.since.lock();
        since.retain(|id, _| down(*id));
        let (grace, now) = (node.0.config.volume_grace, node.time());
        let mut lost = BTreeSet::new();
        for volume in &logged.volumes {
            let id = volume.id;
            let long = down(id) && !volume.is_remote() && {
                let at = *since.entry(id).or_insert_with(Instant::now);
                (at.elapsed() >= grace && !volume.is_paused(now)) || before.contains(&id)
            };
            if long || volume.administrative == Administrative::Out {
                lost.insert(id);
            }
        }
        let paused = paused(&logged);
        Ok(Outlook { map, lost, paused })
    }
}

/// Why nothing is to be rebuilt. Volumes that are out do not count: an operator who sets them out
/// says that they are lost. One failure never pauses, however small the cluster: a machine with all
/// its volumes, or a single volume where all are in one machine.
fn paused(map: &ClusterMap) -> Option<String> {
    let counted =
        || map.volumes.iter().filter(|v| v.administrative != Administrative::Out && !v.is_remote());
    let machines: BTreeSet<&str> = counted().map(|v| v.location.host()).collect();
    let mut domains = BTreeMap::<&str, usize>::new();
    for volume in counted().filter(|v| v.liveness == Liveness::Down) {
        let location = &volume.location;
        let domain = if machines.len() > 1 { location.host() } else { location.as_str() };
        *domains.entry(domain).or_default() += 1;
    }
    let (down, all) = (domains.values().sum::<usize>(), counted().count());
    let worst = domains.values().max()?;
    ((down - worst) * 100 >= all * MAX_DOWN_PERCENT).then(|| {
        format!(
            "{down} of {all} volumes are down, as when the network or the power fails: nothing is \
             rebuilt; bring them back, or set those that are lost out with `cairn volume rebuild`"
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
    fn one_machine_never_pauses_repair_and_many_do() {
        let of = |down: usize, all: usize| [vec!["----"; down], vec!["++++"; all - down]].concat();
        let table = [
            ("no volumes", vec![], false),
            ("one of three machines", vec!["--", "++", "++"], false),
            ("one of two machines", vec!["--", "++"], false),
            ("two disks of three machines", vec!["+-", "+-", "++"], false),
            ("two of three machines", vec!["--", "--", "++"], true),
            ("two of four machines with a disk each", vec!["-", "-", "+", "+"], true),
            ("two of five machines", of(2, 5), true),
            ("a machine and a disk", vec!["----", "+++-", "++++"], false),
            ("one of four machines, another is out", vec!["xx", "--", "++", "++"], false),
            ("all machines", vec!["--", "--", "--"], true),
            ("two disks of the only machine", vec!["--++++"], false),
            ("half of the disks of the only machine", vec!["---+++"], true),
            ("two of thirty machines", of(2, 30), false),
            ("six of thirty machines", of(6, 30), false),
            ("seven of thirty machines", of(7, 30), true),
        ];
        for (what, machines, expected) in table {
            let paused = paused(&cluster(&machines));
            assert_eq!(paused.is_some(), expected, "{what}: {paused:?}");
        }
    }
}
