//! One turn of a job: its lease, the connection to the target, and the record of its outcome.

use super::{
    copy,
    mirror::{Mirror, settings},
    retries::{backoff, micros},
    target::{JobError, SharedBudgets, Source, Target},
    worker,
};
use gateway::{Gateway, RemoteConfig};
use model::{
    FailureReason, JobId, PauseReason, Peer, ReplicationMode, ReplicationStatus, ReplicationStep,
};
use provider::api::ApiClient;
use std::sync::{Arc, atomic::AtomicBool};
use tokio::time::sleep;

/// Leases a due job, and runs it until it is idle or fails. While `jobs_wait` is set, it also yields after some time.
pub async fn take(
    gateway: Gateway,
    job: ReplicationStatus,
    shared: SharedBudgets,
    jobs_wait: Arc<AtomicBool>,
) {
    let (tuning, holder) = (gateway.config.s3.replication, JobId(gateway.env.random_bytes()));
    let source = Source::new(gateway, job, holder, shared);
    if let Err(JobError::Retry(failure)) = Box::pin(lease_and_run(source, &jobs_wait)).await {
        tracing::warn!(error = failure.message, "cannot record a step of a replication job");
        // The job may still be due.
        sleep(tuning.poll).await;
    }
}

async fn lease_and_run(mut source: Source, jobs_wait: &AtomicBool) -> Result<(), JobError> {
    let tuning = source.tuning();
    let remote = source.gateway.remote(&source.status.rule.remote, &source.account).await;
    if matches!(remote, Ok(Err(_))) {
        // Another gateway may have the remote, as while new settings are rolled out.
        sleep(3 * tuning.poll).await;
        if source.read_status().await?.due != source.status.due {
            return Ok(());
        }
    }
    source.status = source.record(ReplicationStep::Take { lease: micros(tuning.lease) }).await?;
    let source = Arc::new(source);
    let outcome = tokio::select! {
        biased;
        outcome = Box::pin(run(&source, jobs_wait)) => outcome,
        () = renew_until_lost(&source) => Err(JobError::LeaseLost),
    };
    let last_step = match outcome {
        Ok(release) => release,
        Err(JobError::LeaseLost) => return Ok(()),
        Err(JobError::Reconnect) => ReplicationStep::Release { pause: 0, idle: 0, error: None },
        Err(JobError::Pause(reason)) => {
            tracing::warn!(%reason, "replication is paused; see `cairn replication status`");
            ReplicationStep::Pause(reason)
        }
        Err(JobError::Retry(failure)) => {
            let previous = source.status.error.as_ref();
            if previous.is_none_or(|previous| previous.reason != failure.reason) {
                tracing::warn!(error = failure.message, "replication failed and will be retried");
            }
            let attempts = previous.map_or(0, |previous| previous.attempts);
            let pause = backoff(tuning.poll, attempts, tuning.max_retry);
            ReplicationStep::Release { pause, idle: pause, error: Some(failure) }
        }
    };
    source.record(last_step).await.map(drop)
}

/// Other errors than a lost lease are ignored: they need not interrupt a long transfer.
async fn renew_until_lost(source: &Source) {
    let lease = source.tuning().lease;
    loop {
        sleep(lease / 3).await;
        let renewed = source.record(ReplicationStep::Renew { lease: micros(lease) }).await;
        if matches!(renewed, Err(JobError::LeaseLost)) {
            return;
        }
    }
}

/// Returns the step that releases the lease.
async fn run(source: &Arc<Source>, jobs_wait: &AtomicBool) -> Result<ReplicationStep, JobError> {
    let gateway = &source.gateway;
    let remote = gateway.remote(&source.status.rule.remote, &source.account).await;
    let remote =
        remote.map_err(|error| JobError::retry(FailureReason::Other, &error.to_string()))?;
    let remote = remote.map_err(|why| JobError::retry(FailureReason::UnknownRemote, &why))?;
    let api =
        gateway.connect(&remote).map_err(|why| JobError::retry(FailureReason::Other, &why))?;
    let throttled = api.clone().with_throttle(gateway.workers.replication.clone());
    let outcome = send(source, &remote.config, throttled, jobs_wait).await;
    if matches!(outcome, Err(JobError::Pause(PauseReason::Promoted))) {
        // Before the pause, so that the question is repeated until it has an answer.
        Box::pin(settings::fence_if_replaced(source, api)).await?;
    }
    outcome
}

async fn send(
    source: &Arc<Source>,
    remote: &RemoteConfig,
    api: ApiClient,
    jobs_wait: &AtomicBool,
) -> Result<ReplicationStep, JobError> {
    let (peer, target): (_, Arc<dyn Target>) = if remote.mode == ReplicationMode::Mirror {
        let mirror = Mirror::open(source.clone(), api).await?;
        (mirror.peer(), Arc::new(mirror))
    } else {
        let peer = Peer::named(format!("{}/{}", remote.url, source.status.rule.bucket).as_bytes());
        (peer, copy::open(source.clone(), api, remote).await?.into())
    };
    let connected = ReplicationStep::Connected { mode: remote.mode, peer };
    worker::run(source, target, &connected, jobs_wait).await
}
