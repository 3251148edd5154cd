//! Renders verdicts, plans and next steps as text. All front ends use this module, so they agree.

mod brief;
mod events;
mod findings;
mod goals;
mod headline;
mod hosts;
mod moves;
mod next_step;
mod plans;
mod recovery;
pub(crate) mod replication;
mod safety;
mod speed;
mod states;
mod stop;
mod verdict;
mod warnings;

use crate::{
    DrainPlan, Explanation, Health, PolicyHealth, RebalancePlan, RebuildPlan, Room, StopVerdict,
    Verdict, Warning,
    words::{
        disks::{volume_arguments, volume_label},
        format_bytes, format_count, format_duration,
    },
};
use hosts::DownHost;
use model::{Margin, PolicyName, VolumeId, Worker, clock::is_future};
use safety::HostLoss;
use serde::Serialize;
use std::collections::BTreeSet;

pub use brief::BriefReport;
pub use headline::{Headline, SafetyLevel};
pub use hosts::problem_lines;
pub use recovery::{
    RecoveryProgress, RecoveryReport, RecoveryStep, UnregisteredServer, recovery_problem,
};
pub use safety::{PolicyRow, SafetyReport, note_heading};
pub use speed::SpeedReport;
pub use states::{pass_counts, volume_state};

const SCAN_RUNNING: &str = "a redundancy scan is running (--wait waits for it)";

/// A value to render as text.
#[derive(Debug, Clone, Copy)]
pub enum Topic<'a> {
    /// The safety of a cluster's data.
    Health(&'a Health),
    /// The safety of the data after the loss of a site, rack or host, given by its full name.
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

/// A human-readable summary with details.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Advice {
    /// The answer, in a few sentences.
    pub verdict: String,
    /// Details, the most dangerous first.
    pub notes: Vec<Note>,
}

/// A detail, and the next step.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Note {
    /// A short label for the note's subject.
    pub label: &'static str,
    /// The observation.
    pub text: String,
    /// The operator's next step, if there is one.
    pub step: Option<String>,
    /// The volume that the note concerns.
    #[serde(skip)]
    pub volume: Option<VolumeId>,
}

/// Renders a value as text.
pub fn advice(topic: Topic<'_>) -> Advice {
    match topic {
        Topic::Health(health) => health.advice(&[]),
        Topic::Without(health, domain) => verdict_only(advice_without_domain(health, domain)),
        Topic::Stop(verdict) => plans::stop(verdict),
        Topic::Drain(plan) => plans::drain(plan),
        Topic::Rebuild(plan) => plans::rebuild(plan),
        Topic::Rebalance(plan) => plans::rebalance(plan),
        Topic::Object(explanation) => verdict_only(object_verdict(explanation)),
    }
}

impl Health {
    /// Renders the health and its [warnings](crate::Survey::warnings).
    pub fn advice(&self, warnings: &[Warning]) -> Advice {
        health_advice(self, warnings, HostLoss::Unknown, &[])
    }

    /// Why readable objects fall short of surviving `losses` more lost disks, after the loss of a domain if one is given.
    pub fn shortfall(&self, without: Option<&str>, losses: u32) -> Option<String> {
        if losses == 0 || !self.counted || !self.is_readable() {
            return None;
        }
        let (objects, disks, are_intact) = match self.weaker_than(losses, without) {
            Some((row, disks)) => {
                (format!("some {} objects", row.policy), disks, row.now.losses >= row.at_best)
            }
            None if self.tolerates(losses) => return None,
            None => ("new objects".to_owned(), self.new_disk_losses, true),
        };
        let survival = match disks {
            ..1 => "may not survive the loss of one disk".to_owned(),
            _ => format!(
                "survive the loss of only {}",
                format_count(disks.unsigned_abs().into(), "disk")
            ),
        };
        let cause = match without {
            Some(domain) => format!(" besides {domain}"),
            None if !are_intact => ", because they may lack chunks".to_owned(),
            None if self.volumes_per_shared_disk.is_empty() => {
                "; `cairn redundancy set --plan` shows what the disks allow".to_owned()
            }
            None => ", and volumes that share a disk count as one; --require-full-redundancy checks only \
                     that no chunk is missing"
                .to_owned(),
        };
        Some(format!("a tolerance of {losses} is required, but {objects} {survival}{cause}"))
    }

    /// Formats a policy's loss tolerance for a table: `2`, `1 (26 of them)` or `lost`.
    pub fn margin_text(&self, row: &PolicyHealth, margin: Margin) -> String {
        let losses = match margin.losses {
            0.. => margin.losses.to_string(),
            _ if self.exact => "lost".to_owned(),
            _ => "may be lost".to_owned(),
        };
        match self.exact && margin.metachunks < row.metachunks {
            true => format!("{losses} ({} of them)", margin.metachunks),
            false => losses,
        }
    }
}

fn health_advice(
    health: &Health,
    warnings: &[Warning],
    hosts: HostLoss,
    down_hosts: &[DownHost<'_>],
) -> Advice {
    let mut reported = BTreeSet::new();
    let findings = health.findings.iter().filter_map(|finding| {
        match down_hosts.iter().find(|host| host.explains(finding)) {
            Some(host) if host.lacks_majority => None,
            Some(host) => reported.insert(host.name).then(|| host.note(health.time)),
            None => Some(Note { volume: finding.volume(), ..findings::note_of(finding, health)? }),
        }
    });
    let scanning = (!health.counted).then(|| {
        note("count", format!("recent objects may not be included yet: {SCAN_RUNNING}"), None)
    });
    let notes = findings
        .chain(replication::shortened(warnings.iter().map(|it| it.note_among(warnings)).collect()))
        .chain(packing_note(health))
        .chain(scanning)
        .chain([headroom_note(health), checks_note(health), backup_note(health)]);
    Advice {
        verdict: verdict::verdict(health, warnings, hosts, down_hosts),
        notes: notes.collect(),
    }
}

fn verdict_only(verdict: String) -> Advice {
    Advice { verdict, notes: Vec::new() }
}

fn note(label: &'static str, text: String, step: impl Into<Option<String>>) -> Note {
    Note { label, text, step: step.into(), volume: None }
}

/// Formats a tolerance for a singular subject, as in `survives the loss of any 2 more volumes`. `more` is `"more "` or
/// empty.
fn tolerance_text(losses: i32, more: &str) -> String {
    match losses {
        ..1 if more.is_empty() => "would not survive the loss of a volume".to_owned(),
        ..1 => "would not survive the loss of another volume".to_owned(),
        1 => format!("survives the loss of any one {more}volume"),
        _ => format!("survives the loss of any {losses} {more}volumes"),
    }
}

fn advice_without_domain(health: &Health, domain: &str) -> String {
    let overall = || verdict::verdict(health, &[], HostLoss::Unknown, &[]);
    let survives = health
        .domains
        .iter()
        .filter(|entry| entry.name == domain)
        .flat_map(|entry| &entry.survives);
    let lost = survives.clone().zip(&health.policies).filter(|(losses, _)| **losses < 0);
    let lost: Vec<_> = lost.map(|(_, row)| row.policy.as_str()).collect();
    match survives.min() {
        _ if matches!(health.verdict, Verdict::Unknown { .. }) => overall(),
        _ if !health.counted => {
            format!(
                "It is not known yet whether all objects are readable without {domain}: {SCAN_RUNNING}."
            )
        }
        Some(..0) => {
            let verb = if health.exact { "cannot be read" } else { "may be unreadable" };
            format!("Without {domain}, some {} objects {verb}.", lost.join(" and "))
        }
        Some(losses) => {
            format!(
                "Without {domain}, all objects are readable. The weakest {}.",
                tolerance_text(*losses, "more ")
            )
        }
        None => overall(),
    }
}

fn object_verdict(Explanation { survives, spare_hosts, needs }: &Explanation) -> String {
    if *survives < 0 {
        let missing = format_count(survives.unsigned_abs().into(), "more chunk");
        return format!("The object cannot be read: it needs {missing}.");
    }
    let mut text = format!("The object {}", tolerance_text(*survives, ""));
    if *survives == 0 {
        return text + ".";
    }
    if !spare_hosts.is_empty() {
        text += &format!(", or of host {}", spare_hosts.join(" or "));
    }
    if !needs.is_empty() {
        let describe = |domain: &String| format!("{} {domain}", domain_kind(domain, spare_hosts));
        let needs: Vec<_> = needs.iter().map(describe).collect();
        text += &format!(". It cannot be read without {}", needs.join(" or "));
    }
    text + "."
}

/// Whether a domain that an object needs is a host, a rack or a site. A rack or site is listed as needed only if none
/// of its hosts is needed, so it is a prefix of a name in `spare_hosts`.
fn domain_kind(domain: &str, spare_hosts: &[String]) -> &'static str {
    let below = spare_hosts.iter().find_map(|host| host.strip_prefix(domain)?.strip_prefix('.'));
    match below {
        None => "host",
        Some(rest) if rest.contains('.') => "site",
        Some(_) => "rack",
    }
}

fn packing_note(health: &Health) -> Option<Note> {
    let text = format!(
        "{} not packed yet; until then, small objects are stored in the metadata and are as safe as it is",
        format_count(health.waiting, "small object")
    );
    (health.waiting > 0).then(|| note("small", text, None))
}

/// Whether Cairn could restore full redundancy after a further failure.
fn headroom_note(health: &Health) -> Note {
    // `Room::*::without` is a host, or in a cluster with one host a volume's location.
    let host = |name: &str| health.domains.iter().find(|domain| domain.name == name);
    let is_fatal =
        |name: &str| host(name).is_some_and(|host| host.survives.iter().any(|losses| *losses < 0));
    let failure_subject = |name: &str| match host(name) {
        Some(_) => format!("host {name}"),
        None => format!("the volume at {name}"),
    };
    let unprotected = health.policies.iter().find(|row| row.at_best == 0);
    let no_redundancy = |policy: &PolicyName| {
        format!(
            "{policy} objects have no redundancy: if their volume fails, they cannot be rebuilt"
        )
    };
    // Free space does not help objects that would have too few chunks left.
    let (text, step) = match &health.room {
        Room::Enough { hosts: true }
            if health.policies.iter().any(|row| row.without_host.losses < 0) =>
        {
            let text = "if a host fails, some objects may have too few chunks left to be rebuilt, \
                        although there is enough free space";
            (text.to_owned(), None)
        }
        Room::Volumes { without, .. } if is_fatal(without) => (
            format!(
                "if {} fails, some objects have too few chunks left to be rebuilt",
                failure_subject(without)
            ),
            None,
        ),
        Room::Volumes { policy, .. } if unprotected.is_some_and(|row| row.policy == *policy) => {
            (no_redundancy(policy), None)
        }
        Room::Enough { hosts } => {
            let unit = if *hosts { "host" } else { "volume" };
            let text = match unprotected {
                Some(row) => no_redundancy(&row.policy),
                None => format!(
                    "if a {unit} fails, the other volumes have enough space to rebuild its chunks"
                ),
            };
            (text, None)
        }
        Room::Bytes { without, lacking } => (
            format!(
                "if {} fails, the other volumes need {} more free space to rebuild its chunks",
                failure_subject(without),
                format_bytes(*lacking)
            ),
            Some("add disks, or delete objects".to_owned()),
        ),
        Room::Volumes { without, policy, lacking } => {
            let condition = match host(without) {
                Some(_) => format!("if host {without} fails"),
                None => "there is no spare volume: if a working volume fails".to_owned(),
            };
            let lacking = format_count(*lacking as u64, "volume");
            (
                format!(
                    "{condition}, {policy} objects regain full redundancy only after you add {lacking}"
                ),
                None,
            )
        }
    };
    note("room", text, step)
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

fn backup_note(health: &Health) -> Note {
    if safety::has_problem(health, crate::Kind::Recovering) {
        let text = "a backup of the metadata is stored when the recovery is finished";
        return note("backup", text.to_owned(), None);
    }
    let worker = health.workers.iter().find(|entry| entry.worker == Worker::Backup);
    let Some((backed_up_at, period)) =
        worker.and_then(|worker| worker.proof.zip(worker.period_seconds))
    else {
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
    // Overdue after two periods; times are in microseconds.
    let is_overdue = health.time.saturating_sub(backed_up_at) / 2_000_000 > period;
    let step = is_overdue.then(|| "run `cairn worker run backup`".to_owned());
    note(
        "backup",
        format!("the metadata was backed up {}", age_text(health.time, backed_up_at)),
        step,
    )
}

fn age_text(now: u64, time: u64) -> String {
    match is_future(time, now) {
        true => format!("{} in the future", format_duration((time - now) / 1_000_000)),
        false => format!("{} ago", format_duration(now.saturating_sub(time) / 1_000_000)),
    }
}

fn volume_list(volumes: &[VolumeId]) -> String {
    let numbers: Vec<_> = volumes.iter().map(ToString::to_string).collect();
    format!("volume{} {}", if numbers.len() == 1 { "" } else { "s" }, numbers.join(", "))
}
