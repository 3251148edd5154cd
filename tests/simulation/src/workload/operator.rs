//! Operator tasks: setting up a cluster, upgrading its feature level, and the final repair.

use super::{ACCOUNT, CONTAINERS, OWNER, USER, VERSIONED, WorkloadClient, containers, user_key};
use crate::{
    buckets::{name_race::RIVALS, signer::SECRET},
    observer::Observer,
    versions,
};
use client::{
    Error, ListedName, PolicyName, Versioning,
    admin::{Repaired, Role, VolumeId},
};
use futures::future::{join_all, try_join_all};
use model::level;
use operator::{ClientExt, Finding, Survey};
use std::time::Duration;
use tokio::time::sleep;

/// The pause between retries.
pub(super) const PAUSE: Duration = Duration::from_millis(200);

/// Retries a call until it succeeds.
pub(super) async fn retry_until_ok<T, F: IntoFuture<Output = Result<T, Error>>>(
    call: impl Fn() -> F,
) -> T {
    loop {
        match call().await {
            Ok(reply) => return reply,
            Err(_) => sleep(PAUSE).await,
        }
    }
}

/// Retries a creation until it succeeds, or an earlier attempt turns out to have succeeded.
async fn create<T>(call: impl AsyncFn() -> Result<T, Error>) {
    while !matches!(call().await, Ok(_) | Err(Error::AlreadyExists(_))) {
        sleep(PAUSE).await;
    }
}

impl WorkloadClient {
    /// Waits until `volumes` volumes are up.
    pub async fn await_volumes(&self, volumes: usize) {
        let cluster = self.client.cluster();
        let count_up_volumes = async || {
            retry_until_ok(|| cluster.volumes())
                .await
                .iter()
                .filter(|volume| volume.takes_chunks())
                .count()
        };
        while count_up_volumes().await != volumes {
            sleep(PAUSE).await;
        }
    }

    /// Waits until `volumes` volumes are up, then creates the users and the containers.
    pub async fn prepare(&self, volumes: usize) -> Result<(), Error> {
        self.await_volumes(volumes).await;
        for (user, role) in [(USER, Role::Writer), (OWNER, Role::Admin)] {
            let users = self.client.users();
            let user: model::UserName = user.parse()?;
            if let Some(account) = user.account() {
                create(async || self.client.create_account(account).await).await;
            }
            create(async || users.create(&user, role, &user_key()).await).await;
        }
        let container = async |(name, policy, versioning): (&str, &str, Versioning)| {
            let (name, policy): (_, PolicyName) = (name.parse()?, policy.parse()?);
            let create = || self.client.create_container(&self.account, &name);
            retry_until_ok(|| create().policy(policy.clone()).versioning(versioning)).await;
            Ok::<_, Error>(())
        };
        let all = CONTAINERS.into_iter().chain(versions::CONTAINERS);
        try_join_all(all.filter(|(name, ..)| self.uses(name)).map(container)).await.map(drop)
    }

    fn uses(&self, container: &str) -> bool {
        !self.reencode || ["coded", "copied", VERSIONED, versions::LOCKED].contains(&container)
    }

    /// Sends commands that change nothing. Each makes the partition drop some old cached responses.
    pub async fn send_noop_commands(&self) -> Result<(), Error> {
        let container = VERSIONED.parse()?;
        let update = || {
            self.client
                .update_container(&self.account, &container)
                .versioning(Versioning::Unlimited)
        };
        retry_until_ok(update).await;
        join_all([update; 5].map(retry_until_ok)).await;
        Ok(())
    }

    /// Upgrades the cluster to the highest feature level.
    pub async fn upgrade(&self) {
        let cluster = self.client.cluster();
        retry_until_ok(|| cluster.raise(level::HIGHEST)).await;
    }

    /// Creates an admin with an access key in each account, and records that in the ledger.
    pub async fn create_keys(&self, observer: &Observer) -> Result<(), Error> {
        let (users, keys) = (self.client.users(), self.client.access_keys());
        let create_for = async |account: &str| {
            let (user, id, secret) =
                (format!("{account}:signer").parse()?, account.parse()?, SECRET.parse()?);
            let account = account.parse()?;
            create(async || self.client.create_account(&account).await).await;
            create(async || users.create(&user, Role::Admin, &user_key()).await).await;
            create(async || keys.create(&user, &id, &secret, None).await).await;
            Ok::<_, Error>(())
        };
        try_join_all(RIVALS.into_iter().chain([ACCOUNT]).map(create_for)).await?;
        observer.ledger().has_access_keys = true;
        Ok(())
    }

    /// Makes the background workers finish their passes within seconds.
    pub async fn shorten_periods(&self) -> Result<(), Error> {
        let cluster = self.client.cluster();
        for (worker, seconds) in [
            (client::admin::Worker::Comparison, 3),
            (client::admin::Worker::Scrub, 5),
            (client::admin::Worker::Removal, 20),
        ] {
            let change = client::admin::WorkerChange {
                period_seconds: Some(Some(seconds)),
                ..Default::default()
            };
            retry_until_ok(|| cluster.set_worker(worker, change)).await;
        }
        Ok(())
    }

    /// Starts draining a volume.
    pub async fn drain_volume(&self, volume: VolumeId) -> Result<(), Error> {
        let (cluster, volumes) = (self.client.cluster(), [volume]);
        retry_until_ok(|| cluster.drain_volumes(&volumes)).await;
        Ok(())
    }

    /// Drains a volume for two seconds, so that some chunks move.
    pub async fn drain_briefly(&self, volume: VolumeId) {
        let cluster = self.client.cluster();
        if cluster.drain_volumes(&[volume]).await.is_ok() {
            self.history.observer().count("volumes drained");
        }
        sleep(10 * PAUSE).await;
        retry_until_ok(|| cluster.unlock_volume(volume)).await;
    }

    /// Repeats the census until `is_healed` accepts a report. `is_healed` also gets the time of the first report. Then
    /// returns the drained volume to service.
    pub async fn await_healing(
        &self,
        drained: Option<VolumeId>,
        is_healed: impl Fn(&Survey, u64) -> bool,
    ) -> Result<(), Error> {
        let cluster = self.client.cluster();
        let since = retry_until_ok(|| cluster.survey()).await.time;
        loop {
            let survey = retry_until_ok(|| cluster.count(PAUSE)).await;
            if is_healed(&survey, since) {
                break;
            }
            // A backup may reference a chunk that was later moved and trashed. Without a restore, this alarm is a bug.
            for finding in survey.health().findings {
                if let Finding::NamedInTrash { volume } = finding
                    && retry_until_ok(|| cluster.recovery()).await.is_some()
                {
                    retry_until_ok(|| cluster.allow_garbage(volume.id)).await;
                }
            }
            sleep(5 * PAUSE).await;
        }
        let map = retry_until_ok(|| cluster.map()).await;
        if let Some(volume) =
            drained.filter(|id| map.volume(*id).is_some_and(|volume| volume.exists()))
        {
            retry_until_ok(|| cluster.unlock_volume(volume)).await;
        }
        Ok(())
    }

    /// Marks lost volumes out, and has the chunk servers verify every chunk of every version.
    pub async fn repair_all(&self, lost: &[VolumeId]) -> Result<(), Error> {
        let cluster = self.client.cluster();
        for volume in lost {
            retry_until_ok(|| cluster.rebuild_volume(*volume, false)).await;
        }
        // To save time, the re-encoding scenario verifies only after a loss that the cluster cannot notice.
        if self.reencode && !self.history.observer().totals().contains_key("bits flipped") {
            return Ok(());
        }
        let used = containers().filter(|name| self.uses(name));
        try_join_all(used.map(|container| self.repair(&self.account, container, lost)))
            .await
            .map(drop)
    }

    pub(super) async fn repair(
        &self,
        account: &model::AccountName,
        container: &str,
        lost: &[VolumeId],
    ) -> Result<(), Error> {
        let container = container.parse()?;
        let list = || self.client.list_objects(account, &container);
        let versions = retry_until_ok(|| list().versions(true).limit(10_000)).await.items;
        let entries = versions.into_iter().filter_map(ListedName::entry);
        for entry in entries.filter(|entry| !entry.marker && !entry.drained) {
            let repair = || self.client.repair_object(account, &container, &entry.name);
            // Volumes that were marked out do not respond, and a scan finds their chunks. All other volumes must
            // respond.
            let is_verified = |r: &Repaired| r.before.unknown == 0 || !lost.is_empty();
            loop {
                match repair().version(entry.version).await {
                    Ok(repaired) if is_verified(&repaired) => break,
                    // The version has expired, or a gateway has completed a request whose client had disconnected.
                    Err(Error::NoSuchObject(_)) => break,
                    _ => sleep(PAUSE).await,
                }
            }
        }
        Ok(())
    }
}
