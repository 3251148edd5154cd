//! The desired membership of the metadata nodes, and the rules for changing it.

use crate::{Error, ErrorKind, MembersReport, NodeId, SetId, Subject};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Maximum number of voters after a membership change.
pub const MAX_VOTERS: usize = 5;

/// Maximum number of nodes that wait to become voters.
const MAX_WAITING: usize = 4;

/// A metadata node, as the directory partition records it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// Its id.
    pub id: NodeId,
    /// The listen address. A replacement node may have the same address.
    pub address: String,
    /// Whether the node is to be removed as soon as the others no longer need it.
    pub leaving: bool,
}

/// The desired membership. Each Raft group's leader reconfigures its group until it matches.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Members {
    /// Voters and learners, by id.
    pub nodes: Vec<Member>,
    /// The target voter set of every group.
    pub voters: BTreeSet<NodeId>,
    /// The minimum size of the target voter set. A leaving voter therefore waits for its replacement.
    pub size: u32,
}

impl Members {
    /// Looks up a node by id.
    pub fn node(&self, id: NodeId) -> Option<&Member> {
        self.nodes.iter().find(|node| node.id == id)
    }

    /// Looks up a node by id or address. If two nodes share the address, returns the voter.
    pub fn find_by_name(&self, name: &str) -> Result<&Member, Error> {
        let matching =
            self.nodes.iter().filter(|node| node.address == name || node.id.to_string() == name);
        matching.max_by_key(|node| self.voters.contains(&node.id)).ok_or_else(|| {
            let name: String = name.chars().take(80).collect();
            let message = format!("metadata node {name:?} does not exist; see `cairn member list`");
            Error::not_found(Subject::Node, message)
        })
    }

    /// The learners that are waiting to become voters.
    pub fn waiting(&self) -> impl Iterator<Item = &Member> {
        self.nodes.iter().filter(|node| !node.leaving && !self.voters.contains(&node.id))
    }

    fn remaining_voters(&self) -> BTreeSet<NodeId> {
        let stays = |id: &NodeId| self.node(*id).is_some_and(|node| !node.leaving);
        self.voters.iter().copied().filter(stays).collect()
    }

    /// Adds a learner. An earlier learner at the same address has lost its data, and is marked as leaving.
    pub fn join(&mut self, id: NodeId, address: &str) -> Result<(), Error> {
        if self.node(id).is_some() {
            return Ok(());
        }
        let superseded: Vec<_> =
            self.waiting().filter(|node| node.address == address).map(|node| node.id).collect();
        self.mark_leaving(&superseded);
        // All nodes of a new replica set may join before any of them votes.
        let max_waiting = if self.voters.is_empty() { MAX_VOTERS } else { MAX_WAITING };
        if self.waiting().count() >= max_waiting {
            return Err(conflict(format!(
                "{max_waiting} nodes are already waiting to become voters; remove one with \
                 `cairn member remove HOST:PORT`"
            )));
        }
        self.nodes.push(Member { id, address: address.to_owned(), leaving: false });
        self.nodes.sort_by_key(|node| node.id);
        Ok(())
    }

    /// Replaces a voter of `set` with a waiting node.
    pub fn replace(&mut self, name: &str, set: SetId) -> Result<(), Error> {
        let id = self.find_by_name(name)?.id;
        if !self.voters.contains(&id) {
            return Err(conflict(format!(
                "{name} is not a voter, so it needs no replacement; remove it with `cairn \
                 member remove {name}`"
            )));
        }
        self.mark_leaving(&[id]);
        if self.remaining_voters().len() + self.waiting().count() < self.size as usize {
            let set = if set == SetId::FIRST { String::new() } else { format!(" --set {set}") };
            return Err(conflict(format!(
                "no node is waiting to replace {name}; first add one with `cairn token \
                 --role meta{set}` and `cairn join TOKEN --listen HOST:PORT`"
            )));
        }
        Ok(())
    }

    /// Removes nodes without replacing them. `responding` are the nodes that currently respond.
    pub fn remove(&mut self, names: &[String], responding: &BTreeSet<NodeId>) -> Result<(), Error> {
        let ids = names.iter().map(|name| Ok(self.find_by_name(name)?.id));
        let (ids, before) = (ids.collect::<Result<Vec<_>, Error>>()?, self.remaining_voters());
        self.mark_leaving(&ids);
        let remaining = self.remaining_voters();
        if remaining == before {
            return Ok(());
        }
        if before.len() - remaining.len() > 2 || remaining.is_empty() {
            return Err(conflict(format!(
                "cannot remove {} of {} voters in one step: remove at most two at a time, \
                 and keep one. If a majority is lost, `cairn cluster status` says what to do",
                before.len() - remaining.len(),
                before.len()
            )));
        }
        if remaining.len().is_multiple_of(2) {
            return Err(conflict(format!(
                "{} voters would tolerate no more failures than {}: remove two at a time, or \
                 replace one with `cairn member replace OLD_HOST:PORT`",
                remaining.len(),
                remaining.len() - 1
            )));
        }
        if !is_majority(&remaining, responding) {
            return Err(conflict(
                "a majority of the remaining voters would not respond: remove the \
                 unresponsive nodes instead, or start them first"
                    .to_owned(),
            ));
        }
        self.size = remaining.len() as u32;
        Ok(())
    }

    fn mark_leaving(&mut self, ids: &[NodeId]) {
        self.nodes
            .iter_mut()
            .filter(|node| ids.contains(&node.id))
            .for_each(|node| node.leaving = true);
    }

    /// The next target voter set, once all groups have reached the current one. `ready` nodes respond and have
    /// caught up.
    pub fn next_voter_set(&self, ready: &BTreeSet<NodeId>) -> Option<BTreeSet<NodeId>> {
        let mut target = self.remaining_voters();
        let successors: Vec<_> =
            self.waiting().map(|node| node.id).filter(|id| ready.contains(id)).collect();
        let available = target.len() + successors.len();
        let largest_odd_size = available.min(MAX_VOTERS).checked_sub(1)? | 1;
        let size = largest_odd_size.max(self.size as usize);
        target.extend(successors.iter().take(size.saturating_sub(target.len())));
        (target.len() >= size && target != self.voters && is_majority(&target, ready))
            .then_some(target)
    }
}

fn is_majority(voters: &BTreeSet<NodeId>, nodes: &BTreeSet<NodeId>) -> bool {
    2 * voters.intersection(nodes).count() > voters.len()
}

fn conflict(message: String) -> Error {
    Error::new(ErrorKind::Conflict, Subject::Node, message)
}

impl MembersReport {
    /// The nodes that respond and have caught up in every group.
    pub fn ready(&self) -> BTreeSet<NodeId> {
        let ready =
            self.nodes.iter().filter(|node| node.trouble.is_none() && node.copied == self.groups);
        ready.map(|node| node.id).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids(names: &str) -> BTreeSet<NodeId> {
        names.bytes().map(|name| NodeId(name.into())).collect()
    }

    fn members(voters: &str, waiting: &str) -> Members {
        let member =
            |id: NodeId| Member { id, address: char::from(id.0 as u8).into(), leaving: false };
        let nodes = ids(&format!("{voters}{waiting}")).into_iter().map(member).collect();
        Members { nodes, voters: ids(voters), size: voters.len() as u32 }
    }

    #[test]
    fn groups_grow_to_odd_numbers_of_nodes_that_have_caught_up() {
        for (voters, waiting, ready, target) in [
            ("a", "b", "ab", None),
            ("a", "bc", "ab", None),
            ("a", "bc", "abc", Some("abc")),
            ("a", "bcde", "abcde", Some("abcde")),
            ("abc", "d", "abcd", None),
            ("abc", "de", "abde", Some("abcde")),
            ("abcde", "fg", "abcdefg", None),
            ("ab", "", "ab", None),
            ("ab", "c", "abc", Some("abc")),
        ] {
            assert_eq!(
                members(voters, waiting).next_voter_set(&ids(ready)),
                target.map(ids),
                "{ready}"
            );
        }
    }

    #[test]
    fn a_voter_stays_until_its_successor_has_caught_up() {
        let refusal = |set| members("abc", "").replace("c", set).unwrap_err().message;
        assert!(refusal(SetId::FIRST).contains("--role meta` and `cairn join"));
        assert!(refusal(SetId(2)).contains("--role meta --set 2` and `cairn join"));
        let mut members = members("abc", "");
        members.join(NodeId(b'd'.into()), "c").unwrap();
        members.replace("c", SetId::FIRST).unwrap();
        assert_eq!(members.next_voter_set(&ids("ab")), None);
        assert_eq!(members.next_voter_set(&ids("d")), None, "no majority would respond");
        assert_eq!(members.next_voter_set(&ids("abd")), Some(ids("abd")));
    }

    #[test]
    fn voters_are_removed_in_pairs_and_a_majority_must_remain() {
        let remove = |voters, names: &str, responding| {
            let (mut members, responding) = (members(voters, "z"), ids(responding));
            let names: Vec<_> = names.chars().map(String::from).collect();
            members.remove(&names, &responding).map(|()| members.next_voter_set(&responding))
        };
        assert_eq!(remove("abcde", "de", "abc"), Ok(Some(ids("abc"))));
        assert_eq!(remove("abc", "bc", "ab"), Ok(Some(ids("a"))));
        assert_eq!(remove("abc", "z", "abc"), Ok(None));
        for (voters, names, responding, expected) in [
            ("abc", "c", "abc", "member replace"),
            ("abc", "abc", "abc", "keep one"),
            ("abcde", "bcde", "abcde", "two at a time"),
            ("abc", "ab", "ab", "would not respond"),
            ("abc", "q", "abc", "member list"),
        ] {
            let message = remove(voters, names, responding).unwrap_err().message;
            assert!(message.contains(expected), "{message}");
        }
    }
}
