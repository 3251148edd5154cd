//! The clients of the network scenario: an account that fills its quota in all partitions, and an operator who stops a
//! host.

use super::{
    WorkloadClient,
    operator::{PAUSE, retry_until_ok},
    parse,
};
use crate::invariant::quota::{MAX_OBJECTS, OBJECT_BYTES};
use client::{AccountName, ContainerName, Error};
use futures::future::{join_all, try_join_all};
use model::{ContainerId, MAX_SMALL_BYTES, PartitionTable, Quota, VolumeId};
use operator::ClientExt;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::sleep;

/// The account with a quota.
const TENANT: &str = "tenant";

/// The account whose objects show that the cluster serves.
pub(super) const WITNESS: &str = "witness";

/// How long `cairn cluster health --may-stop` waits for a new census.
pub(super) const CENSUS_TIMEOUT: Duration = Duration::from_secs(10);

/// An account, with one container in each partition.
pub(super) fn spread_account(
    name: &str,
    partitions: u32,
) -> Result<(AccountName, Vec<ContainerName>), Error> {
    let account: AccountName = name.parse()?;
    let table = PartitionTable::even(partitions);
    let mut containers = BTreeMap::new();
    for number in 0.. {
        let container: ContainerName = format!("{name}-{number}").parse()?;
        containers
            .insert(table.partition_of(ContainerId::of(&account, &container).slot()), container);
        if containers.len() == partitions as usize {
            break;
        }
    }
    Ok((account, containers.into_values().collect()))
}

impl WorkloadClient {
    /// Creates the accounts of the scenario, and sets the quota.
    pub async fn create_spread_accounts(&self, partitions: u32) -> Result<(), Error> {
        let accounts = [spread_account(TENANT, partitions)?, spread_account(WITNESS, partitions)?];
        let containers = accounts.iter().flat_map(|(account, containers)| {
            containers.iter().map(move |container| (account, container))
        });
        join_all(containers.map(|(account, name)| {
            retry_until_ok(move || self.client.create_container(account, name))
        }))
        .await;
        let (tenant, bytes) = (TENANT.parse()?, (MAX_OBJECTS * OBJECT_BYTES).to_string());
        retry_until_ok(|| self.client.create_account(&tenant)).await;
        retry_until_ok(|| {
            self.client.update_account(&tenant).set(Quota::ACCOUNT_PROPERTIES[0], &bytes)
        })
        .await;
        Ok(())
    }

    /// Returns whether the quota decided the write.
    async fn put_within_quota(
        &self,
        account: &AccountName,
        container: &ContainerName,
        name: &str,
    ) -> Result<bool, Error> {
        let client =
            if self.bugs.ignores_quota { self.client.clone() } else { self.client.within_quotas() };
        let stored = client
            .put_object(account, container, &name.parse()?, self.data_of_size(OBJECT_BYTES))
            .await;
        if matches!(stored, Err(Error::Exhausted(_))) {
            self.history.observer().count("writes above the quota");
        }
        Ok(matches!(stored, Ok(_) | Err(Error::Exhausted(_))))
    }

    /// Writes to all of the tenant's containers concurrently, often more than the quota.
    pub async fn race_for_quota(&self, partitions: u32) -> Result<(), Error> {
        let (account, containers) = spread_account(TENANT, partitions)?;
        let write = async |container| {
            for number in 0..1 + self.below(4) {
                sleep(Duration::from_millis(self.below(1000))).await;
                self.put_within_quota(&account, container, &format!("racing-{number}")).await?;
            }
            Ok::<_, Error>(())
        };
        try_join_all(containers.iter().map(write)).await.map(drop)
    }

    /// Has the chunk servers verify the tenant's chunks, as [`Self::repair_all`] does for the workload's.
    pub async fn repair_tenant(&self, partitions: u32, lost: &[VolumeId]) -> Result<(), Error> {
        let (account, containers) = spread_account(TENANT, partitions)?;
        let repairs = containers.iter().map(|name| self.repair(&account, name.as_str(), lost));
        try_join_all(repairs).await.map(drop)
    }

    /// Fills the quota by one write at a time, and then writes once more to each container. Returns the number of the
    /// tenant's objects before and after.
    pub async fn fill_quota(&self, partitions: u32) -> Result<(u64, u64), Error> {
        let (account, containers) = spread_account(TENANT, partitions)?;
        let count = async || {
            let list = |container| {
                retry_until_ok({
                    let account = &account;
                    move || self.client.list_objects(account, container)
                })
            };
            let pages = join_all(containers.iter().map(list)).await;
            pages.iter().map(|page| page.items.len() as u64).sum::<u64>()
        };
        let before = count().await;
        let writes = MAX_OBJECTS.saturating_sub(before) + u64::from(partitions);
        for (number, container) in (0..writes).zip(containers.iter().cycle()) {
            while !self.put_within_quota(&account, container, &format!("single-{number}")).await? {
                sleep(PAUSE).await;
            }
        }
        Ok((before, count().await))
    }

    /// Stores an object with chunks in each partition, and reads it back.
    pub async fn write_and_read(&self, partitions: u32, name: &str) -> Result<(), Error> {
        let (account, containers) = spread_account(WITNESS, partitions)?;
        let name = name.parse()?;
        let write_and_read = async |container| {
            self.client
                .put_object(&account, container, &name, self.data_of_size(MAX_SMALL_BYTES + 1))
                .await?;
            self.collect(self.client.get_object(&account, container, &name).await?).await
        };
        try_join_all(containers.iter().map(write_and_read)).await.map(drop)
    }

    /// Reads the workload's objects, and those of [`Self::write_and_read`] with this name.
    pub async fn read_everything(&self, partitions: u32, name: &str) -> Result<(), Error> {
        let (witness, containers) = spread_account(WITNESS, partitions)?;
        let mut objects: Vec<_> =
            self.objects().iter().map(|object| (&self.account, parse(object))).collect();
        for container in containers {
            objects.push((&witness, (container, name.parse()?)));
        }
        let read = async |(account, (container, name))| match self
            .client
            .get_object(account, &container, &name)
            .await
        {
            Ok(download) => self.collect(download).await.map(drop),
            Err(Error::NoSuchObject(_)) => Ok(()),
            Err(error) if error.kind() == client::ErrorKind::Drained => Ok(()),
            Err(error) => Err(error),
        };
        try_join_all(objects.into_iter().map(read)).await.map(drop)
    }

    /// The hosts among `hosts` that may stop, as `cairn cluster health --may-stop` decides it.
    pub async fn hosts_that_may_stop(&self, mut hosts: Vec<String>) -> Vec<String> {
        let cluster = self.client.cluster();
        let Ok(survey) = cluster.count(CENSUS_TIMEOUT).await else { return Vec::new() };
        let nodes: Vec<_> = survey.nodes.iter().map(|status| status.id).collect();
        let links = match self.bugs.ignores_links {
            true => Ok(Vec::new()),
            false => cluster.probe_links(&survey.map, &nodes).await,
        };
        let Ok(links) = links else { return Vec::new() };
        self.history.observer().note(format_args!("the links are {links:?}"));
        hosts.retain(|host| {
            survey
                .host_named(host)
                .is_ok_and(|host| survey.may_stop_with(&host, &links).objections.is_empty())
        });
        hosts
    }
}
