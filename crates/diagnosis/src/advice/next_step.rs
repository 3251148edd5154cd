//! Chooses the operator's most urgent step, with which the verdict on a cluster's data ends.

use super::{
    Situation,
    volumes::{lost_objects_step, step_for_down_volumes},
};
use crate::{Finding, Kind, List, Text, Verdict};
use std::cmp::Reverse;

impl Situation<'_> {
    /// The most urgent step, in a few words. The notes have all steps in full.
    pub fn next_step(&self) -> Option<Text> {
        self.outage_step()
            .or_else(|| self.recovery_step())
            .or_else(|| self.loss_step())
            .or_else(|| self.step_of(Kind::LinkBroken))
            .or_else(|| self.step_of(Kind::MetadataRolledBack))
            .or_else(|| self.down_host_step())
            .or_else(|| self.step_of(Kind::DiskDown))
            .or_else(|| self.finding_step())
            .or_else(|| self.worst_warning_step(Finding::is_problem))
            .or_else(|| self.step_of(Kind::HostNeeded))
            .or_else(|| self.step_of(Kind::RepairFailing))
            .or_else(|| self.step_of(Kind::RepairsWaiting))
            .or_else(|| self.worst_warning_step(|_| true))
    }

    fn short_step(&self, finding: &Finding) -> Option<Text> {
        match finding.wording(&self.context).short {
            None if matches!(finding, Finding::DiskDown { out: false, .. }) => {
                Some(step_for_down_volumes(&self.context))
            }
            step => step,
        }
    }

    fn step_of(&self, kind: Kind) -> Option<Text> {
        self.context.of_kind(kind).find_map(|finding| self.short_step(finding))
    }

    fn outage_step(&self) -> Option<Text> {
        let outages = self.context.all.iter().filter(|finding| finding.is_outage());
        outages.filter_map(|it| self.short_step(it)).reduce(|steps, step| steps + ", and " + step)
    }

    /// Volumes that are down and objects that are lost are the recovery's business, but it needs its leaders.
    fn recovery_step(&self) -> Option<Text> {
        self.step_of(Kind::Recovering).filter(|_| !self.context.has(Kind::NoLeader))
    }

    fn loss_step(&self) -> Option<Text> {
        let hosts = Vec::from_iter(self.down_hosts.iter().map(|host| host.name));
        match self.health.verdict {
            Verdict::Lost { metachunks: 0 } => self.step_of(Kind::KeysLost),
            _ if self.context.is_only_paused() => None,
            Verdict::Lost { .. } => Some(lost_objects_step(&hosts)),
            _ => self.context.has(Kind::ObjectsLost).then(|| lost_objects_step(&hosts)),
        }
    }

    fn down_host_step(&self) -> Option<Text> {
        let needs_step = |finding: &Finding| {
            matches!(finding, Finding::DiskDown { chunks: 1.., .. })
                || self.short_step(finding).is_some()
        };
        let findings = || self.health.findings.iter();
        let mut hosts = self.down_hosts.iter();
        let host = hosts.find(|host| findings().any(|it| host.explains(it) && needs_step(it)))?;
        Some(host.short_step())
    }

    /// Waiting for repairs comes after all that may keep them from finishing.
    fn finding_step(&self) -> Option<Text> {
        let findings = self.health.findings.iter();
        findings.filter(|it| it.kind() != Kind::RepairsWaiting).find_map(|it| self.short_step(it))
    }

    fn worst_warning_step(&self, is_wanted: fn(&Finding) -> bool) -> Option<Text> {
        let warnings = self.context.all.iter().filter(|it| it.kind().list() == List::Warnings);
        let mut warnings = Vec::from_iter(warnings.filter(|warning| is_wanted(warning)));
        warnings.sort_by_key(|warning| (Reverse(warning.severity()), warning.kind()));
        warnings.into_iter().find_map(|warning| self.short_step(warning))
    }
}
