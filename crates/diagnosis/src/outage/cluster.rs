//! A cluster whose directory has no leader. Nobody can log in then, so only the nodes' readiness checks tell why.

use super::{RestoreAdvice, ServerPaths, servers::Servers, short_list};
use crate::status::released::{EMPTY_NODE, is_for_lack_of_majority, warns_of_no_volumes};
use model::MAX_VOTERS;
use std::collections::BTreeMap;

/// The result of the readiness check at a metadata node's address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Readiness {
    /// The connection was refused.
    Refused,
    /// No daemon responded in time.
    Silent,
    /// The daemon cannot serve, for this reason.
    NotReady(String),
    /// The daemon serves, and reports these warnings.
    Ready(String),
}

impl Readiness {
    /// Whether a node runs without metadata.
    pub fn is_empty_node(&self) -> bool {
        matches!(self, Self::NotReady(reason) if reason == EMPTY_NODE)
    }

    /// Whether a node has metadata, and only waits for the other nodes.
    pub fn is_waiting_survivor(&self) -> bool {
        matches!(self, Self::NotReady(reason) if is_for_lack_of_majority(reason))
    }
}

/// What is known for printing whole commands.
#[derive(Debug, Clone, Default)]
pub struct ReportedPaths {
    /// By the address that was checked.
    pub servers: BTreeMap<String, ServerPaths>,
    /// The options by which the user's commands reach the cluster, each after a space.
    pub options: String,
}

/// The addresses of the nodes, by the result of their checks.
#[derive(Default)]
struct NodeGroups {
    refusing: Vec<String>,
    silent: Vec<String>,
    empty: Vec<String>,
    survivors: Vec<String>,
    /// The reasons of those survivors that do not just wait for others.
    faults: Vec<String>,
}

impl NodeGroups {
    fn of(nodes: &[(String, Readiness)]) -> Self {
        let mut groups = Self::default();
        for (address, readiness) in nodes {
            let group = match readiness {
                Readiness::Ready(_) => &mut groups.survivors,
                Readiness::Refused => &mut groups.refusing,
                Readiness::Silent => &mut groups.silent,
                Readiness::NotReady(reason) if reason == EMPTY_NODE => &mut groups.empty,
                Readiness::NotReady(reason) => {
                    if !is_for_lack_of_majority(reason) {
                        groups.faults.push(format!("{address} reports: {reason}"));
                    }
                    &mut groups.survivors
                }
            };
            group.push(address.clone());
        }
        groups
    }

    fn facts(&self) -> String {
        let groups = [
            ("nothing listens at", &self.refusing),
            ("there is no response from", &self.silent),
            ("the metadata is empty on", &self.empty),
            ("the metadata is present on", &self.survivors),
        ];
        let groups = groups.into_iter().filter(|(_, addresses)| !addresses.is_empty());
        let facts = groups.map(|(fact, addresses)| format!("{fact} {}", short_list(addresses)));
        Vec::from_iter(facts.chain(self.faults.first().cloned())).join("; ")
    }

    fn advice(&self) -> RestoreAdvice {
        let missing = [&self.refusing[..], &self.silent[..]].concat();
        RestoreAdvice { missing, survivors: self.survivors.clone(), command: None }
    }

    fn when_none_runs(&self) -> String {
        let first_step = match self.silent.is_empty() {
            true => "Start the store, or wait for it with --timeout TIME",
            false => "Check the network, and whether the daemons run or hang",
        };
        let advice = self.advice();
        // A single server finds its copies of the metadata by itself.
        let last_step = match advice.missing.len() {
            1 => "If it does not start, its log says what to do".to_owned(),
            _ => "After a failure, start every server, also those that have lost their metadata, \
                  and repeat this command, which then prints the next step. Erase no directory"
                .to_owned(),
        };
        format!("no metadata node responded: {}. {first_step}. {last_step}", self.facts())
    }

    /// The steps with a whole command. `None` unless every node that runs is a server, and only waits.
    fn steps_for_servers(&self, reported: &ReportedPaths) -> Option<String> {
        let paths_of = |addresses: &[String]| -> Option<Vec<&ServerPaths>> {
            addresses.iter().map(|address| reported.servers.get(address)).collect()
        };
        let servers = Servers {
            survivors: paths_of(&self.survivors)?,
            empty: paths_of(&self.empty)?,
            absent: self.advice().missing,
        };
        servers.steps(&format!("cairn recovery show --wait 1h{}", reported.options))
    }

    /// The steps if starting the missing nodes may not be enough, because others run with empty directories.
    fn steps(&self) -> String {
        let advice = self.advice();
        if self.empty.is_empty() {
            return advice.text();
        }
        let rest = if advice.missing.is_empty() { advice.restore_step() } else { advice.text() };
        format!(
            "if an empty node's old data directory still exists, as on a disk that is not mounted, \
             restart the node with it. If not, {rest}"
        )
    }
}

/// The state of a cluster that gives no answers, and the next step. `None` if the directory seems to have a leader.
/// `nodes` are the addresses in the user's credentials, which may lack some nodes. `has_no_map` says that the user did not
/// even get the cluster map.
pub fn of_cluster(
    nodes: &[(String, Readiness)],
    has_no_map: bool,
    reported: &ReportedPaths,
) -> Option<String> {
    let groups = NodeGroups::of(nodes);
    let survivors = groups.survivors.len();
    // Most nodes can run while set 0 lacks two of its three. Those of other sets may then still count as ready.
    let may_lack_first_set = nodes.len() > MAX_VOTERS && survivors + 2 <= nodes.len();
    let is_any_ready = nodes.iter().any(|(_, readiness)| matches!(readiness, Readiness::Ready(_)));
    if nodes.is_empty() || is_any_ready && !(may_lack_first_set && has_no_map) {
        return None;
    }
    if survivors == 0 && groups.empty.is_empty() {
        return Some(groups.when_none_runs());
    }
    let facts = groups.facts();
    let survivors_wait = groups.faults.len() < survivors;
    let state = if survivors == 0 {
        "no running metadata node has the cluster's metadata"
    } else if survivors_wait && 2 * survivors <= nodes.len() {
        "the metadata nodes have no majority"
    } else if survivors_wait && may_lack_first_set {
        "replica set 0 seems to have no majority"
    } else if survivors_wait && nodes.len() == 1 {
        "the only metadata node in the credentials file has no leader, and may lack a majority"
    } else {
        return Some(format!(
            "the metadata nodes run, but do not serve: {facts}. Next: see their logs, and check \
             that they reach each other"
        ));
    };
    // Credentials with one address lack the other members, and the checks do not tell the replica sets.
    let knows_members = (2..=MAX_VOTERS).contains(&nodes.len());
    Some(match groups.steps_for_servers(reported).filter(|_| knows_members) {
        Some(steps) => format!("{state}: {facts}.\n{steps}"),
        None => format!("{state}: {facts}. Next: {}", groups.steps()),
    })
}

/// The same for a cluster that rejects the user's key. Metadata nodes that all start with empty directories create a new
/// cluster, which knows no user and accepts no old volume. `None` if the cluster has volumes.
pub fn of_new_cluster(nodes: &[(String, Readiness)]) -> Option<String> {
    let has_no_volumes = |(_, readiness): &(String, Readiness)| matches!(readiness, Readiness::Ready(body) if warns_of_no_volumes(body));
    nodes.iter().any(has_no_volumes).then(|| {
        format!(
            "the cluster has no volumes. If its metadata nodes have lost their directories, they \
             have created a new cluster: stop them, and move their new directories away. Then {}",
            RestoreAdvice::default().restore_step()
        )
    })
}
