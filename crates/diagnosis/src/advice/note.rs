//! The words for a finding, and the forms in which front ends get them.

use super::Impact;
use crate::{Finding, Kind, List, Severity, Text};
use model::VolumeId;
use serde::Serialize;

/// What the words for a finding may depend on, besides its fields.
#[derive(Debug, Default, Clone, Copy)]
pub struct Context<'a> {
    /// The cluster's time, in microseconds since 1970.
    pub now: u64,
    /// All findings of the report.
    pub all: &'a [Finding],
}

impl<'a> Context<'a> {
    pub(crate) fn of_kind(&self, kind: Kind) -> impl Iterator<Item = &'a Finding> + use<'a> {
        self.all.iter().filter(move |finding| finding.kind() == kind)
    }

    pub(crate) fn has(&self, kind: Kind) -> bool {
        self.of_kind(kind).next().is_some()
    }

    /// The effects of all findings on clients.
    pub(crate) fn impacts(&self) -> impl Iterator<Item = Impact> {
        self.all.iter().filter_map(|finding| finding.wording(self).impact)
    }

    /// Whether a host is paused and nothing has failed. The census counts its chunks as missing, but it still serves them.
    pub(crate) fn is_only_paused(&self) -> bool {
        self.has(Kind::HostPaused) && !self.all.iter().any(Finding::is_problem)
    }
}

/// The words for a finding.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Wording {
    /// The [label](Note::label) of its note.
    pub label: &'static str,
    /// The observation.
    pub text: Text,
    /// The next step in full.
    pub step: Option<Text>,
    /// What the verdict says after "Next:" if this finding is the most urgent. Without it, the finding never is.
    pub short: Option<Text>,
    /// What clients cannot do now, for the headline.
    pub impact: Option<Impact>,
}

impl Wording {
    /// An observation without a step.
    pub fn new(label: &'static str, text: impl Into<Text>) -> Self {
        Self { label, text: text.into(), step: None, short: None, impact: None }
    }

    /// Sets the next step.
    pub fn step(self, step: impl Into<Text>) -> Self {
        Self { step: Some(step.into()), ..self }
    }

    /// Sets the step for the verdict.
    pub fn short(self, short: impl Into<Text>) -> Self {
        Self { short: Some(short.into()), ..self }
    }

    /// Sets the next step, which the verdict repeats in full.
    pub fn urgent_step(self, step: impl Into<Text>) -> Self {
        let step = step.into();
        self.short(step.clone()).step(step)
    }

    /// Sets what clients cannot do now.
    pub fn impact(self, impact: Impact) -> Self {
        Self { impact: Some(impact), ..self }
    }

    /// The note, for words that belong to no finding. `options` are as in [`Text::render`].
    pub(crate) fn note(&self, options: &str) -> Note {
        let mut commands = Vec::new();
        for command in self.text.commands().chain(self.step.iter().flat_map(Text::commands)) {
            let command = command.to_owned();
            if !commands.contains(&command) {
                commands.push(command);
            }
        }
        let step = self.step.as_ref().map(|step| step.render(options));
        Note { commands, ..Note::new(self.label, self.text.render(options), step) }
    }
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
    /// The kind of its finding, if it has one.
    pub kind: Option<Kind>,
    /// How much it matters.
    pub severity: Severity,
    /// The [commands](Text::commands) of the text and the step.
    pub commands: Vec<String>,
    /// The volume that the note concerns.
    #[serde(skip)]
    pub volume: Option<VolumeId>,
}

impl Note {
    /// A note that belongs to no finding. It is a warning if it has a step.
    pub fn new(label: &'static str, text: String, step: impl Into<Option<String>>) -> Self {
        let step = step.into();
        let severity = if step.is_some() { Severity::Warning } else { Severity::Note };
        Self { label, text, step, kind: None, severity, commands: Vec::new(), volume: None }
    }

    /// Whether it needs an operator's attention.
    pub fn is_task(&self) -> bool {
        self.severity > Severity::Note
    }

    /// Whether it is one of the routine facts that every report may have.
    pub fn is_routine(&self) -> bool {
        !self.is_task() && self.kind.is_none()
    }

    /// Whether it only describes how the cluster is set up.
    pub fn is_setup(&self) -> bool {
        !self.is_task() && self.kind.is_some()
    }

    /// The same note, with the kind and the severity of a finding.
    pub(super) fn ranked_as(self, finding: &Finding) -> Self {
        Self { kind: Some(finding.kind()), severity: finding.severity(), ..self }
    }
}

/// A finding and its next step, for programs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Step {
    /// The finding's kind.
    pub kind: Kind,
    /// Its severity.
    pub severity: Severity,
    /// The observation.
    pub text: String,
    /// What an operator has to do, if anything.
    pub step: Option<String>,
    /// The [commands](Text::commands) of the text and the step.
    pub commands: Vec<String>,
}

impl Finding {
    /// The observation.
    pub fn text(&self) -> String {
        self.wording(&Context::default()).text.to_string()
    }

    /// Its note, without regard to other findings.
    pub fn note(&self) -> Note {
        self.note_in(&Context::default(), "")
    }

    pub(super) fn note_in(&self, context: &Context<'_>, options: &str) -> Note {
        Note { volume: self.volume(), ..self.wording(context).note(options).ranked_as(self) }
    }

    /// Its line in `cairn cluster status`. A problem of the other lists has its remedy in its text, if anywhere.
    pub(super) fn line(&self) -> Text {
        let Wording { text, step, .. } = self.wording(&Context::default());
        match step {
            Some(step) if self.kind().list() == List::Warnings => text + "; " + step,
            _ => text,
        }
    }
}

/// A finding as `cairn cluster status` lists it.
pub fn problem_text(finding: &Finding) -> String {
    finding.line().to_string()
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
