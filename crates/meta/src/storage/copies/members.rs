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

    /// Whether a volume is in any list, and so may be needed for a quorum.
    pub fn lists(&self, identity: &str) -> bool {
        self.0.iter().flatten().any(|member| member == identity)
    }

    /// Whether at least half of every list passes a test. A former member also passes unless it `may_have_head`, since
    /// no takeover can then use it. One that was only dropped for being away may return with its head.
    pub fn has_quorum(
        &self,
        passes: impl Fn(&str) -> bool,
        may_have_head: impl Fn(&str) -> bool,
    ) -> bool {
        let counts = |id: &&String| passes(id) || (!self.contains(id) && !may_have_head(id));
        self.0.iter().all(|list| list.iter().filter(counts).count() >= list.len().div_ceil(2))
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

    /// Whether some takeover by the old list misses a change that is copied while the members change.
    fn can_miss_a_change() -> bool {
        let all = 1..1 << VOLUMES;
        let mut changes = all.clone().flat_map(|old| all.clone().map(move |new| (old, new)));
        changes.any(|(old, new)| {
            let mut lists = MemberLists::default();
            lists.change_to(list(old));
            let needed = lists.heads_needed() as u32;
            lists.change_to(list(new));
            all.clone().any(|holders| {
                let holds = |id: &str| holders >> id.parse::<u32>().unwrap() & 1 == 1;
                (old & !holders).count_ones() >= needed && lists.has_quorum(holds, |_| true)
            })
        })
    }

    #[test]
    fn a_takeover_finds_each_copied_change_while_members_are_added_and_dropped() {
        assert!(!can_miss_a_change());
        super::super::PLANTED.set(Some(CopyFault::ForgetOldMembers));
        assert!(can_miss_a_change());
    }

    #[test]
    fn a_change_needs_no_former_member_whose_copy_is_gone() {
        let mut lists = MemberLists::default();
        lists.change_to(list(0b111111));
        assert!(!lists.has_quorum(|id| id == "0", |_| false));
        lists.change_to(list(0b11));
        assert!(lists.has_quorum(|id| id == "0", |_| false));
        assert!(!lists.has_quorum(|id| id == "0", |_| true));
    }
}
