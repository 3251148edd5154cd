//! Reports a host that is down once, instead of each of its volumes and its metadata node.

use super::{Wording, volume_list};
use crate::{
    Finding, Kind, Text, links::host_name, status::released::is_server_stopped,
    words::format_duration, words::text::text,
};
use model::{Administrative, ClusterMap, Liveness, Node, SERVER_STOPPED, Volume};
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
pub fn problem_lines(map: &ClusterMap, problems: &[Finding], options: &str) -> Vec<String> {
    let hosts = DownHost::all(map, problems);
    let mut reported = BTreeSet::new();
    let mut lines = Vec::new();
    for problem in problems {
        match hosts.iter().find(|host| host.explains(problem)) {
            _ if matches!(problem, Finding::NodeSilent { in_outage: true, .. }) => {}
            Some(host) if !host.lacks_majority && reported.insert(host.name) => {
                lines.push(format!("{}; {}", host.text(None), host.step().render(options)));
            }
            Some(_) => {}
            None => lines.push(problem.line().render(options)),
        }
    }
    lines
}

impl<'a> DownHost<'a> {
    pub fn all(map: &'a ClusterMap, problems: &[Finding]) -> Vec<Self> {
        // After a restore, the volumes of working hosts are down until they switch to the restored node.
        if problems.iter().any(|problem| problem.kind() == Kind::Recovering) {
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
        problems: &[Finding],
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
        // For each silent node, whether its replica set has no majority.
        let silent = BTreeMap::from_iter(problems.iter().filter_map(|problem| match problem {
            Finding::NodeSilent { node, in_outage, .. } => Some((*node, *in_outage)),
            _ => None,
        }));
        let is_silent = |node: &&Node| silent.contains_key(&node.id);
        let nodes = map.nodes.iter().filter(|node| host_name(map, &node.address) == name);
        let (silent_nodes, responding): (Vec<_>, Vec<_>) = nodes.partition(is_silent);
        let is_running = !responding.is_empty();
        if is_running && volumes.len() == 1 {
            return None;
        }
        let lacks_majority = silent_nodes.iter().any(|node| silent[&node.id]);
        Some(Self { name, volumes, silent_nodes, is_running, lacks_majority })
    }

    /// Whether a finding only repeats that the host is down.
    pub fn explains(&self, finding: &Finding) -> bool {
        match finding {
            Finding::DiskDown { .. } | Finding::VolumeDown { .. } => {
                self.explained_volumes().any(|own| Some(own.id) == finding.volume())
            }
            Finding::NodeSilent { node, .. } => self.silent_nodes.iter().any(|own| own.id == *node),
            _ => false,
        }
    }

    /// Its volumes that have no failure of their own.
    fn explained_volumes(&self) -> impl Iterator<Item = &Volume> {
        self.volumes.iter().copied().filter(|volume| volume.trouble.is_none() || is_stopped(volume))
    }

    /// With `now`, in microseconds since 1970, the text says for how long the host is down.
    pub fn wording(&self, now: Option<u64>) -> Wording {
        Wording::new("down", self.text(now)).step(self.step())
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
    pub fn short_step(&self) -> Text {
        let name = self.name;
        let rebuild = text!(Say "run ", Run "host rebuild {name}");
        if self.is_out() {
            text!(Say "replace host {name}")
        } else if self.is_stopped() {
            text!(Say "start the server on {name}")
        } else if self.is_running {
            text!(Say "check the chunk server and the network of host {name}; if its disks are lost, ")
                + rebuild
        } else {
            text!(Say "bring back host {name}; if it is lost, ") + rebuild
        }
    }

    fn step(&self) -> Text {
        let step = self.short_step();
        let will_return = self.is_stopped() && !self.is_out();
        match self.silent_nodes.first() {
            Some(Node { address, .. }) if !will_return => {
                step + text!(Say "; once a new machine has joined, run ", Run "member replace {address}")
            }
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

fn is_out(volume: &Volume) -> bool {
    volume.administrative == Administrative::Out
}

fn is_stopped(volume: &Volume) -> bool {
    is_server_stopped(volume.trouble.as_deref())
}
