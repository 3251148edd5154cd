//! Renders verdicts, plans and next steps as text. All front ends use this module, so they agree.

mod brief;
mod goals;
mod headline;
mod hosts;
mod impact;
mod moves;
mod next_step;
mod note;
mod plans;
mod recovery;
pub(crate) mod replication;
mod routine;
mod safety;
mod situation;
mod speed;
mod states;
mod stop;
mod verdict;
mod volumes;
mod wording;

use crate::{
    DrainPlan, Explanation, Health, RebalancePlan, RebuildPlan, StopVerdict, Verdict,
    words::{
        disks::{volume_arguments, volume_label},
        format_count, format_duration,
    },
};
use hosts::DownHost;
use model::{VolumeId, clock::is_future};
use routine::routine_notes;
use serde::Serialize;

pub use brief::BriefReport;
pub use headline::{Headline, SafetyLevel};
pub use hosts::problem_lines;
pub use impact::Impact;
pub use note::{Context, Note, Step, Wording, note_heading, problem_text};
pub use recovery::{RecoveryProgress, RecoveryReport, unregistered_text};
pub use safety::PolicyRow;
pub(crate) use situation::Situation;
pub use speed::SpeedReport;
pub use states::{pass_counts, volume_state};

const SCAN_RUNNING: &str = "a redundancy scan is running";

/// A value to render as text.
#[derive(Debug, Clone, Copy)]
pub enum Topic<'a> {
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

/// Renders a value as text.
pub fn advice(topic: Topic<'_>) -> Advice {
    match topic {
        Topic::Without(health, domain) => verdict_only(advice_without_domain(health, domain)),
        Topic::Stop(verdict) => plans::stop(verdict),
        Topic::Drain(plan) => plans::drain(plan),
        Topic::Rebuild(plan) => plans::rebuild(plan),
        Topic::Rebalance(plan) => plans::rebalance(plan),
        Topic::Object(explanation) => verdict_only(object_verdict(explanation)),
    }
}

impl Health {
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
            None => ", and volumes that share a disk count as one; `cairn cluster health \
                     --require-full-redundancy` checks only that no chunk is missing"
                .to_owned(),
        };
        Some(format!("a tolerance of {losses} is required, but {objects} {survival}{cause}"))
    }
}

fn verdict_only(verdict: String) -> Advice {
    Advice { verdict, notes: Vec::new() }
}

fn note(label: &'static str, text: String, step: impl Into<Option<String>>) -> Note {
    Note::new(label, text, step)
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
    let overall = || Situation::of_health(health).verdict();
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
                "It is not known yet whether all objects are readable without {domain}: {SCAN_RUNNING} \
                 (`cairn cluster health --without {domain} --wait 1h` waits for it)."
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
