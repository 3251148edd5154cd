//! Declarations that arrive as values. Nothing here reads a file or a variable of this machine.

use super::{Task, TaskContext};
use crate::apply::{self, Declarations, Progress, RunOptions, StepAction};
use anyhow::Context;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::{cell::Cell, collections::BTreeMap, path::Path};

/// Brings accounts, users, keys, policies and buckets to a declared state, as `cairn apply` does.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Apply {
    /// The text of a file for `cairn apply`, in TOML.
    pub declarations: String,
    /// The values of the variables that the declarations name.
    #[serde(default)]
    pub variables: BTreeMap<String, String>,
    /// The contents of the files that the declarations name.
    #[serde(default)]
    pub files: BTreeMap<String, String>,
    /// Only returns the steps, and changes nothing.
    #[serde(default)]
    pub plan: bool,
    /// The buckets whose steps may expire or lock objects, end their replication or make them read-only.
    #[serde(default)]
    pub confirm: Vec<String>,
}

#[derive(Default, Serialize, JsonSchema)]
pub struct Applied {
    /// The changes that were planned, or made.
    pub steps: Vec<AppliedStep>,
    pub warnings: Vec<String>,
}

#[derive(Serialize, JsonSchema)]
pub struct AppliedStep {
    pub action: StepAction,
    /// `account`, `bucket`, `user`, `key`, `policy`, `group`, `role` or `provider`.
    pub kind: &'static str,
    pub name: String,
    pub detail: String,
    /// The line of the declarations.
    pub origin: String,
    /// Whether the bucket must be named in `confirm`.
    pub needs_confirmation: bool,
}

/// The most bytes of files and variables that the declarations may use. Each reference counts.
const MAX_REFERENCED_BYTES: usize = 4 << 20;

impl Apply {
    fn parse(&self) -> anyhow::Result<Declarations> {
        let used = Cell::new(0);
        let take = |text: &String| {
            used.update(|bytes| bytes + text.len());
            (used.get() <= MAX_REFERENCED_BYTES).then(|| text.clone())
        };
        let variable = |name: &str| take(self.variables.get(name)?).map(Into::into);
        let file = |path: &Path| {
            let text = path.to_str().and_then(|name| self.files.get(name));
            text.and_then(take).context("the request's `files` has no such entry")
        };
        let parsed = apply::parse(Path::new("declarations"), &self.declarations, &variable, &file);
        if used.get() > MAX_REFERENCED_BYTES {
            return Err(crate::usage!(
                "the declarations use over 4 MiB of files and variables: split them"
            ));
        }
        parsed
    }
}

impl Task for Apply {
    type View = Applied;

    const GIVES_CREDENTIALS: bool = true;

    async fn run(self, cx: &TaskContext) -> anyhow::Result<Applied> {
        // This is the first call of every plan. It comes before the parsing, which takes memory and time.
        cx.client.users().list_page(None, None, 1).await?;
        let declarations = self.parse()?;
        let mut applied = Applied::default();
        let mut collect = |progress: Progress<'_>| {
            match progress {
                Progress::Warning(warning) => applied.warnings.push(warning.to_owned()),
                Progress::Step(step) => applied.steps.push(AppliedStep {
                    action: step.action,
                    kind: step.kind,
                    name: step.name.clone(),
                    detail: step.detail.clone(),
                    origin: step.origin.to_owned(),
                    needs_confirmation: step.needs_confirmation,
                }),
            }
            Ok(())
        };
        let options = RunOptions { plan: self.plan, confirm: &self.confirm };
        apply::run(&cx.client, &declarations, options, &mut collect).await?;
        Ok(applied)
    }
}
