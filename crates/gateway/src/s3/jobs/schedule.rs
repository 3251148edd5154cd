//! Finding the jobs that are due, and running a bounded number of them.

use crate::{
    objects::{authority::Authority, gateway::Gateway},
    s3::jobs::{
        deliver,
        lease::{Interrupted, Lease},
        lifecycle,
    },
};
use boxed::boxed;
use client::{Job, JobKind};
use std::{
    collections::{BTreeMap, btree_map::Entry},
    time::Duration,
};
use tokio::{
    task::{AbortHandle, JoinSet},
    time::{Instant, sleep, timeout},
};
use tracing::Instrument;

/// Jobs that one gateway runs at once.
const AT_ONCE: usize = 16;

/// The pause between two looks for jobs grows from the first to the second while none is found.
const SHORTEST_PAUSE: Duration = Duration::from_millis(50);
const LONGEST_PAUSE: Duration = Duration::from_secs(5);

/// Applies lifecycle rules and delivers notifications, together with the cluster's other gateways.
/// It never returns. When it is dropped, other gateways continue its jobs within a minute.
#[boxed]
pub async fn run(gateway: Gateway) {
    let longest = (gateway.config.s3.lifecycle_day / 10).clamp(SHORTEST_PAUSE, LONGEST_PAUSE);
    sleep(longest).await;
    while gateway.check_s3_level().await.is_err() {
        sleep(LONGEST_PAUSE).await;
    }
    let (mut running, mut last_found) = (JoinSet::new(), None);
    // A job stays due until its lease is granted, and must not be started again meanwhile.
    let mut started = BTreeMap::<_, AbortHandle>::new();
    loop {
        while running.try_join_next().is_some() {}
        started.retain(|_, task| !task.is_finished());
        for job in due(&gateway).await {
            if running.len() == AT_ONCE {
                break;
            }
            let name = (job.kind, job.account.clone(), job.container.clone());
            let Entry::Vacant(free) = started.entry(name) else { continue };
            last_found = Some(Instant::now());
            let span = tracing::warn_span!("job", account = %job.account, bucket = %job.container);
            free.insert(running.spawn(take_turn(gateway.clone(), job).instrument(span)));
        }
        let pause = last_found.map_or(longest, |at| (at.elapsed() / 8).min(longest));
        if running.is_empty() {
            sleep(pause).await;
        } else {
            // A job whose turn has ended may be due again at once.
            let _ = timeout(pause, running.join_next()).await;
        }
        sleep(SHORTEST_PAUSE).await;
    }
}

async fn due(gateway: &Gateway) -> Vec<Job> {
    let jobs = Authority::of_gateway(gateway).client().jobs();
    jobs.due(AT_ONCE as u32).await.unwrap_or_else(|error| {
        tracing::debug!(%error, "the jobs that are due cannot be listed");
        Vec::new()
    })
}

async fn take_turn(gateway: Gateway, job: Job) {
    let kind = job.kind;
    let turn = async {
        let lease = Lease::take(&gateway, job).await?;
        match kind {
            JobKind::Lifecycle => Box::pin(lifecycle::turn(&gateway, lease)).await,
            JobKind::Notifications => Box::pin(deliver::turn(&gateway, lease)).await,
        }
    };
    if let Err(Interrupted::Failed(error)) = turn.await {
        tracing::warn!(?kind, %error, "a job failed and will be continued within a minute");
        // A store that refuses the lease leaves the job due: this pause spaces the tries.
        sleep(LONGEST_PAUSE).await;
    }
}
