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
        match self.settings.lag {
            Lag::AtMost(lag) => lag,
            Lag::Off => Duration::ZERO,
        }
    }

    /// Updates the gate's [`Progress`], and wakes those who wait if it has changed.
    pub(super) fn publish(&self) {
        let has_members = !self.record.members.current().is_empty();
        let mode = self.mode();
        let copied = if has_members { self.copied_sequence() } else { 0 };
        let heads = self.slots.values().filter_map(|slot| slot.written_head.as_ref());
        let copied_once = heads.map(|head| head.sequence).max().unwrap_or(0);
        // A node with peers, or with all volumes inside the server's data directory, is not expected to have copies.
        let is_apart = |slot: &Slot| {
            let is_inside =
                self.dir.parent().is_some_and(|it| slot.target.dir.path.starts_with(it));
            slot.is_examined && !(is_inside && self.is_on_own_disk(slot))
        };
        let has_status = !self.has_peers && (has_members || self.slots.values().any(is_apart));
        let status = has_status.then(|| self.status(mode));
        self.gate.progress.send_if_modified(|progress| {
            let next = Progress {
                mode,
                lag: self.lag(),
                copied: progress.copied.max(copied),
                copied_once,
                has_working_copy: self.wanted_slots().any(Slot::is_following),
                snapshots: self.oldest_snapshots(),
                is_paused: self.is_off,
                lacks_disks: self.lacks_disks(),
                is_complete: progress.is_complete || self.is_complete(),
                status,
            };
            let has_changed = next != *progress;
            *progress = next;
            has_changed
        });
    }

    /// Whether the copies protect the metadata now.
    fn mode(&self) -> Mode {
        if self.record.members.current().is_empty() {
            self.mode_without_members()
        } else if self.settings.lag == Lag::Off || (self.is_off && self.has_peers) {
            Mode::NotAwaited
        } else if self.is_off {
            // A peer wants to join. That may still fail, and a takeover is possible until the copies are erased.
            Mode::NoQuorum
        } else if self.is_provisional() {
            Mode::Provisional
        } else if self.has_working_quorum() {
            Mode::Copying
        } else if self.source_error().is_some() {
            Mode::SourceFailed
        } else if self.has_lost_only_other_disk() {
            Mode::NotAwaited
        } else {
            Mode::NoQuorum
        }
    }

    fn mode_without_members(&self) -> Mode {
        let wanted = self.wanted_slots().count();
        if wanted == 0 {
            let may_have_head = |slot: &Slot| slot.is_examined && !slot.is_erased;
            let is_erasing = self.slots.values().any(may_have_head);
            return if is_erasing { Mode::NoMembers } else { Mode::Unused };
        }
        let has_failed = |slot: &Slot| !slot.target.is_working || slot.volume_error().is_some();
        if !self.wanted_slots().all(has_failed) {
            Mode::FirstCopies
        } else if self.wanted_slots().any(Slot::is_full) {
            Mode::NoSpace
        } else if wanted == 1 && self.may_go_on_with_system_disk() {
            Mode::NoMembers
        } else {
            Mode::FirstCopies
        }
    }

    /// Why the node's own files cannot be read or written.
    fn source_error(&self) -> Option<String> {
        let of_rounds = || self.wanted_slots().find_map(Slot::source_error);
        self.node_dir_error.clone().or_else(|| of_rounds().map(ToString::to_string))
    }

    /// Whether the only member has failed, and the store goes on without it.
    pub(super) fn has_lost_only_other_disk(&self) -> bool {
        self.record.members.current().len() == 1
            && !self.has_quorum_where(Slot::is_following)
            && self.may_go_on_with_system_disk()
    }

    /// Whether the store has volumes on the system disk, so that the loss of its only other disk must not stop it. A
    /// disk that is only slow or full is not lost.
    fn may_go_on_with_system_disk(&self) -> bool {
        !self.settings.is_on_data_disk
            && self.slots.values().any(|slot| self.is_on_own_disk(slot))
            && !self.slots.values().any(|slot| slot.is_stuck() || slot.is_full())
    }

    /// See [`Progress::is_complete`].
    fn is_complete(&self) -> bool {
        let is_pending = |(id, slot): (&String, &Slot)| {
            let is_undecided = !slot.is_examined || slot.target.cluster.is_none();
            let is_joining = slot.is_chosen && !self.record.members.contains(id);
            let is_usable = slot.target.is_working && slot.error.is_none() && !self.is_given_up(id);
            is_usable && (is_undecided || is_joining)
        };
        let cannot_change = self.is_off || self.has_peers || self.node_dir_error.is_some();
        let is_read_only = matches!(self.mode(), Mode::NoQuorum | Mode::Provisional);
        let is_examined = self.slots.values().all(|slot| slot.is_examined || slot.error.is_some());
        cannot_change || (is_read_only && is_examined) || !self.slots.iter().any(is_pending)
    }

    /// The highest log sequence that a quorum of the members has, or 0.
    fn copied_sequence(&self) -> u64 {
        let heads = self.slots.values().filter_map(|slot| slot.written_head.as_ref());
        let is_copied = |sequence: &u64| self.has_quorum_where(|slot| slot.has_sequence(*sequence));
        heads.map(|head| head.sequence).filter(is_copied).max().unwrap_or(0)
    }

    fn lacks_disks(&self) -> bool {
        self.is_provisional() || !self.has_quorum_where(|slot| slot.target.is_working)
    }

    fn wanted_slots(&self) -> impl Iterator<Item = &Slot> {
        self.slots.values().filter(|slot| slot.is_wanted)
    }

    /// Whether a volume shares its disk with the node's directory.
    fn is_on_own_disk(&self, slot: &Slot) -> bool {
        !slot.disks.is_disjoint(&self.own_disks)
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
            lag_millis: self.lag().as_millis() as u64,
            volumes_on_system_disk: on_system_disk.count() as u32,
            trouble: self.trouble(mode),
        }
    }

    /// Why changes are not being copied, if that is due to a failure.
    fn trouble(&self, mode: Mode) -> Option<String> {
        let mut errors = Vec::from_iter(self.source_error());
        for slot in self.wanted_slots() {
            if let Some(error) = slot.volume_error() {
                errors.push(format!("{}: {error}", slot.target.dir.path.display()));
            }
        }
        let has_failed = |slot: &Slot| !slot.target.is_working || slot.error.is_some();
        let have_all_volumes_failed =
            self.wanted_slots().next().is_some() && self.wanted_slots().all(has_failed);
        let members = self.record.members.current().len();
        let cause = if !errors.is_empty() {
            errors.join("; ")
        } else if members == 0 {
            "no data disk works".to_owned()
        } else {
            format!("too few of the {members} disks with copies are up to date")
        };
        match mode {
            Mode::Unused | Mode::Copying => None,
            Mode::NoMembers | Mode::FirstCopies
                if self.node_dir_error.is_none() && !have_all_volumes_failed =>
            {
                None
            }
            Mode::NoSpace => Some(format!(
                "{cause}, so the store accepts only deletes, and losing the system disk would need a \
                 restore. Delete objects or other files, or add a disk"
            )),
            Mode::NoMembers | Mode::NotAwaited => {
                Some(format!("{cause}, so losing the system disk would cost recent changes"))
            }
            Mode::FirstCopies | Mode::NoQuorum | Mode::SourceFailed => {
                Some(format!("{cause}, so the store is read-only"))
            }
            Mode::Provisional => Some(
                "half of the disks are away, and may have newer changes, so the store is read-only. \
                 Restart the server once they are back"
                    .to_owned(),
            ),
        }
    }
}
