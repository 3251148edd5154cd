//! The topology diagram of racks, hosts and volumes.

use crate::{
    format::used_percent,
    links::{link, volume_link},
    markup::{Markup, name},
};
use askama::Template;
use client::admin::{Administrative, Liveness, Volume, VolumeId};
use diagnosis::{Objection, Report};
use operator::{Finding, Survey, Verdict};
use std::collections::{BTreeMap, BTreeSet};

/// With more volumes than this, each host is one bar, and only volumes in an abnormal state are drawn.
const MAX_CELLS: usize = 300;

/// The CSS class of each abnormal volume state, and its meaning.
const LEGEND: [(&str, &str); 6] = [
    ("down", "down: not responding"),
    ("damaged", "has lost data that is not rebuilt yet"),
    ("slow", "slow"),
    ("drain", "draining: its data is moving to other disks"),
    ("locked", "locked: accepts no new data"),
    ("out", "out of service: its data is rebuilt on other disks"),
];

/// The diagram.
#[derive(Template)]
#[template(path = "topology.html")]
pub struct TopologyDiagram {
    racks: Vec<RackBox>,
    is_dense: bool,
    /// The CSS class and the meaning of each abnormal state that occurs in the diagram.
    legend: Vec<(&'static str, &'static str)>,
}

struct RackBox {
    /// `None` for hosts whose locations have no rack.
    name: Option<Markup>,
    impact: FailureImpact,
    hosts: Vec<HostRow>,
}

struct HostRow {
    name: Markup,
    link: String,
    impact: FailureImpact,
    fill: u64,
    cells: Vec<VolumeCell>,
}

/// The effect of the failure of a host or rack.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FailureImpact {
    /// All objects stay readable, and the metadata keeps a majority.
    Harmless,
    /// The cluster depends on this host or rack because of its layout. Nothing has failed.
    Required,
    /// The cluster depends on this host or rack, and is already degraded.
    Critical,
    /// Without a current census, only a lower bound is known.
    Unknown,
}

impl FailureImpact {
    /// Evaluates a host or rack, given by its full name.
    pub fn of(survey: &Survey, safety: &Report, domain: &str) -> Self {
        let health = &safety.health;
        let impact_if_needed =
            || if is_degraded(survey, safety) { Self::Critical } else { Self::Required };
        match health.tolerates_without(domain, 0) {
            _ if !survey.keeps_majority_despite(domain, &safety.warnings) => impact_if_needed(),
            true if is_needed_for_access(survey, &safety.warnings, domain) => impact_if_needed(),
            true => Self::Harmless,
            false if health.counted && health.exact => impact_if_needed(),
            false => Self::Unknown,
        }
    }

    fn label(&self) -> &'static str {
        match self {
            Self::Harmless => "can fail",
            Self::Required => "must stay up",
            Self::Critical => "must not fail now",
            Self::Unknown => "being checked",
        }
    }

    fn is_risk(&self) -> bool {
        *self == Self::Critical
    }
}

/// Whether reads need a domain to reach chunks outside it: beside a broken link, or on a remote volume that it serves.
fn is_needed_for_access(survey: &Survey, warnings: &[Finding], domain: &str) -> bool {
    let serves_remote = survey.remote_volumes_served_by(domain).next().is_some();
    // `may_stop` evaluates the whole census, which is too slow for each host of a large cluster.
    !survey.broken_links_without(domain, warnings).is_empty()
        || (serves_remote && survey.may_stop(domain).objections.contains(&Objection::Unreadable))
}

/// Whether chunks, metadata nodes or links are missing, or chunks are not spread over the hosts as they should be.
fn is_degraded(survey: &Survey, Report { health, warnings, .. }: &Report) -> bool {
    matches!(health.verdict, Verdict::Reduced { .. } | Verdict::Lost { .. })
        || survey.working_nodes(warnings).len() < survey.map.nodes.len()
        || warnings.iter().any(Finding::is_problem)
        || health.findings.iter().any(|finding| matches!(finding, Finding::Crowded { .. }))
        || warnings.iter().any(|warning| matches!(warning, Finding::HostNeeded { .. }))
}

/// The drawing of one volume.
#[derive(Template)]
#[template(path = "cell.html")]
struct VolumeCell {
    id: VolumeId,
    link: String,
    /// Its CSS class; empty for a volume that is up and in.
    kind: &'static str,
    label: String,
    /// The height of its used space, out of 30.
    height: u64,
}

impl VolumeCell {
    fn new(volume: &Volume, damaged: &BTreeSet<VolumeId>) -> Self {
        let (kind, state) = match volume.administrative {
            Administrative::Out => ("out", "out"),
            _ if volume.liveness == Liveness::Down => ("down", "down"),
            _ if damaged.contains(&volume.id) => ("damaged", "has lost chunks"),
            Administrative::Draining => ("drain", "draining"),
            _ if volume.vitals.slow => ("slow", "slow"),
            Administrative::Locked => ("locked", "locked"),
            Administrative::In => ("", "up"),
        };
        let (id, fill) = (volume.id, used_percent(volume.capacity, volume.free));
        let label = format!("Volume {id}: {state}, {fill} % full");
        Self { id, link: volume_link("volume", id), kind, label, height: fill * 30 / 100 }
    }
}

impl TopologyDiagram {
    /// Draws all volumes that are not removed.
    pub fn new(
        volumes: &[Volume],
        damaged: &BTreeSet<VolumeId>,
        impact: &dyn Fn(&str) -> FailureImpact,
    ) -> Self {
        let volumes = volumes.iter().filter(|volume| volume.exists());
        let is_dense = volumes.clone().count() > MAX_CELLS;
        let mut racks = BTreeMap::<Option<&str>, BTreeMap<&str, Vec<&Volume>>>::new();
        for volume in volumes {
            let host = volume.location.host();
            let rack = host.rsplit_once('.').map(|(rack, _)| rack);
            racks.entry(rack).or_default().entry(host).or_default().push(volume);
        }
        let host = |(full_name, volumes): (&str, Vec<&Volume>)| {
            let sum = |bytes: fn(&Volume) -> u64| {
                volumes.iter().fold(0, |sum, volume| bytes(volume).saturating_add(sum))
            };
            let cells = volumes.iter().map(|volume| VolumeCell::new(volume, damaged));
            HostRow {
                name: name(full_name.rsplit('.').next().unwrap_or(full_name)),
                link: link("host", &[("host", full_name)]),
                impact: impact(full_name),
                fill: used_percent(sum(|volume| volume.capacity), sum(|volume| volume.free)),
                cells: cells.filter(|cell| !is_dense || !cell.kind.is_empty()).collect(),
            }
        };
        let rack = |(rack, hosts): (Option<&str>, BTreeMap<_, _>)| RackBox {
            name: rack.map(name),
            impact: rack.map_or(FailureImpact::Unknown, impact),
            hosts: hosts.into_iter().map(host).collect(),
        };
        let racks: Vec<RackBox> = racks.into_iter().map(rack).collect();
        let cells = || racks.iter().flat_map(|rack| &rack.hosts).flat_map(|host| &host.cells);
        let legend =
            LEGEND.into_iter().filter(|(kind, _)| cells().any(|cell| cell.kind == *kind)).collect();
        Self { racks, is_dense, legend }
    }

    /// Whether there is only one host. The diagram then shows just its disks.
    pub fn is_one_host(&self) -> bool {
        !self.is_dense && self.racks.iter().flat_map(|rack| &rack.hosts).count() == 1
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Hosts of ten volumes, in two racks. Volume 3 is down.
    fn volumes(count: u32) -> Vec<Volume> {
        let volume = |id: u32| Volume {
            id: VolumeId(id),
            identity: String::new(),
            address: String::new(),
            location: format!("paris.r{}.h{}.d{id}", id / 10 % 2, id / 10).parse().unwrap(),
            capacity: 100,
            free: 60,
            score: 50,
            liveness: if id == 3 { Liveness::Down } else { Liveness::Up },
            administrative: Administrative::In,
            trouble: None,
            standing: Default::default(),
            vitals: Default::default(),
        };
        (0..count).map(volume).collect()
    }

    #[test]
    fn remote_volumes_and_broken_links_make_a_host_needed() {
        let mut volumes = volumes(31);
        for volume in &mut volumes {
            volume.address = format!("h{}:7800", volume.id.0 / 10 % 3);
        }
        // It has a location of its own, and the address of h0. No census shows that it is dispensable.
        volumes[30].standing.kind.remote = true;
        let map = model::ClusterMap {
            epoch: 1,
            cluster: model::ClusterId([1; 16]),
            nodes: Vec::new(),
            volumes,
            policies: model::Policy::built_in(),
            classes: BTreeMap::new(),
            default_policy: "EC42".parse().unwrap(),
            partitions: vec![model::Partition { id: model::PartitionId(1), members: Vec::new() }],
            slots: model::PartitionTable::even(1),
        };
        let survey = Survey::new(map.into(), Vec::new());
        let hosts = ["paris.r0.h0", "paris.r1.h1", "paris.r0.h2"];
        let needed = |warnings| hosts.map(|host| is_needed_for_access(&survey, warnings, host));
        assert_eq!(needed(&[]), [true, false, false]);

        let link = diagnosis::FaultyLink {
            from: "h0:7800".to_owned(),
            to: "h1:7800".to_owned(),
            fault: diagnosis::LinkFault::Broken,
        };
        let links = diagnosis::link_warnings(&survey.map, &[], &[link]);
        assert_eq!(needed(&links), [true, false, true]);
    }

    #[test]
    fn racks_have_hosts_and_hosts_have_cells() {
        let impact = |domain: &str| {
            if domain == "paris.r1" { FailureImpact::Critical } else { FailureImpact::Harmless }
        };
        let TopologyDiagram { racks, .. } = TopologyDiagram::new(
            &volumes(30),
            &BTreeSet::from([VolumeId(2), VolumeId(3)]),
            &impact,
        );
        let shape = racks.iter().map(|rack| (rack.impact, rack.hosts.len()));
        assert!(shape.eq([(FailureImpact::Harmless, 2), (FailureImpact::Critical, 1)]));
        let host = &racks[0].hosts[0];
        assert_eq!((&*host.link, host.fill, host.cells.len()), ("host?host=paris.r0.h0", 40, 10));
        assert_eq!(host.cells[2].label, "Volume 2: has lost chunks, 40 % full");
        assert_eq!(host.cells[3].label, "Volume 3: down, 40 % full");
    }

    #[test]
    fn large_cluster_shows_only_abnormal_volumes() {
        let TopologyDiagram { racks, is_dense, legend } =
            TopologyDiagram::new(&volumes(301), &BTreeSet::new(), &|_| FailureImpact::Harmless);
        let cells = racks.iter().flat_map(|rack| &rack.hosts).flat_map(|host| &host.cells);
        assert!(is_dense && cells.map(|cell| cell.id).eq([VolumeId(3)]));
        assert_eq!(legend, [LEGEND[0]]);
    }
}
