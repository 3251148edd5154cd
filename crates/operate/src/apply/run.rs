//! One run of `apply`, from the plan to its execution.

use super::{Declarations, PlanOptions, Step, converge, plan, shared_passwords, warnings};
use crate::usage;
use client::Client;
use model::ContainerName;
use std::io;

pub struct RunOptions<'a> {
    /// Whether the steps are only reported.
    pub plan: bool,
    /// The buckets, as `BUCKET` or `ACCOUNT/BUCKET`, whose steps need no further confirmation.
    pub confirm: &'a [String],
}

/// What a run reports as it goes.
pub enum Progress<'a> {
    /// A step that was planned, or made.
    Step(&'a Step<'a>),
    Warning(&'a str),
}

type Reporter<'a> = &'a mut (dyn FnMut(Progress<'_>) -> io::Result<()> + Send);

pub async fn run(
    client: &Client,
    declarations: &Declarations,
    run: RunOptions<'_>,
    report: Reporter<'_>,
) -> anyhow::Result<()> {
    let mut options = PlanOptions::default();
    for name in run.confirm {
        options.confirmed.extend([declared_bucket(declarations, name)?]);
    }
    let steps = plan(client, declarations, &options).await?;
    for warning in warnings::unworkable_values(client, declarations).await? {
        report(Progress::Warning(&warning))?;
    }
    for ignored in &declarations.ignored_passwords {
        report(Progress::Warning(&ignored.warning))?;
    }
    if run.plan {
        return Ok(steps.iter().try_for_each(|step| report(Progress::Step(step)))?);
    }
    check_confirmed(&steps)?;
    remove_shared_passwords(client, declarations, report).await?;
    let mut report_step = |step: &Step| report(Progress::Step(step));
    check_confirmed(&converge(client, declarations, &options, steps, &mut report_step).await?)
}

async fn remove_shared_passwords(
    client: &Client,
    declarations: &Declarations,
    report: Reporter<'_>,
) -> anyhow::Result<()> {
    for user in shared_passwords::suspects(declarations) {
        match shared_passwords::remove(client, declarations, &user).await {
            Ok(true) => report(Progress::Warning(&shared_passwords::notice(&user)))?,
            Ok(false) => {}
            Err(error) if error.is(model::ErrorCause::NeedsLevel) => break,
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}

/// The declared bucket that `BUCKET` or `ACCOUNT/BUCKET` refers to.
fn declared_bucket(declarations: &Declarations, name: &str) -> anyhow::Result<ContainerName> {
    let mut buckets = declarations.buckets.iter();
    let bucket = buckets.find(|bucket| bucket.name.as_str() == name || bucket.path() == name);
    let unknown = || usage!("--confirm {name}: the file declares no such bucket");
    Ok(bucket.ok_or_else(unknown)?.name.clone())
}

fn check_confirmed(steps: &[Step]) -> anyhow::Result<()> {
    let unconfirmed = steps.iter().filter(|step| step.needs_confirmation);
    let lines: Vec<_> = unconfirmed.map(|step| format!("{}: {step}", step.origin)).collect();
    if lines.is_empty() { Ok(()) } else { Err(usage!("{}", lines.join("\n"))) }
}
