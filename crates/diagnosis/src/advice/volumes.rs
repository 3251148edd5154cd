//! The longer sentences about volumes, whose steps depend on their disks and on other findings.

use super::{Context, Wording, volume_label, volume_list};
use crate::{
    Finding, Kind, RebuildProgress, Text, Vacancy, VolumeLabel, VolumeName,
    status::released::is_server_stopped,
    words::text::text,
    words::{
        disks::{
            dead_disks_step, discard_step, disk_label, down_step, replace_step,
            short_replacement_step,
        },
        format_count,
    },
};
use model::{PolicyName, absence::mount_point};
use std::path::Path;

/// Adds the steps of [`Finding::DiskDown`]. [`step_for_down_volumes`] has the short one for a disk that may be dead.
pub(super) fn with_down_steps(
    wording: Wording,
    volume: &VolumeName,
    is_stopped: bool,
    context: &Context<'_>,
) -> Wording {
    if is_stopped {
        return wording.urgent_step(format!("start the server on {}", volume.location.host()));
    }
    if !context.has(Kind::Recovering) {
        return wording.step(down_step(volume));
    }
    let id = volume.id;
    let disk = disk_label(volume);
    wording.step(text!(
        Say "wait until it switches to the restored node (", Run "recovery show", Say "); run ",
        Run "volume rebuild {id}", Say " only if {disk} is dead"
    ))
}

/// Adds the steps of [`Finding::DiskDown`] for a volume that is out.
pub(super) fn with_replacement_steps(
    wording: Wording,
    volume: &VolumeName,
    chunks: u64,
) -> Wording {
    // A volume without chunks was probably drained and pulled, which the next census confirms.
    let is_urgent = chunks > 0 || has_new_disk(volume);
    let short = short_replacement_step(volume).filter(|_| is_urgent);
    Wording { step: replace_step(volume).map(Text::from), short: short.map(Text::from), ..wording }
}

/// One command covers all volumes that are down, because the rebuild of one may need the replacement of another.
pub(super) fn step_for_down_volumes(context: &Context<'_>) -> Text {
    let down = Vec::from_iter(context.all.iter().filter_map(|finding| match finding {
        Finding::DiskDown { volume, out: false, why, .. } if !is_server_stopped(why.as_deref()) => {
            Some(volume)
        }
        _ => None,
    }));
    let ids = Vec::from_iter(down.iter().map(|volume| volume.id));
    let step = Text::from(format!("bring back or replace {}", volume_list(&ids)));
    // After a restore, working volumes are down too.
    if context.has(Kind::Recovering) {
        return step;
    }
    let condition = match down[..] {
        [volume] if volume.shares_disk => "if it is lost",
        [_] => "if its disk is dead",
        _ => "if all their disks are dead",
    };
    step + format!("; {condition}, ") + dead_disks_step(&down)
}

/// The step for unreadable objects, while these hosts are down. Only the list knows whether another site can heal them,
/// so it has the command that deletes them.
pub(super) fn lost_objects_step(hosts: &[&str]) -> Text {
    let missing = match hosts {
        [] => "any volumes that are down".to_owned(),
        _ => format!("host {}, and any other volumes that are down", hosts.join(" and host ")),
    };
    text!(
        Say "bring back {missing}; ", See "cluster lost",
        Say " lists the objects, and says how to delete those that cannot come back"
    )
}

pub(super) fn disk_needed(policy: &PolicyName, lacking: u64, context: &Context<'_>) -> Wording {
    // A volume that is out, and whose path is free for a new disk.
    let to_replace = context.all.iter().find_map(|finding| match finding {
        Finding::DiskDown { volume, out: true, .. }
        | Finding::VolumeEmpty { volume, out: true } => volume.vacancy.is_some().then_some(volume),
        _ => None,
    });
    let step = to_replace.and_then(replace_step).unwrap_or_else(|| {
        "bring back the volumes that are down, or add disks to `volumes` and reload or restart their server"
            .to_owned()
    });
    let short = to_replace
        .and_then(short_replacement_step)
        .unwrap_or_else(|| format!("add {}", format_count(lacking, "volume")));
    let more = format_count(lacking, "more volume");
    Wording::new("disks", format!("policy {policy} needs {more} for full redundancy"))
        .step(step)
        .short(short)
}

pub(super) fn empty(volume: &VolumeName, is_out: bool) -> Wording {
    let id = volume.id;
    let name = volume_label(volume);
    if is_out && has_new_disk(volume) {
        return Wording::new("unused", format!("the new disk for {name} is not in use"))
            .step(volume.replacement_step().unwrap_or_default())
            .short(short_replacement_step(volume).unwrap_or_default());
    }
    let remove = match is_out {
        true => Text::default(),
        false => text!(Say "run ", Run "volume remove {id}", Say ", then "),
    };
    Wording::new("empty", format!("{name} holds no data that is still needed"))
        .step(remove + discard_step(volume))
}

pub(super) fn missing(volume: &VolumeName, address: &str, path: &Path, is_out: bool) -> Wording {
    let id = volume.id;
    let fact = text!(Say "chunk server {address} is not serving volume {id}");
    if is_out {
        let step = volume.replacement_step().unwrap_or_default();
        let text = fact + format!(", which is out. To replace it, {step}");
        return Wording::new("problem", text).short(step);
    }
    let path = mount_point(path).display();
    let step =
        text!(Say "mount its disk at {path}. If the disk is dead, ") + dead_disks_step(&[volume]);
    Wording::new("problem", fact + ": " + step.clone()).short(step)
}

pub(super) fn not_empty(
    volume: &VolumeLabel,
    progress: &RebuildProgress,
    partitions: usize,
) -> String {
    let searching = match progress.searching {
        0 => String::new(),
        count => format!("{count} of {partitions} partitions are searching for its chunks, and "),
    };
    let remain = match progress.left == 1 && !progress.more {
        true => "chunk found so far remains",
        false => "chunks found so far remain",
    };
    let left = progress.left_text();
    format!("{volume} is out and not empty yet: {searching}{left} {remain} to be rebuilt elsewhere")
}

/// The short step for a full volume or store. There is none while Cairn frees space by itself.
pub(super) fn make_space_step(context: &Context<'_>) -> Option<Text> {
    if context.has(Kind::FreeingSpace) {
        return None;
    }
    let mut moves =
        context.of_kind(Kind::TrialVolumes).chain(context.of_kind(Kind::RebalanceNeeded));
    let step = moves.find_map(|finding| finding.wording(context).step);
    Some(step.unwrap_or_else(|| "add disks or delete objects".into()))
}

fn has_new_disk(volume: &VolumeName) -> bool {
    matches!(volume.vacancy, Some(Vacancy::NewDisk(_)))
}
