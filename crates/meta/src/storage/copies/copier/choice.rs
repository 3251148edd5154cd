//! Chooses the volumes that get a copy of a single server's metadata, and the *members* among them, whose copies count
//! for a quorum.
//!
//! A copy is usable once it has a *head*, the file that lists its contents. A start that finds heads on more than half
//! of the members may replace lost metadata with the newest copy: a *takeover*. A *slot* is the copier's state for one
//! volume. A volume is *given up* if it is marked out or removed.
//!
//! The members change in two phases, because a takeover may find only heads with the old list:
//!
//! 1. `change_to` adds the new list beside the old one. A quorum is now needed in each list.
//! 2. Once a quorum has written heads with the new list, `settle` drops the old one.

use super::Copier;
use crate::storage::copies::{
    CopyFault, Lag,
    members::{MAX_MEMBERS, MemberLists},
    slot::Slot,
};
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

    /// Decides which volumes get a copy: one on each disk but the metadata's own, and the members first.
    pub(super) fn choose_volumes(&mut self) {
        let is_paused = self.gate.demand.lock().pauses > 0;
        self.has_peers = self.source.has_peers();
        // A node with peers must have no copies, because after a takeover it would have forgotten its latest Raft
        // votes. A pause means that the first peer is about to be added. (`CopyFault`s are planted only by tests.)
        let has_to_erase =
            (is_paused || self.has_peers) && !CopyFault::CopiesBesidePeers.is_planted();
        self.is_off = self.settings.lag == Lag::Off || has_to_erase;
        let cluster = self.source.cluster();
        self.given_up = self.source.given_up();
        let given_up = &self.given_up;
        let members = &self.record.members;
        // A member that is away, or whose copy has not been opened (examined) yet, keeps its place.
        let is_awaited = |id: &&String| {
            let is_examined = self.slots.get(*id).is_some_and(|slot| slot.is_examined);
            !is_examined && !given_up.contains(*id)
        };
        let awaited_members = members.current().iter().filter(is_awaited).count();
        let mut free_places = MAX_MEMBERS.saturating_sub(awaited_members);
        let mut used_disks = BTreeSet::from_iter(self.disk_name.clone());
        let mut slots = Vec::from_iter(self.slots.iter_mut().filter(|(_, slot)| slot.is_examined));
        // False sorts first: members come before others, then volumes with space, then those chosen last time.
        slots.sort_by_key(|(id, slot)| (!members.contains(id), slot.is_full(), !slot.is_wanted));
        for (identity, slot) in slots {
            let is_in_cluster = cluster.is_some() && slot.target.cluster == cluster;
            let is_eligible = !self.is_off && is_in_cluster && !given_up.contains(identity);
            slot.is_wanted = is_eligible && free_places > 0 && claim_disk(slot, &mut used_disks);
            if slot.is_wanted {
                free_places -= 1;
            }
        }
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
        // Members are added only between changes, so the lists stay few.
        if !lists.is_changing() {
            for (id, slot) in &self.slots {
                let has_complete_copy = slot.is_wanted && slot.is_current();
                if has_complete_copy && !lists.contains(id) && !self.has_left(id) {
                    members.push(id.clone());
                }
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

    /// Whether a takeover might still find a head on a volume.
    fn may_have_head(&self, identity: &str) -> bool {
        let is_erased = self.slots.get(identity).is_some_and(|slot| slot.is_erased);
        !is_erased && !self.given_up.contains(identity)
    }

    /// Whether a volume is given up, or has no copy and is not about to get one.
    fn has_left(&self, identity: &str) -> bool {
        let stays_erased = |slot: &Slot| slot.is_erased && (slot.is_full() || !slot.is_wanted);
        self.given_up.contains(identity) || self.slots.get(identity).is_some_and(stays_erased)
    }
}

/// Adds a volume's disk to `used_disks`. Returns false if the disk is known to hold the metadata or a copy already. A
/// volume that the operator has declared to be a disk of its own passes, whatever its device.
fn claim_disk(slot: &Slot, used_disks: &mut BTreeSet<String>) -> bool {
    if slot.target.is_declared_disk {
        return true;
    }
    match &slot.disk_name {
        Some(name) => used_disks.insert(name.clone()),
        None => true,
    }
}
