//! Turns the findings of a report into notes and steps, without saying anything twice.

use super::{
    Context, DownHost, Note, Step, Wording, replication, routine_notes,
    safety::{HostLoss, host_loss},
};
use crate::{Finding, Health, Kind, List, Survey};
use model::Worker;
use std::collections::BTreeSet;

/// All that the text of a report depends on. `verdict` and `next_step` have further methods.
pub(crate) struct Situation<'a> {
    pub(super) health: &'a Health,
    pub(super) context: Context<'a>,
    pub(super) host_loss: HostLoss,
    pub(super) down_hosts: Vec<DownHost<'a>>,
    pub(super) partitions: usize,
    pub(super) options: &'a str,
}

impl<'a> Situation<'a> {
    pub fn new(
        survey: &'a Survey,
        health: &'a Health,
        all: &'a [Finding],
        options: &'a str,
    ) -> Self {
        let context = Context { now: health.time, all };
        let host_loss = match host_loss(survey, health, all) {
            HostLoss::Survived if context.has(Kind::LinkBroken) => HostLoss::MetadataAtRisk,
            host_loss => host_loss,
        };
        let down_hosts = DownHost::all(&survey.map, &survey.problems);
        let partitions = survey.map.partitions.len();
        Self { health, context, host_loss, down_hosts, partitions, options }
    }

    /// Knows nothing about hosts and warnings.
    pub(super) fn of_health(health: &'a Health) -> Self {
        Self {
            health,
            context: Context { now: health.time, all: &health.findings },
            host_loss: HostLoss::Unknown,
            down_hosts: Vec::new(),
            partitions: 0,
            options: "",
        }
    }

    /// The notes on findings, with an outage first, and then the routine ones.
    pub fn notes(&self) -> Vec<Note> {
        let mut findings = Vec::from_iter(self.context.all.iter().filter(|it| self.is_news(it)));
        findings.sort_by_key(|finding| !finding.is_outage());
        let mut reported = BTreeSet::new();
        let mut notes = Vec::new();
        for finding in &findings {
            let Some(host) = self.host_that_explains(finding) else {
                notes.push(finding.note_in(&self.context, self.options));
                continue;
            };
            if !host.lacks_majority && reported.insert(host.name) {
                let explained = findings.iter().filter(|it| host.explains(it));
                let worst = explained.max_by_key(|it| it.severity()).unwrap_or(finding);
                notes
                    .push(host.wording(Some(self.context.now)).note(self.options).ranked_as(worst));
            }
        }
        [replication::shortened(notes), routine_notes(self.health)].concat()
    }

    /// An entry for every finding. The step of a host that is down replaces those of its parts.
    pub fn steps(&self) -> Vec<Step> {
        let step_of = |finding: &Finding| {
            let wording = finding.wording(&self.context);
            let step = match self.host_that_explains(finding) {
                _ if !finding.kind().has_step() => None,
                Some(host) if host.lacks_majority => None,
                Some(host) => host.wording(None).step,
                None => wording.step.clone().or_else(|| wording.short.clone()),
            };
            let Note { text, step, commands, .. } = Wording { step, ..wording }.note(self.options);
            Step { kind: finding.kind(), severity: finding.severity(), text, step, commands }
        };
        self.context.all.iter().map(step_of).collect()
    }

    fn host_that_explains(&self, finding: &Finding) -> Option<&DownHost<'a>> {
        self.down_hosts.iter().find(|host| host.explains(finding))
    }

    /// Whether a finding says more than another one.
    fn is_news(&self, finding: &Finding) -> bool {
        match finding {
            Finding::NodeSilent { in_outage, .. } => !in_outage,
            // A backup needs every replica set.
            Finding::WorkerFailing { worker: Worker::Backup, .. } => {
                !self.context.has(Kind::SetWithoutMajority)
            }
            _ => finding.kind().list() != List::StatusOnly,
        }
    }
}
