//! Brings each partition up to [`level::FLOOR`], below which it serves nothing.
//!
//! The directory comes first. Its leader raises an older store to the floor, and a new one to its first level. Then the
//! leader of each data partition raises that partition to the directory's level.
//!
//! A partition's level is the only record of progress. The commands that precede a raise can be repeated, and nobody
//! sees their effects before it. So after a crash, the next leader begins that partition's conversion again.

pub(crate) mod commands;
mod releases;

use crate::{
    consensus::partition::{Partition, RequestError},
    node::{Node, NodeState},
    storage::{
        grant_scan::{Accounts, GrantScan},
        scan_pool,
    },
};
use boxed::boxed;
use futures::future::{join_all, try_join_all};
use model::{AccountName, SYSTEM_ACCOUNT, level};
use state::{Command, read};
use std::{
    sync::{Arc, Weak},
    time::Duration,
};
use tokio::time::{Instant, sleep};

/// How often a node checks whether it leads a partition that is not converted.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The delay after a failed attempt.
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// How often a node logs why a conversion waits.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

impl Node {
    /// Converts the partitions that this node leads, until the node closes. The task outlasts the bootstrap, because a
    /// replica that is still being copied may come to lead later.
    pub(super) fn start_converting(&self) {
        tokio::spawn(keep_converting(Arc::downgrade(&self.inner)));
    }

    /// Returns once the replicas with which this node serves are converted.
    pub(super) async fn wait_for_conversion(&self) {
        let mut last_logged = Instant::now();
        while let Some(why) = self.pending_conversion() {
            if last_logged.elapsed() >= LOG_INTERVAL {
                last_logged = Instant::now();
                tracing::warn!("{why}: each partition needs a leader that runs this release");
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Converts the directory if this node leads it. `former_level` gets the level of an older store before the raise,
    /// which may succeed after its timeout.
    #[boxed]
    async fn convert_directory(&self, former_level: &mut Option<u32>) -> Result<(), RequestError> {
        let directory = self.directory();
        // No worker runs yet that would let another node lead in place of one with a wrong clock.
        self.check_clock_skew();
        if !directory.is_leader() {
            return Ok(());
        }
        // A replica that is behind would take an older store for a new one.
        let is_new = read::cluster_map(&*directory.view_at_any_level().await?)?.is_none();
        let level = directory.feature_level();
        if level >= level::FLOOR {
            return Ok(());
        }
        if is_new {
            let raise = Command::RaiseFeatureLevel { level: self.config.first_level };
            return self.convert(directory, vec![raise]).await;
        }
        self.check_majority_runs_this_release().await?;
        let grantees = if commands::needs_grantees(level) {
            tracing::info!("reading all ACLs and bucket policies, to convert the metadata");
            let node = self.clone();
            scan_pool::WORKERS.run(async move { node.scan_grantees().await }).await?
        } else {
            Accounts::new()
        };
        // The first level is stored as 0.
        *former_level = Some(level.max(1));
        self.convert(directory, commands::for_directory(grantees, level::FLOOR)).await
    }

    /// The accounts that any ACL or bucket policy names. A store that needs this scan predates replica sets, so this
    /// node has all its partitions.
    async fn scan_grantees(&self) -> Result<Accounts, RequestError> {
        let catch_ups: Vec<_> =
            self.data_partitions().map(|replica| self.catch_up_at_any_level(replica)).collect();
        try_join_all(catch_ups).await?;
        let mut grantees = Accounts::new();
        for partition in self.data_partitions() {
            let mut next = Some(GrantScan::START);
            while let Some(scan) = next {
                next = scan.step(&*partition.local_view(), &mut grantees)?;
                tokio::task::yield_now().await;
            }
        }
        Ok(grantees)
    }

    /// Converts the data partitions that this node leads. The directory must be converted.
    #[boxed]
    async fn convert_data_partitions(&self) -> Result<(), RequestError> {
        // Concurrently, so that the partitions share the syncs of the log.
        let mut conversions = Vec::new();
        for partition in self.data_partitions() {
            if partition.is_leader() && !partition.is_converted() {
                conversions.push(self.convert_data_partition(partition));
            }
        }
        join_all(conversions).await.into_iter().collect()
    }

    async fn convert_data_partition(&self, partition: &Partition) -> Result<(), RequestError> {
        // The commands depend on the level, which a new leader may not have applied yet.
        drop(partition.view_at_any_level().await?);
        // A new cluster has no map for a moment.
        let Ok(map) = self.registry.logged_map() else { return Ok(()) };
        let system: AccountName = SYSTEM_ACCOUNT.parse()?;
        let has_system_account = map.slots.partition_of(system.slot()) == partition.id();
        let commands = commands::for_data_partition(
            partition.feature_level(),
            has_system_account.then_some(system),
            self.directory().feature_level(),
        );
        self.convert(partition, commands).await
    }

    /// Proposes the commands in order, unless another leader has finished the conversion meanwhile.
    async fn convert(
        &self,
        partition: &Partition,
        commands: Vec<Command>,
    ) -> Result<(), RequestError> {
        for command in commands {
            drop(partition.view_at_any_level().await?);
            if partition.is_converted() {
                break;
            }
            partition.propose_conversion(self.now(), command).await?;
        }
        Ok(())
    }
}

/// Holds the node only during an attempt, so that it can be closed and reopened.
async fn keep_converting(state: Weak<NodeState>) {
    let mut former_level = None;
    let mut last_logged = Instant::now();
    while let Some(inner) = state.upgrade() {
        let node = Node { inner };
        let mut replica_changes = node.watch_replicas();
        let attempt = if node.directory().is_converted() {
            node.convert_data_partitions().await
        } else {
            node.convert_directory(&mut former_level).await
        };
        let is_finished = node.partitions.values().all(Partition::is_converted);
        if let Some(from) = former_level.take_if(|_| node.pending_conversion().is_none()) {
            tracing::info!(from, to = level::FLOOR, "converted the metadata");
        }
        drop(node);
        match attempt {
            // This fails once the node is gone, which also ends the loop.
            _ if is_finished => _ = replica_changes.changed().await,
            Ok(()) => sleep(POLL_INTERVAL).await,
            Err(error) => {
                if last_logged.elapsed() >= LOG_INTERVAL {
                    last_logged = Instant::now();
                    let error = model::Error::from(error);
                    tracing::warn!(%error, "cannot convert the metadata yet; retrying");
                }
                sleep(RETRY_DELAY).await;
            }
        }
    }
}
