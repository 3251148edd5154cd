//! Finds the mirrored accounts that have work, and shares them between the gateways.

use super::roles;
use crate::replica::roles::MirroredBuckets;
use client::{AccountName, admin::JobId};
use gateway::{Gateway, objects::cluster_access::ClusterAccess};
use model::sites::{AccountMirror, MirrorRole};
use operator::{ClientExt, Sites};
use std::{collections::BTreeMap, sync::atomic::Ordering};
use tokio::{
    task::{AbortHandle, JoinSet},
    time::{Instant, sleep, timeout},
};
use tracing::Instrument;

/// A replica records a contact with its source more often than this, in microseconds.
const MAX_SILENCE: u64 = 90_000_000;

/// What the gateway knows of one mirror.
struct Watched {
    revision: u64,
    /// When that revision was first seen.
    since: Instant,
    /// Whether the gateway has yet to take the lease. One that has just started may be the holder's successor.
    is_new: bool,
    /// The job, with its order.
    running: Option<(u64, AbortHandle)>,
}

struct Scheduler {
    gateway: Gateway,
    sites: Sites,
    holder: JobId,
    watched: BTreeMap<AccountName, Watched>,
    jobs: JoinSet<()>,
}

/// Runs the jobs of mirrored accounts. Never returns.
pub async fn run(gateway: &Gateway) {
    tokio::join!(schedule(gateway), check_resting_sites(gateway));
}

/// Has a replica ask the other site once its source is silent, and completes fences: a metadata node that fails while it
/// creates a bucket may leave that bucket behind a fence or a switch that is complete otherwise.
async fn check_resting_sites(gateway: &Gateway) {
    let access = ClusterAccess::of_gateway(gateway);
    let client = access.client();
    loop {
        sleep(gateway.config.s3.replication.max_retry).await;
        let mirrors = client.sites().list(None).await.unwrap_or_default().mirrors;
        for mut mirror in mirrors.into_iter().filter(|mirror| mirror.is_settled) {
            let silence = mirror.contact.map(|date| gateway.env.now_micros().saturating_sub(date));
            if mirror.role == MirrorRole::Replica && silence.is_some_and(|it| it > MAX_SILENCE) {
                let ask = |mirror: &mut AccountMirror| mirror.requested += 1;
                let _ = client.sites().update_ordered(&mirror, &ask).await;
            }
            match (mirror.role, mirror.former_term) {
                (MirrorRole::Fenced, _) => {}
                // The site's own buckets are those from before it became the source.
                (MirrorRole::Replica, Some(term)) => mirror.term = term,
                _ => continue,
            }
            let buckets = MirroredBuckets { client, mirror: &mirror };
            if let Err(error) = Box::pin(buckets.fence_missed()).await {
                tracing::warn!(%error, account = %mirror.account, "cannot check the fence");
            }
        }
    }
}

async fn schedule(gateway: &Gateway) {
    let poll = gateway.config.s3.replication.poll;
    let mut scheduler = Scheduler {
        gateway: gateway.clone(),
        sites: ClusterAccess::of_gateway(gateway).client().sites(),
        holder: JobId(gateway.env.random_bytes()),
        watched: BTreeMap::new(),
        jobs: JoinSet::new(),
    };
    loop {
        match scheduler.sites.list(None).await {
            Ok(list) => {
                let has_remotes = !list.remotes.is_empty();
                gateway.workers.has_stored_remotes.store(has_remotes, Ordering::Relaxed);
                scheduler.follow(list.mirrors).await;
            }
            Err(error) => tracing::debug!(%error, "cannot list the mirrored accounts"),
        }
        // A job ends when it has ordered the next role, and writers may be waiting for that one.
        match timeout(poll, scheduler.jobs.join_next()).await {
            Ok(Some(Err(error))) if error.is_panic() => {
                gateway.workers.replication.record_panic("the job of an account panicked".into());
                sleep(poll).await;
            }
            Ok(None) => sleep(poll).await,
            _ => {}
        }
    }
}

impl Scheduler {
    async fn follow(&mut self, mirrors: Vec<AccountMirror>) {
        let mut before = std::mem::take(&mut self.watched);
        for mirror in mirrors {
            let account = mirror.account.clone();
            let watched = self.follow_one(before.remove(&account), mirror).await;
            self.watched.insert(account, watched);
        }
        for (_, job) in before.into_values().filter_map(|watched| watched.running) {
            job.abort();
        }
    }

    async fn follow_one(&mut self, before: Option<Watched>, mirror: AccountMirror) -> Watched {
        let revision = mirror.revision;
        let mut watched = before.unwrap_or(Watched {
            revision,
            since: Instant::now(),
            is_new: true,
            running: None,
        });
        if watched.revision != revision {
            watched.revision = revision;
            watched.since = Instant::now();
        }
        let is_held = mirror.holder == Some(self.holder);
        let is_over = |(order, job): &mut (u64, AbortHandle)| {
            !is_held || *order != mirror.order || job.is_finished()
        };
        if let Some((_, job)) = watched.running.take_if(is_over) {
            job.abort();
        }
        let rests =
            matches!(mirror.role, MirrorRole::Replica | MirrorRole::Fenced | MirrorRole::Drill);
        if rests && mirror.is_settled && mirror.requested == mirror.served {
            watched.is_new = false;
            // Nobody renews the lease meanwhile, so the first gateway that sees the next order takes it.
            if is_held {
                let _ = self.sites.put_mirror(AccountMirror { holder: None, ..mirror }).await;
            }
            return watched;
        }
        let lease = self.gateway.config.s3.replication.lease;
        let silence = watched.since.elapsed();
        let must_write = match is_held {
            true => silence >= lease / 3,
            false => watched.is_new || mirror.holder.is_none() || silence >= lease,
        };
        let mirror = match (must_write, is_held) {
            (false, false) => return watched,
            (false, true) => mirror,
            (true, _) => {
                let leased = AccountMirror { holder: Some(self.holder), ..mirror };
                let Ok(mirror) = self.sites.put_mirror(leased).await else { return watched };
                watched.is_new = false;
                mirror
            }
        };
        if watched.running.is_none() {
            let order = mirror.order;
            let span =
                tracing::warn_span!("job", worker = "replication", account = %mirror.account);
            let job = roles::run(self.gateway.clone(), mirror).instrument(span);
            watched.running = Some((order, self.jobs.spawn(job)));
        }
        watched
    }
}
