//! Publishes the progress of the copies that a single server keeps of its metadata on its data disks. The *gate* reads
//! the progress to hold back replies and deletions, and the operator sees a status.
//!
//! A *slot* is the copier's state for one volume, and the *members* are the volumes whose copies count for a quorum. A
//! copy's *head* says which log sequence and snapshots the copy has. A copy *follows* the log while its disk works and
//! keeps up, and is *current* if this process has also written a head there.

use super::Copier;
use crate::storage::copies::{
    Lag,
    gate::{Mode, Progress},
    slot::Slot,
};
use diagnosis::CopyStatus;
use std::{collections::BTreeMap, time::Duration};

impl Copier {
    /// For how long an acknowledged change may be missing from the copies.
    pub(super) fn lag(&self) -> Duration {
        if let Lag::Fixed(lag) = self.settings.lag {
            return lag;
        }
        let has_flash = self.wanted_slots().any(|slot| slot.is_flash == Some(true));
        let has_hard_disk = self.wanted_slots().any(|slot| slot.is_flash == Some(false));
        if has_flash && !has_hard_disk { Duration::ZERO } else { Lag::ON_HARD_DISKS }
    }

    /// Updates the gate's [`Progress`], and wakes those who wait if it has changed.
    pub(super) fn publish(&self) {
        let has_members = !self.record.members.current().is_empty();
        let has_other_disk =
            self.slots.values().any(|slot| slot.is_examined && !self.is_on_own_disk(slot));
        let mode = self.mode();
        let copied = if mode == Mode::NoMembers { 0 } else { self.copied_sequence() };
        // A node with peers, or with only one disk, is not expected to have copies.
        let has_status = !self.has_peers && (has_other_disk || has_members);
        let status = has_status.then(|| self.status(mode));
        self.gate.progress.send_if_modified(|progress| {
            let next = Progress {
                mode,
                lag: self.lag(),
                copied: progress.copied.max(copied),
                snapshots: self.oldest_snapshots(),
                is_paused: self.is_off,
                is_minority: self.is_minority(),
                status,
            };
            let has_changed = next != *progress;
            *progress = next;
            has_changed
        });
    }

    /// Whether the copies protect the metadata now. Without members, the mode is `NoMembers` while the first copies are
    /// written or the last ones erased, and otherwise `Unused`.
    fn mode(&self) -> Mode {
        if self.record.members.current().is_empty() {
            let may_have_head =
                |slot: &Slot| slot.is_wanted || (slot.is_examined && !slot.is_erased);
            if self.slots.values().any(may_have_head) { Mode::NoMembers } else { Mode::Unused }
        } else if !self.is_off && self.has_working_quorum() {
            Mode::Copying
        } else {
            Mode::NoQuorum
        }
    }

    /// The highest log sequence that a quorum of the members has, or 0.
    fn copied_sequence(&self) -> u64 {
        let heads = self.slots.values().filter_map(|slot| slot.written_head.as_ref());
        let is_copied = |sequence: &u64| self.has_quorum_where(|slot| slot.has_sequence(*sequence));
        heads.map(|head| head.sequence).filter(is_copied).max().unwrap_or(0)
    }

    /// Whether so many members are away that they could start the store by themselves, without the changes made here.
    /// That is a danger only if the node's directory is on a data disk, because such a start then needs no operator.
    fn is_minority(&self) -> bool {
        self.settings.is_on_data_disk
            && !self.is_off
            && !self.has_quorum_where(|slot| slot.target.is_working)
    }

    fn wanted_slots(&self) -> impl Iterator<Item = &Slot> {
        self.slots.values().filter(|slot| slot.is_wanted)
    }

    /// Whether a volume shares its disk with the node's directory.
    fn is_on_own_disk(&self, slot: &Slot) -> bool {
        slot.disk_name.is_some() && slot.disk_name == self.disk_name
    }

    /// For each partition, the lowest snapshot index among the current copies. The log may be purged only up to there.
    /// Omits a partition of which some copy has no snapshot. `None` without current copies.
    fn oldest_snapshots(&self) -> Option<BTreeMap<u32, u64>> {
        let current = self.wanted_slots().filter(|slot| slot.is_current());
        let mut heads = current.filter_map(|slot| slot.written_head.as_ref());
        let mut oldest = heads.next()?.snapshots.clone();
        for head in heads {
            oldest.retain(|partition, index| {
                let Some(other_index) = head.snapshots.get(partition) else { return false };
                *index = (*index).min(*other_index);
                true
            });
        }
        Some(oldest)
    }

    fn status(&self, mode: Mode) -> CopyStatus {
        let members = &self.record.members;
        let member_slots = members.current().iter().filter_map(|id| self.slots.get(id));
        let up_to_date =
            member_slots.filter(|slot| slot.is_current() && slot.has_version(self.members_version));
        let on_system_disk = self.slots.values().filter(|slot| self.is_on_own_disk(slot));
        CopyStatus {
            is_off: self.settings.lag == Lag::Off,
            current: up_to_date.count() as u32,
            needed: if members.current().is_empty() { 0 } else { members.heads_needed() as u32 },
            lag: self.lag(),
            volumes_on_system_disk: on_system_disk.count() as u32,
            trouble: self.trouble(mode),
        }
    }

    /// Why changes are not being copied, if that is due to a failure.
    fn trouble(&self, mode: Mode) -> Option<String> {
        let mut errors = Vec::from_iter(self.node_dir_error.clone());
        for slot in self.wanted_slots() {
            if let Some(error) = &slot.error {
                errors.push(format!("{}: {error}", slot.target.dir.path.display()));
            }
        }
        let have_all_volumes_failed =
            !errors.is_empty() && self.wanted_slots().all(|slot| slot.error.is_some());
        let has_failed = match mode {
            Mode::NoQuorum => true,
            Mode::NoMembers => self.node_dir_error.is_some() || have_all_volumes_failed,
            Mode::Unused | Mode::Copying => false,
        };
        if !has_failed {
            None
        } else if self.is_minority() {
            Some("half of the disks are away, so the store is read-only".to_owned())
        } else if errors.is_empty() {
            let members = self.record.members.current().len();
            Some(format!("too few of the {members} disks with copies are up to date"))
        } else {
            Some(errors.join("; "))
        }
    }
}
