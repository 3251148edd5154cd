//! The next step of a recovery. [`Step`] has its sentence and its command.

use boxed::boxed;
use client::{Client, Error};
use model::{ErrorKind, Subject};
use operator::ClientExt;
use std::time::Duration;

pub use diagnosis::{RecoveryProgress as Progress, RecoveryStep as Step};

/// How long the step after a recovery waits for a new census, which shows what remains unreadable.
const CENSUS_WAIT: Duration = Duration::from_secs(10);

/// The state of the last recovery. Fails with a conflict if the cluster was never restored.
#[boxed]
pub async fn progress(client: &Client) -> Result<Progress, Error> {
    let never_restored = || {
        model::Error::new(ErrorKind::Conflict, Subject::Request, "the cluster was never restored")
    };
    Ok(client.cluster().recovery_progress().await?.ok_or_else(never_restored)?)
}

/// What the operator does next.
#[boxed]
pub async fn next(client: &Client) -> Result<Step, Error> {
    after(client, &progress(client).await?).await
}

/// As [`next`], for a caller that has the progress.
#[boxed]
pub async fn after(client: &Client, progress: &Progress) -> Result<Step, Error> {
    if let Some(step) = progress.next_step() {
        return Ok(step);
    }
    let survey = client.cluster().count_without_waking(CENSUS_WAIT).await?;
    // A cluster without replication may answer with an error.
    let replications = client.list_replications(None).await;
    Ok(survey.step_after_recovery(&replications.map(|all| all.sources).unwrap_or_default()))
}

/// Records that a salvage has run to its end, so that it is not advised again unless another volume is searched.
/// `before` is the progress from before the salvage listed the unclaimed blobs.
#[boxed]
pub async fn record_salvage(client: &Client, before: &Progress) -> Result<(), Error> {
    client.cluster().record_salvage(&before.report.searched).await
}

/// Fails with a conflict, which names the next step, while a disk is neither searched nor marked out.
pub fn require_search(progress: &Progress) -> Result<(), Error> {
    let Some(step) = progress.next_step().filter(Step::awaits_search) else { return Ok(()) };
    let why = format!("not every disk is searched or marked out yet; first {}", step.text());
    Err(model::Error::new(ErrorKind::Conflict, Subject::Request, why).into())
}

/// Finishes the recovery: unclaimed chunks become garbage, and a backup is stored. Idempotent.
#[boxed]
pub async fn finish(client: &Client, force: bool) -> Result<(), Error> {
    require_search(&progress(client).await?)?;
    client.cluster().finish_recovery(force).await
}
