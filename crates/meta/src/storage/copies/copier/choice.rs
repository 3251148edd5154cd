//! Chooses the volumes that get a copy of a single server's metadata, and the *members* among them, whose copies count
//! for a quorum.
//!
//! A copy is usable once it has a *head*, the file that lists its contents. A start that finds heads on more than half
//! of the members may replace lost metadata with the newest copy: a *takeover*. A *slot* is the copier's state for one
//! volume. A volume is *given up* if it is marked out or removed. A member that is down for so long that its chunks are
//! rebuilt is dropped too, but only while a quorum works: it may return with its head.
//!
//! The members change in two phases, because a takeover may find only heads with the old list:
//!
//! 1. `change_to` adds the new list beside the old one. A quorum is now needed in each list.
//! 2. Once a quorum has written heads with the new list, `settle` drops the old one.

use super::{Copier, VolumeState};
use crate::storage::copies::{
    CopyFault, Lag,
    members::{MAX_MEMBERS, MemberLists},
    slot::Slot,
};
use model::VolumeId;
use std::{collections::BTreeSet, sync::Arc};

impl Copier {
    /// Keeps one slot for each volume that the server has open now. `is_late` is true after the server's start: replies
    /// do not wait for the copy on a volume that appears then, until that copy has caught up.
    pub(super) fn update_slots(&mut self, is_late: bool) {
        let targets = (self.settings.targets)();
        self.slots.retain(|identity, slot| {
            let same_volume = targets.iter().find(|target| {
                target.identity == *identity && Arc::ptr_eq(&target.dir.disk, &slot.target.dir.disk)
            });
            match same_volume {
                Some(target) => slot.target = target.clone(),
                // A slot stays until its job has returned, so that a volume never has two writers.
                None if slot.is_busy() => slot.target.is_working = false,
                None => return false,
            }
            true
        });
        for target in targets {
            self.slots.entry(target.identity.clone()).or_insert_with(|| Slot::new(target, is_late));
        }
    }

    /// Decides which volumes get a copy: at most one on each disk, and none on the metadata's own.
    pub(super) fn choose_volumes(&mut self) {
        let is_paused = self.gate.demand.lock().pauses > 0;
        self.has_peers = self.source.has_peers();
        // A node with peers must have no copies, because after a takeover it would have forgotten its latest Raft
        // votes. A pause means that the first peer is about to be added. (`CopyFault`s are planted only by tests.)
        let has_to_erase =
            (is_paused || self.has_peers) && !CopyFault::CopiesBesidePeers.is_planted();
        self.is_off = self.settings.lag == Lag::Off || has_to_erase;
        self.volumes = self.source.volumes();
        let members = &self.record.members;
        // A member that is away, or whose copy has not been opened (examined) yet, keeps its place.
        let is_awaited = |id: &&String| {
            let is_examined = self.slots.get(*id).is_some_and(|slot| slot.is_examined);
            !is_examined && !self.is_given_up(id) && !self.is_dead(id)
        };
        let awaited_members = members.current().iter().filter(is_awaited).count();
        let free_places = MAX_MEMBERS.saturating_sub(awaited_members);
        let candidates = self.candidates();
        for (identity, slot) in &mut self.slots {
            let place = candidates.iter().position(|candidate| candidate == identity);
            slot.is_chosen = place.is_some_and(|place| place < free_places);
            slot.is_wanted = slot.is_chosen || (place.is_some() && members.lists(identity));
        }
    }

    /// One volume of each disk that may have a copy, the best first.
    fn candidates(&self) -> Vec<String> {
        let cluster = self.source.cluster();
        let members = &self.record.members;
        let is_eligible = |(id, slot): &(&String, &Slot)| {
            let is_in_cluster = cluster.is_some() && slot.target.cluster == cluster;
            !self.is_off && slot.is_examined && is_in_cluster && !self.is_given_up(id)
        };
        // A volume whose copy has failed gets another try before one that is down.
        let failures = |id: &str, slot: &Slot| {
            let is_down = !slot.target.is_working && !members.contains(id);
            (is_down || self.is_dead(id), slot.volume_error().is_some())
        };
        let mut slots = Vec::from_iter(self.slots.iter().filter(is_eligible));
        // False sorts first. Within one disk, a copy stays where it is.
        slots.sort_by_key(|(id, slot)| (!members.lists(id), failures(id, slot), !slot.is_wanted));
        let mut used_disks = self.own_disks.clone();
        slots.retain(|(_, slot)| claim_disks(slot, &mut used_disks));
        slots.sort_by_key(|(id, slot)| {
            let rank = self.volumes.get(*id).map_or(u32::MAX, |volume| spread_rank(volume.id));
            (failures(id, slot), rank)
        });
        slots.into_iter().map(|(id, _)| id.clone()).collect()
    }

    /// The lists of members as they should be now. Begins a change of the members, or ends one, where that is due.
    pub(super) fn next_members(&self) -> MemberLists {
        let mut lists = self.record.members.clone();
        if self.is_off {
            // The members stay on record until so many copies are erased that no takeover is possible.
            if !lists.allows_takeover(|id| self.may_have_head(id)) {
                lists.change_to(Vec::new());
            }
            return lists;
        }
        let mut members = lists.current().to_vec();
        members.retain(|id| !self.has_left(id));
        if self.has_lost_only_other_disk() && !members.is_empty() {
            // A change of the list would need that disk. Once it is dead, a new list begins, as in a new store.
            let has_successor = self.slots.values().any(|slot| slot.is_chosen && slot.is_current());
            if has_successor && members.iter().all(|id| self.is_dead(id)) {
                lists.change_to(Vec::new());
            }
            return lists;
        }
        // Members are added and replaced only between changes, so the lists stay few.
        if !lists.is_changing() {
            for (id, slot) in &self.slots {
                let has_complete_copy = slot.is_chosen && slot.is_current();
                if has_complete_copy && !lists.contains(id) && !self.has_left(id) {
                    members.push(id.clone());
                }
            }
            if self.has_working_quorum() {
                self.drop_replaced(&mut members);
            }
        }
        // Every head since `members_version` contains the current list.
        let knows_current_list = |slot: &Slot| slot.has_version(self.members_version);
        if members != lists.current() {
            lists.change_to(members);
        } else if lists.is_changing() && self.has_quorum_where(knows_current_list) {
            lists.settle();
        }
        lists
    }

    /// Drops the dead members, and those whose places others have taken.
    fn drop_replaced(&self, members: &mut Vec<String>) {
        members.retain(|id| !self.is_dead(id));
        let is_displaced =
            |id: &String| self.slots.get(id).is_some_and(|it| it.is_examined && !it.is_chosen);
        while members.len() > MAX_MEMBERS
            && let Some(index) = members.iter().position(is_displaced)
        {
            members.remove(index);
        }
    }

    /// See [`Mode::Provisional`](crate::storage::copies::gate::Mode::Provisional).
    pub(super) fn is_provisional(&self) -> bool {
        if !self.settings.is_on_data_disk || self.has_recorded_boot || self.is_off {
            return false;
        }
        let members = &self.record.members;
        let present = Vec::from_iter(members.current().iter().filter_map(|id| self.slots.get(id)));
        // Only a takeover puts the directory on a member's disk, and that member leaves once the boot is recorded.
        let is_taken_over = present.iter().any(|slot| !slot.target.is_declared_disk);
        let has_former_directory =
            self.volumes.keys().any(|id| !members.contains(id) && !self.is_given_up(id));
        let copies = members.current().iter().filter(|id| !self.is_given_up(id)).count();
        // A copy that is not examined yet may be newer than the directory.
        let agreeing = present.iter().filter(|slot| slot.is_examined).count();
        is_taken_over && 2 * agreeing <= copies + usize::from(has_former_directory)
    }

    /// Whether a takeover might still find a head on a volume.
    pub(super) fn may_have_head(&self, identity: &str) -> bool {
        let is_erased = self.slots.get(identity).is_some_and(|slot| slot.is_erased);
        !is_erased && !self.is_given_up(identity)
    }

    /// Whether a volume is given up, or has no copy and is not about to get one.
    fn has_left(&self, identity: &str) -> bool {
        let stays_erased = |slot: &Slot| slot.is_erased && (slot.is_full() || !slot.is_wanted);
        self.is_given_up(identity) || self.slots.get(identity).is_some_and(stays_erased)
    }

    pub(super) fn is_given_up(&self, identity: &str) -> bool {
        self.volumes.get(identity).is_some_and(|volume| volume.state == VolumeState::GivenUp)
    }

    /// Whether a volume is lost, and has not just returned.
    fn is_dead(&self, identity: &str) -> bool {
        let is_lost = self.volumes.get(identity).is_some_and(|it| it.state == VolumeState::Lost);
        is_lost && !self.slots.get(identity).is_some_and(|slot| slot.target.is_working)
    }
}

/// Adds a volume's disks to `used_disks`. Returns false if one of them holds the metadata or a copy already.
fn claim_disks(slot: &Slot, used_disks: &mut BTreeSet<String>) -> bool {
    let is_free = slot.disks.is_disjoint(used_disks);
    if is_free {
        used_disks.extend(slot.disks.iter().cloned());
    }
    is_free
}

/// Orders the volumes by Fibonacci hashing. The first few are then spread evenly over the list of disks, whose
/// neighbours often share a controller, and a disk that comes or goes does not change the order of the others.
fn spread_rank(volume: VolumeId) -> u32 {
    const GOLDEN_RATIO: u32 = 0x9E37_79B9;
    volume.0.wrapping_sub(1).wrapping_mul(GOLDEN_RATIO)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_third_of_the_disks_has_more_than_half_of_the_members() {
        for disks in 9..=120 {
            let mut members = Vec::from_iter(1..=disks);
            members.sort_by_key(|id| spread_rank(VolumeId(*id)));
            members.truncate(MAX_MEMBERS);
            for first in 1..=disks {
                let neighbours = first..first + disks / 3;
                let count = members.iter().filter(|id| neighbours.contains(*id)).count();
                assert!(count <= MAX_MEMBERS / 2, "{members:?} of {disks}");
            }
        }
    }
}
