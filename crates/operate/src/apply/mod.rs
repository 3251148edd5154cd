//! Brings accounts, users, access keys, identities and buckets to a declared state.
//!
//! `file` and `variables` read and validate [`Declarations`]. `observed` reads the store, `planner` is a pure function
//! from both to steps, and `step` executes them. Nothing records progress or holds a lock: each step moves one setting
//! to its declared value, so any number of runs, interrupted or concurrent, end in the same state. `start`
//! adds the rules for a daemon's start.

mod bucket_config;
mod declarations;
mod fields;
mod file;
mod identity_fields;
#[cfg(test)]
mod identity_tests;
mod input;
mod observed;
mod planner;
pub mod replication;
#[cfg(test)]
mod replication_tests;
mod run;
mod start;
mod statements;
mod step;
#[cfg(test)]
mod tests;
mod variables;
pub mod warnings;

pub use declarations::{Declarations, DeclaredBucket};
pub use file::{parse, read_file};
pub use input::{Environment, cleaned, read_text, unquoted};
pub use planner::PlanOptions;
pub use run::{Progress, RunOptions, run};
pub use start::{Review, StartRun, shared_passwords};
pub use step::{Step, StepAction};
pub use variables::{
    KeyVariables, PublicRead, VariableSource, default_bucket, minio_warnings, read_variables,
};

use anyhow::{Context, bail};
use client::Client;
use observed::ObservedState;
use std::io;

/// The maximum number of plans in one run. Concurrent runs of the same declarations need two.
const MAX_ROUNDS: usize = 5;

/// The steps from the store's state to the declared one. Changes nothing.
pub async fn plan<'a>(
    client: &Client,
    declarations: &'a Declarations,
    options: &PlanOptions,
) -> anyhow::Result<Vec<Step<'a>>> {
    let state = Box::pin(ObservedState::read(client, declarations)).await?;
    planner::plan(declarations, &state, options)
}

/// Executes a plan, and reports each change once it is made. Returns the steps that were skipped for lack of a
/// confirmation.
pub async fn converge<'a>(
    client: &Client,
    declarations: &'a Declarations,
    options: &PlanOptions,
    mut steps: Vec<Step<'a>>,
    report: &mut (dyn FnMut(&Step) -> io::Result<()> + Send),
) -> anyhow::Result<Vec<Step<'a>>> {
    for _ in 0..MAX_ROUNDS {
        let mut is_stale = false;
        for step in steps.iter().filter(|step| !step.needs_confirmation) {
            let failed = || format!("{}: cannot apply `{step}`", step.origin);
            match Box::pin(step.operation.execute(client)).await.with_context(failed)? {
                true => report(step).context("cannot write to standard output")?,
                false => is_stale = true,
            }
        }
        if !is_stale {
            steps.retain(|step| step.needs_confirmation);
            return Ok(steps);
        }
        steps = plan(client, declarations, options).await?;
    }
    bail!("another client keeps changing the declared users, keys or buckets")
}
