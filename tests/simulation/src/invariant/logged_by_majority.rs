//! 38. Each committed entry is on the synced disks of a majority of its group's voters.
//!
//! Checked after each tick, against the newest committed membership. A replica counts only with the incarnation that
//! the membership names. During joint consensus, both voter sets must have the entry that began it. Later entries need
//! only one set, because the next membership takes effect before it is committed.

use crate::{raft_group::GroupMember, sets::tracker::GroupHistory};
use std::collections::BTreeSet;

/// Checks one group. The machines in `rolled_back` count as if they had every entry.
pub fn check(history: &GroupHistory, rolled_back: &BTreeSet<String>) -> Option<String> {
    let group = history.committed.as_ref()?;
    let holds = |member: &GroupMember, index: u64| {
        let is_logged = history.logs.get(&member.machine).is_some_and(|log| {
            let is_named = !log.discarded && log.incarnation == member.incarnation;
            is_named && log.synced.max(log.installed) >= Some(index)
        });
        is_logged || rolled_back.contains(&member.machine)
    };
    let has_membership = group.has_quorum(|member| holds(member, group.membership_index));
    let has_last_entry = group.majorities(|member| holds(member, group.last.index)) > 0;
    if has_membership && has_last_entry {
        return None;
    }
    Some(format!("no majority has the committed {group}"))
}
