//! Reports a host that is down once, instead of each of its volumes and its metadata node.

use super::{Note, note, volume_list};
use crate::{
    Finding, Kind, Problem,
    links::host_name,
    outage::is_consequence,
    rules::volume_label,
    words::{format_duration, format_silent_node},
};
use model::{Administrative, ClusterMap, Liveness, Node, Volume, error_condition::SERVER_STOPPED};
use std::collections::{BTreeMap, BTreeSet};

/// A host whose volumes are all down, because their chunk server is silent.
pub(super) struct DownHost<'a> {
    pub name: &'a str,
    /// Its volumes that are not out, or else all of them.
    volumes: Vec<&'a Volume>,
    /// Its metadata nodes that do not respond.
    silent_nodes: Vec<&'a Node>,
    /// Whether one of its metadata nodes responds.
    is_running: bool,
    /// Whether the replica set of a silent node has no majority. The set's problem then stands for the host.
    pub lacks_majority: bool,
}

/// The text of each problem, for people. A host that is down has one line for its volumes and its metadata node, and
/// a replica set without a majority has one for all its hosts.
pub fn problem_lines(map: &ClusterMap, problems: &[Problem]) -> Vec<String> {
    let hosts = DownHost::all(map, problems);
    let mut reported = BTreeSet::new();
    let mut lines = Vec::new();
    for Problem { kind, text } in problems.iter().filter(|problem| !is_consequence(problem)) {
        match hosts.iter().find(|host| host.explains_problem(*kind, text)) {
            Some(host) if !host.lacks_majority && reported.insert(host.name) => {
                lines.push(format!("{}; {}", host.text(None), host.step()));
            }
            Some(_) => {}
            None => lines.push(text.clone()),
        }
    }
    lines
}

impl<'a> DownHost<'a> {
    pub fn all(map: &'a ClusterMap, problems: &[Problem]) -> Vec<Self> {
        // After a restore, the volumes of working hosts are down until they switch to the restored node.
        if problems.iter().any(|problem| problem.kind == Kind::Recovering) {
            return Vec::new();
        }
        let mut hosts = BTreeMap::<&str, Vec<&Volume>>::new();
        for volume in map.volumes.iter().filter(|volume| volume.exists() && !volume.is_remote()) {
            hosts.entry(volume.location.host()).or_default().push(volume);
        }
        let down_host = |(name, volumes)| Self::new(map, problems, name, volumes);
        hosts.into_iter().filter_map(down_host).collect()
    }

    fn new(
        map: &'a ClusterMap,
        problems: &[Problem],
        name: &'a str,
        mut volumes: Vec<&'a Volume>,
    ) -> Option<Self> {
        if volumes.iter().any(|volume| is_server_running(map, &volume.address)) {
            return None;
        }
        if !volumes.iter().all(|volume| is_out(volume)) {
            volumes.retain(|volume| !is_out(volume));
        }
        // A server that reports the failure of each disk is running.
        if volumes.iter().all(|volume| volume.trouble.is_some() && !is_stopped(volume)) {
            return None;
        }
        let is_silent = |node: &&Node| {
            problems.iter().any(|problem| is_about_node(node, problem.kind, &problem.text))
        };
        let nodes = map.nodes.iter().filter(|node| host_name(map, &node.address) == name);
        let (silent_nodes, responding): (Vec<_>, Vec<_>) = nodes.partition(is_silent);
        let is_running = !responding.is_empty();
        if is_running && volumes.len() == 1 {
            return None;
        }
        let lacks_majority = problems.iter().filter(|it| is_consequence(it)).any(|problem| {
            silent_nodes.iter().any(|node| is_about_node(node, problem.kind, &problem.text))
        });
        Some(Self { name, volumes, silent_nodes, is_running, lacks_majority })
    }

    /// Whether a finding only repeats that the host is down.
    pub fn explains(&self, finding: &Finding) -> bool {
        match finding {
            Finding::VolumeDown { volume, .. } => {
                self.explained_volumes().any(|own| own.id == volume.id)
            }
            Finding::Problem { problem, text } => self.explains_problem(*problem, text),
            _ => false,
        }
    }

    /// Its volumes that have no failure of their own.
    fn explained_volumes(&self) -> impl Iterator<Item = &Volume> {
        self.volumes.iter().copied().filter(|volume| volume.trouble.is_none() || is_stopped(volume))
    }

    fn explains_problem(&self, kind: Kind, text: &str) -> bool {
        match kind {
            Kind::VolumeDown => {
                self.explained_volumes().any(|volume| text.starts_with(&volume_label(volume)))
            }
            _ => self.silent_nodes.iter().any(|node| is_about_node(node, kind, text)),
        }
    }

    /// `now` is in microseconds since 1970.
    pub fn note(&self, now: u64) -> Note {
        note("down", self.text(Some(now)), self.step())
    }

    fn text(&self, now: Option<u64>) -> String {
        let name = self.name;
        let mut text = match self.is_running {
            true => format!("all volumes of host {name} are down"),
            false => format!("host {name} is down"),
        };
        let since = self.volumes.iter().filter_map(|volume| volume.standing.down_since).max();
        if let Some((now, since)) = now.zip(since) {
            text += &format!(" for {}", format_duration(now.saturating_sub(since) / 1_000_000));
        }
        let ids = Vec::from_iter(self.volumes.iter().map(|volume| volume.id));
        let mut parts = vec![volume_list(&ids)];
        parts
            .extend(self.silent_nodes.iter().map(|node| format!("metadata node {}", node.address)));
        text += &format!(" ({})", parts.join(" and "));
        if self.is_stopped() {
            text += &format!(": {SERVER_STOPPED}");
        }
        text
    }

    /// The next step, with at most one command.
    pub fn short_step(&self) -> String {
        let name = self.name;
        if self.is_out() {
            format!("replace host {name}")
        } else if self.is_stopped() {
            format!("start the server on {name}")
        } else if self.is_running {
            format!(
                "check the chunk server and the network of host {name}; if its disks are lost, run \
                 `cairn host rebuild {name}`"
            )
        } else {
            format!("bring back host {name}; if it is lost, run `cairn host rebuild {name}`")
        }
    }

    fn step(&self) -> String {
        let step = self.short_step();
        let will_return = self.is_stopped() && !self.is_out();
        match self.silent_nodes.first() {
            Some(node) if !will_return => format!(
                "{step}; once a new machine has joined, run `cairn member replace {}`",
                node.address
            ),
            _ => step,
        }
    }

    fn is_out(&self) -> bool {
        self.volumes.iter().all(|volume| is_out(volume))
    }

    fn is_stopped(&self) -> bool {
        self.volumes.iter().any(|volume| is_stopped(volume))
    }
}

/// Whether the chunk server at an address serves a volume, or reports one that it cannot open.
fn is_server_running(map: &ClusterMap, address: &str) -> bool {
    let is_reported = |volume: &Volume| {
        let is_served = volume.exists() && volume.liveness == Liveness::Up;
        is_served || volume.vitals.absence.as_ref().is_some_and(|absence| !absence.is_unlisted())
    };
    map.volumes.iter().any(|volume| volume.address == address && is_reported(volume))
}

fn is_about_node(node: &Node, kind: Kind, text: &str) -> bool {
    kind == Kind::NodeSilent && text.contains(&format_silent_node(&node.address))
}

fn is_out(volume: &Volume) -> bool {
    volume.administrative == Administrative::Out
}

fn is_stopped(volume: &Volume) -> bool {
    volume.trouble.as_deref() == Some(SERVER_STOPPED)
}
