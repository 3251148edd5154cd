//! The table of policies, and the effect of the loss of a host.

use crate::{
    Finding, Health, PolicyHealth, Survey,
    words::{format_count, format_method, format_number, former_code},
};
use std::collections::BTreeSet;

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

impl PolicyRow {
    pub(crate) fn new(row: &PolicyHealth, exact: bool) -> Self {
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

pub(super) fn host_loss(survey: &Survey, health: &Health, warnings: &[Finding]) -> HostLoss {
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
