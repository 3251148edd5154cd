//! Explains why objects would be unreadable without a host.

use super::{Advice, Note, Topic, advice, note, volume_list};
use crate::{Finding, Health, Objection, StopVerdict, Survey};

impl Survey {
    /// Renders a verdict of [`Self::may_stop_with`], adding the causes that only the survey knows.
    pub fn stop_advice_with(&self, verdict: &StopVerdict, warnings: &[Finding]) -> Advice {
        let mut rendered = advice(Topic::Stop(verdict));
        if let Some(index) =
            verdict.objections.iter().position(|objection| *objection == Objection::Unreadable)
        {
            let links = self.broken_links_without(&verdict.host, warnings);
            let causes = match links.is_empty() {
                true => self.causes(&self.health()),
                false => links.iter().map(Finding::note).collect(),
            };
            if !causes.is_empty() {
                rendered.notes.splice(index..=index, causes);
            }
        }
        if verdict
            .objections
            .iter()
            .any(|objection| matches!(objection, Objection::Majority { .. }))
        {
            let faults = self.nodes.iter().flat_map(|node| self.faults_of(node, warnings));
            rendered.notes.extend(faults.map(|fault| note("metadata", fault, None)));
        }
        rendered
    }

    /// The reasons why objects could become unreadable. Empty while a census is missing or running.
    fn causes(&self, health: &Health) -> Vec<Note> {
        if !health.counted {
            return Vec::new();
        }
        let mut causes = Vec::new();
        let mut add = |text: String, step: &str| {
            causes.push(note(
                "reads",
                format!("objects could become unreadable: {text}"),
                step.to_owned(),
            ));
        };
        let is_offline = |id| self.partitions.values().any(|report| report.off.contains(&id));
        let used = self.volumes().map(|volume| volume.id).filter(|id| self.load(*id).chunks > 0);
        let off: Vec<_> = used.filter(|id| is_offline(*id)).collect();
        if !off.is_empty() {
            let text =
                format!("the chunks on {} are unavailable or unverified now", volume_list(&off));
            add(text, "`cairn cluster health` shows why, and what to do");
        }
        if self.partitions.values().any(|report| report.queued.is_some()) {
            add("lost chunks are waiting for repair".to_owned(), "wait for the repairs");
        }
        for row in health.policies.iter().filter(|policy| policy.at_best == 0) {
            let text = format!("policy {} has no redundancy", row.policy);
            add(
                text,
                "drain the host first, or accept that those objects are unavailable meanwhile",
            );
        }
        let crowded =
            health.findings.iter().filter(|finding| matches!(finding, Finding::Crowded { .. }));
        let mut warnings = self.warnings(health);
        warnings.retain(|warning| matches!(warning, Finding::HostNeeded { .. }));
        for cause in crowded.chain(&warnings).map(Finding::note) {
            add(cause.text, &cause.step.unwrap_or_default());
        }
        if causes.is_empty() && health.exact {
            let text = "objects would be unreadable: too many of their chunks are on the volumes that \
             would stop";
            causes.push(note("reads", text.to_owned(), "add hosts or racks".to_owned()));
        }
        causes
    }
}
