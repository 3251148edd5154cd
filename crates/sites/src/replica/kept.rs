//! The objects that a replica keeps aside, because they may have moved to a name that has not arrived.
//!
//! The source decides which are kept, and for how long (`bucket/mirror/moves.rs`).

use super::store;
use client::{AccountName, Client, ContainerName, Error, ErrorKind, Which, admin::SYSTEM_ACCOUNT};
use futures::TryStreamExt;
use model::{
    AccountNumber, ContainerEntry, Fingerprint, Lock, ObjectEntry, Quota, QuotaScope,
    ReplicaStatus, Usage,
};
use replication::wire::Kept;
use std::collections::HashSet;

/// Maximum number of objects that one call deletes.
const MAX_RELEASED: usize = 1000;

/// The buckets of the system account with kept objects of an account.
///
/// # Errors
/// The buckets cannot be listed.
pub async fn buckets(client: &Client, account: &AccountName) -> Result<Vec<ContainerName>, Error> {
    let stores = store::list(client, store_prefix(account)).await?;
    Ok(stores.into_iter().map(|entry| entry.name).collect())
}

fn store_prefix(account: &AccountName) -> String {
    format!("kept-{}-", AccountNumber::of(account))
}

/// The kept objects of one replica.
pub(crate) struct KeptObjects<'a> {
    client: &'a Client,
    replica: &'a ReplicaStatus,
    store: ContainerName,
}

impl<'a> KeptObjects<'a> {
    /// A bucket gets another store each time that it becomes a replica. So no later source deletes what a failover has
    /// left for the operator.
    pub fn of(client: &'a Client, replica: &'a ReplicaStatus) -> Result<Self, Error> {
        let prefix = format!("{}{}-", store_prefix(&replica.account), replica.identity.accepted);
        let store = store::name(&prefix, (&replica.account, &replica.container))?;
        Ok(Self { client, replica, store })
    }

    /// Kept objects do not count as usage, so they get an allowance of their own, as large as the quotas.
    pub async fn check_quotas(&self) -> Result<(), Error> {
        let ReplicaStatus { account, container, .. } = self.replica;
        let stores = store::list(self.client, store_prefix(account)).await?;
        let usage = |store: &ContainerEntry| Usage { bytes: store.bytes, objects: store.objects };
        let of_bucket = stores.iter().find(|store| store.name == self.store).map(usage);
        let of_account = stores.iter().map(usage).fold(Usage::default(), |sum, one| sum + one);
        let properties = self.client.show_account(account).await?.properties;
        if let Some(quota) = Quota::of(&properties, Quota::ACCOUNT_PROPERTIES) {
            quota.check(QuotaScope::Account(account.clone()), Usage::default(), of_account)?;
        }
        if let Some(quota) = self.client.show_container(account, container).await?.limits() {
            let scope = QuotaScope::Bucket(container.clone());
            quota.check(scope, Usage::default(), of_bucket.unwrap_or_default())?;
        }
        Ok(())
    }

    /// Must precede [`Self::keep`].
    pub async fn create_store(&self) -> Result<(), Error> {
        store::create(self.client, &self.store).await
    }

    /// Keeps a version, without its lock.
    pub async fn keep(&self, mut entry: ObjectEntry) -> Result<(), Error> {
        entry.lock = Lock::default();
        let bucket = (&self.replica.account, &self.replica.container);
        store::link(self.client, bucket, &entry, &self.store).await
    }

    /// Whether the store exists.
    pub async fn state(&self) -> Result<Kept, Error> {
        match self.client.show_container(&SYSTEM_ACCOUNT.parse()?, &self.store).await {
            Ok(_) => Ok(Kept::Objects),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Kept::Nothing),
            Err(error) => Err(error),
        }
    }

    /// Deletes objects that match none of the `unsent` ones, and the store with the last.
    pub async fn release(&self, unsent: &[Fingerprint]) -> Result<Kept, Error> {
        let system: AccountName = SYSTEM_ACCOUNT.parse()?;
        let sizes: HashSet<u64> = unsent.iter().map(|data| data.size).collect();
        let unsent: HashSet<&Fingerprint> = unsent.iter().collect();
        // This is `Fingerprint::may_equal`, for long lists.
        let is_unsent = |data: Fingerprint| match data.md5 {
            Some(_) => {
                unsent.contains(&data) || unsent.contains(&Fingerprint { md5: None, ..data })
            }
            None => sizes.contains(&data.size),
        };
        let mut entries = self.client.list_objects(&system, &self.store).versions(true).entries();
        let (mut surplus, mut kept) = (Vec::new(), Kept::Nothing);
        while let Some(entry) = entries.try_next().await? {
            let data = Fingerprint { size: entry.size, md5: entry.md5 };
            if !entry.marker && is_unsent(data) {
                kept = Kept::Objects;
            } else if surplus.len() < MAX_RELEASED {
                surplus.push((entry.name, Which::Number(entry.version)));
            } else {
                kept = Kept::Surplus;
                break;
            }
        }
        for removal in self.client.remove_objects(&system, &self.store, surplus).await? {
            removal?;
        }
        if kept == Kept::Nothing {
            self.client.delete_container(&system, &self.store).await?;
        }
        Ok(kept)
    }
}
