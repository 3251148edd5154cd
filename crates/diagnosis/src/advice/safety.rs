//! The answer to "is my data safe?": the verdict that `cairn cluster health`, `cairn cluster status` and the console
//! all begin with, and the table of policies below it.

use super::{Advice, DownHost, Note, health_advice, verdict::state};
use crate::{
    Finding, Health, Kind, PolicyHealth, Problem, Survey, Verdict, Warning,
    outage::{SetOutage, is_consequence},
    words::{format_count, format_method, format_number, former_code},
};
use model::{ReplicationStatus, Worker};
use std::collections::BTreeSet;

/// Everything that a front end shows about the safety of a cluster's data.
#[derive(Debug, Clone)]
pub struct SafetyReport {
    /// The health, as values.
    pub health: Health,
    /// The weaknesses of the layout.
    pub warnings: Vec<Warning>,
    /// The verdict and the details, as text.
    pub advice: Advice,
}

/// One row of the table of policies, as text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PolicyRow {
    /// The policy's name.
    pub policy: String,
    /// Its method, such as `4 data + 2 parity`.
    pub encoding: String,
    /// Whether its objects have all their chunks, such as `full` or `reduced`.
    pub redundancy: String,
    /// The further volume failures that its weakest object survives, such as `survives 2`.
    pub volume_failures: String,
    /// Whether its objects keep enough chunks after the failure of any one host.
    pub host_failures: String,
    /// Whether its objects may have lost chunks.
    pub is_degraded: bool,
}

/// The effect of the loss of one host.
#[derive(Debug, Clone, Copy)]
pub(super) enum HostLoss {
    /// All objects stay readable, and the metadata keeps a majority.
    Survived,
    /// The cluster has only one host.
    OnlyHost,
    /// Some objects become unreadable.
    ObjectsLost,
    /// The objects keep enough chunks, but the metadata may lose its majority.
    MetadataAtRisk,
    /// The available data proves none of these.
    Unknown,
}

impl SafetyReport {
    /// Evaluates a survey, which must include the status of the nodes.
    pub fn new(survey: &Survey) -> Self {
        Self::with_warnings(survey, Vec::new())
    }

    /// Like [`Self::new`], with further warnings that do not follow from a survey.
    pub fn with_warnings(survey: &Survey, further: Vec<Warning>) -> Self {
        let mut health = survey.health();
        if further.iter().any(Warning::is_broken_link) {
            health.findings.retain(|finding| {
                !matches!(finding, Finding::Problem { problem: Kind::VolumeUnheard, .. })
            });
        }
        let warnings = [survey.warnings(&health), further].concat();
        if lost_keys(&warnings).is_some() && !matches!(health.verdict, Verdict::Lost { .. }) {
            health.verdict = Verdict::Lost { metachunks: 0 };
        }
        let hosts = match host_loss(survey, &health, &warnings) {
            HostLoss::Survived if warnings.iter().any(Warning::is_broken_link) => {
                HostLoss::MetadataAtRisk
            }
            hosts => hosts,
        };
        let down_hosts = DownHost::all(&survey.map, &survey.problems);
        let mut advice = health_advice(&health, &warnings, hosts, &down_hosts);
        let outages = SetOutage::all(&survey.map, &survey.problems);
        if !outages.is_empty() {
            advice = during_outage(advice, survey, &health, &outages);
        }
        if warnings.iter().any(|warning| matches!(warning, Warning::DisksAsleep { .. })) {
            advice.verdict.push_str(" Sleeping disks were not checked.");
        }
        Self { health, warnings, advice }
    }

    /// Adds a note with the lag of the replicated buckets.
    pub fn with_replication(mut self, sources: &[ReplicationStatus]) -> Self {
        self.advice.notes.extend(super::replication::summary(sources));
        self
    }

    /// The table of policies.
    pub fn rows(&self) -> Vec<PolicyRow> {
        self.health.proved().map(|row| PolicyRow::new(row, self.health.exact)).collect()
    }

    /// Whether encrypted objects are lost with their key. The verdict of [`Survey::health`] does not know that.
    pub fn has_lost_keys(&self) -> bool {
        lost_keys(&self.warnings).is_some()
    }

    /// Whether a partition, a listing or a gateway is stalled.
    #[doc(hidden)]
    pub fn has_stall(&self) -> bool {
        has_stall(&self.health, &self.warnings)
    }

    /// Whether a note only describes how the cluster is set up, and reports no failure.
    pub fn is_setup_note(&self, note: &Note) -> bool {
        let is_setup = |warning: &&Warning| {
            matches!(
                warning,
                Warning::SharedDisk { .. }
                    | Warning::CheaperCode { .. }
                    | Warning::StrongerGoal { .. }
                    | Warning::ClockUnconfirmed { .. }
                    | Warning::DisksAsleep { .. }
                    | Warning::FormerMember { .. }
                    | Warning::MetadataCopies { .. }
                    | Warning::SecretShares { .. }
                    | Warning::NoMinParity { .. }
                    | Warning::LogTimeAhead { .. }
            )
        };
        self.warnings
            .iter()
            .filter(is_setup)
            .any(|warning| warning.note_among(&self.warnings) == *note)
    }
}

pub(super) fn lost_keys(warnings: &[Warning]) -> Option<&Warning> {
    warnings.iter().find(|warning| matches!(warning, Warning::KeysLost { .. }))
}

pub(super) fn reports_outage(finding: &Finding) -> bool {
    let Finding::Problem { problem, text } = finding else { return false };
    SetOutage::is_reported_by(&Problem { kind: *problem, text: text.clone() })
}

/// Puts the replica sets without a majority first. Their silent nodes, and the workers that need them, are no news.
fn during_outage(
    advice: Advice,
    survey: &Survey,
    health: &Health,
    outages: &[SetOutage],
) -> Advice {
    let has_text = |note: &Note, is_wanted: fn(&Problem) -> bool| {
        survey.problems.iter().any(|problem| problem.text == note.text && is_wanted(problem))
    };
    let mut notes = advice.notes;
    notes.retain(|note| !has_text(note, is_consequence) && !is_failure_for_lack_of_set(note));
    notes.sort_by_key(|note| !has_text(note, SetOutage::is_reported_by));
    let sets = match outages.len() {
        1 => "A replica set has".to_owned(),
        count => format!("{count} replica sets have"),
    };
    let unavailable: usize = outages.iter().map(|outage| outage.partitions.len()).sum();
    let data = match health.verdict {
        Verdict::Lost { .. } => state(health, &[], HostLoss::Unknown),
        _ => "It is not known whether all objects are intact.".to_owned(),
    };
    let steps = Vec::from_iter(outages.iter().map(SetOutage::short_step));
    let verdict = format!(
        "{sets} no majority, so the buckets in {unavailable} of {} cannot be read or written. {data} \
         Next: {}.",
        format_count(survey.map.partitions.len() as u64, "partition"),
        steps.join(", and ")
    );
    Advice { verdict, notes }
}

/// A backup needs every set, so its worker cannot succeed.
fn is_failure_for_lack_of_set(note: &Note) -> bool {
    note.text.starts_with(&format!("the {} worker is failing", Worker::Backup))
}

/// The heading that people see for a [note's label](Note::label). The labels themselves are part of the JSON output.
pub fn note_heading(label: &str) -> &str {
    match label {
        "room" => "repairs",
        "proof" => "checks",
        "count" => "scan",
        "places" => "layout",
        "small" => "packing",
        "old copy" => "rollback",
        other => other,
    }
}

impl PolicyRow {
    fn new(row: &PolicyHealth, exact: bool) -> Self {
        let (tolerance, is_degraded) = (row.now.losses, row.now.losses < row.at_best);
        let redundancy = match (tolerance, exact) {
            (..0, true) => format!(
                "{} of {} unreadable",
                format_number(row.now.metachunks),
                format_count(row.metachunks, "metachunk")
            ),
            (..0, false) => "may be unreadable".to_owned(),
            (_, true) if is_degraded => "reduced".to_owned(),
            (_, false) if is_degraded => "may be reduced".to_owned(),
            (0, _) => "none".to_owned(),
            _ => "full".to_owned(),
        };
        // The numbers of an outdated census are lower bounds, so they cannot prove a tolerance of zero.
        let zero_tolerance_text = || if exact { "survives none" } else { "unknown" }.to_owned();
        Self {
            policy: row.policy.to_string(),
            encoding: format_method(row.method) + &former_code(&row.policy, row.method),
            redundancy,
            volume_failures: if tolerance > 0 {
                format!("survives {tolerance}")
            } else {
                zero_tolerance_text()
            },
            host_failures: match row.without_host.losses {
                ..0 => zero_tolerance_text(),
                0 => "survives 1".to_owned(),
                more => format!(
                    "survives 1, plus {}",
                    format_count(more.unsigned_abs().into(), "volume")
                ),
            },
            is_degraded,
        }
    }
}

pub(super) fn host_loss(survey: &Survey, health: &Health, warnings: &[Warning]) -> HostLoss {
    let hosts: BTreeSet<_> = survey.volumes().map(|volume| volume.location.host()).collect();
    let loses_objects = health.policies.iter().any(|row| row.without_host.losses < 0);
    match loses_objects {
        _ if hosts.len() == 1 => HostLoss::OnlyHost,
        true if health.exact => HostLoss::ObjectsLost,
        // A remote volume has a location of its own, but stops with the host that serves it.
        false if survey.volumes().any(|volume| volume.is_remote()) => HostLoss::Unknown,
        false if health.counted && survey.keeps_majority_without_any_host(warnings) => {
            HostLoss::Survived
        }
        false if health.counted => HostLoss::MetadataAtRisk,
        _ => HostLoss::Unknown,
    }
}

pub(super) fn has_problem(health: &Health, kind: Kind) -> bool {
    let matches =
        |finding: &Finding| matches!(finding, Finding::Problem { problem, .. } if *problem == kind);
    health.findings.iter().any(matches)
}

/// Whether a partition or a gateway is stalled.
pub(super) fn has_stall(health: &Health, warnings: &[Warning]) -> bool {
    has_problem(health, Kind::NodeStalled)
        || warnings.iter().any(|warning| matches!(warning, Warning::GatewayStalled { .. }))
}

pub(super) fn rollback(warnings: &[Warning]) -> Option<&Warning> {
    warnings.iter().find(|warning| matches!(warning, Warning::MetadataRolledBack { .. }))
}
