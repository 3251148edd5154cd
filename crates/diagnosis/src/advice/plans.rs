//! Renders plans and host stop verdicts as text.

use super::{Advice, note};
use crate::{
    DrainPlan, Objection, Obstacle, RebalancePlan, RebuildPlan, StopVerdict,
    words::{format_bytes, format_count, format_duration, format_metachunks},
};

pub(super) fn stop(StopVerdict { host, objections }: &StopVerdict) -> Advice {
    let to_note = |objection: &Objection| match objection {
        Objection::Majority { partitions } => note(
            "metadata",
            format!(
                "{} of the metadata would lack a majority of up-to-date replicas",
                format_count(*partitions as u64, "partition")
            ),
            "see `cairn cluster status`".to_owned(),
        ),
        Objection::Unreadable => note(
            "reads",
            "Cairn cannot confirm that every object would stay readable".to_owned(),
            "see `cairn cluster health`; if a redundancy scan is running, wait for it".to_owned(),
        ),
        Objection::Quorum { policy, needed, left } => note(
            "writes",
            format!("policy {policy} needs {needed} writable volumes, and {left} would be left"),
            None,
        ),
    };
    let verdict = match objections.is_empty() {
        true => format!("{host} may stop: metadata, reads and writes continue without it."),
        false => format!("{host} must not stop now."),
    };
    Advice { verdict, notes: objections.iter().map(to_note).collect() }
}

pub(super) fn drain(plan: &DrainPlan) -> Advice {
    let flags = plan.volumes.iter().map(|volume| format!("--without {}", volume.id));
    let without = Vec::from_iter(flags).join(" ");
    let verdict = match &plan.obstacle {
        Some(Obstacle::Uncounted) => {
            "the redundancy scan has not finished yet: try again, or see `cairn cluster \
             health`"
                .to_owned()
        }
        Some(Obstacle::Lost { volume }) => format!(
            "volume {volume} is down or out, so its chunks cannot move: `cairn volume rebuild {volume}` \
             rebuilds them"
        ),
        Some(Obstacle::Volumes { policy, needed, left }) => format!(
            "{policy} needs {needed} volumes, and {left} would be left: add {} first, or re-encode the \
             objects with `cairn redundancy set --include {policy} {without}`",
            format_count((needed - left) as u64, "disk")
        ),
        Some(Obstacle::Disks { policy }) => format!(
            "the other volumes share too few disks for {policy} objects to survive the loss of one: add a \
             disk first, or re-encode the objects with `cairn redundancy set --include {policy} {without}`"
        ),
        Some(Obstacle::Bytes { lacking }) => {
            format!(
                "the other volumes need {} more free space: add a disk first, or delete \
                 objects",
                format_bytes(*lacking)
            )
        }
        Some(Obstacle::Goal { policy }) => format!(
            "the redundancy goal of {policy} needs these volumes: add disks first, or re-encode the \
             objects with `cairn redundancy set --policy {policy} {without}`"
        ),
        None => {
            let time = plan.seconds.map(|seconds| {
                format!(
                    ", which takes at least {} at {}/s",
                    format_duration(seconds.max(1)),
                    format_bytes(plan.rate)
                )
            });
            let (chunks, bytes) =
                (format_count(plan.load.chunks, "chunk"), format_bytes(plan.load.bytes));
            let (time, fill) = (time.unwrap_or_default(), plan.fill_after);
            format!("{chunks} ({bytes}) to move{time}. The other volumes will be {fill} % full.")
        }
    };
    let crowds = plan.crowds.iter().map(|policy| {
        let text = format!("{policy} objects will no longer survive the loss of a host; the same may apply to other policies");
        note("warning", text, "add disks to other hosts".to_owned())
    });
    Advice { verdict, notes: crowds.collect() }
}

pub(super) fn rebuild(plan: &RebuildPlan) -> Advice {
    let chunks = plan.load.map_or("Its chunks (not counted yet)".to_owned(), |load| {
        format!("Its chunks ({}, {})", load.chunks, format_bytes(load.bytes))
    });
    let time = plan.load.filter(|_| plan.rate > 0).map(|load| {
        format!(
            ", which takes at least {} at {}/s",
            format_duration((load.bytes / plan.rate).max(1)),
            format_bytes(plan.rate)
        )
    });
    let id = plan.volume.id;
    let verdict = format!(
        "Volume {id} is marked out. {chunks} are rebuilt on the other volumes{}.",
        time.unwrap_or_default()
    );
    let still_up = plan.is_up.then(|| {
        let text = format!(
            "volume {id} is still up: its objects survive one failure less until the rebuild \
             is done"
        );
        note(
            "warning",
            text,
            format!("`cairn volume drain {id}` empties it without reducing redundancy"),
        )
    });
    let lacking = match &plan.obstacle {
        Some(Obstacle::Volumes { policy, needed, left }) => Some(format!(
            "{policy} needs {needed} volumes, and {left} would be left: its repairs must \
             wait"
        )),
        Some(Obstacle::Bytes { lacking }) => Some(format!(
            "the other volumes need {} more free space: some repairs must wait",
            format_bytes(*lacking)
        )),
        _ => None,
    };
    let step = plan.volume.replacement_step().unwrap_or_else(|| "add a disk".to_owned());
    let lacking = lacking.map(|text| note("warning", text, step));
    Advice { verdict, notes: still_up.into_iter().chain(lacking).collect() }
}

pub(super) fn rebalance(plan: &RebalancePlan) -> Advice {
    let RebalancePlan { bytes, total_bytes, crowded, fullest, fullest_after } = *plan;
    let mut sentences = Vec::new();
    if bytes > 0 {
        let (bytes, total) = (format_bytes(bytes), format_bytes(total_bytes));
        let effect = match fullest_after < fullest {
            true => format!("goes from {fullest} % to {fullest_after} % full"),
            false => format!("stays about {fullest} % full"),
        };
        sentences.push(format!("Up to {bytes} of {total} will move; the fullest volume {effect}."));
    }
    if crowded > 0 {
        let crowded = format_metachunks(crowded);
        sentences.push(format!(
            "The chunks of {crowded} will be spread out, to survive the loss of a host or rack."
        ));
    }
    let last_sentence =
        if sentences.is_empty() { "Nothing has to move." } else { "No object loses redundancy." };
    sentences.push(last_sentence.to_owned());
    Advice { verdict: sentences.join(" "), notes: Vec::new() }
}
