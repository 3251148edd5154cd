//! Reads a Raft group's position and membership from a replica's state store.

use kvstore::Read;
use serde::Deserialize;
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

/// The key under which a replica stores its last applied log entry.
pub const APPLIED_KEY: &[u8] = &[0, 1];

/// The key under which a replica stores its last applied membership.
const MEMBERSHIP_KEY: &[u8] = &[0, 2];

/// The id of a log entry, as the consensus library encodes it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
pub struct LogId {
    /// The term in which the entry was appended.
    pub term: u64,
    /// The node that appended the entry.
    pub leader: u64,
    /// The entry's position in the log.
    pub index: u64,
}

/// A replica, as a membership names it.
pub struct GroupMember {
    /// The name of the replica's machine.
    pub machine: String,
    /// Distinguishes the replicas of one partition that a machine has had.
    pub incarnation: u64,
}

impl GroupMember {
    /// Parses `host:port` or `host:port#incarnation`.
    fn parse(text: &str) -> Option<Self> {
        let (address, incarnation) = text.split_once('#').unwrap_or((text, "0"));
        let (machine, _) = address.split_once(':')?;
        Some(Self { machine: machine.to_owned(), incarnation: incarnation.parse().ok()? })
    }
}

/// A Raft group, as of one replica's last applied entry.
pub struct Group {
    /// That entry.
    pub last: LogId,
    /// The index of the entry that set the membership.
    pub membership_index: u64,
    /// One set of voters, or two during joint consensus.
    pub voter_sets: Vec<BTreeSet<u64>>,
    /// The voters and learners, by node id.
    pub nodes: BTreeMap<u64, GroupMember>,
}

impl Group {
    /// Returns `None` if the replica has applied nothing.
    pub fn of(view: &dyn Read) -> Option<Self> {
        let last = postcard::from_bytes(&view.get(APPLIED_KEY).ok()??).ok()?;
        let (entry, voter_sets, addresses): (Option<LogId>, _, BTreeMap<u64, String>) =
            postcard::from_bytes(&view.get(MEMBERSHIP_KEY).ok()??).ok()?;
        let mut nodes = BTreeMap::new();
        for (id, address) in addresses {
            nodes.insert(id, GroupMember::parse(&address)?);
        }
        let membership_index = entry.map_or(0, |entry| entry.index);
        Some(Self { last, membership_index, voter_sets, nodes })
    }

    /// The machine that appended the last entry, if it is still a member.
    pub fn leader(&self) -> Option<&str> {
        self.nodes.get(&self.last.leader).map(|member| member.machine.as_str())
    }

    /// The number of voter sets in which a majority meets a condition.
    pub fn majorities(&self, condition: impl Fn(&GroupMember) -> bool) -> usize {
        let has_majority = |voters: &&BTreeSet<u64>| {
            let members = voters.iter().filter_map(|id| self.nodes.get(id));
            2 * members.filter(|member| condition(member)).count() > voters.len()
        };
        self.voter_sets.iter().filter(has_majority).count()
    }

    /// Whether a majority of each voter set meets a condition.
    pub fn has_quorum(&self, condition: impl Fn(&GroupMember) -> bool) -> bool {
        self.majorities(condition) == self.voter_sets.len()
    }

    fn names(&self, includes: impl Fn(&u64) -> bool) -> String {
        let members = self.nodes.iter().filter(|(id, _)| includes(id));
        let names = members.map(|(_, member)| format!("{}#{}", member.machine, member.incarnation));
        names.collect::<Vec<_>>().join(" ")
    }
}

impl fmt::Display for Group {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let leader = self.leader().unwrap_or("a former member");
        write!(f, "entry {} of {leader} in term {}", self.last.index, self.last.term)?;
        for voters in &self.voter_sets {
            write!(f, ", voters [{}]", self.names(|id| voters.contains(id)))?;
        }
        let learners = self.names(|id| self.voter_sets.iter().all(|voters| !voters.contains(id)));
        write!(f, ", learners [{learners}]")
    }
}
