//! Checks the members of a replica set, in a cluster with several sets: a set needs enough voters for the redundancy
//! goals, and no host may have a majority of them.
//!
//! A node's host is inferred from the volumes at its address. The host is *known* if only one host is possible.

use diagnosis::{nodes_left, possible_hosts};
use model::{
    ClusterMap, Error, ErrorKind, Goals, MAX_VOTERS, Member, Members, NodeId, SetId, Subject,
};
use std::collections::{BTreeMap, BTreeSet};

/// The size of a new set, and the least size of any set.
pub(crate) const MIN_VOTERS: usize = 3;

/// Checks the members of a set after a join.
pub(crate) fn check_join(map: &ClusterMap, set: SetId, members: &Members) -> Result<(), Error> {
    let staying = addresses(members, |member| !member.leaving);
    // The number of voters to check against: a set with more than `MIN_VOTERS` nodes may grow to `MAX_VOTERS`.
    let size = if staying.len() > MIN_VOTERS { MAX_VOTERS } else { MIN_VOTERS };
    // A node's host may be unknown until its volumes register, after the join. `check_new_voters` checks it then.
    check_hosts(map, set, members, &with_known_host(map, &staying), size)
}

/// Checks the voters that are to follow those of `members`.
pub(super) fn check_new_voters(
    map: &ClusterMap,
    set: SetId,
    members: &Members,
    voters: &BTreeSet<NodeId>,
) -> Result<(), Error> {
    let addresses = addresses(members, |member| voters.contains(&member.id));
    check_hosts(map, set, members, &addresses, voters.len())
}

/// Checks the members of a set after some were marked as leaving: enough voters must remain, and the voters that
/// replace the leaving ones must not give one host a majority. `members.size` is the number of voters that the set is
/// to have.
pub(crate) fn check_departure(
    map: &ClusterMap,
    goals: &Goals,
    set: SetId,
    members: &Members,
) -> Result<(), Error> {
    let size = members.size as usize;
    if size < MIN_VOTERS {
        let remedy = if set == SetId::FIRST {
            "first drain and remove the other sets, which `cairn member list` shows".to_owned()
        } else {
            format!(
                "to remove the whole set, run `cairn member drain --set {set}` and `cairn member remove --set {set}`"
            )
        };
        return Err(conflict(format!("set {set} needs at least {MIN_VOTERS} voters: {remedy}")));
    }
    if size < members.voters.len() {
        check_size(goals, set, size)?;
    }
    let loses_voter =
        members.nodes.iter().any(|member| member.leaving && members.voters.contains(&member.id));
    match members.next_voter_set(&members.nodes.iter().map(|member| member.id).collect()) {
        Some(voters) if loses_voter => check_new_voters(map, set, members, &voters),
        _ => Ok(()),
    }
}

/// Checks that a set may get further partitions. Its voters can have moved to other hosts since the set formed.
pub(super) fn check_target(
    map: &ClusterMap,
    goals: &Goals,
    set: SetId,
    voters: &[&Member],
) -> Result<(), Error> {
    check_size(goals, set, voters.len())?;
    // Every partition depends on set 0 anyway.
    if set == SetId::FIRST {
        return Ok(());
    }
    let addresses = voters.iter().map(|voter| voter.address.as_str()).collect();
    if let Some(host) = host_with_majority(map, &addresses, voters.len()) {
        return Err(conflict(format!(
            "set {set} takes no partitions, because the loss of host {host} could cost its majority: \
             run the set's nodes on different hosts, each under its own host's name"
        )));
    }
    let hosts: Vec<_> = addresses.iter().map(|address| possible_hosts(map, address)).collect();
    let host_failures =
        goals.goals.iter().map(|goal| goal.failures.hosts).max().unwrap_or_default();
    if host_failures > 0 && 2 * nodes_left(&Vec::from_iter(&hosts), host_failures) <= voters.len() {
        return Err(conflict(format!(
            "set {set} takes no partitions, because its majority may not survive the host failures of the \
             redundancy goal: run the set's nodes on {} different hosts, or lower the goal",
            voters.len()
        )));
    }
    Ok(())
}

/// Checks that a set with this many voters meets every redundancy goal.
fn check_size(goals: &Goals, set: SetId, voters: usize) -> Result<(), Error> {
    match goals.goals.iter().find(|goal| goal.failures.voters() > voters) {
        Some(goal) => Err(conflict(format!(
            "the redundancy goal of {} needs {} voters in set {set}, not {voters}: lower the goal, \
             or add nodes with `cairn token --role meta --set {set}`",
            goal.policy,
            goal.failures.voters()
        ))),
        None => Ok(()),
    }
}

/// The addresses of the selected members. A node and its successor at the same address count once.
fn addresses(members: &Members, is_selected: impl Fn(&Member) -> bool) -> BTreeSet<&str> {
    let selected = members.nodes.iter().filter(|member| is_selected(member));
    selected.map(|member| member.address.as_str()).collect()
}

/// Rejects `planned` addresses that could give one host a majority of `size` voters. A set that already depends on one
/// host passes, because its failed nodes must remain replaceable.
fn check_hosts(
    map: &ClusterMap,
    set: SetId,
    members: &Members,
    planned: &BTreeSet<&str>,
    size: usize,
) -> Result<(), Error> {
    let mut current = addresses(members, |member| members.voters.contains(&member.id));
    // Ignore a departing voter whose host is unknown, such as a dead server without its volumes. That voter must not
    // make the set seem to depend on one host already.
    current.retain(|address| planned.contains(address) || has_known_host(map, address));
    let voter_count = members.voters.len();
    let depends_on_one_host =
        host_with_majority(map, &with_known_host(map, &current), voter_count).is_some();
    if depends_on_one_host {
        return Ok(());
    }
    // If unknown hosts already leave room for a majority on one host, reject only a majority that is certain.
    let may_depend_on_one_host = host_with_majority(map, &current, voter_count).is_some();
    let planned = if may_depend_on_one_host { &with_known_host(map, planned) } else { planned };
    let Some(host) = host_with_majority(map, planned, size) else {
        return Ok(());
    };
    let on_host = planned.iter().filter(|address| possible_hosts(map, address).contains(&*host));
    let on_host: Vec<_> = on_host.copied().collect();
    let nodes = on_host.join(", ");
    if on_host.iter().any(|address| possible_hosts(map, address).len() > 1) {
        return Err(Error::invalid(format!(
            "{nodes} could be on one host, which would have a majority of set {set}: several hosts \
             share their name. Give each node its own host's name in the setting `advertise`"
        )));
    }
    Err(Error::invalid(format!(
        "host {host} would have a majority of the {size} voters of set {set} ({nodes}), so the set \
         would not survive the loss of one host: run the set's nodes on {size} different hosts; \
         `cairn member remove ADDRESS` removes a node that has joined"
    )))
}

fn has_known_host(map: &ClusterMap, address: &str) -> bool {
    possible_hosts(map, address).len() == 1
}

fn with_known_host<'a>(map: &ClusterMap, addresses: &BTreeSet<&'a str>) -> BTreeSet<&'a str> {
    addresses.iter().copied().filter(|address| has_known_host(map, address)).collect()
}

/// A host that could run more than half of `size` voters. An address counts for each of its possible hosts.
fn host_with_majority(map: &ClusterMap, addresses: &BTreeSet<&str>, size: usize) -> Option<String> {
    let mut counts = BTreeMap::<&str, usize>::new();
    for address in addresses {
        for host in possible_hosts(map, address) {
            *counts.entry(host).or_default() += 1;
        }
    }
    counts.into_iter().find(|(_, count)| 2 * count > size).map(|(host, _)| host.to_owned())
}

pub(super) fn conflict(message: String) -> Error {
    Error::new(ErrorKind::Conflict, Subject::Node, message)
}
