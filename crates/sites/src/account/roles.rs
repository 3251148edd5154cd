//! The work of each role.

use super::{
    descent,
    job::{AccountJob, Problem, Result},
    pass::Passes,
    swift_grants, switch, unsent_settings,
};
use gateway::Gateway;
use model::sites::{AccountMirror, MirrorRole};
use replication::account::SiteState;
use std::{cmp::Ordering, time::Duration};
use tokio::time::{Instant, sleep, timeout};

/// The pause after a pass lasts this many times as long as the pass, up to the longest pause after an error.
const PAUSE_FACTOR: u32 = 3;

/// Follows the mirror's order until that is done, or until the job has ordered another role.
pub async fn run(gateway: Gateway, mirror: AccountMirror) {
    let tuning = gateway.config.s3.replication;
    let order = mirror.order;
    let mut job = AccountJob::new(gateway, mirror);
    let mut passes = Passes::default();
    let mut last_full = Instant::now();
    loop {
        let started = Instant::now();
        let requested = job.mirror.requested;
        if requested != job.mirror.served || last_full.elapsed() >= tuning.max_retry {
            passes.start_over();
            job.disconnect();
            last_full = started;
        }
        if requested != job.mirror.served {
            passes.ask_for_report();
        }
        let outcome = Box::pin(step(&mut job, &mut passes)).await;
        let is_complete = outcome.is_ok();
        // Only a source has more work after a complete step.
        let is_done = is_complete && job.mirror.role != MirrorRole::Source;
        if job.mirror.order != order {
            return;
        }
        if is_done {
            let _ = job.update(|mirror| mirror.served = requested).await;
            return;
        }
        let problems = match outcome {
            Ok(()) => passes.problems(),
            Err(Problem(message)) => {
                passes.start_over();
                job.disconnect();
                vec![message]
            }
        };
        let problems = AccountMirror::bounded(problems);
        if let Some(problem) = problems.first()
            && !job.mirror.problems.contains(problem)
        {
            tracing::warn!(problem, "the account is not mirrored whole");
        }
        let notes = AccountMirror::bounded(passes.notes());
        let report = |mirror: &mut AccountMirror| {
            mirror.served = requested;
            mirror.problems.clone_from(&problems);
            if is_complete {
                mirror.notes.clone_from(&notes);
            }
        };
        let _ = job.update(report).await;
        let pause = (started.elapsed() * PAUSE_FACTOR).clamp(tuning.poll, tuning.max_retry);
        let pause = if job.mirror.role.is_switching() { tuning.poll } else { pause };
        wait_for_next_pass(&mut job, pause, requested).await;
    }
}

/// Waits until `pause` is over, or until the mirror has a request other than `served`.
async fn wait_for_next_pass(job: &mut AccountJob, pause: Duration, served: u64) {
    let poll = job.gateway.config.s3.replication.poll;
    let until = Instant::now() + pause;
    while Instant::now() < until && job.mirror.requested == served {
        sleep(poll).await;
        // An empty update reads the mirror again.
        let _ = job.update(|_| {}).await;
    }
}

async fn step(job: &mut AccountJob, passes: &mut Passes) -> Result<()> {
    match job.mirror.role {
        MirrorRole::Source => serve_as_source(job, passes).await,
        MirrorRole::Preparing => switch::prepare(job).await,
        MirrorRole::Draining => switch::drain(job).await,
        MirrorRole::HandingOver => switch::hand_over(job).await,
        MirrorRole::Replica if job.mirror.is_settled => {
            Box::pin(job.buckets().set_aside_replaced()).await?;
            let problems = Vec::from_iter(Box::pin(find_other_replica(job)).await);
            job.update(|mirror| mirror.problems.clone_from(&problems)).await
        }
        MirrorRole::Replica => {
            let AccountMirror { discards, former_term, peer, .. } = job.mirror;
            // No fence has come first if the mirror was stopped, and is set up again.
            if !discards && former_term.is_none() && peer.is_none() && job.mirror.notes.is_empty() {
                let notes = Box::pin(unsent_settings::save_identities(job)).await?;
                job.update(|mirror| mirror.notes.clone_from(&notes)).await?;
            }
            if !discards {
                Box::pin(unsent_settings::save_buckets(job)).await?;
            }
            job.buckets().rejoin_all().await?;
            mark_settled(job).await
        }
        MirrorRole::Fenced if job.mirror.is_settled => {
            let other = job.greet().await;
            Box::pin(record_refusal(job, other.ok().map(Result::ok))).await
        }
        MirrorRole::Fenced => {
            job.buckets().fence_all().await?;
            // The account may not list its newest buckets yet.
            job.client.refresh_account(&job.mirror.account).await?;
            job.buckets().fence_all().await?;
            let notes = Box::pin(unsent_settings::save_identities(job)).await?;
            job.update(|mirror| mirror.notes.clone_from(&notes)).await?;
            mark_settled(job).await
        }
        MirrorRole::Drill if job.mirror.is_settled => Ok(()),
        MirrorRole::Drill => {
            // The source is to restore the grants that the drill revokes.
            let account = &job.mirror.account;
            let properties = job.client.show_account(account).await?.properties;
            let withheld = swift_grants::revoked_ids(&properties);
            swift_grants::record(&job.client, account, &properties, &withheld).await?;
            job.buckets().promote_all(true).await?;
            mark_settled(job).await
        }
    }
}

/// Says what to do if the other site is a replica too, as after a restore of the source from before a switch.
async fn find_other_replica(job: &mut AccountJob) -> Option<String> {
    let limit = job.gateway.config.s3.replication.lease / 4;
    let other = timeout(limit, job.hello()).await.ok()?.ok()?;
    if other.role != MirrorRole::Replica {
        return None;
    }
    let AccountMirror { account, remote, term, checkpoint, .. } = &job.mirror;
    let site = match (other.term, other.checkpoint).cmp(&(*term, *checkpoint)) {
        Ordering::Less => "here, because this site has the newer state".to_owned(),
        Ordering::Equal => "at one of them".to_owned(),
        Ordering::Greater => format!("at remote {remote}, because that site has the newer state"),
    };
    Some(format!(
        "both sites are replicas, so neither takes writes: run `cairn replication failover -a {account}` {site}"
    ))
}

async fn mark_settled(job: &mut AccountJob) -> Result<()> {
    job.update(|mirror| {
        // A replica that already knows its source has ended a drill, and gives up nothing more.
        if !mirror.is_settled && mirror.peer.is_some() {
            mirror.discards = false;
        }
        mirror.is_settled = true;
        mirror.problems.clear();
    })
    .await
}

/// Records for `accept` what this site would lose as the replica of the `other` one, if that has answered. The replica
/// checks again before it admits a source.
async fn record_refusal(job: &mut AccountJob, other: Option<Option<SiteState>>) -> Result<()> {
    let mut refusal = None;
    if let Some(other) = other
        && let Ok(descent) = descent::check(job, other).await
    {
        let AccountMirror { account, role, .. } = &job.mirror;
        let keep = match role {
            MirrorRole::Fenced => {
                format!("`cairn replication unfence --all -a {account}` here, and ")
            }
            _ => String::new(),
        };
        let advice = format!(
            "has a state that the other site lacks. Keep it with {keep}`cairn replication accept --all -a {account} \
             --from REMOTE` there"
        );
        refusal = descent.refusal(&job.mirror, &advice);
    }
    job.update(|mirror| mirror.refusal.clone_from(&refusal)).await
}

async fn serve_as_source(job: &mut AccountJob, passes: &mut Passes) -> Result<()> {
    if !job.mirror.is_settled {
        job.buckets().promote_all(false).await?;
        job.update(|mirror| mirror.is_settled = true).await?;
    }
    let greeting = job.greet().await;
    let other = greeting.as_ref().ok().map(|answer| answer.as_ref().ok().copied());
    let has_replica = other.flatten().is_some_and(|other| other.role == MirrorRole::Replica);
    if job.mirror.requested != job.mirror.served && !has_replica {
        Box::pin(record_refusal(job, other)).await?;
    }
    let peer = match greeting.and_then(|answer| answer) {
        Ok(peer) => peer,
        Err(problem) => {
            job.update(|mirror| mirror.peer_role = None).await?;
            return Err(problem);
        }
    };
    if peer.replaces(&job.mirror) {
        tracing::warn!("the other site has taken over, so the account takes no more writes");
        return job.update(|mirror| mirror.fence(peer.term)).await;
    }
    if job.mirror.peer != Some(peer.cluster) {
        passes.start_over();
    }
    job.update(|mirror| {
        mirror.peer = Some(peer.cluster);
        mirror.peer_role = peer.is_settled.then_some(peer.role);
    })
    .await?;
    passes.run(job, peer).await
}
