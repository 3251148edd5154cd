//! A planned switch. Each step is a role, so any gateway can continue it. Until the last step, a problem calls it off.

use super::{
    held::Held,
    identities::{self, Refused},
    job::{AccountJob, Problem, Result},
    pass::Passes,
};
use crate::replica::roles::{bucket_names, for_buckets};
use client::{ContainerName, admin::ReplicationStatus};
use model::sites::{MirrorRole, SharedOutcome};
use replication::{ErrorKind, Notice, account::AccountCall};
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// Opens a new session for every bucket, and waits until each has nearly caught up. Writes go on.
pub async fn prepare(job: &mut AccountJob) -> Result<()> {
    if let Err(problem) = catch_up(job).await {
        return call_off(job, problem).await;
    }
    let now = job.now();
    job.update(|mirror| {
        mirror.set_role(MirrorRole::Draining);
        mirror.stopped = now;
    })
    .await
}

async fn catch_up(job: &mut AccountJob) -> Result<()> {
    let names = full_pass(job).await?;
    // A replica that has lost data since the last session is noticed now.
    let reconnect = |name: ContainerName| {
        let replication = job.client.replication(&job.mirror.account, &name);
        async move { replication.resume(false).await }
    };
    for_buckets(names.clone(), reconnect).await?;
    let max_lag = Duration::from_micros(job.mirror.max_pause / 2);
    // Each round waits for the changes from before its start. Under steady writes the lag may never fall to `max_lag`, so
    // the rounds end when they stop getting shorter. Stopping the writes then shows whether the pause is long enough.
    let mut last_round = Duration::MAX;
    loop {
        let started = Instant::now();
        let has_caught_up = |status: &ReplicationStatus| {
            Duration::from_micros(status.lag()) <= max_lag.max(started.elapsed())
        };
        wait_for(job, names.clone(), has_caught_up).await?;
        let round = started.elapsed();
        if round <= max_lag || round > last_round / 4 * 3 {
            return Ok(());
        }
        last_round = round;
    }
}

/// Stops the writes, and sends the last ones.
pub async fn drain(job: &mut AccountJob) -> Result<()> {
    let max_pause = job.mirror.max_pause;
    let left = max_pause.saturating_sub(job.now().saturating_sub(job.mirror.stopped));
    let too_slow = Problem(format!(
        "the last writes did not arrive within {} s: try again with fewer writers, or with a \
         longer --max-pause",
        max_pause / 1_000_000
    ));
    let outcome = timeout(Duration::from_micros(left), Box::pin(send_last_writes(job))).await;
    match outcome.unwrap_or(Err(too_slow)) {
        Ok(()) => job.update(|mirror| mirror.set_role(MirrorRole::HandingOver)).await,
        Err(problem) => call_off(job, problem).await,
    }
}

async fn send_last_writes(job: &mut AccountJob) -> Result<()> {
    let account = job.mirror.account.clone();
    // A bucket may still appear in the first moments.
    loop {
        let before = bucket_names(&job.client, &account).await?;
        job.buckets().fence_all().await?;
        let names = full_pass(job).await?;
        wait_for(job, names, |status| status.queued == 0).await?;
        if bucket_names(&job.client, &account).await? == before {
            return Ok(());
        }
    }
}

/// Has the other site take over. The outcome of a call without an answer is unknown, so it is repeated until one comes.
pub async fn hand_over(job: &mut AccountJob) -> Result<()> {
    match Box::pin(send_last_revocations(job)).await {
        Ok(None) => {}
        Ok(Some(refusal)) => return call_off(job, refusal).await,
        Err(problem) => return Err(unknown_outcome(job, problem)),
    }
    let peer = match job.peer().await?.state(AccountCall::TakeOver).await {
        Ok(peer) => peer,
        Err(error) if is_refusal(error.kind) => return call_off(job, error.into()).await,
        Err(error) => return Err(unknown_outcome(job, error.into())),
    };
    let pause = job.now().saturating_sub(job.mirror.stopped);
    job.update(|mirror| {
        mirror.set_role(MirrorRole::Replica);
        mirror.peer = Some(peer.cluster);
        mirror.former_term = Some(mirror.term);
        mirror.term = peer.term;
        mirror.checkpoint = peer.checkpoint;
        mirror.pause = Some(pause);
    })
    .await
}

/// No identity changes in this role, so the other site gets the final state. Returns its first refusal.
async fn send_last_revocations(job: &mut AccountJob) -> Result<Option<Problem>> {
    let peer = job.hello().await?;
    if peer.role != MirrorRole::Replica || !peer.is_settled {
        return Ok(None);
    }
    let mut refused = Refused::new();
    let mut held = Held::default();
    identities::send(job, &mut refused, &mut held, Some(&[])).await?;
    if held.is_waiting {
        return Ok(Some(Problem(Notice::HeldRights.text())));
    }
    Ok(refused.into_values().find_map(|(_, outcome)| match outcome {
        SharedOutcome::Failed(why) => Some(Problem(why.replace(char::is_control, " "))),
        _ => None,
    }))
}

fn unknown_outcome(job: &AccountJob, Problem(message): Problem) -> Problem {
    Problem(format!(
        "it is unknown whether the other site has taken over ({message}): wait for it, or take \
         writes here again with `cairn replication unfence --all -a {}`",
        job.mirror.account
    ))
}

fn is_refusal(kind: ErrorKind) -> bool {
    matches!(kind, ErrorKind::NotReplica | ErrorKind::OtherSource | ErrorKind::SourceRestored)
}

async fn call_off(job: &mut AccountJob, Problem(why): Problem) -> Result<()> {
    tracing::warn!(why, "the switch is called off");
    job.update(|mirror| {
        mirror.set_role(MirrorRole::Source);
        mirror.refusal = Some(why.clone());
    })
    .await
}

/// Runs a pass that must find no problem, and returns the mirrored buckets.
async fn full_pass(job: &mut AccountJob) -> Result<Vec<ContainerName>> {
    let mut passes = Passes::default();
    if job.mirror.role.stops_writes() {
        passes.skip_report();
    }
    loop {
        let peer = job.hello().await?;
        passes.run(job, peer).await?;
        if !passes.waits_for_replica() {
            break;
        }
        sleep(job.gateway.config.s3.replication.poll).await;
    }
    if passes.findings.is_suspended {
        return Err(Problem(format!(
            "the replica's site has suspended the account: run `cairn account set {} --enable` there",
            job.mirror.account
        )));
    }
    passes.problems().into_iter().next().map_or(Ok(passes.mirrored), |why| Err(Problem(why)))
}

/// Waits until each bucket has once been connected, complete but for its queue, and `is_ready`.
async fn wait_for(
    job: &AccountJob,
    mut names: Vec<ContainerName>,
    is_ready: impl Fn(&ReplicationStatus) -> bool,
) -> Result<()> {
    let account = &job.mirror.account;
    let read = |name: ContainerName| async move {
        let status = job.client.replication(account, &name).status().await?;
        Ok::<_, client::Error>((name, status))
    };
    loop {
        let mut waiting = Vec::new();
        for (name, status) in for_buckets(names, &read).await? {
            let is_healthy = |status: &ReplicationStatus| {
                status.paused.is_none() && status.error.is_none() && status.failed == 0
            };
            let Some(status) = status.filter(is_healthy) else {
                return Err(Problem(format!(
                    "bucket {name} is failing: see `cairn replication status {name} -a {account}`"
                )));
            };
            let is_initial = status.comparison.as_ref().is_some_and(|running| running.initial);
            let lacks_settings = Notice::HeldSettings.is_in(&status.warnings);
            if status.connected.is_none() || is_initial || lacks_settings || !is_ready(&status) {
                waiting.push(name);
            }
        }
        if waiting.is_empty() {
            return Ok(());
        }
        if job.gateway.workers.replication.is_paused() {
            return Err(Problem("the worker `replication` is paused".to_owned()));
        }
        names = waiting;
        sleep(job.gateway.config.s3.replication.poll / 5).await;
    }
}
