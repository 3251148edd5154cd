//! The notes that every report may have: on packing, repair headroom, checks and the backup.

use super::{Note, SCAN_RUNNING, age_text, note, volume_list};
use crate::{Health, Kind, Room, words::format_count};
use model::{PolicyName, Worker, clock::is_future};

pub(super) fn routine_notes(health: &Health) -> Vec<Note> {
    let mut notes = Vec::new();
    if health.waiting > 0 {
        let text = format!(
            "{} not packed yet; until then, small objects are stored in the metadata and are as safe as it is",
            format_count(health.waiting, "small object")
        );
        notes.push(note("small", text, None));
    }
    if !health.counted {
        let text = format!(
            "recent objects may not be included yet: {SCAN_RUNNING} (`cairn cluster health --wait 1h` waits for it)"
        );
        notes.push(note("count", text, None));
    }
    notes.extend(headroom_text(health).map(|text| note("room", text, None)));
    notes.extend([checks_note(health), backup_note(health)]);
    notes
}

/// Whether Cairn could restore full redundancy after a further failure. A lack of free space is a finding instead.
fn headroom_text(health: &Health) -> Option<String> {
    // `Room::*::without` is a host, or in a cluster with one host a volume's location.
    let host = |name: &str| health.domains.iter().find(|domain| domain.name == name);
    let is_fatal =
        |name: &str| host(name).is_some_and(|host| host.survives.iter().any(|losses| *losses < 0));
    let unprotected = health.policies.iter().find(|row| row.at_best == 0).map(|row| &row.policy);
    let no_redundancy = |policy: &PolicyName| {
        format!(
            "{policy} objects have no redundancy: if their volume fails, they cannot be rebuilt"
        )
    };
    // Free space does not help objects that would have too few chunks left.
    Some(match &health.room {
        Room::Bytes { .. } => return None,
        Room::Enough { hosts: true }
            if health.policies.iter().any(|row| row.without_host.losses < 0) =>
        {
            "if a host fails, some objects may have too few chunks left to be rebuilt, although \
             there is enough free space"
                .to_owned()
        }
        Room::Enough { hosts } => unprotected.map(no_redundancy).unwrap_or_else(|| {
            let unit = if *hosts { "host" } else { "volume" };
            format!("if a {unit} fails, the other volumes have enough space to rebuild its chunks")
        }),
        Room::Volumes { without, .. } if is_fatal(without) => {
            format!("if host {without} fails, some objects have too few chunks left to be rebuilt")
        }
        Room::Volumes { policy, .. } if unprotected == Some(policy) => no_redundancy(policy),
        Room::Volumes { without, policy, lacking } => {
            let condition = match host(without) {
                Some(_) => format!("if host {without} fails"),
                None => "there is no spare volume: if a working volume fails".to_owned(),
            };
            let lacking = format_count(*lacking as u64, "volume");
            format!(
                "{condition}, {policy} objects regain full redundancy only after you add {lacking}"
            )
        }
    })
}

/// When the census, the reconciliation and the scrub last covered all data.
fn checks_note(health: &Health) -> Note {
    let describe = |(worker, check): (Worker, &str)| {
        let entry = health.workers.iter().find(|entry| entry.worker == worker);
        let Some((entry, since)) = entry.and_then(|entry| Some((entry, entry.proof?))) else {
            return format!("{check}: none yet");
        };
        let text = format!("{check}: {}", age_text(health.time, since));
        match worker == Worker::Comparison && !entry.volumes.is_empty() {
            true => format!("{text}, except {}", volume_list(&entry.volumes)),
            false => text,
        }
    };
    let checks = [
        (Worker::Census, "redundancy scan"),
        (Worker::Comparison, "comparison of disks and metadata"),
        (Worker::Scrub, "full scrub"),
    ];
    note("proof", checks.map(describe).join("; "), None)
}

pub(super) fn backup_note(health: &Health) -> Note {
    if health.has(Kind::Recovering) {
        let text = "a backup of the metadata is stored when the recovery is finished";
        return note("backup", text.to_owned(), None);
    }
    let worker = health.workers.iter().find(|entry| entry.worker == Worker::Backup);
    let Some(backed_up_at) = worker.and_then(|worker| worker.proof) else {
        // No next step: a new cluster has no backup yet, and needs no action.
        let text = "no backup of the metadata is known yet; `cairn worker run backup` stores one";
        return note("backup", text.to_owned(), None);
    };
    if is_future(backed_up_at, health.time) {
        let text = format!(
            "the last backup of the metadata is dated {}",
            age_text(health.time, backed_up_at)
        );
        let step = "check the clock; if it is right, run `cairn worker run backup`";
        return note("backup", text, step.to_owned());
    }
    let text = format!("the metadata was backed up {}", age_text(health.time, backed_up_at));
    note("backup", text, None)
}
