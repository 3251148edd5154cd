//! `cairn recovery drop-lost`.

use super::next::NextStep;
use crate::{arguments::UserAccess, command::common::confirm, output::Output};
use client::Client;
use recovery::{
    drop_lost::{self, DropReport},
    steps,
};
use serde::Serialize;

/// The options of the command.
#[derive(Clone, Copy)]
pub struct DropOptions {
    pub plan: bool,
    pub yes: bool,
    pub force: bool,
}

#[derive(Serialize)]
struct DropOutput<'a> {
    #[serde(flatten)]
    report: &'a DropReport,
    next: NextStep,
}

pub async fn run(
    client: &Client,
    options: DropOptions,
    connection: &UserAccess,
    output: Output,
) -> anyhow::Result<()> {
    // The notes may be the only list of what was dropped, so --json prints them too.
    let note = |line: &str| if output.json { output.warning(line) } else { output.note(line) };
    let mut shown = None;
    if !options.plan && confirm::will_ask(options.yes, output) {
        let plan = drop_lost::plan(client, options.force, &note).await?;
        if !plan.drops_nothing() {
            output.show(&plan, DropReport::text)?;
            confirm::require("This cannot be undone.".to_owned(), options.yes, output).await?;
            shown = Some(plan);
        }
    }
    let report = if options.plan {
        drop_lost::plan(client, options.force, &note).await?
    } else {
        drop_lost::run(client, options.force, &note).await?
    };
    let is_as_shown =
        shown.is_some_and(|plan| plan.dropped == report.dropped && plan.kept == report.kept);
    let text = if is_as_shown { report.summary() } else { report.text() };
    // The list is the only record outside the audit log, so it is printed even if the next step is not known.
    let step = match steps::next(client).await {
        Ok(step) => step,
        Err(error) => {
            output.show(&report, |_| text)?;
            return Err(error.into());
        }
    };
    let result = DropOutput { report: &report, next: NextStep::new(step, connection) };
    Ok(output.show(&result, |result| text + &result.next.text())?)
}
