//! The *members*: the volumes whose copies of a single server's metadata count, and their quorums.
//!
//! Each copy has a *head*, a file that says what the copy holds and lists the members. A *takeover* is a start that
//! replaces lost metadata with the newest copy.
//!
//! Of n members, half (rounded up) make a change *copied*, and a takeover needs the heads of more than half. So the
//! newest of those heads has every copied change. A volume becomes a member only once its copy is complete.

use super::CopyFault;
use serde::{Deserialize, Serialize};

/// Further copies would cost writes, only to survive more lost disks than the objects' erasure codes do.
pub const MAX_MEMBERS: usize = 8;

/// The identities of the members. The last list is current. An earlier one stays until a quorum of its members has
/// learned of the change, because a takeover may find only heads with that list.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberLists(Vec<Vec<String>>);

impl MemberLists {
    pub fn current(&self) -> &[String] {
        self.0.last().map_or(&[], Vec::as_slice)
    }

    pub fn contains(&self, identity: &str) -> bool {
        self.current().iter().any(|member| member == identity)
    }

    /// A checksum of each list, the current one last.
    pub fn checksums(&self) -> Vec<u32> {
        self.0.iter().map(|list| crc32fast::hash(list.join(" ").as_bytes())).collect()
    }

    /// The number of members whose heads a takeover needs.
    pub fn heads_needed(&self) -> usize {
        self.current().len() / 2 + 1
    }

    /// Whether at least half of every list passes a test. A volume that is no longer in the current list counts as
    /// passing: no takeover will use its copy, which is erased or was given up by an operator.
    pub fn has_quorum(&self, passes: impl Fn(&str) -> bool) -> bool {
        self.0.iter().all(|list| {
            let passes_or_has_left = |member: &&String| passes(member) || !self.contains(member);
            list.iter().filter(passes_or_has_left).count() >= list.len().div_ceil(2)
        })
    }

    /// Whether a takeover may be possible with the members that pass a test.
    pub fn allows_takeover(&self, has_head: impl Fn(&str) -> bool) -> bool {
        self.0.iter().any(|list| 2 * list.iter().filter(|id| has_head(id)).count() > list.len())
    }

    /// Makes `members` the current list. Without members, all lists are dropped at once.
    pub fn change_to(&mut self, members: Vec<String>) {
        if members.is_empty() || CopyFault::ForgetOldMembers.is_planted() {
            self.0.clear();
        }
        if !members.is_empty() {
            self.0.push(members);
        }
    }

    pub fn is_changing(&self) -> bool {
        self.0.len() > 1
    }

    /// Ends a change, once a quorum has heads with the current list.
    pub fn settle(&mut self) {
        self.0.drain(..self.0.len().saturating_sub(1));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const VOLUMES: u32 = 6;

    fn list(bits: u32) -> Vec<String> {
        (0..VOLUMES).filter(|bit| bits >> bit & 1 == 1).map(|bit| bit.to_string()).collect()
    }

    /// Whether some takeover by the old list misses a change that is copied while volumes are added.
    fn can_miss_a_change() -> bool {
        let all = 1..1 << VOLUMES;
        let additions = all.clone().flat_map(|old| [(old, old), (old, (1 << VOLUMES) - 1)]);
        additions.into_iter().any(|(old, new)| {
            let mut lists = MemberLists::default();
            lists.change_to(list(old));
            let needed = lists.heads_needed();
            lists.change_to(list(new));
            all.clone().any(|holders| {
                let is_copied = lists.has_quorum(|id| list(holders).iter().any(|it| it == id));
                is_copied && list(old & !holders).len() >= needed
            })
        })
    }

    #[test]
    fn a_takeover_finds_each_copied_change_while_members_are_added() {
        assert!(!can_miss_a_change());
        super::super::PLANTED.set(Some(CopyFault::ForgetOldMembers));
        assert!(can_miss_a_change());
    }

    #[test]
    fn a_change_needs_no_member_that_has_left() {
        let mut lists = MemberLists::default();
        lists.change_to(list(0b111111));
        assert!(!lists.has_quorum(|id| id == "0"));
        lists.change_to(list(0b11));
        assert!(lists.has_quorum(|id| id == "0"));
    }
}
