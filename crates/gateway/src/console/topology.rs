//! The picture of racks, hosts and volumes.

use crate::console::{
    links::{link, of_volume},
    names::{Markup, name},
    words::fill,
};
use askama::Template;
use client::{Administrative, Health, Liveness, Survey, Volume, VolumeId};
use std::collections::BTreeMap;

/// Above so many volumes a host is one bar, and only volumes with trouble are drawn.
const MOST_CELLS: usize = 300;

/// The picture.
#[derive(Template)]
#[template(path = "picture.html")]
pub struct Picture {
    racks: Vec<Rack>,
    is_dense: bool,
}

struct Rack {
    /// None for hosts whose locations name no rack.
    name: Option<Markup>,
    spare: Spare,
    hosts: Vec<Host>,
}

struct Host {
    name: Markup,
    link: String,
    spare: Spare,
    fill: u64,
    cells: Vec<Cell>,
}

/// Whether every object can be read without a host or rack.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Spare {
    Yes,
    No,
    Unknown,
}

impl Spare {
    /// Of a host or rack, by its full name.
    pub fn of(survey: &Survey, health: &Health, domain: &str) -> Self {
        match health.tolerates_without(domain, 0) {
            _ if !survey.keeps_majority_without(domain) => Self::No,
            true => Self::Yes,
            false if health.counted && health.exact => Self::No,
            // Without a count of the present state, only a lower bound is known.
            false => Self::Unknown,
        }
    }

    fn words(&self) -> &'static str {
        match self {
            Self::Yes => "may fail",
            Self::No => "must not fail now",
            Self::Unknown => "being counted",
        }
    }

    fn is_risk(&self) -> bool {
        *self == Self::No
    }
}

/// A volume.
#[derive(Template)]
#[template(path = "cell.html")]
pub struct Cell {
    id: VolumeId,
    link: String,
    /// Its class in the style sheet; empty if nothing is wrong.
    kind: &'static str,
    label: String,
    /// The height of its used space, of 30.
    height: u64,
}

impl Cell {
    /// Of a volume.
    pub fn of(volume: &Volume) -> Self {
        let (kind, state) = match volume.administrative {
            _ if volume.liveness == Liveness::Down => ("down", "silent"),
            Administrative::Out => ("out", "out"),
            Administrative::Draining => ("drain", "draining"),
            _ if volume.vitals.slow => ("slow", "slow"),
            Administrative::Locked => ("locked", "locked"),
            Administrative::In => ("", "up"),
        };
        let (id, fill) = (volume.id, fill(volume.capacity, volume.free));
        let label = format!("Volume {id}: {state}, {fill} % full");
        Self { id, link: of_volume("volume", id), kind, label, height: fill * 30 / 100 }
    }
}

/// Whether all volumes are on one device, whose loss no policy survives.
pub fn is_one_disk(volumes: &[Volume]) -> bool {
    let volumes = volumes.iter().filter(|volume| volume.exists());
    let mut disks = volumes.map(|it| Some((&it.address, &it.standing.drive.as_ref()?.device)));
    let first = disks.next().flatten().filter(|(_, device)| !device.is_empty());
    first.is_some() && disks.all(|disk| disk == first)
}

impl Picture {
    /// Of the volumes that are not removed.
    pub fn new(volumes: &[Volume], spare: &dyn Fn(&str) -> Spare) -> Self {
        let volumes = volumes.iter().filter(|volume| volume.exists());
        let is_dense = volumes.clone().count() > MOST_CELLS;
        let mut racks = BTreeMap::<Option<&str>, BTreeMap<&str, Vec<&Volume>>>::new();
        for volume in volumes {
            let host = volume.location.host();
            let rack = host.rsplit_once('.').map(|(rack, _)| rack);
            racks.entry(rack).or_default().entry(host).or_default().push(volume);
        }
        let host = |(full, volumes): (&str, Vec<&Volume>)| {
            let sum = |bytes: fn(&Volume) -> u64| {
                volumes.iter().fold(0, |sum, it| bytes(it).saturating_add(sum))
            };
            let cells = volumes.iter().map(|volume| Cell::of(volume));
            Host {
                name: name(full.rsplit('.').next().unwrap_or(full)),
                link: link("host", &[("host", full)]),
                spare: spare(full),
                fill: fill(sum(|it| it.capacity), sum(|it| it.free)),
                cells: cells.filter(|cell| !is_dense || !cell.kind.is_empty()).collect(),
            }
        };
        let rack = |(rack, hosts): (Option<&str>, BTreeMap<_, _>)| Rack {
            name: rack.map(name),
            spare: rack.map_or(Spare::Unknown, spare),
            hosts: hosts.into_iter().map(host).collect(),
        };
        Self { racks: racks.into_iter().map(rack).collect(), is_dense }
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
    fn racks_have_hosts_and_hosts_have_cells() {
        let spare = |domain: &str| if domain == "paris.r1" { Spare::No } else { Spare::Yes };
        let Picture { racks, .. } = Picture::new(&volumes(30), &spare);
        let shape = racks.iter().map(|rack| (rack.spare, rack.hosts.len()));
        assert!(shape.eq([(Spare::Yes, 2), (Spare::No, 1)]));
        let host = &racks[0].hosts[0];
        assert_eq!((&*host.link, host.fill, host.cells.len()), ("host?host=paris.r0.h0", 40, 10));
        assert_eq!(host.cells[3].label, "Volume 3: silent, 40 % full");
    }

    #[test]
    fn a_large_cluster_shows_only_volumes_with_trouble() {
        let Picture { racks, is_dense } = Picture::new(&volumes(301), &|_| Spare::Yes);
        let cells = racks.iter().flat_map(|rack| &rack.hosts).flat_map(|host| &host.cells);
        assert!(is_dense && cells.map(|cell| cell.id).eq([VolumeId(3)]));
    }
}
