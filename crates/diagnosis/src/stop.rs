//! Whether a host may be switched off now.

use crate::{
    Finding, Health, NodeStatus, Survey, leaders,
    links::host_name,
    node_hosts::{hosts_depended_on, strip_port},
    quorums::{Quorums, changing_partitions},
    rules::nodes,
    survey::{is_in, volumes_in},
};
use model::{Liveness, Node, NodeId, PartitionId, PolicyName, SetsReport, Volume};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// A replica has caught up if it lags by at most this many entries. Some lag is normal, because nodes are queried at
/// different moments.
const MAX_LAG: u64 = 1000;

/// A host whose probes take this long counts as cut off for a stop. Every request could have to wait for it, several times.
const MAX_PROBE_MILLIS: u32 = 250;

/// Whether one host may stop.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct StopVerdict {
    /// The host.
    pub host: String,
    /// The reasons against stopping it; empty if it may stop.
    pub objections: Vec<Objection>,
}

/// A reason against stopping a host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum Objection {
    /// Partitions would lack a majority of replicas that have caught up.
    Majority {
        /// The number of such partitions.
        partitions: usize,
    },
    /// The censuses do not prove that every object would stay readable.
    Unreadable,
    /// A policy that is writable now would lose its write quorum.
    Quorum {
        /// The policy.
        policy: PolicyName,
        /// Its quorum.
        needed: usize,
        /// The volumes that would be left.
        left: usize,
    },
}

impl Survey {
    /// Everything that status reports against a node that responds, a sentence each.
    pub(crate) fn faults_of(&self, node: &NodeStatus, warnings: &[Finding]) -> Vec<String> {
        let is_about_node = |warning: &&Finding| {
            let Finding::SyncsSlow { host, .. } = warning else { return false };
            self.map.node(node.id).is_some_and(|node| host_name(&self.map, &node.address) == *host)
        };
        let problems = nodes::problems(&self.map, node);
        problems.iter().chain(warnings.iter().filter(is_about_node)).map(Finding::text).collect()
    }

    /// The metadata nodes that respond and have no fault.
    #[doc(hidden)]
    pub fn working_nodes(&self, warnings: &[Finding]) -> Vec<&NodeStatus> {
        self.nodes.iter().filter(|node| self.faults_of(node, warnings).is_empty()).collect()
    }

    /// The metadata nodes at an address, with or without its port.
    fn nodes_at<'a>(&'a self, address: &'a str) -> impl Iterator<Item = &'a Node> {
        self.map
            .nodes
            .iter()
            .filter(move |node| node.address == address || strip_port(&node.address) == address)
    }

    /// Resolves a name for [`Self::may_stop`]: a daemon's address, or the full name of a site, rack or host.
    ///
    /// # Errors
    /// No daemon or volume has that address or location, or the name is ambiguous.
    pub fn host_named(&self, name: &str) -> Result<String, model::Error> {
        let has_volumes = self
            .volumes()
            .any(|volume| volume.address == name || strip_port(&volume.address) == name);
        match has_volumes || self.nodes_at(name).next().is_some() {
            true => Ok(name.to_owned()),
            false => crate::domain(&self.map, name),
        }
    }

    /// The address, without a port, of the machine with this name that has metadata nodes and no volumes. `hosts` has the
    /// name that each node reports, by its address.
    ///
    /// # Errors
    /// `unknown`, with the addresses of such machines, unless exactly one has that name.
    #[doc(hidden)]
    pub fn metadata_machine_named(
        &self,
        name: &str,
        hosts: &BTreeMap<String, String>,
        mut unknown: model::Error,
    ) -> Result<String, model::Error> {
        let has_no_volumes = |address: &&String| {
            self.volumes().all(|volume| strip_port(&volume.address) != strip_port(address))
        };
        let addresses = self.map.nodes.iter().map(|node| &node.address).filter(has_no_volumes);
        let has_name = |address: &&String| hosts.get(*address).is_some_and(|host| host == name);
        let named = addresses.clone().filter(has_name).map(|address| strip_port(address));
        if let [machine] = Vec::from_iter(BTreeSet::from_iter(named))[..] {
            return Ok(machine.to_owned());
        }
        if addresses.count() > 0 {
            unknown.message += ". For a machine without volumes, give the address of its metadata \
                                node, which `cairn member list` shows";
        }
        Err(unknown)
    }

    /// The remote volumes outside a site, rack or host that stop with its servers.
    pub fn remote_volumes_served_by<'a>(
        &'a self,
        domain: &'a str,
    ) -> impl Iterator<Item = &'a Volume> {
        self.volumes().filter(move |remote| {
            remote.is_remote()
                && !is_in(remote, domain)
                && volumes_in(&self.map, domain).any(|disk| disk.address == remote.address)
        })
    }

    /// Like [`Self::health`], but the entry of `domain` also counts the remote volumes that the domain serves. Their
    /// chunks survive its loss, but cannot be read until another server takes over.
    pub fn health_for_reads_without(&self, domain: &str) -> Health {
        let mut health = self.health();
        let Some(entry) = health.domains.iter_mut().find(|entry| entry.name == domain) else {
            return health;
        };
        for (losses, row) in entry.survives.iter_mut().zip(&health.policies) {
            let has_chunks = |volume: &&Volume| {
                let censuses = self.partitions.values().flat_map(|report| &report.census);
                censuses.flat_map(|census| &census.policies).any(|count| {
                    count.policy == row.policy && count.without.contains_key(volume.location.host())
                })
            };
            let served = self.remote_volumes_served_by(domain).filter(has_chunks).count();
            // Each volume costs a metachunk at most one chunk. This lower bound proves no loss.
            *losses -= served as i32;
            if served > 0 && *losses < 0 {
                health.exact = false;
            }
        }
        health
    }

    /// Whether a host may stop: a site, rack or host by its full name, or a metadata node's address.
    /// The survey must have the status of the nodes. Of the network, it knows only which heartbeats arrive; see
    /// [`Self::may_stop_with`].
    pub fn may_stop(&self, host: &str) -> StopVerdict {
        self.may_stop_with(host, &[])
    }

    /// Like [`Self::may_stop`], but also with the broken links among `warnings`.
    pub fn may_stop_with(&self, host: &str, warnings: &[Finding]) -> StopVerdict {
        self.may_stop_with_sets(host, warnings, &SetsReport::default())
    }

    /// Like [`Self::may_stop_with`], but also with the replica sets. Without them, a silent node that holds no
    /// partition counts against every set.
    pub fn may_stop_with_sets(
        &self,
        host: &str,
        warnings: &[Finding],
        sets: &SetsReport,
    ) -> StopVerdict {
        let is_on_host = |address: &str| address == host || strip_port(address) == host;
        let at_address = self.volumes().filter(|volume| is_on_host(&volume.address));
        let at_address = at_address.chain(self.remote_volumes_served_by(host));
        let domains: BTreeSet<_> =
            at_address.map(|volume| volume.location.host()).chain([host]).collect();
        let stopping = || domains.iter().flat_map(|domain| volumes_in(&self.map, domain));
        let mut objections = Vec::new();
        let servers = stopping().map(|volume| &*volume.address).collect();
        if let partitions @ 1.. = self.partitions_without_majority(host, servers, sets, warnings) {
            objections.push(Objection::Majority { partitions });
        }
        // A census covers the loss of one domain, not of several. For several, assume that each volume costs one
        // chunk.
        let occupied =
            domains.iter().filter(|domain| volumes_in(&self.map, domain).next().is_some());
        let health = self.health();
        let stays_readable = match occupied.collect::<Vec<_>>()[..] {
            [] => true,
            [domain] => health.tolerates_without(domain, 0),
            _ => {
                health.tolerates(0)
                    && health.policies.iter().all(|row| row.now.losses >= stopping().count() as i32)
            }
        };
        if !stays_readable || !self.broken_links_without(host, warnings).is_empty() {
            objections.push(Objection::Unreadable);
        }

        let configured =
            leaders(&self.nodes).into_values().flat_map(|(_, replica)| &replica.policies);
        let counted = health.policies.iter().map(|row| &row.policy);
        let (goals, names) =
            (self.goals(), configured.chain(counted).chain([&self.map.default_policy]));
        let in_use: BTreeSet<_> = names.map(|name| goals.resolve(name)).collect();
        for policy in in_use.into_iter().filter_map(|name| self.map.policy(name).ok()) {
            let writable = || {
                self.pool(self.map.classes.get(&policy.name)).filter(|volume| volume.takes_chunks())
            };
            let left =
                writable().filter(|volume| stopping().all(|other| other.id != volume.id)).count();
            let (writable_now, needed) = (writable().count(), policy.method.quorum());
            if left < needed && left < writable_now {
                objections.push(Objection::Quorum { policy: policy.name.clone(), needed, left });
            }
        }
        StopVerdict { host: host.to_owned(), objections }
    }

    /// The broken links, very slow hosts, unresponsive disks and stalled gateways that would remain if a host stopped. If
    /// no daemon has reported one, a missing heartbeat counts.
    pub fn broken_links_without(&self, host: &str, warnings: &[Finding]) -> Vec<Finding> {
        let stays = |name: &String| {
            let is_in_domain =
                volumes_in(&self.map, host).any(|volume| volume.location.host() == name);
            let is_at_address =
                name == host || strip_port(name) == host || *name == host_name(&self.map, host);
            !is_in_domain && !is_at_address
        };
        let remaining = |warning: &Finding| {
            if let Finding::HostSlow { host, millis } = warning {
                return (stays(host) && *millis >= MAX_PROBE_MILLIS).then(|| warning.clone());
            }
            if let Finding::DiskUnresponsive { host, .. } = warning {
                return stays(host).then(|| warning.clone());
            }
            if let Finding::GatewayStalled { gateway } = warning {
                return stays(&host_name(&self.map, gateway)).then(|| warning.clone());
            }
            let mut warning = warning.clone();
            let Finding::LinkBroken { host, others, .. } = &mut warning else { return None };
            others.retain(stays);
            (stays(host) && !others.is_empty()).then_some(warning)
        };
        let reported: Vec<_> = warnings.iter().filter_map(remaining).collect();
        if !reported.is_empty() {
            return reported;
        }
        let unheard_by = |status: &NodeStatus| {
            let volumes = status.unheard.iter().filter_map(|id| self.map.volume(*id));
            let is_heard_elsewhere =
                |id| self.nodes.iter().any(|other| !other.unheard.contains(&id));
            let running = volumes
                .filter(|volume| volume.liveness == Liveness::Up && is_heard_elsewhere(volume.id));
            let others: BTreeSet<_> =
                running.map(|volume| host_name(&self.map, &volume.address)).collect();
            let host = host_name(&self.map, &self.map.node(status.id)?.address);
            remaining(&Finding::LinkBroken {
                host,
                others: Vec::from_iter(others),
                large_packets_only: false,
            })
        };
        Vec::from_iter(self.nodes.iter().find_map(unheard_by))
    }

    /// Whether every partition keeps a majority without a site, rack or host, by its full name, and despite the
    /// faults of nodes among `warnings`.
    pub fn keeps_majority_despite(&self, domain: &str, warnings: &[Finding]) -> bool {
        self.partitions_without_majority(
            domain,
            volumes_in(&self.map, domain).map(|volume| &*volume.address).collect(),
            &SetsReport::default(),
            warnings,
        ) == 0
    }

    /// Whether every partition keeps a majority without any one host, including hosts that have no volumes.
    pub(crate) fn keeps_majority_without_any_host(&self, warnings: &[Finding]) -> bool {
        let keeps_majority = |node: &Node| {
            let host = strip_port(&node.address);
            self.partitions_without_majority(
                host,
                BTreeSet::new(),
                &SetsReport::default(),
                warnings,
            ) == 0
        };
        self.hosts().into_iter().all(|host| self.keeps_majority_despite(host, warnings))
            && self.map.nodes.iter().all(keeps_majority)
    }

    /// The number of partitions that would lack a majority without `host`. `servers` are the addresses of the host's
    /// chunk servers.
    fn partitions_without_majority(
        &self,
        host: &str,
        servers: BTreeSet<&str>,
        sets: &SetsReport,
        warnings: &[Finding],
    ) -> usize {
        // An address that several hosts share, such as a proxy's, does not identify a host.
        let is_host_address = |machine_name: &str| {
            let mut volumes_at_address = self
                .volumes()
                .filter(|volume| strip_port(&volume.address) == machine_name)
                .peekable();
            volumes_at_address.peek().is_some()
                && volumes_at_address.all(|volume| servers.contains(&*volume.address))
        };
        let is_on_host = |node: &&Node| {
            servers.contains(&*node.address) || is_host_address(strip_port(&node.address))
        };
        let nodes_on_host = self.map.nodes.iter().filter(is_on_host).chain(self.nodes_at(host));
        let certain: BTreeSet<NodeId> = nodes_on_host.map(|node| node.id).collect();

        // A node at such an address could run on any of those hosts.
        let disks = self.volumes().filter(|volume| servers.contains(&*volume.address));
        let hosts: BTreeSet<_> = disks.map(|volume| volume.location.host()).collect();
        let names: BTreeSet<_> = servers.iter().copied().map(strip_port).collect();
        let may_be_on_host = |node: &&Node| {
            names.contains(strip_port(&node.address))
                && !hosts_depended_on(&self.map, &node.address).is_disjoint(&hosts)
        };
        let mut possible = certain.clone();
        possible.extend(self.map.nodes.iter().filter(may_be_on_host).map(|node| node.id));
        let count = self.partitions_that_need(&certain, sets, warnings);
        if possible == certain {
            count
        } else {
            count.max(self.partitions_that_need(&possible, sets, warnings))
        }
    }

    /// The number of partitions that would lack a majority without the `stopping` nodes.
    fn partitions_that_need(
        &self,
        stopping: &BTreeSet<NodeId>,
        sets: &SetsReport,
        warnings: &[Finding],
    ) -> usize {
        // If no node's address matches, the host may still run a node under another name, so assume that one voter
        // of each set stops.
        let is_learner =
            |node: &&NodeStatus| node.replicas.iter().all(|replica| replica.state == "learner");
        let voters = self.map.nodes.len()
            - self.nodes.iter().filter(is_learner).count().min(self.map.nodes.len());
        let is_majority = |caught_up: usize, voters: usize| {
            let unidentified_voters = usize::from(stopping.is_empty() && voters > 2);
            2 * caught_up.saturating_sub(unidentified_voters) > voters
        };

        let leaders = leaders(&self.nodes);
        let quorums = Quorums::new(self, sets);
        let changing = changing_partitions(sets, stopping);
        let working = self.working_nodes(warnings);
        let lacks_majority = |id: &PartitionId| {
            let Some((_, leader)) = leaders.get(id) else { return true };
            let staying = working.iter().filter(|node| !stopping.contains(&node.id));
            let caught_up = staying.filter(|node| {
                node.replicas.iter().any(|replica| {
                    replica.partition == *id
                        && matches!(&*replica.state, "leader" | "follower")
                        && replica.term == leader.term
                        && replica.applied + MAX_LAG >= leader.applied
                })
            });
            let caught_up: BTreeSet<_> = caught_up.map(|node| node.id).collect();
            let Some(quorums) = &quorums else { return !is_majority(caught_up.len(), voters) };
            let has_majority = |voters: &BTreeSet<NodeId>| {
                is_majority(voters.intersection(&caught_up).count(), voters.len())
            };
            changing.contains(id) || !quorums.voter_sets(*id).iter().all(has_majority)
        };
        let partitions = self.map.partitions.iter().map(|partition| partition.id);
        partitions.chain([PartitionId::DIRECTORY]).filter(lacks_majority).count()
    }
}
