//! The combined reports of all metadata nodes on their censuses and background work.

use crate::{Finding, Kind, NodeStatus, leaders, rules::volumes_being_checked};
use model::{
    Administrative, Census, ClusterMap, Error, Liveness, Load, Method, PartitionId,
    PartitionReport, PolicyName, Subject, Upkeep, Volume, VolumeId, WorkerReport, WorkerSettings,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// The combined reports of all metadata nodes, from which health and plans are computed.
#[derive(Debug, Clone)]
pub struct Survey {
    /// The cluster map.
    pub map: Arc<ClusterMap>,
    /// The cluster's time, in microseconds since 1970.
    pub time: u64,
    /// The settings of the workers.
    pub settings: WorkerSettings,
    /// The workers of all nodes.
    pub workers: Vec<WorkerReport>,
    /// The report of each partition's leader, if one responded.
    pub partitions: BTreeMap<PartitionId, PartitionReport>,
    /// The status of each node, if it was requested too.
    pub nodes: Vec<NodeStatus>,
    /// The problems found in `nodes`.
    pub problems: Vec<Finding>,
}

impl Survey {
    /// Combines the reports of the nodes that responded. Time and settings come from the first report.
    pub fn new(map: Arc<ClusterMap>, reports: Vec<Upkeep>) -> Self {
        let (time, settings) = reports
            .first()
            .map(|report| (report.time, report.settings.clone()))
            .unwrap_or_default();
        let (mut workers, mut partitions) = (Vec::new(), BTreeMap::<_, PartitionReport>::new());
        for report in reports {
            workers.extend(report.workers);
            for partition_report in report.partitions {
                if partitions
                    .get(&partition_report.partition)
                    .is_none_or(|other| other.term < partition_report.term)
                {
                    partitions.insert(partition_report.partition, partition_report);
                }
            }
        }
        Self { map, time, settings, workers, partitions, nodes: Vec::new(), problems: Vec::new() }
    }

    /// Whether [`Self::problems`] has one of this kind.
    pub(crate) fn has(&self, kind: Kind) -> bool {
        self.problems.iter().any(|problem| problem.kind() == kind)
    }

    /// The available censuses.
    pub(crate) fn censuses(&self) -> impl Iterator<Item = &Census> + Clone {
        self.partitions.values().filter_map(|report| report.census.as_ref())
    }

    /// The number of partitions without a census.
    pub fn uncounted(&self) -> usize {
        self.map.partitions.len().saturating_sub(self.censuses().count())
    }

    /// Whether every partition has a census, and no requested census is still running.
    pub fn is_counted(&self) -> bool {
        self.uncounted() == 0 && self.partitions.values().all(|report| !report.counting)
    }

    /// Whether every partition has an up-to-date census, and no requested census is still running.
    pub fn is_exact(&self) -> bool {
        let is_exact = |report: &PartitionReport| {
            report.current && self.newly_offline(report).next().is_none()
        };
        self.is_counted() && self.partitions.values().all(is_exact)
    }

    /// Whether a volume that lost a chunk is being checked for further losses. The survey must have the status of the
    /// nodes.
    pub fn is_examining(&self) -> bool {
        volumes_being_checked(&self.map, &leaders(&self.nodes)).next().is_some()
    }

    /// The volumes that have lost chunks which are not rebuilt yet, or that are being checked after a loss.
    pub fn damaged_volumes(&self) -> BTreeSet<VolumeId> {
        let mut damaged: BTreeSet<_> = volumes_being_checked(&self.map, &leaders(&self.nodes))
            .map(|volume| volume.id)
            .collect();
        for report in self.partitions.values().filter(|report| report.queued.is_some()) {
            if let Some(census) = &report.census {
                damaged.extend(census.damaged.iter().copied());
            }
        }
        damaged
    }

    /// The volumes that a partition's census counted as available, and that are offline now.
    pub(crate) fn newly_offline<'a>(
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

    /// The volumes of a class.
    pub(crate) fn pool<'a>(
        &'a self,
        class: Option<&'a model::Class>,
    ) -> impl Iterator<Item = &'a Volume> + Clone {
        self.volumes().filter(move |volume| volume.class() == class)
    }

    /// The chunks that the censuses found on a volume.
    pub fn load(&self, volume: VolumeId) -> Load {
        let mut sum = Load::default();
        self.censuses()
            .filter_map(|census| census.volumes.get(&volume))
            .for_each(|load| sum += *load);
        sum
    }

    /// The widest method in a volume class, among those of stored objects and the default policy.
    pub(crate) fn widest_policy(
        &self,
        class: Option<&model::Class>,
    ) -> Option<(PolicyName, Method)> {
        let counted = self.censuses().flat_map(|census| &census.policies);
        let default = self
            .map
            .policy(&self.map.default_policy)
            .ok()
            .map(|policy| (&policy.name, policy.method));
        let policies =
            default.into_iter().chain(counted.map(|count| (&count.policy, count.method)));
        policies
            .filter(|(name, _)| self.map.classes.get(name) == class)
            .max_by_key(|(_, method)| method.width())
            .map(|(name, method)| (name.clone(), method))
    }

    /// Whether the volume is safe to remove: no chunk on it is in use, and no metachunk is unreadable. A stale
    /// chunk here could be the last source of an unreadable metachunk.
    pub fn can_spare(&self, id: VolumeId) -> bool {
        self.load(id).chunks == 0
            && self.censuses().flat_map(|census| &census.policies).all(|count| count.lost == 0)
    }

    /// Whether every census took less than a second, so that a new one is cheap.
    pub fn is_cheap(&self) -> bool {
        self.censuses().all(|census| census.took < 1_000_000)
    }

    /// Whether a down volume can be removed: censuses that began after it went down find no chunk on it, and
    /// enough volumes remain for the policies.
    pub fn may_forget(&self, id: VolumeId) -> bool {
        let since = self.map.volume(id).and_then(|volume| volume.standing.down_since);
        let class = self.map.volume(id).and_then(Volume::class);
        let began_while_down = |census: &Census| {
            since.is_some_and(|since| census.began >= since) && census.off.contains(&id)
        };
        self.uncounted() == 0
            && self.censuses().all(began_while_down)
            && self.can_spare(id)
            && self
                .widest_policy(class)
                .is_none_or(|(_, method)| self.pool(class).count() > method.width())
    }

    /// The hosts that have disks.
    pub(crate) fn hosts(&self) -> BTreeSet<&str> {
        self.volumes()
            .filter(|volume| !volume.is_remote())
            .map(|volume| volume.location.host())
            .collect()
    }
}

/// Whether a volume is in a site, rack or host.
pub(crate) fn is_in(volume: &Volume, domain: &str) -> bool {
    volume.location.host() == domain || volume.location.domains().any(|name| name == domain)
}

/// The volume that is now at the path or the location of a down volume, unless the server still keeps a path free for
/// the old one.
pub fn successor<'a>(map: &'a ClusterMap, old: &Volume) -> Option<&'a Volume> {
    let path = |volume: &Volume| volume.standing.drive.as_ref().map(|drive| drive.path.clone());
    let is_at_same_place = |volume: &Volume| {
        volume.location == old.location
            || (volume.location.host() == old.location.host()
                && path(volume).is_some_and(|new| !new.is_empty() && Some(new) == path(old)))
    };
    if old.liveness == Liveness::Up || old.empty_path().is_some() {
        return None;
    }
    map.volumes.iter().rev().find(|volume| {
        volume.administrative != Administrative::Out
            && (volume.id > old.id || volume.liveness == Liveness::Up)
            && is_at_same_place(volume)
    })
}

/// Resolves the full name of a site, rack or host, from that name or an unambiguous suffix of its dot-separated
/// components.
///
/// # Errors
/// No volume is in such a domain, or the name is ambiguous.
pub fn domain(map: &ClusterMap, name: &str) -> Result<String, Error> {
    let locations =
        map.volumes.iter().filter(|volume| volume.exists()).map(|volume| &volume.location);
    let domains: BTreeSet<_> =
        locations.flat_map(|location| location.domains().chain([location.host()])).collect();
    let has_suffix = |full: &&str| full.strip_suffix(name).is_some_and(|rest| rest.ends_with('.'));
    let matching: Vec<_> = domains.iter().copied().filter(has_suffix).collect();
    match matching[..] {
        _ if domains.contains(name) => Ok(name.to_owned()),
        [only] => Ok(only.to_owned()),
        [] => Err(Error::not_found(
            Subject::Volume,
            format!("no volume is at {name:?}; `cairn volume list` shows their locations"),
        )),
        _ => {
            Err(Error::invalid(format!("{name:?} is ambiguous: specify {}", matching.join(" or "))))
        }
    }
}

/// The volumes of a site, rack or host.
pub fn volumes_in<'a>(
    map: &'a ClusterMap,
    domain: &'a str,
) -> impl Iterator<Item = &'a Volume> + Clone {
    map.volumes.iter().filter(move |volume| volume.exists() && is_in(volume, domain))
}
