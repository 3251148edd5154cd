//! The operator's work: founding a cluster, raising its level, and repairing it in the end.

use super::{ACCOUNT, CONTAINERS, KEPT, OWNER, USER, Worker, containers, user_key};
use crate::{
    buckets::{names::RIVALS, signer::SECRET},
    observer::Observer,
    versions,
};
use client::{
    Error, Finding, ListedName, PolicyName, Repaired, Role, Survey, Versioning, VolumeId,
};
use futures::future::{join_all, try_join_all};
use std::time::Duration;
use tokio::time::sleep;

/// The time between two tries.
pub(super) const PAUSE: Duration = Duration::from_millis(200);

/// Repeats a call until it succeeds.
pub(super) async fn insist<T, F: IntoFuture<Output = Result<T, Error>>>(call: impl Fn() -> F) -> T {
    loop {
        match call().await {
            Ok(answer) => return answer,
            Err(_) => sleep(PAUSE).await,
        }
    }
}

/// Repeats a creation until it succeeds, or an earlier try has.
async fn create<T>(call: impl AsyncFn() -> Result<T, Error>) {
    while !matches!(call().await, Ok(_) | Err(Error::AlreadyExists(_))) {
        sleep(PAUSE).await;
    }
}

impl Worker {
    /// Waits until so many volumes are up, then creates the users and the containers.
    pub async fn prepare(&self, volumes: usize) -> Result<(), Error> {
        let cluster = self.client.cluster();
        let up = async || {
            insist(|| cluster.volumes()).await.iter().filter(|it| it.takes_chunks()).count()
        };
        while up().await != volumes {
            sleep(PAUSE).await;
        }
        for (user, role) in [(USER, Role::Writer), (OWNER, Role::Admin)] {
            let (users, user) = (self.client.users(), user.parse()?);
            create(async || users.create(&user, role, &user_key()).await).await;
        }
        let container = async |(name, policy, versioning): (&str, &str, Versioning)| {
            let (name, policy): (_, PolicyName) = (name.parse()?, policy.parse()?);
            let create = || self.client.create_container(&self.account, &name);
            insist(|| create().policy(policy.clone()).versioning(versioning)).await;
            Ok::<_, Error>(())
        };
        try_join_all(CONTAINERS.into_iter().chain(versions::CONTAINERS).map(container))
            .await
            .map(drop)
    }

    /// Sends commands that change nothing. Each makes the partition forget some old answers.
    pub async fn stir(&self) -> Result<(), Error> {
        let container = KEPT.parse()?;
        let update = || {
            self.client
                .update_container(&self.account, &container)
                .versioning(Versioning::Unlimited)
        };
        insist(update).await;
        join_all([update; 5].map(insist)).await;
        Ok(())
    }

    /// Raises the cluster to the highest level.
    pub async fn raise(&self) {
        let cluster = self.client.cluster();
        insist(|| cluster.raise(state::FEATURE_LEVEL)).await;
    }

    /// Gives each account an admin with an access key, and tells the ledger.
    pub async fn create_keys(&self, observer: &Observer) -> Result<(), Error> {
        let (users, keys) = (self.client.users(), self.client.access_keys());
        let of_account = async |account: &str| {
            let (user, id, secret) =
                (format!("{account}:signer").parse()?, account.parse()?, SECRET.parse()?);
            create(async || users.create(&user, Role::Admin, &user_key()).await).await;
            create(async || keys.create(&user, &id, &secret, None).await).await;
            Ok::<_, Error>(())
        };
        try_join_all(RIVALS.into_iter().chain([ACCOUNT]).map(of_account)).await?;
        observer.ledger().signing = true;
        Ok(())
    }

    /// Has the workers make their passes within seconds.
    pub async fn shorten_periods(&self) -> Result<(), Error> {
        let cluster = self.client.cluster();
        for (worker, seconds) in [
            (client::Worker::Comparison, 3),
            (client::Worker::Scrub, 5),
            (client::Worker::Removal, 20),
        ] {
            let change =
                client::WorkerChange { period_seconds: Some(Some(seconds)), ..Default::default() };
            insist(|| cluster.set_worker(worker, change)).await;
        }
        Ok(())
    }

    /// Begins the drain of a volume.
    pub async fn drain_volume(&self, volume: VolumeId) -> Result<(), Error> {
        let (cluster, volumes) = (self.client.cluster(), [volume]);
        insist(|| cluster.drain_volumes(&volumes)).await;
        Ok(())
    }

    /// Counts until a survey is in order, which is told the time of the first. Then ends a drain.
    pub async fn await_order(
        &self,
        drained: Option<VolumeId>,
        in_order: impl Fn(&Survey, u64) -> bool,
    ) -> Result<(), Error> {
        let cluster = self.client.cluster();
        let since = insist(|| cluster.survey()).await.time;
        loop {
            let survey = insist(|| cluster.count(PAUSE)).await;
            if in_order(&survey, since) {
                break;
            }
            // A backup may name a chunk that was moved and trashed later. Without a restore, the alarm is a fault.
            for finding in survey.health().findings {
                if let Finding::NamedInTrash { volume } = finding
                    && insist(|| cluster.recovery()).await.is_some()
                {
                    insist(|| cluster.allow_garbage(volume.id)).await;
                }
            }
            sleep(5 * PAUSE).await;
        }
        let map = insist(|| cluster.map()).await;
        if let Some(volume) = drained.filter(|id| map.volume(*id).is_some_and(|it| it.exists())) {
            insist(|| cluster.unlock_volume(volume)).await;
        }
        Ok(())
    }

    /// Gives up lost volumes, and has every chunk of every version looked at by its server.
    pub async fn repair_all(&self, lost: &[VolumeId]) -> Result<(), Error> {
        let cluster = self.client.cluster();
        for volume in lost {
            insist(|| cluster.rebuild_volume(*volume, false)).await;
        }
        try_join_all(containers().map(|container| self.repair(container, lost))).await.map(drop)
    }

    async fn repair(&self, container: &str, lost: &[VolumeId]) -> Result<(), Error> {
        let container = container.parse()?;
        let list = || self.client.list_objects(&self.account, &container);
        let versions = insist(|| list().versions(true).limit(10_000)).await.items;
        let entries = versions.into_iter().filter_map(ListedName::entry);
        for entry in entries.filter(|entry| !entry.marker && !entry.drained) {
            let repair = || self.client.repair_object(&self.account, &container, &entry.name);
            // Servers of volumes that were given up do not answer: their chunks are searched.
            // All others must.
            let looked_at = |r: &Repaired| r.before.unknown == 0 || !lost.is_empty();
            loop {
                match repair().version(entry.version).await {
                    Ok(repaired) if looked_at(&repaired) => break,
                    // It has expired, or a gateway has finished a request whose client left.
                    Err(Error::NoSuchObject(_)) => break,
                    _ => sleep(PAUSE).await,
                }
            }
        }
        Ok(())
    }
}
