//! Tells the gate what is copied, and the operator what a loss of the system disk would cost.

use super::Copier;
use crate::storage::copies::{
    Lag,
    gate::{Mode, Progress},
    slot::Slot,
};
use diagnosis::CopyStatus;
use std::{collections::BTreeMap, time::Duration};

impl Copier {
    pub(super) fn lag(&self) -> Duration {
        if let Lag::Fixed(lag) = self.settings.lag {
            return lag;
        }
        let measured =
            self.slots.values().filter(|slot| slot.is_wanted).filter_map(|slot| slot.is_flash);
        // False sorts first.
        if measured.min() == Some(true) { Duration::ZERO } else { Lag::ON_HARD_DISKS }
    }

    pub(super) fn publish(&self) {
        let members = &self.record.members;
        let has_other_disk =
            self.slots.values().any(|slot| slot.is_examined && !self.is_on_own_disk(slot));
        let mode = if members.current().is_empty() {
            let may_have_head =
                |slot: &Slot| slot.is_wanted || (slot.is_examined && !slot.is_erased);
            if self.slots.values().any(may_have_head) { Mode::NoMembers } else { Mode::Unused }
        } else if !self.is_off && self.has_working_quorum() {
            Mode::Copying
        } else {
            Mode::NoQuorum
        };
        let held = || self.slots.values().filter_map(|slot| slot.held.as_ref());
        let copied = held().map(|held| held.sequence).filter(|it| self.has_quorum_at(*it, 0)).max();
        let has_status = !self.has_peers && (has_other_disk || !members.current().is_empty());
        let status = has_status.then(|| self.status(mode));
        self.gate.progress.send_if_modified(|progress| {
            let next = Progress {
                mode,
                lag: self.lag(),
                copied: progress
                    .copied
                    .max(copied.filter(|_| mode != Mode::NoMembers).unwrap_or(0)),
                snapshots: self.oldest_snapshots(),
                is_paused: self.is_off,
                is_minority: self.is_minority(),
                status,
            };
            std::mem::replace(progress, next) != *progress
        });
    }

    fn is_minority(&self) -> bool {
        let is_present = |id: &str| self.slots.get(id).is_some_and(|slot| slot.target.is_working);
        self.settings.is_on_data_disk && !self.is_off && !self.record.members.has_quorum(is_present)
    }

    fn is_on_own_disk(&self, slot: &Slot) -> bool {
        slot.disk_name.is_some() && slot.disk_name == self.disk_name
    }

    fn oldest_snapshots(&self) -> Option<BTreeMap<u32, u64>> {
        let current = self.slots.values().filter(|slot| slot.is_wanted && slot.is_current());
        let mut held = current.filter_map(|slot| slot.held.as_ref());
        let mut oldest = held.next()?.snapshots.clone();
        for other in held {
            oldest.retain(|partition, index| {
                other.snapshots.get(partition).map(|other| *index = (*index).min(*other)).is_some()
            });
        }
        Some(oldest)
    }

    fn status(&self, mode: Mode) -> CopyStatus {
        let members = &self.record.members;
        let is_current = |id: &&String| {
            self.slots
                .get(*id)
                .is_some_and(|it| it.is_current() && it.has_reached(0, self.members_version))
        };
        let wanted = || self.slots.values().filter(|slot| slot.is_wanted);
        let errors = wanted().filter_map(|slot| {
            Some(format!("{}: {}", slot.target.dir.path.display(), slot.error.as_ref()?))
        });
        let errors = Vec::from_iter(self.own_error.clone().into_iter().chain(errors));
        let has_failed = match mode {
            Mode::NoQuorum => true,
            Mode::NoMembers => {
                self.own_error.is_some()
                    || (!errors.is_empty() && wanted().all(|it| it.error.is_some()))
            }
            Mode::Unused | Mode::Copying => false,
        };
        let trouble = match errors.is_empty() {
            _ if self.is_minority() => {
                "half of the disks are away, so the store is read-only".to_owned()
            }
            true => format!(
                "too few of the {} disks with copies are up to date",
                members.current().len()
            ),
            false => errors.join("; "),
        };
        CopyStatus {
            is_off: self.settings.lag == Lag::Off,
            current: members.current().iter().filter(is_current).count() as u32,
            needed: if members.current().is_empty() { 0 } else { members.heads_needed() as u32 },
            lag: self.lag(),
            volumes_on_system_disk: self
                .slots
                .values()
                .filter(|slot| self.is_on_own_disk(slot))
                .count() as u32,
            trouble: has_failed.then_some(trouble),
        }
    }
}
