//! The words for verdicts, plans and next steps. Every front end asks here, so all say the same.

mod findings;
mod plans;
mod states;

use crate::{
    DrainPlan, Explanation, Health, RebalancePlan, RebuildPlan, Room, StopVerdict, Verdict,
    VolumeName,
    words::{count, human, span},
};
use model::{VolumeId, Worker};
use serde::Serialize;

pub use states::{pass_counts, volume_state};

const UNDER_WAY: &str = "a count is under way, which --wait waits for";

/// A value to put into words.
#[derive(Debug, Clone, Copy)]
pub enum Topic<'a> {
    /// The safety of a cluster's data.
    Health(&'a Health),
    /// The same without a site, rack or host, by its full name.
    Without(&'a Health, &'a str),
    /// Whether a host may stop.
    Stop(&'a StopVerdict),
    /// The plan of a drain.
    Drain(&'a DrainPlan),
    /// The plan of a rebuild.
    Rebuild(&'a RebuildPlan),
    /// The plan of a rebalance.
    Rebalance(&'a RebalancePlan),
    /// The losses that an object survives.
    Object(&'a Explanation),
}

/// Sentences for people.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Advice {
    /// The answer in short.
    pub verdict: String,
    /// Details, the most dangerous first.
    pub notes: Vec<Note>,
}

/// A detail, and the next step.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Note {
    /// One word for its subject.
    pub label: &'static str,
    /// The fact.
    pub text: String,
    /// The operator's next step, if there is one.
    pub step: Option<String>,
    /// The volume that it is about.
    #[serde(skip)]
    pub volume: Option<VolumeId>,
}

/// Puts a value into words.
pub fn advice(topic: Topic<'_>) -> Advice {
    match topic {
        Topic::Health(health) => {
            let counting = (!health.counted).then(|| {
                note("count", format!("recent objects are not counted: {UNDER_WAY}"), None)
            });
            let findings = health.findings.iter().filter_map(|it| {
                Some(Note { volume: it.volume(), ..findings::note_of(it, health)? })
            });
            let notes = findings
                .chain(waiting(health))
                .chain(counting)
                .chain([room(&health.room), proof(health)]);
            Advice { verdict: verdict(health), notes: notes.collect() }
        }
        Topic::Without(health, domain) => plain(without(health, domain)),
        Topic::Stop(verdict) => plans::stop(verdict),
        Topic::Drain(plan) => plans::drain(plan),
        Topic::Rebuild(plan) => plans::rebuild(plan),
        Topic::Rebalance(plan) => plans::rebalance(plan),
        Topic::Object(explanation) => plain(object(explanation)),
    }
}

fn plain(verdict: String) -> Advice {
    Advice { verdict, notes: Vec::new() }
}

fn note(label: &'static str, text: String, step: impl Into<Option<String>>) -> Note {
    Note { label, text, step: step.into(), volume: None }
}

/// `survives the loss of any 2 more volumes`, for a singular subject.
fn survival(losses: i32, more: &str) -> String {
    match losses {
        ..1 => format!("survives the loss of no {more}volume"),
        1 => format!("survives the loss of any one {more}volume"),
        _ => format!("survives the loss of any {losses} {more}volumes"),
    }
}

fn verdict(health: &Health) -> String {
    match health.verdict {
        Verdict::Empty => "No object has chunks yet.".to_owned(),
        Verdict::Whole { survives: 0 } => {
            "Every object is whole. Those with a single copy survive no loss.".to_owned()
        }
        Verdict::Whole { survives } => {
            format!("Every object is whole, and {}.", survival(survives, ""))
        }
        Verdict::Reduced { survives } => {
            let bound =
                if health.exact { "" } else { " That is a lower bound: a count is under way." };
            let verb = if health.exact { "lack" } else { "may lack" };
            format!(
                "Every object can be read, but some {verb} chunks: the weakest {}.{bound}",
                survival(survives, "more ")
            )
        }
        Verdict::Lost { metachunks } => format!(
            "{} cannot be read: bring back volumes that are down. `cairn cluster health --lost` lists \
             the objects.",
            count(metachunks, "metachunk")
        ),
        Verdict::Unknown { uncounted: 0 } => {
            "It is not known whether every object can be read: a count is under way.".to_owned()
        }
        Verdict::Unknown { uncounted } => format!(
            "It is not known whether every object can be read: the count of {} is missing.",
            count(uncounted as u64, "partition")
        ),
    }
}

fn without(health: &Health, domain: &str) -> String {
    let survives = health.domains.iter().filter(|it| it.name == domain).flat_map(|it| &it.survives);
    let lost = survives.clone().zip(&health.policies).filter(|(losses, _)| **losses < 0);
    let lost: Vec<_> = lost.map(|(_, row)| row.policy.as_str()).collect();
    match survives.min() {
        _ if matches!(health.verdict, Verdict::Unknown { .. }) => verdict(health),
        _ if !health.counted => {
            format!("It is not known yet whether {domain} can be spared: {UNDER_WAY}.")
        }
        Some(..0) => {
            let verb = if health.exact { "cannot be read" } else { "may be unreadable" };
            format!("Without {domain}, objects of {} {verb}.", lost.join(" and "))
        }
        Some(losses) => {
            format!(
                "Without {domain}, every object can be read; the weakest {}.",
                survival(*losses, "more ")
            )
        }
        None => verdict(health),
    }
}

fn object(Explanation { survives, spare_hosts, needs }: &Explanation) -> String {
    if *survives < 0 {
        return format!(
            "It cannot be read: it lacks {}.",
            count(survives.unsigned_abs().into(), "chunk")
        );
    }
    let mut text = format!("It {}", survival(*survives, ""));
    if !spare_hosts.is_empty() {
        text += &format!(", or of host {}", spare_hosts.join(" or "));
    }
    if !needs.is_empty() {
        text += &format!("; not of {}", needs.join(" or "));
    }
    text + "."
}

fn waiting(health: &Health) -> Option<Note> {
    let text = format!(
        "{} in no pack yet: as safe as the metadata",
        count(health.waiting, "small content")
    );
    (health.waiting > 0).then(|| note("small", text, None))
}

fn room(room: &Room) -> Note {
    let (text, step) = match room {
        Room::Enough { hosts } => (
            format!("the loss of any {} can be repaired", if *hosts { "host" } else { "volume" }),
            None,
        ),
        Room::Bytes { without, lacking } => (
            format!(
                "the loss of {without} cannot be repaired: the others lack {}",
                human(*lacking)
            ),
            Some("add disks, or delete objects".to_owned()),
        ),
        Room::Volumes { without, policy, lacking } => {
            let lacking = count(*lacking as u64, "new volume");
            (
                format!(
                    "after the loss of {without}, repairs of {policy} would wait for {lacking}"
                ),
                None,
            )
        }
    };
    note("room", text, step)
}

fn proof(health: &Health) -> Note {
    let of = |worker: Worker, done: &str| {
        let found = health.workers.iter().find(|it| it.worker == worker);
        let Some((found, since)) = found.and_then(|it| Some((it, it.proof?))) else {
            return format!("not {done} yet");
        };
        let text = format!("{done} {} ago", ago(health, since));
        match worker == Worker::Comparison && !found.volumes.is_empty() {
            true => format!("{text}, except {}", numbers(&found.volumes)),
            false => text,
        }
    };
    let proofs = [
        (Worker::Census, "counted"),
        (Worker::Comparison, "compared with disks"),
        (Worker::Scrub, "read in full"),
    ];
    note("proof", proofs.map(|(worker, done)| of(worker, done)).join("; "), None)
}

fn ago(health: &Health, time: u64) -> String {
    span(health.time.saturating_sub(time) / 1_000_000)
}

fn numbers(volumes: &[VolumeId]) -> String {
    let numbers: Vec<_> = volumes.iter().map(ToString::to_string).collect();
    format!("volume{} {}", if numbers.len() == 1 { "" } else { "s" }, numbers.join(", "))
}

/// `volume 12 (paris.r2.chunk4.c)`
fn name(volume: &VolumeName) -> String {
    format!("volume {} ({})", volume.id, volume.location)
}

/// `the disk ST8000 with serial number ZA1 (/disks/c on paris.r2.chunk4)`, as far as that is known.
fn disk(volume: &VolumeName) -> String {
    let Some(drive) = &volume.drive else { return format!("the disk of {}", name(volume)) };
    let part = |before: &str, text: &str| {
        if text.is_empty() { String::new() } else { format!("{before}{text}") }
    };
    let (model, serial) = (part(" ", &drive.model), part(" with serial number ", &drive.serial));
    format!("the disk{model}{serial} ({} on {})", drive.path, volume.location.host())
}
