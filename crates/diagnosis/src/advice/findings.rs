//! The words for findings.

use super::{Note, ago, disk, name, note, numbers};
use crate::{
    Finding, Health,
    words::{count, span},
};

/// `None` for a finding that the note on room tells.
pub(super) fn note_of(finding: &Finding, health: &Health) -> Option<Note> {
    let left = |until: &u64| span(until.saturating_sub(health.time) / 1_000_000);
    Some(match finding {
        Finding::NamedInTrash { volume } => note(
            "trash",
            format!(
                "a chunk in use was in the trash of {}: it is back, and nothing is purged",
                name(volume)
            ),
            format!(
                "report this as a defect; `cairn garbage allow {}` lets purging go on",
                volume.id
            ),
        ),
        Finding::WorkerFailing { worker, why } => {
            note("worker", format!("{worker} fails: {why}"), "see the daemons' logs".to_owned())
        }
        Finding::DiskNeeded { policy, lacking } => note(
            "disks",
            format!("{policy} lacks {} for all its chunks", count(*lacking as u64, "volume")),
            "bring volumes back, or add disks and reload their chunk server".to_owned(),
        ),
        Finding::VolumeDown { volume, out, since, chunks, why } => {
            let since = since.map_or(String::new(), |since| format!(" for {}", ago(health, since)));
            let why = why.as_ref().map_or(String::new(), |why| format!(": {why}"));
            let text = format!(
                "{} is down{since}, with {} in use{why}",
                name(volume),
                count(*chunks, "chunk")
            );
            let (disk, id) = (disk(volume), volume.id);
            let step = match out {
                true => format!("replace {disk}: mount the new one, and reload its chunk server"),
                false => format!(
                    "bring back {disk}; to replace it, run `cairn volume rebuild {id}`, mount the new one \
     and reload its chunk server"
                ),
            };
            note("down", text, step)
        }
        Finding::Problem { text, .. } => note("problem", text.clone(), None),
        Finding::OlderCopy { volume } => note(
            "old copy",
            format!(
                "{} is an older copy of itself: it counts again once it is compared",
                name(volume)
            ),
            None,
        ),
        Finding::WorkerPaused { worker, until } => note(
            "worker",
            format!("{worker} is paused for another {}", left(until)),
            format!("`cairn worker set {worker} --resume` ends the pause"),
        ),
        Finding::WorkerLate { worker, volumes } => {
            let on = Some(volumes).filter(|it| !it.is_empty() && *worker == model::Worker::Scrub);
            let on = on.map_or(String::new(), |volumes| format!(" on {}", numbers(volumes)));
            let step = format!("raise its rate or its period with `cairn worker set {worker}`");
            note("worker", format!("{worker} is late{on}"), step)
        }
        Finding::GarbageHeld { volume, chunks } => note(
            "garbage",
            format!(
                "{} has suspiciously many chunks without an owner: {chunks} stay",
                name(volume)
            ),
            format!(
                "look with `cairn garbage list {0}`, then run `cairn garbage allow {0}`",
                volume.id
            ),
        ),
        Finding::SlowVolume { volume, latency_micros } => note(
            "slow",
            format!(
                "{} takes {} ms for a read or sync, and gets hardly any chunks",
                name(volume),
                latency_micros / 1000
            ),
            format!("check {}; `cairn volume drain {}` empties it", disk(volume), volume.id),
        ),
        Finding::ClockOff { address, ahead_seconds } => {
            let side = if *ahead_seconds > 0 { "ahead" } else { "behind" };
            let text = format!(
                "the clock of chunk server {address} is {} {side}",
                span(ahead_seconds.unsigned_abs())
            );
            note("clock", text, "synchronise the clocks".to_owned())
        }
        Finding::Crowded { metachunks } => note(
            "places",
            format!(
                "{} would not survive the loss of a host or rack, and could",
                count(*metachunks, "metachunk")
            ),
            "run `cairn rebalance`".to_owned(),
        ),
        Finding::NoRoom { .. } => return None,
        Finding::HostPaused { host, until } => note(
            "paused",
            format!("{host} counts as off, without repair, for another {}", left(until)),
            format!("`cairn host resume {host}` ends the pause"),
        ),
        Finding::Draining { volume, chunks } => {
            note("draining", format!("{} has {} left", name(volume), count(*chunks, "chunk")), None)
        }
        Finding::VolumeEmpty { volume, out } => {
            let first = if *out {
                String::new()
            } else {
                format!("run `cairn volume remove {}`, then ", volume.id)
            };
            note(
                "empty",
                format!("nothing on {} is needed", name(volume)),
                format!("{first}pull {}", disk(volume)),
            )
        }
    })
}
