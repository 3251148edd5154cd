//! The one judgement of a cluster's health. Commands, the console, metrics and alerts only render it.

mod early;
mod facts;

pub use early::MAX_FINDINGS_PER_ACCOUNT;
pub use facts::{Facts, Records};

use crate::{
    Advice, Finding, Health, Kind, List, Note, PolicyRow, Severity, Step, Survey, Verdict,
    advice::{Context, Impact, Situation, replication},
};
use facts::{all_problems, remove_link_symptoms};
use serde::Serialize;
use std::collections::BTreeMap;

/// The overall state, from the best to the worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum State {
    /// Nothing needs a person.
    Healthy,
    /// `cairn cluster status --check` and `cairn cluster health` succeed, but report something to do.
    Attention,
    /// One of those commands fails.
    Degraded,
    /// Objects are unavailable, or one more failure would make them so.
    Critical,
}

impl State {
    /// The state for people.
    pub fn text(self) -> &'static str {
        match self {
            Self::Healthy => "healthy",
            Self::Attention => "working, but needs attention",
            Self::Degraded => "DEGRADED",
            Self::Critical => "CRITICAL",
        }
    }

    fn of(survey: &Survey, health: &Health, context: &Context<'_>, notes: &[Note]) -> Self {
        let is_critical = |problem: &Finding| problem.severity() == Severity::Critical;
        match health.verdict {
            _ if context.all.iter().any(is_critical) => Self::Critical,
            _ if context.is_only_paused() && survey.uncounted() == 0 => Self::Attention,
            Verdict::Lost { .. } => Self::Critical,
            Verdict::Reduced { survives: ..1 } if survey.is_at_risk(health) => Self::Critical,
            _ if context.all.iter().any(Finding::is_problem) => Self::Degraded,
            Verdict::Unknown { .. } => Self::Degraded,
            _ if notes.iter().any(Note::is_task) => Self::Attention,
            Verdict::Reduced { .. } => Self::Attention,
            Verdict::Whole { .. } | Verdict::Empty => Self::Healthy,
        }
    }
}

/// Everything that is known about a cluster's health.
#[derive(Debug, Clone)]
pub struct Report {
    /// The safety of the data, with the findings of [`List::Findings`] and [`List::Problems`].
    pub health: Health,
    /// The findings of [`List::Warnings`].
    pub warnings: Vec<Finding>,
    /// The findings of all lists from [`Severity::Problem`] on.
    pub problems: Vec<Finding>,
    /// The verdict and the details, as text.
    pub advice: Advice,
    /// The overall state.
    pub state: State,
    /// The worst effect of a finding on clients.
    pub impact: Option<Impact>,
    /// The most urgent step, with which the verdict ends. It has no full stop.
    pub next: Option<String>,
    /// Whether all records could be read.
    pub is_complete: bool,
    steps: Vec<Step>,
}

impl Report {
    /// Judges a cluster. `options` complete the commands of the steps, as in [`crate::Text::render`].
    pub fn new(facts: &Facts, options: &str) -> Self {
        let survey = Survey { problems: facts.survey_problems(), ..facts.survey.clone() };
        let mut further = Vec::from_iter(survey.min_parity_warning());
        let copies = survey.nodes.iter().filter_map(|node| node.copies.as_ref());
        further.extend(copies.filter_map(|copies| crate::rules::copies::promise(copies, &survey)));
        further.extend(facts.warnings());
        let mut report = Self::judge(&survey, further, options);
        report.advice.notes.extend(replication::summary(&facts.records.sources));
        report.is_complete = facts.records.unread.is_empty();
        report
    }

    /// Judges a survey that includes the nodes' statuses, and `further` findings of [`List::Warnings`].
    pub fn with_findings(survey: &Survey, further: Vec<Finding>) -> Self {
        Self::judge(survey, further, "")
    }

    fn judge(survey: &Survey, further: Vec<Finding>, options: &str) -> Self {
        let mut health = survey.health();
        let warnings = [survey.warnings(&health), further].concat();
        let has = |kind| warnings.iter().any(|warning| warning.kind() == kind);
        remove_link_symptoms(&mut health.findings, &warnings);
        if has(Kind::KeysLost) && !matches!(health.verdict, Verdict::Lost { .. }) {
            health.verdict = Verdict::Lost { metachunks: 0 };
        }
        let problems = all_problems(&survey.problems, &warnings);
        let all = Vec::from_iter(each_finding(&health, &warnings, &problems).cloned());
        let situation = Situation::new(survey, &health, &all, options);
        let advice = Advice { verdict: situation.verdict(), notes: situation.notes() };
        let next = situation.next_step().map(|step| step.render(options));
        let steps = situation.steps();
        let context = Context { now: health.time, all: &all };
        let state = State::of(survey, &health, &context, &advice.notes);
        let impact = context.impacts().min();
        Self { health, warnings, problems, advice, state, impact, next, is_complete: true, steps }
    }

    /// The findings of all lists, each once.
    pub fn findings(&self) -> impl Iterator<Item = &Finding> {
        each_finding(&self.health, &self.warnings, &self.problems)
    }

    /// Whether there is a finding of this kind.
    pub fn has(&self, kind: Kind) -> bool {
        self.findings().any(|finding| finding.kind() == kind)
    }

    /// Each of [`Self::findings`] with its step, for programs.
    pub fn steps(&self) -> Vec<Step> {
        self.steps.clone()
    }

    /// The notes that need an operator's attention, the most dangerous first.
    pub fn tasks(&self) -> impl Iterator<Item = &Note> {
        self.advice.notes.iter().filter(|note| note.is_task())
    }

    /// The table of policies.
    pub fn rows(&self) -> Vec<PolicyRow> {
        self.health.proved().map(|row| PolicyRow::new(row, self.health.exact)).collect()
    }

    /// Whether encrypted objects are lost with their key. The verdict of [`Survey::health`] does not know that.
    pub fn has_lost_keys(&self) -> bool {
        self.has(Kind::KeysLost)
    }

    /// Whether a partition, a listing or a gateway is stalled.
    pub fn has_stall(&self) -> bool {
        self.has(Kind::NodeStalled) || self.has(Kind::GatewayStalled)
    }

    /// The values of `cairn_problems` by kind, with zeros.
    pub fn problem_series(&self) -> BTreeMap<&'static str, u32> {
        count_by_name(self.problems.iter(), Kind::is_problem)
    }

    /// The values of `cairn_findings` by kind, with zeros.
    pub fn finding_series(&self) -> BTreeMap<&'static str, u32> {
        let mut series = count_by_name(self.findings(), Kind::has_series);
        let problems = self.findings().filter(|finding| finding.kind().list() == List::Problems);
        series.insert("problem", problems.count() as u32);
        series
    }
}

fn each_finding<'a>(
    health: &'a Health,
    warnings: &'a [Finding],
    problems: &'a [Finding],
) -> impl Iterator<Item = &'a Finding> {
    let of_status = problems.iter().filter(|problem| problem.kind().list() == List::StatusOnly);
    health.findings.iter().chain(warnings).chain(of_status)
}

fn count_by_name<'a>(
    findings: impl Iterator<Item = &'a Finding>,
    is_counted: fn(Kind) -> bool,
) -> BTreeMap<&'static str, u32> {
    let kinds = Kind::ALL.iter().filter(|kind| is_counted(**kind));
    let mut counts = BTreeMap::from_iter(kinds.map(|kind| (kind.name(), 0)));
    for finding in findings.filter(|finding| is_counted(finding.kind())) {
        *counts.entry(finding.name()).or_default() += 1;
    }
    counts
}
