//! Chooses the volumes that get a copy, and the members among them.

use super::Copier;
use crate::storage::copies::{
    CopyFault, Lag,
    members::{MAX_MEMBERS, MemberLists},
    slot::Slot,
};
use std::{collections::BTreeSet, sync::Arc};

impl Copier {
    pub(super) fn follow_targets(&mut self, is_late: bool) {
        let targets = (self.settings.targets)();
        // A slot stays until its job has returned, so that a volume never has two writers.
        self.slots.retain(|identity, slot| {
            let is_same = |disk| Arc::ptr_eq(disk, &slot.target.dir.disk);
            match targets.iter().find(|it| it.identity == *identity && is_same(&it.dir.disk)) {
                Some(target) => slot.target = target.clone(),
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
        let has_to_erase =
            (is_paused || self.has_peers) && !CopyFault::CopiesBesidePeers.is_planted();
        self.is_off = self.settings.lag == Lag::Off || has_to_erase;
        let cluster = self.source.cluster();
        self.given_up = self.source.given_up();
        let given_up = &self.given_up;
        let members = &self.record.members;
        let is_unseen = |id: &&String| !self.slots.get(*id).is_some_and(|slot| slot.is_examined);
        let unseen =
            members.current().iter().filter(is_unseen).filter(|id| !given_up.contains(*id));
        let mut places = MAX_MEMBERS.saturating_sub(unseen.count());
        let mut disks = BTreeSet::from_iter(self.disk_name.clone());
        let mut slots = Vec::from_iter(self.slots.iter_mut().filter(|(_, slot)| slot.is_examined));
        slots.sort_by_key(|(id, slot)| (!members.contains(id), slot.is_full(), !slot.is_wanted));
        for (identity, slot) in slots {
            slot.is_wanted = !self.is_off
                && places > 0
                && cluster.is_some()
                && slot.target.cluster == cluster
                && !given_up.contains(identity)
                && (slot.target.is_declared_disk
                    || slot.disk_name.clone().is_none_or(|name| disks.insert(name)));
            places -= usize::from(slot.is_wanted);
        }
    }

    /// The members as they should be now.
    pub(super) fn next_members(&self) -> MemberLists {
        let mut lists = self.record.members.clone();
        let is_erased = |id: &str| self.slots.get(id).is_some_and(|slot| slot.is_erased);
        let given_up = &self.given_up;
        if self.is_off {
            if !lists.allows_takeover(|id| !is_erased(id) && !given_up.contains(id)) {
                lists.change_to(Vec::new());
            }
            return lists;
        }
        let has_left = |id: &String| {
            let slot = self.slots.get(id);
            given_up.contains(id)
                || slot.is_some_and(|it| it.is_erased && (it.is_full() || !it.is_wanted))
        };
        let mut members =
            Vec::from_iter(lists.current().iter().filter(|id| !has_left(id)).cloned());
        // One change at a time adds members, so the lists stay few.
        if !lists.is_changing() {
            let complete =
                self.slots.iter().filter(|(_, slot)| slot.is_wanted && slot.is_current());
            let new = complete.map(|(id, _)| id).filter(|id| !lists.contains(id) && !has_left(id));
            members.extend(new.cloned());
        }
        if members != lists.current() {
            lists.change_to(members);
        } else if lists.is_changing() && self.has_quorum_at(0, self.members_version) {
            lists.settle();
        }
        lists
    }
}
