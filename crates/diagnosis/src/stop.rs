//! Whether a host may be switched off now.

use crate::{NodeStatus, Survey, leaders, survey::volumes_in};
use model::{Node, NodeId, PartitionId, PolicyName};
use serde::Serialize;
use std::collections::BTreeSet;

/// A replica has caught up if it lacks no more entries than this. Nodes are asked at different moments.
const LAG: u64 = 1000;

/// The answer for one host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct StopVerdict {
    /// The host.
    pub host: String,
    /// The reasons against its stop; none if it may stop.
    pub objections: Vec<Objection>,
}

/// A reason against the stop of a host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum Objection {
    /// Partitions would lack a majority of replicas that have caught up.
    Majority {
        /// How many.
        partitions: usize,
    },
    /// No count proves that every object would stay readable.
    Unreadable,
    /// Too few volumes would take chunks for a policy that can be written now.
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
    /// The metadata nodes at an address, with or without its port.
    fn nodes_at<'a>(&'a self, address: &'a str) -> impl Iterator<Item = &'a Node> {
        self.map
            .nodes
            .iter()
            .filter(move |it| it.address == address || machine(&it.address) == address)
    }

    /// The name by which [`Self::may_stop`] knows a host: its address, or the full name of its location.
    ///
    /// # Errors
    /// No daemon is there.
    pub fn host_named(&self, name: &str) -> Result<String, model::Error> {
        let has_volumes =
            self.volumes().any(|it| it.address == name || machine(&it.address) == name);
        match has_volumes || self.nodes_at(name).next().is_some() {
            true => Ok(name.to_owned()),
            false => crate::domain(&self.map, name),
        }
    }

    /// Whether a host may stop: a site, rack or host by its full name, or a metadata node's address.
    /// The survey must have the status of the nodes.
    pub fn may_stop(&self, host: &str) -> StopVerdict {
        // A server's buckets go with it, wherever their locations say they are.
        let is_there = |address: &str| address == host || machine(address) == host;
        let serves_bucket = |it: &model::Volume| {
            it.is_remote() && volumes_in(&self.map, host).any(|disk| disk.address == it.address)
        };
        let at_address = self.volumes().filter(|it| is_there(&it.address) || serves_bucket(it));
        let domains: BTreeSet<_> = at_address.map(|it| it.location.host()).chain([host]).collect();
        let stopping = || domains.iter().flat_map(|domain| volumes_in(&self.map, domain));
        let mut objections = Vec::new();
        if let partitions @ 1.. =
            self.without_majority(host, stopping().map(|it| &*it.address).collect())
        {
            objections.push(Objection::Majority { partitions });
        }
        // The count knows the loss of one domain, and not that of several.
        let occupied = domains.iter().filter(|it| volumes_in(&self.map, it).next().is_some());
        let health = self.health();
        let stays_readable = match occupied.collect::<Vec<_>>()[..] {
            [] => true,
            [domain] => health.tolerates_without(domain, 0),
            _ => {
                health.tolerates(0)
                    && health.policies.iter().all(|it| it.now.losses >= stopping().count() as i32)
            }
        };
        objections.extend((!stays_readable).then_some(Objection::Unreadable));

        let named = leaders(&self.nodes).into_values().flat_map(|(_, replica)| &replica.policies);
        let counted = health.policies.iter().map(|row| &row.policy);
        let in_use: BTreeSet<_> = named.chain(counted).chain([&self.map.default_policy]).collect();
        for policy in in_use.into_iter().filter_map(|name| self.map.policy(name).ok()) {
            let takers =
                || self.pool(self.map.classes.get(&policy.name)).filter(|it| it.takes_chunks());
            let left = takers().filter(|it| stopping().all(|other| other.id != it.id)).count();
            let (take, needed) = (takers().count(), policy.method.quorum());
            if left < needed && left < take {
                objections.push(Objection::Quorum { policy: policy.name.clone(), needed, left });
            }
        }
        StopVerdict { host: host.to_owned(), objections }
    }

    /// Whether every partition keeps a majority without a site, rack or host, by its full name.
    pub fn keeps_majority_without(&self, domain: &str) -> bool {
        self.without_majority(
            domain,
            volumes_in(&self.map, domain).map(|it| &*it.address).collect(),
        ) == 0
    }

    /// The partitions that would lack a majority. `servers` are the addresses of the host's chunk servers.
    fn without_majority(&self, host: &str, servers: BTreeSet<&str>) -> usize {
        // An address that several hosts share, such as that of a proxy, tells nothing.
        let is_own = |machine_name: &str| {
            let mut there =
                self.volumes().filter(|it| machine(&it.address) == machine_name).peekable();
            there.peek().is_some() && there.all(|it| servers.contains(&*it.address))
        };
        let is_there = |it: &&Node| servers.contains(&*it.address) || is_own(machine(&it.address));
        let there = self.map.nodes.iter().filter(is_there).chain(self.nodes_at(host));
        let stopping: BTreeSet<NodeId> = there.map(|node| node.id).collect();
        // Where addresses show none, the host may still have a node under another name.
        let is_learner = |node: &&NodeStatus| node.replicas.iter().all(|it| it.state == "learner");
        let voters = self.map.nodes.len()
            - self.nodes.iter().filter(is_learner).count().min(self.map.nodes.len());
        let hidden = usize::from(stopping.is_empty() && voters > 2);

        let leaders = leaders(&self.nodes);
        let lacks_majority = |id: &PartitionId| {
            let Some((_, leader)) = leaders.get(id) else { return true };
            let staying =
                self.nodes.iter().filter(|it| !stopping.contains(&it.id) && it.trouble.is_none());
            let replicas = staying.flat_map(|node| &node.replicas).filter(|it| it.partition == *id);
            let caught_up = replicas.filter(|it| {
                it.state != "learner"
                    && it.term == leader.term
                    && it.applied + LAG >= leader.applied
            });
            2 * caught_up.count().saturating_sub(hidden) <= voters
        };
        let partitions = self.map.partitions.iter().map(|partition| partition.id);
        partitions.chain([PartitionId::DIRECTORY]).filter(lacks_majority).count()
    }
}

/// An address without its port.
fn machine(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(machine, _)| machine)
}
