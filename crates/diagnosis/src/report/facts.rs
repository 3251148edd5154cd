//! Everything that is collected for a report.

use super::early;
use crate::{
    Finding, Kind, RecoveryStep, Survey, daemon_findings, replication_warnings,
    rules::daemons::service_findings,
};
use model::{
    AccessKey, Job, PartitionId, ReplicationStatus, SetsReport, SpaceForecast, UsageReport,
    clock::ClockSteps, sites::AccountMirror,
};
use std::collections::BTreeMap;

/// The input of a [`Report`](crate::Report).
#[derive(Debug, Clone)]
pub struct Facts {
    /// The map, the nodes' statuses and the censuses.
    pub survey: Survey,
    /// What only a leader tells.
    pub records: Records,
    /// Whether the node that has collected these facts has been without a majority of the directory for a while.
    pub lacks_majority: bool,
}

/// What only a leader tells. Each field is empty if it was not read.
#[derive(Debug, Clone, Default)]
pub struct Records {
    /// The unconfirmed steps of the clock.
    pub clock: ClockSteps,
    /// The replicated buckets.
    pub sources: Vec<ReplicationStatus>,
    /// The mirrored accounts.
    pub mirrors: Vec<AccountMirror>,
    /// The jobs of buckets.
    pub jobs: Vec<Job>,
    /// When the volumes will be full.
    pub forecast: Option<SpaceForecast>,
    /// Accounts and buckets, among them those that are near their quotas.
    pub near_quota: UsageReport,
    /// The access keys that expire.
    pub keys: Vec<AccessKey>,
    /// The replica sets.
    pub sets: SetsReport,
    /// From [`crate::declarations::warnings`] and [`crate::takeover::finding`].
    pub declarations: Vec<Finding>,
    /// The next step of an unfinished recovery.
    pub recovery: Option<RecoveryStep>,
    /// Some buckets of each partition that has no majority, as `ACCOUNT/BUCKET`.
    pub outage_buckets: BTreeMap<PartitionId, Vec<String>>,
    /// The records that could not be read, such as `replication`.
    pub unread: Vec<&'static str>,
}

impl Facts {
    /// The same as [`Report::problems`](crate::Report::problems), without the need for a census.
    pub fn problems(&self) -> Vec<Finding> {
        all_problems(&self.survey_problems(), &self.warnings())
    }

    /// The survey's problems, with the details that the records add.
    pub(super) fn survey_problems(&self) -> Vec<Finding> {
        let mut problems = self.survey.problems.clone();
        let mut silent = Vec::new();
        for problem in &mut problems {
            match problem {
                Finding::NodeSilent { address, .. } => silent.push(address.clone()),
                Finding::Recovering { step } => step.clone_from(&self.records.recovery),
                Finding::SetWithoutMajority { outage, set, buckets } => {
                    *set = outage.set_in(&self.records.sets);
                    *buckets = outage.buckets_in(&self.records.outage_buckets);
                }
                _ => {}
            }
        }
        let has_outage = problems.iter().any(|it| it.kind() == Kind::SetWithoutMajority);
        if self.lacks_majority && !has_outage {
            problems.insert(0, Finding::MajorityLost { silent });
        }
        problems
    }

    /// The findings that follow from the nodes' facts and from the records.
    pub(super) fn warnings(&self) -> Vec<Finding> {
        let Survey { map, nodes, .. } = &self.survey;
        let records = &self.records;
        let mut findings = daemon_findings(map, nodes);
        findings.extend(service_findings(map, nodes));
        let seconds = records.clock.longest_delay() / 1_000_000;
        if seconds > 0 {
            findings.push(Finding::ClockUnconfirmed { seconds });
        }
        findings.extend(records.sources.iter().flat_map(replication_warnings));
        for mirror in &records.mirrors {
            let Some(problem) = mirror.problems.first().cloned() else { continue };
            findings
                .push(Finding::AccountMirrorFailed { account: mirror.account.clone(), problem });
        }
        findings.extend(early::findings(&self.survey, records));
        findings.extend(Finding::of_sets(&records.sets));
        findings.extend(records.declarations.iter().cloned());
        let lacks_leader =
            self.lacks_majority || self.survey.problems.iter().any(Finding::is_leaderless);
        if !records.unread.is_empty() && !lacks_leader {
            findings.push(Finding::NotChecked { what: records.unread.clone() });
        }
        findings
    }
}

/// The problems among `warnings`, and then those of a survey.
pub(super) fn all_problems(of_survey: &[Finding], warnings: &[Finding]) -> Vec<Finding> {
    let of_warnings = warnings.iter().filter(|warning| warning.is_problem());
    let mut problems = Vec::from_iter(of_warnings.chain(of_survey).cloned());
    remove_link_symptoms(&mut problems, warnings);
    problems
}

/// Removes the findings that only repeat a broken link, once for each volume behind it.
pub(super) fn remove_link_symptoms(findings: &mut Vec<Finding>, warnings: &[Finding]) {
    if warnings.iter().any(Finding::is_broken_link) {
        findings.retain(|finding| finding.kind() != Kind::VolumeUnheard);
    }
}
