//! The metadata nodes that a cluster wants, and the rules for changing them.

use crate::{Error, ErrorKind, NodeId, Subject};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The most voters that a change leads to.
pub const MAX_VOTERS: usize = 5;

/// The most nodes that may wait to become voters.
const MAX_WAITING: usize = 4;

/// A metadata node in the directory.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// Its id.
    pub id: NodeId,
    /// Where it listens. A successor may have the same address.
    pub address: String,
    /// Whether it is to go as soon as the others can do without it.
    pub leaving: bool,
}

/// The metadata nodes. Each group's leader changes its group until it agrees.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Members {
    /// Voters and learners, by id.
    pub nodes: Vec<Member>,
    /// The goal: the voters of every group.
    pub voters: BTreeSet<NodeId>,
    /// No goal has fewer voters. So a leaving voter waits for its successor.
    pub size: u32,
}

impl Members {
    /// The node with an id.
    pub fn node(&self, id: NodeId) -> Option<&Member> {
        self.nodes.iter().find(|it| it.id == id)
    }

    /// The node that an operator names by id or address. Of two at one address it is the voter.
    pub fn named(&self, name: &str) -> Result<&Member, Error> {
        let found = self.nodes.iter().filter(|it| it.address == name || it.id.to_string() == name);
        found.max_by_key(|it| self.voters.contains(&it.id)).ok_or_else(|| {
            let name: String = name.chars().take(80).collect();
            let why = format!("there is no metadata node {name:?}: see `cairn member list`");
            Error::not_found(Subject::Node, why)
        })
    }

    /// The nodes that would become voters.
    pub fn waiting(&self) -> impl Iterator<Item = &Member> {
        self.nodes.iter().filter(|it| !it.leaving && !self.voters.contains(&it.id))
    }

    fn staying(&self) -> BTreeSet<NodeId> {
        let stays = |id: &NodeId| self.node(*id).is_some_and(|it| !it.leaving);
        self.voters.iter().copied().filter(stays).collect()
    }

    /// Adds a learner. One that waited at the same address has lost its data, and goes.
    pub fn join(&mut self, id: NodeId, address: &str) -> Result<(), Error> {
        if self.node(id).is_some() {
            return Ok(());
        }
        let gone: Vec<_> =
            self.waiting().filter(|it| it.address == address).map(|it| it.id).collect();
        self.leave(&gone);
        if self.waiting().count() >= MAX_WAITING {
            return Err(conflict(format!(
                "{MAX_WAITING} nodes wait to become members already: `cairn member remove` drops one"
            )));
        }
        self.nodes.push(Member { id, address: address.to_owned(), leaving: false });
        self.nodes.sort_by_key(|it| it.id);
        Ok(())
    }

    /// Has a waiting node take the place of a voter.
    pub fn replace(&mut self, name: &str) -> Result<(), Error> {
        let id = self.named(name)?.id;
        if !self.voters.contains(&id) {
            return Err(conflict(format!(
                "{name} has no vote: `cairn member remove {name}` drops it"
            )));
        }
        self.leave(&[id]);
        if self.staying().len() + self.waiting().count() < self.size as usize {
            return Err(conflict(format!(
                "no node waits to take the place of {name}: start one with `cairn token --role meta` \
                 and `cairn join` first"
            )));
        }
        Ok(())
    }

    /// Removes nodes without successors. `answering` are the nodes that work now.
    pub fn remove(&mut self, names: &[String], answering: &BTreeSet<NodeId>) -> Result<(), Error> {
        let ids = names.iter().map(|name| Ok(self.named(name)?.id));
        let (ids, before) = (ids.collect::<Result<Vec<_>, Error>>()?, self.staying());
        self.leave(&ids);
        let staying = self.staying();
        if staying == before {
            return Ok(());
        }
        if before.len() - staying.len() > 2 || staying.is_empty() {
            return Err(conflict(format!(
                "{} of {} members cannot go at once: remove two at a time, and keep one. If most \
                 are lost, `cairn backup --offline` and `cairn restore` go on with the rest",
                before.len() - staying.len(),
                before.len()
            )));
        }
        if staying.len().is_multiple_of(2) {
            return Err(conflict(format!(
                "{} members survive no more losses than {}: remove two at a time, or put another \
                 node in the place of one with `cairn member replace`",
                staying.len(),
                staying.len() - 1
            )));
        }
        if !is_majority(&staying, answering) {
            return Err(conflict(
                "most of the members that would stay do not answer: remove the silent ones, or start \
                 them first"
                    .to_owned(),
            ));
        }
        self.size = staying.len() as u32;
        Ok(())
    }

    fn leave(&mut self, ids: &[NodeId]) {
        self.nodes.iter_mut().filter(|it| ids.contains(&it.id)).for_each(|it| it.leaving = true);
    }

    /// The next goal, once all groups have reached this one. `ready` nodes answer and have caught up.
    pub fn next_goal(&self, ready: &BTreeSet<NodeId>) -> Option<BTreeSet<NodeId>> {
        let mut goal = self.staying();
        let successors: Vec<_> =
            self.waiting().map(|it| it.id).filter(|id| ready.contains(id)).collect();
        let at_hand = goal.len() + successors.len();
        let odd = at_hand.min(MAX_VOTERS).checked_sub(1)? | 1;
        let size = odd.max(self.size as usize);
        goal.extend(successors.iter().take(size.saturating_sub(goal.len())));
        (goal.len() >= size && goal != self.voters && is_majority(&goal, ready)).then_some(goal)
    }
}

fn is_majority(of: &BTreeSet<NodeId>, those: &BTreeSet<NodeId>) -> bool {
    2 * of.intersection(those).count() > of.len()
}

fn conflict(why: String) -> Error {
    Error::new(ErrorKind::Conflict, Subject::Node, why)
}

/// The members as the directory's leader sees them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct MembersReport {
    /// Every node.
    pub nodes: Vec<MemberReport>,
    /// The groups: the directory and the data partitions.
    pub groups: u32,
    /// Those whose voters are the wanted ones.
    pub changed: u32,
}

impl MembersReport {
    /// The nodes that answer and have caught up in every group.
    pub fn ready(&self) -> BTreeSet<NodeId> {
        let ready = self.nodes.iter().filter(|it| it.trouble.is_none() && it.copied == self.groups);
        ready.map(|it| it.member.id).collect()
    }
}

/// One node of a [`MembersReport`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct MemberReport {
    /// The node.
    #[serde(flatten)]
    pub member: Member,
    /// Whether it is among the wanted voters.
    pub votes: bool,
    /// Groups in which it has caught up.
    pub copied: u32,
    /// Groups that it leads.
    pub leads: u32,
    /// Why it cannot serve, if it cannot.
    pub trouble: Option<String>,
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
        for (voters, waiting, ready, goal) in [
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
            assert_eq!(members(voters, waiting).next_goal(&ids(ready)), goal.map(ids), "{ready}");
        }
    }

    #[test]
    fn a_voter_stays_until_its_successor_has_caught_up() {
        assert!(members("abc", "").replace("c").unwrap_err().message.contains("cairn join"));
        let mut members = members("abc", "");
        members.join(NodeId(b'd'.into()), "c").unwrap();
        members.replace("c").unwrap();
        assert_eq!(members.next_goal(&ids("ab")), None);
        assert_eq!(members.next_goal(&ids("d")), None, "no majority would answer");
        assert_eq!(members.next_goal(&ids("abd")), Some(ids("abd")));
    }

    #[test]
    fn voters_go_two_at_a_time_and_leave_a_majority() {
        let remove = |voters, names: &str, answering| {
            let (mut members, answering) = (members(voters, "z"), ids(answering));
            let names: Vec<_> = names.chars().map(String::from).collect();
            members.remove(&names, &answering).map(|()| members.next_goal(&answering))
        };
        assert_eq!(remove("abcde", "de", "abc"), Ok(Some(ids("abc"))));
        assert_eq!(remove("abc", "bc", "ab"), Ok(Some(ids("a"))));
        assert_eq!(remove("abc", "z", "abc"), Ok(None));
        for (voters, names, answering, says) in [
            ("abc", "c", "abc", "member replace"),
            ("abc", "abc", "abc", "keep one"),
            ("abcde", "bcde", "abcde", "two at a time"),
            ("abc", "ab", "ab", "do not answer"),
            ("abc", "q", "abc", "member list"),
        ] {
            let why = remove(voters, names, answering).unwrap_err().message;
            assert!(why.contains(says), "{why}");
        }
    }
}
