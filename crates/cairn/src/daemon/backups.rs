//! The daily backup of the metadata, which the directory's leader stores in the cluster itself.

use crate::output::time;
use client::{Client, ObjectEntry, Source};
use meta::Node;
use model::{
    AccountName, BACKUPS_CONTAINER, ClusterMap, ContainerName, Error, PolicyName, SYSTEM_ACCOUNT,
    Worker,
};
use std::time::{Duration, UNIX_EPOCH};
use tokio::time::Instant;
use work::{Meter, Next, Work};

/// Backups that stay.
const KEPT: usize = 3;

/// A process that starts has other work first.
const AFTER_START: Duration = Duration::from_secs(10 * 60);

/// Backups take one part in so many of the time at most.
const SHARE: u32 = 20;

const IDLE: Next = Next::Wait(Duration::from_secs(1));

pub async fn run(node: Node, client: Client) {
    let started = Instant::now();
    let new = || Backups {
        node: node.clone(),
        client: client.clone(),
        started,
        newest: None,
        rests_until: started,
    };
    node.clone().employ(Worker::Backup, || node.makes_backups(), new).await;
}

struct Backups {
    node: Node,
    client: Client,
    started: Instant,
    /// The time of the newest backup, once it was looked up; 0 if there is none.
    newest: Option<u64>,
    rests_until: Instant,
}

impl Work for Backups {
    async fn step(&mut self, _: &Meter) -> Result<Next, Error> {
        let (period, began) = (self.node.period(Worker::Backup), Instant::now());
        let now =
            self.client.cluster().time(UNIX_EPOCH.elapsed().unwrap_or_default().as_micros() as u64);
        let is_fresh = |newest: u64| Duration::from_micros(now.saturating_sub(newest)) < period;
        if self.started.elapsed() < period.min(AFTER_START)
            || began < self.rests_until
            || self.newest.is_some_and(is_fresh)
        {
            return Ok(IDLE);
        }
        // Health names a worker only for a defect, and it must name a backup that fails for any reason.
        let failed =
            |error| Error::internal(format!("no backup of the metadata was stored: {error}"));
        if self.newest.is_some() {
            Box::pin(self.store(now)).await.map_err(failed)?;
            self.rests_until = began + began.elapsed() * SHARE;
        }
        self.newest = Some(self.prune().await.map_err(failed)?);
        Ok(IDLE)
    }
}

impl Backups {
    async fn store(&self, now: u64) -> Result<(), client::Error> {
        let ((account, container), name) = (place()?, time::second(now / 1_000_000).parse()?);
        let policy = safest(&*self.client.cluster().map().await?);
        let put = self.client.put_object(
            &account,
            &container,
            &name,
            Source::stream(self.node.backup()?),
        );
        let stored = put.policy(policy).as_chunks().await?;
        tracing::info!(%name, bytes = stored.size, "a backup of the metadata is stored");
        Ok(())
    }

    /// Deletes the old backups, and answers the time of the newest. Those from before a restore may be gone from
    /// the disks: they count for nothing, and go once there is a later one.
    async fn prune(&self) -> Result<u64, client::Error> {
        let ((account, container), restored) = (place()?, self.node.restored()?);
        let mut all: Vec<ObjectEntry> = match self.client.list_objects(&account, &container).await {
            Ok(page) => page.items.into_iter().filter_map(|it| it.entry()).collect(),
            Err(client::Error::NoSuchContainer(_) | client::Error::NoSuchAccount(_)) => Vec::new(),
            Err(error) => return Err(error),
        };
        all.sort_by_key(|it| std::cmp::Reverse(it.version));
        let kept = all.iter().take(KEPT).take_while(|it| it.version.0 >= restored).count();
        if kept == 0 {
            return Ok(0);
        }
        for old in &all[kept..] {
            self.client.delete_object(&account, &container, &old.name).await?;
        }
        Ok(all[0].version.0)
    }
}

/// The account and the container of backups.
pub fn place() -> Result<(AccountName, ContainerName), Error> {
    Ok((SYSTEM_ACCOUNT.parse()?, BACKUPS_CONTAINER.parse()?))
}

/// The policy that survives most losses. It is no wider than the default, or than three of more volumes: it must
/// not stand in the way of a drain or a repair.
fn safest(map: &ClusterMap) -> PolicyName {
    let class = map.classes.get(&map.default_policy);
    let volumes = map.pool(class).iter().filter(|it| it.takes_chunks()).count();
    let default = map
        .policies
        .iter()
        .find(|it| it.name == map.default_policy)
        .map_or(1, |it| it.method.width());
    let width = default.min(volumes).max(volumes.saturating_sub(1).min(3));
    let fitting = map.policies.iter().filter(|it| {
        map.classes.get(&it.name) == class && it.small.is_none() && it.method.width() <= width
    });
    let safest = fitting.max_by_key(|it| (it.method.parity(), std::cmp::Reverse(it.method.data())));
    safest.map_or(&map.default_policy, |it| &it.name).clone()
}
