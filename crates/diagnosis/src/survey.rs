//! The reports of all metadata nodes on their background work, put together.

use crate::{NodeStatus, Problem};
use model::{
    Census, ClusterMap, Error, Load, Method, PartitionId, PartitionReport, PolicyName, Subject,
    Upkeep, Volume, VolumeId, WorkerReport, WorkerSettings,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// The knowledge from which health and plans are computed.
#[derive(Debug, Clone)]
pub struct Survey {
    /// The map.
    pub map: Arc<ClusterMap>,
    /// The cluster's time, in microseconds since 1970.
    pub time: u64,
    /// The settings of the workers.
    pub settings: WorkerSettings,
    /// The workers of all nodes.
    pub workers: Vec<WorkerReport>,
    /// The report of each partition's leader, if it has one that answered.
    pub partitions: BTreeMap<PartitionId, PartitionReport>,
    /// The status of each node, if they were asked for that too.
    pub nodes: Vec<NodeStatus>,
    /// The problems that follow from those.
    pub problems: Vec<Problem>,
}

impl Survey {
    /// Of the reports of the nodes that answered. The first one tells time and settings.
    pub fn new(map: Arc<ClusterMap>, reports: Vec<Upkeep>) -> Self {
        let (time, settings) =
            reports.first().map(|it| (it.time, it.settings.clone())).unwrap_or_default();
        let (mut workers, mut partitions) = (Vec::new(), BTreeMap::<_, PartitionReport>::new());
        for report in reports {
            workers.extend(report.workers);
            for led in report.partitions {
                if partitions.get(&led.partition).is_none_or(|other| other.term < led.term) {
                    partitions.insert(led.partition, led);
                }
            }
        }
        Self { map, time, settings, workers, partitions, nodes: Vec::new(), problems: Vec::new() }
    }

    /// The counts that there are.
    pub(crate) fn censuses(&self) -> impl Iterator<Item = &Census> + Clone {
        self.partitions.values().filter_map(|report| report.census.as_ref())
    }

    /// How many partitions have no count.
    pub fn uncounted(&self) -> usize {
        self.map.partitions.len().saturating_sub(self.censuses().count())
    }

    /// Whether every partition has a count, and none that was asked for is under way.
    pub fn is_counted(&self) -> bool {
        self.uncounted() == 0 && self.partitions.values().all(|report| !report.counting)
    }

    /// Whether every partition has a count that is current, and none that was asked for is under way.
    pub fn is_exact(&self) -> bool {
        let is_exact =
            |report: &PartitionReport| report.current && self.newly_off(report).next().is_none();
        self.is_counted() && self.partitions.values().all(is_exact)
    }

    /// The volumes that a partition's count relied on, and that are off now.
    pub(crate) fn newly_off<'a>(
        &'a self,
        report: &'a PartitionReport,
    ) -> impl Iterator<Item = &'a Volume> {
        self.map.volumes.iter().filter(move |volume| {
            (volume.is_off(self.time) || report.off.contains(&volume.id))
                && report.census.as_ref().is_none_or(|census| !census.off.contains(&volume.id))
        })
    }

    /// The volumes that are not removed.
    pub(crate) fn volumes(&self) -> impl Iterator<Item = &Volume> + Clone {
        self.map.volumes.iter().filter(|volume| volume.exists())
    }

    /// Those of a class.
    pub(crate) fn pool<'a>(
        &'a self,
        class: Option<&'a model::Class>,
    ) -> impl Iterator<Item = &'a Volume> + Clone {
        self.volumes().filter(move |volume| volume.class() == class)
    }

    /// The chunks that the counts found on a volume.
    pub fn load(&self, volume: VolumeId) -> Load {
        let mut sum = Load::default();
        self.censuses().filter_map(|census| census.volumes.get(&volume)).for_each(|it| sum += *it);
        sum
    }

    /// The widest of the methods that objects have, and that of the default policy, within a class.
    pub(crate) fn widest(&self, class: Option<&model::Class>) -> Option<(PolicyName, Method)> {
        let counted = self.censuses().flat_map(|census| &census.policies);
        let default =
            self.map.policy(&self.map.default_policy).ok().map(|it| (&it.name, it.method));
        let all = default.into_iter().chain(counted.map(|it| (&it.policy, it.method)));
        all.filter(|(name, _)| self.map.classes.get(name) == class)
            .max_by_key(|(_, method)| method.width())
            .map(|(name, method)| (name.clone(), method))
    }

    /// Whether the counts name no chunk on a volume, and find no lost metachunk: its old chunks may be the
    /// last ones of that.
    pub fn can_spare(&self, id: VolumeId) -> bool {
        self.load(id).chunks == 0
            && self.censuses().flat_map(|it| &it.policies).all(|it| it.lost == 0)
    }

    /// Whether every count took less than a second, so that a new one costs little.
    pub fn is_cheap(&self) -> bool {
        self.censuses().all(|census| census.took < 1_000_000)
    }

    /// Whether a volume that is down can be removed: counts that began since then find no chunk on
    /// it, and enough volumes are left for the policies.
    pub fn may_forget(&self, id: VolumeId) -> bool {
        let since = self.map.volume(id).and_then(|volume| volume.standing.down_since);
        let class = self.map.volume(id).and_then(Volume::class);
        let proves =
            |it: &Census| since.is_some_and(|since| it.began >= since) && it.off.contains(&id);
        self.uncounted() == 0
            && self.censuses().all(proves)
            && self.can_spare(id)
            && self
                .widest(class)
                .is_none_or(|(_, method)| self.pool(class).count() > method.width())
    }

    /// The hosts that have disks.
    pub(crate) fn hosts(&self) -> BTreeSet<&str> {
        self.volumes().filter(|it| !it.is_remote()).map(|volume| volume.location.host()).collect()
    }
}

/// Whether a volume is in a site, rack or host.
pub(crate) fn is_in(volume: &Volume, domain: &str) -> bool {
    volume.location.host() == domain || volume.location.domains().any(|name| name == domain)
}

/// The full name of a site, rack or host: as in locations, or its last levels if only one has them.
///
/// # Errors
/// No volume is there, or the name fits several.
pub fn domain(map: &ClusterMap, name: &str) -> Result<String, Error> {
    let locations = map.volumes.iter().filter(|it| it.exists()).map(|it| &it.location);
    let all: BTreeSet<_> = locations.flat_map(|it| it.domains().chain([it.host()])).collect();
    let ends_so = |full: &&str| full.strip_suffix(name).is_some_and(|rest| rest.ends_with('.'));
    let fitting: Vec<_> = all.iter().copied().filter(ends_so).collect();
    match fitting[..] {
        _ if all.contains(name) => Ok(name.to_owned()),
        [only] => Ok(only.to_owned()),
        [] => Err(Error::not_found(
            Subject::Volume,
            format!("no volume is at {name:?}; `cairn volume list` shows their locations"),
        )),
        _ => Err(Error::invalid(format!("{name:?} may be {}: name one", fitting.join(" or ")))),
    }
}

/// The volumes of a site, rack or host.
pub fn volumes_in<'a>(
    map: &'a ClusterMap,
    domain: &'a str,
) -> impl Iterator<Item = &'a Volume> + Clone {
    map.volumes.iter().filter(move |volume| volume.exists() && is_in(volume, domain))
}
