//! The line that reports what has happened to one file or object.

use crate::output::{Output, printable};
use serde::Serialize;
use std::{fmt::Display, io};

/// What is done to a file or an object.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Verb {
    Store,
    Save,
    Copy,
    Move,
    Delete,
}

impl Verb {
    pub(super) fn past(self) -> &'static str {
        match self {
            Self::Store => "stored",
            Self::Save => "saved",
            Self::Copy => "copied",
            Self::Move => "moved",
            Self::Delete => "deleted",
        }
    }

    pub(super) fn phrase(self, dry_run: bool) -> &'static str {
        match self {
            _ if !dry_run => self.past(),
            Self::Store => "would store",
            Self::Save => "would save",
            Self::Copy => "would copy",
            Self::Move => "would move",
            Self::Delete => "would delete",
        }
    }

    pub(super) fn noun(self) -> &'static str {
        match self {
            Self::Store | Self::Save => "file",
            Self::Copy | Self::Move | Self::Delete => "object",
        }
    }
}

/// The change of one file or object. With `--json`, every verb prints these fields.
#[derive(Serialize)]
pub struct Change {
    #[serde(skip)]
    pub(super) verb: Verb,
    /// A URL or a local path.
    pub(super) source: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    target: Option<String>,
    /// `transferred`, `deleted`, `skipped` or `failed`.
    outcome: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    bytes: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
    dry_run: bool,
    #[serde(flatten)]
    local: Option<LocalNames>,
}

/// The further fields of an upload or a download.
#[derive(Serialize)]
pub struct LocalNames {
    pub object: Option<String>,
    pub file: Option<String>,
}

impl Change {
    pub fn new(verb: Verb, source: &impl Display, dry_run: bool) -> Self {
        Self {
            verb,
            source: source.to_string(),
            target: None,
            outcome: if verb == Verb::Delete { "deleted" } else { "transferred" },
            bytes: None,
            reason: None,
            dry_run,
            local: None,
        }
    }

    pub fn with_target(self, target: &impl Display) -> Self {
        Self { target: Some(target.to_string()), ..self }
    }

    pub fn with_bytes(self, bytes: u64) -> Self {
        Self { bytes: Some(bytes), ..self }
    }

    pub fn with_local_names(self, names: LocalNames) -> Self {
        Self { local: Some(names), ..self }
    }

    /// The line of a change that was not made.
    pub(super) fn left_out(self, outcome: &'static str, reason: String) -> Self {
        Self { outcome, reason: Some(reason), ..self }
    }

    pub fn text(&self) -> String {
        let mut text = format!("{} {}", self.verb.phrase(self.dry_run), self.source);
        if let Some(target) = &self.target {
            let preposition = if self.verb == Verb::Store { "as" } else { "to" };
            text.push_str(&format!(" {preposition} {target}"));
        }
        printable(&text)
    }

    pub fn show(&self, output: Output) -> io::Result<()> {
        output.show(self, Self::text)
    }
}

/// How a line names an object.
pub fn url(bucket: &impl Display, object: &impl Display) -> String {
    format!("s3://{bucket}/{object}")
}
