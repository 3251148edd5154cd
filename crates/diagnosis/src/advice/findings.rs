//! Renders findings as text.

use super::{Note, note, volume_label, volume_list};
use crate::{
    Finding, Health, Vacancy, VolumeName,
    words::{
        disks::{discard_step, disk_label, down_step, replace_step},
        format_count, format_duration, format_metachunks,
    },
};
use model::error_condition::SERVER_STOPPED;

/// The next step for a volume that is down because its server was shut down.
pub(super) fn start_server_step(finding: &Finding) -> Option<String> {
    let Finding::VolumeDown { volume, why: Some(why), .. } = finding else { return None };
    (why == SERVER_STOPPED).then(|| format!("start the server on {}", volume.location.host()))
}

/// A volume that is out, and whose path is free for the disk that a policy lacks.
pub(super) fn volume_to_replace(health: &Health) -> Option<&VolumeName> {
    health.findings.iter().find_map(|finding| match finding {
        Finding::VolumeDown { volume, out: true, .. }
        | Finding::VolumeEmpty { volume, out: true } => volume.vacancy.is_some().then_some(volume),
        _ => None,
    })
}

/// Renders a finding. Returns `None` for `NoRoom`, which the note on free space already covers.
pub(super) fn note_of(finding: &Finding, health: &Health) -> Option<Note> {
    let time_left = |until: &u64| format_duration(until.saturating_sub(health.time) / 1_000_000);
    Some(match finding {
        Finding::NamedInTrash { volume } => note(
            "trash",
            format!(
                "a chunk that is still in use was found in the trash of {}; Cairn restored \
                 it and stopped purging",
                volume_label(volume)
            ),
            format!("report this as a bug; `cairn garbage allow {}` resumes purging", volume.id),
        ),
        Finding::WorkerFailing { worker, why } => note(
            "worker",
            format!("the {worker} worker is failing: {why}"),
            "see the daemons' logs".to_owned(),
        ),
        Finding::DiskNeeded { policy, lacking } => note(
            "disks",
            format!(
                "policy {policy} needs {} for full redundancy",
                format_count(*lacking as u64, "more volume")
            ),
            volume_to_replace(health).and_then(replace_step).unwrap_or_else(|| {
                "bring back the volumes that are down, or add disks to `volumes` and reload their \
                 server; a change of --volume needs a restart"
                    .to_owned()
            }),
        ),
        Finding::VolumeDown { volume, out, since, chunks, why } => {
            let since = since.map_or(String::new(), |since| {
                format!(" (for {})", format_duration(health.time.saturating_sub(since) / 1_000_000))
            });
            let why = why.as_ref().map_or(String::new(), |why| format!(": {why}"));
            let text = format!(
                "{} is down{since} and holds {} in use{why}",
                volume_label(volume),
                format_count(*chunks, "chunk")
            );
            let (disk, id) = (disk_label(volume), volume.id);
            let step = match (out, start_server_step(finding)) {
                (true, _) => replace_step(volume),
                (false, Some(step)) => Some(step),
                (false, None) if super::safety::has_problem(health, crate::Kind::Recovering) => {
                    Some(format!(
                        "wait until it switches to the restored node (`cairn recovery show`); run \
                         `cairn volume rebuild {id}` only if {disk} is dead"
                    ))
                }
                (false, None) => Some(down_step(volume)),
            };
            note("down", text, step)
        }
        Finding::Problem { text, .. } => note("problem", text.clone(), None),
        Finding::OlderCopy { volume } => note(
            "old copy",
            format!(
                "{} was rolled back to an older state; its chunks count as unavailable until \
                 the next comparison with the metadata",
                volume_label(volume)
            ),
            None,
        ),
        Finding::WorkerPaused { worker, until } => note(
            "worker",
            format!("the {worker} worker is paused for another {}", time_left(until)),
            format!("`cairn worker set {worker} --resume` resumes it"),
        ),
        Finding::WorkerLate { worker, volumes } => {
            let volumes_suffix =
                Some(volumes).filter(|ids| !ids.is_empty() && *worker == model::Worker::Scrub);
            let volumes_suffix = volumes_suffix
                .map_or(String::new(), |volumes| format!(" on {}", volume_list(volumes)));
            let step = format!(
                "raise its rate limit with `cairn worker set {worker} --rate RATE`, or lengthen its \
                 period with --period"
            );
            note("worker", format!("the {worker} worker is behind schedule{volumes_suffix}"), step)
        }
        Finding::GarbageHeld { volume, chunks } => note(
            "garbage",
            format!(
                "{} has suspiciously many orphan chunks, so garbage collection is keeping \
                 {chunks} of them",
                volume_label(volume)
            ),
            format!(
                "review them with `cairn garbage list {0}`, then run `cairn garbage allow \
                 {0}`",
                volume.id
            ),
        ),
        Finding::SlowVolume { volume, latency_micros } => note(
            "slow",
            format!(
                "{} needs {} ms per read or sync, so it receives almost no new chunks",
                volume_label(volume),
                latency_micros / 1000
            ),
            format!("check {}; `cairn volume drain {}` empties it", disk_label(volume), volume.id),
        ),
        Finding::ClockOff { address, ahead_seconds } => {
            let side = if *ahead_seconds > 0 { "ahead" } else { "behind" };
            let text = format!(
                "the clock of chunk server {address} is {} {side}",
                format_duration(ahead_seconds.unsigned_abs())
            );
            note("clock", text, "synchronize the clocks".to_owned())
        }
        Finding::Crowded { metachunks } => note(
            "places",
            format!(
                "a single host or rack, or one disk, holds too many chunks of {}, so some objects \
                 survive fewer failures than they could",
                format_metachunks(*metachunks)
            ),
            "wait while Cairn spreads the chunks; `cairn rebalance --wait 1h` reports any \
             that cannot move"
                .to_owned(),
        ),
        Finding::NoRoom { .. } => return None,
        Finding::HostPaused { host, until } => note(
            "paused",
            format!(
                "host {host} is paused for another {}: its chunks count as unavailable, but are \
             not rebuilt",
                time_left(until)
            ),
            format!("`cairn host resume {host}` ends the pause"),
        ),
        Finding::Draining { volume, chunks } => note(
            "draining",
            format!(
                "{} is draining, with {} left",
                volume_label(volume),
                format_count(*chunks, "chunk")
            ),
            None,
        ),
        Finding::VolumeEmpty { volume, out: true }
            if matches!(volume.vacancy, Some(Vacancy::NewDisk(_))) =>
        {
            let text = format!("the new disk for {} is not in use", volume_label(volume));
            note("unused", text, volume.replacement_step()?)
        }
        Finding::VolumeEmpty { volume, out } => {
            let remove_step = if *out {
                String::new()
            } else {
                format!("run `cairn volume remove {}`, then ", volume.id)
            };
            note(
                "empty",
                format!("{} holds no data that is still needed", volume_label(volume)),
                format!("{remove_step}{}", discard_step(volume)),
            )
        }
    })
}
