//! Volumes and hosts: finding them, describing them, and the changes that cover several volumes.

use crate::view::{Facts, Value};
use client::Error;
use diagnosis::{
    RebalancePlan, RebuildProgress, domain, leaders, volumes_in,
    words::{format_bytes, format_count, format_duration, format_latency},
};
use model::{Administrative, ClusterMap, Liveness, Load, Subject, Volume, VolumeId};
use operator::{Cluster, NodeStatus, Survey};
use std::time::Duration;

pub fn find(map: &ClusterMap, id: VolumeId) -> Result<&Volume, model::Error> {
    map.volume(id).ok_or_else(|| {
        let message = format!("there is no volume {id}; see `cairn volume list`");
        model::Error::not_found(Subject::Volume, message)
    })
}

/// Whether a volume may have chunks that must be rebuilt. A removed volume stays in the map for a while.
pub fn may_be_lost(volume: &Volume) -> bool {
    let is_out = volume.administrative == Administrative::Out;
    volume.exists() && (is_out || volume.liveness != Liveness::Up)
}

/// The progress of a lost volume's rebuild. A volume that is down counts as lost once any partition has finished
/// searching for its chunks.
pub fn rebuild_progress(
    map: &ClusterMap,
    volume: &Volume,
    nodes: &[NodeStatus],
) -> Option<RebuildProgress> {
    let partitions = Vec::from_iter(map.partitions.iter().map(|partition| partition.id));
    let progress = RebuildProgress::of(volume.id, &partitions, &leaders(nodes));
    let is_out = volume.administrative == Administrative::Out;
    (may_be_lost(volume) && (is_out || progress.searching < partitions.len())).then_some(progress)
}

/// The chunks that the metadata references on a volume, if every partition has a census.
pub fn counted_load(survey: &Survey, id: VolumeId) -> Option<Load> {
    (survey.uncounted() == 0).then(|| survey.load(id))
}

/// Whether a current census shows that no object needs the volume.
pub fn is_removable(survey: &Survey, id: VolumeId) -> bool {
    survey.is_exact() && survey.can_spare(id)
}

/// Where a volume is, and on which disk.
pub fn disk_facts(volume: &Volume) -> Facts {
    let drive = volume.standing.drive.clone().unwrap_or_default();
    let is_outdated = volume.liveness != Liveness::Up && !drive.path.is_empty();
    let path = if is_outdated { format!("last seen at {}", drive.path) } else { drive.path };
    let mut facts = Facts::default();
    facts
        .add_name("location", volume.location.as_str())
        .add("class", volume.class().map(Value::name))
        .add_name("address", &volume.address)
        .add_name("disk", &path)
        .add_name("model", &drive.model)
        .add_name("serial", &drive.serial)
        .add("identity", Value::name(&volume.identity))
        .add("free", format!("{} of {}", format_bytes(volume.free), format_bytes(volume.capacity)));
    facts
}

/// What a volume holds, and how well it works. Only operators and viewers get a survey.
pub fn status_facts(volume: &Volume, survey: Option<&Survey>, now: u64) -> Facts {
    let mut facts = Facts::default();
    if let Some(survey) = survey
        && let Some(load) = counted_load(survey, volume.id)
    {
        let (chunks, bytes) = (load.chunks, format_bytes(load.bytes));
        let text = match volume.administrative {
            Administrative::Draining if is_removable(survey, volume.id) => {
                "none left: safe to remove".to_owned()
            }
            Administrative::Draining => format!("{chunks} left, {bytes}"),
            _ => format!("{chunks} in use, {bytes}"),
        };
        facts.add("chunks", text);
    }
    if volume.liveness == Liveness::Up {
        let slow = if volume.vitals.slow { ", far more than on the others" } else { "" };
        let latency = format_latency(volume.vitals.latency_micros);
        facts.add("latency", format!("{latency} for a read or sync{slow}"));
        facts.add("score", volume.score.to_string());
    } else {
        facts.add("down at", volume.standing.down_since.map(Value::time));
    }
    if let Some(scrub) = &volume.vitals.scrub {
        let pass = scrub.read_since.map_or("no complete pass yet".to_owned(), |since| {
            let age = format_duration(now.saturating_sub(since) / 1_000_000);
            format!("the last complete pass started {age} ago")
        });
        let damaged = format!("{} in the last scrub", format_count(scrub.damaged, "chunk"));
        facts.add("scrub", pass).add("damaged", damaged);
    }
    facts.add("error", volume.trouble.as_deref());
    facts
}

/// The plan of a rebalance, which needs a census of every partition.
pub fn rebalance_plan(survey: &Survey) -> Result<RebalancePlan, model::Error> {
    if survey.uncounted() > 0 {
        return Err(model::Error::unavailable(
            "the redundancy scan has not finished yet: try again, or see `cairn cluster health`",
        ));
    }
    Ok(survey.rebalance_plan())
}

/// A host, or a rack or site, with its volumes.
pub struct Host {
    /// The full name.
    pub name: String,
    pub volumes: Vec<Volume>,
}

impl Host {
    pub fn find(map: &ClusterMap, name: &str) -> Result<Self, model::Error> {
        let name = domain(map, name)?;
        let volumes = volumes_in(map, &name).cloned().collect();
        Ok(Self { name, volumes })
    }

    /// The volumes that are not out.
    pub fn in_service(&self) -> Vec<VolumeId> {
        let volumes = self.volumes.iter().filter(|it| it.administrative != Administrative::Out);
        volumes.map(|volume| volume.id).collect()
    }

    /// Lets the host be offline without repairs. A time of zero ends the pause.
    pub async fn pause(&self, cluster: &Cluster, time: Duration) -> Result<(), Error> {
        for id in self.in_service() {
            cluster.pause_volume(id, time).await?;
        }
        Ok(())
    }

    /// The volumes that a rebuild of the host gives up. A new machine may have taken over the host's name, so working
    /// volumes are kept if the host also has volumes that are down. `force` gives up those that are not a successor's.
    pub fn lost_volumes(&self, force: bool) -> Vec<VolumeId> {
        let down = Vec::from_iter(self.volumes.iter().filter(|it| it.liveness != Liveness::Up));
        let is_successor = |volume: &Volume| {
            let replaces_one = down.iter().any(|old| old.location == volume.location);
            let is_elsewhere = down.iter().all(|old| old.address != volume.address);
            down.iter().all(|old| old.id < volume.id) && (replaces_one || is_elsewhere)
        };
        let is_lost = |volume: &Volume| {
            down.is_empty()
                || volume.liveness != Liveness::Up
                || volume.administrative == Administrative::Out
                || (force && !is_successor(volume))
        };
        self.volumes.iter().filter(|volume| is_lost(volume)).map(|volume| volume.id).collect()
    }
}
