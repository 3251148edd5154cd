//! The words for plans, and for the stop of a host.

use super::{Advice, note};
use crate::{
    DrainPlan, Objection, Obstacle, RebalancePlan, RebuildPlan, StopVerdict,
    words::{count, human, span},
};

pub(super) fn stop(StopVerdict { host, objections }: &StopVerdict) -> Advice {
    let word = |objection: &Objection| match objection {
        Objection::Majority { partitions } => note(
            "metadata",
            format!(
                "{} would lack a majority of replicas that have caught up",
                count(*partitions as u64, "partition")
            ),
            "see `cairn cluster status`".to_owned(),
        ),
        Objection::Unreadable => note(
            "reads",
            "no count shows that every object would stay readable".to_owned(),
            "see `cairn cluster health`; --wait waits for a count under way".to_owned(),
        ),
        Objection::Quorum { policy, needed, left } => note(
            "writes",
            format!("{policy} needs {needed} volumes that take chunks, and {left} would be left"),
            None,
        ),
    };
    let verdict = match objections.is_empty() {
        true => format!("{host} may stop: metadata, reads and writes go on without it."),
        false => format!("{host} must not stop now."),
    };
    Advice { verdict, notes: objections.iter().map(word).collect() }
}

pub(super) fn drain(plan: &DrainPlan) -> Advice {
    let verdict = match &plan.obstacle {
        Some(Obstacle::Uncounted) => {
            "the chunks are not counted yet: try again, or see `cairn cluster health`".to_owned()
        }
        Some(Obstacle::Lost { volume }) => format!(
            "volume {volume} is down or out, so its chunks cannot move: `cairn volume rebuild {volume}` \
             rebuilds them"
        ),
        Some(Obstacle::Volumes { policy, needed, left }) => format!(
            "{policy} needs {needed} volumes, and {left} would be left: add {} first",
            count((needed - left) as u64, "disk")
        ),
        Some(Obstacle::Bytes { lacking }) => {
            format!(
                "the other volumes lack {}: add a disk first, or delete objects",
                human(*lacking)
            )
        }
        None => {
            let time = plan
                .seconds
                .map(|it| format!(": {} or more at {}/s", span(it.max(1)), human(plan.rate)));
            let (chunks, bytes) = (count(plan.load.chunks, "chunk"), human(plan.load.bytes));
            let (time, fill) = (time.unwrap_or_default(), plan.fill_after);
            format!("{chunks}, {bytes}{time}. The other volumes will be {fill} % full.")
        }
    };
    let crowds = plan.crowds.iter().map(|policy| {
        let text = format!("objects of {policy} will no longer survive the loss of any host");
        note("warning", text, "add disks to other hosts, then run `cairn rebalance`".to_owned())
    });
    Advice { verdict, notes: crowds.collect() }
}

pub(super) fn rebuild(plan: &RebuildPlan) -> Advice {
    let chunks = plan.load.map_or("Its chunks, which are not counted yet,".to_owned(), |load| {
        format!("Its chunks ({}, {})", load.chunks, human(load.bytes))
    });
    let time = plan.load.filter(|_| plan.rate > 0).map(|load| {
        format!(", in {} or more at {}/s", span((load.bytes / plan.rate).max(1)), human(plan.rate))
    });
    let id = plan.volume.id;
    let verdict = format!(
        "Volume {id} is set out. {chunks} are rebuilt on the other volumes{}.",
        time.unwrap_or_default()
    );
    let living = plan.is_up.then(|| {
        let text = format!(
            "volume {id} answers: its objects survive one loss less until the rebuild is done"
        );
        note("warning", text, format!("`cairn volume drain {id}` empties it without that"))
    });
    let lacking = match &plan.obstacle {
        Some(Obstacle::Volumes { policy, needed, left }) => Some(format!(
            "{policy} needs {needed} volumes, and {left} would be left: its repairs wait"
        )),
        Some(Obstacle::Bytes { lacking }) => {
            Some(format!("the other volumes lack {}: some repairs wait", human(*lacking)))
        }
        _ => None,
    };
    let step = "mount a new disk, and reload its chunk server".to_owned();
    let lacking = lacking.map(|text| note("warning", text, step));
    Advice { verdict, notes: living.into_iter().chain(lacking).collect() }
}

pub(super) fn rebalance(plan: &RebalancePlan) -> Advice {
    let RebalancePlan { bytes, total_bytes, crowded, fullest, fullest_after } = *plan;
    let mut sentences = Vec::new();
    if bytes > 0 {
        let (bytes, all) = (human(bytes), human(total_bytes));
        sentences.push(format!(
            "Up to {bytes} of {all} move; the fullest volume goes from {fullest} to {fullest_after} %."
        ));
    }
    if crowded > 0 {
        let crowded = count(crowded, "metachunk");
        sentences.push(format!("{crowded} will be spread to survive the loss of a host or rack."));
    }
    let last =
        if sentences.is_empty() { "Nothing has to move." } else { "No object loses protection." };
    sentences.push(last.to_owned());
    Advice { verdict: sentences.join(" "), notes: Vec::new() }
}
