//! Saves the changes that a former source has acknowledged and not sent, before it becomes a replica.
//!
//! They are linked into a versioned bucket of the system account, which only operators reach, and which is never
//! mirrored. So they take no more space, and become current only if an operator copies them back.

use super::store;
use client::{
    AccountName, Client, ContainerName, Error, ErrorKind, ObjectName, UserName,
    admin::SYSTEM_ACCOUNT,
};
use futures::TryStreamExt;
use model::{
    AccountNumber, ChangesQuery, ObjectEntry, PauseReason, Subject,
    sites::{BucketChange, Contents},
};

const PAGE: u32 = 100;

/// Stands for a bucket's name in the name of the store with identities and settings. No S3 bucket has such a name.
const SETTINGS_STORE: &str = ".settings";

/// A bucket that is to become a replica of its former target. It must take no writes.
pub struct FormerSource<'a> {
    /// A client with an operator's rights.
    pub client: &'a Client,
    pub account: &'a AccountName,
    /// The bucket.
    pub name: &'a ContainerName,
    /// The user who is to write the replica.
    pub user: &'a UserName,
    /// For gateways: the order of the account's mirror.
    pub order: Option<u64>,
}

/// The versions that could not be saved. They stop no others, so that `--discard` gives up only them.
#[derive(Default)]
struct Unsaved {
    count: u64,
    first: Option<String>,
}

impl Unsaved {
    fn check(&self) -> Result<(), Error> {
        let Some(first) = &self.first else { return Ok(()) };
        let message = format!(
            "cannot save {} of a bucket's versions; the others are saved: bring back any volumes that \
             are down, or add --discard to delete the unsaved versions; the first is {first}",
            self.count
        );
        Err(model::Error::new(ErrorKind::Unavailable, Subject::Object, message).into())
    }
}

/// The buckets of the system account with the unsent changes of an account.
///
/// # Errors
/// The buckets cannot be listed.
pub async fn saved_buckets(
    client: &Client,
    account: &AccountName,
) -> Result<Vec<ContainerName>, Error> {
    let stores = store::list(client, store_prefix(account)).await?;
    Ok(stores.into_iter().map(|entry| entry.name).collect())
}

/// Whether one of those buckets records an unsent deletion.
///
/// # Errors
/// The bucket cannot be listed.
pub async fn has_deletions(client: &Client, store: &ContainerName) -> Result<bool, Error> {
    let system: AccountName = SYSTEM_ACCOUNT.parse()?;
    let mut deleted = client.list_objects(&system, store).deleted(true).entries();
    Ok(deleted.try_next().await?.is_some())
}

fn store_prefix(account: &AccountName) -> String {
    format!("unsent-{}-", AccountNumber::of(account))
}

/// Saves the text of an identity or of a bucket's setting.
pub(crate) async fn save_text(
    client: &Client,
    account: &AccountName,
    name: &str,
    text: String,
) -> Result<(), Error> {
    let store = format!("{}{SETTINGS_STORE}", store_prefix(account)).parse()?;
    store::create(client, &store).await?;
    let (system, name) = (SYSTEM_ACCOUNT.parse()?, name.parse()?);
    client.put_object(&system, &store, &name, bytes::Bytes::from(text)).await.map(drop)
}

impl FormerSource<'_> {
    /// Makes the bucket a replica, after saving what its new source would remove. Returns the bucket that has it.
    ///
    /// # Errors
    /// A version cannot be saved. The bucket is unchanged then, and the call can be repeated.
    pub async fn accept_saving(&self) -> Result<Option<ContainerName>, Error> {
        if self.try_accept(Contents::Sent).await? {
            return Ok(None);
        }
        let bucket = self.create_store().await?;
        let mut unsaved = Unsaved::default();
        let objects = self.save_queued(&bucket, &mut unsaved).await?;
        if objects > 0 && self.has_whole_queue().await? {
            unsaved.check()?;
            if self.try_accept(Contents::Saved).await? {
                return Ok(Some(bucket));
            }
        }
        // It is unknown what the other site has.
        self.save_all().await?;
        self.accept_discarding().await?;
        Ok(Some(bucket))
    }

    /// Saves every version.
    pub(crate) async fn save_all(&self) -> Result<(), Error> {
        let mut unsaved = Unsaved::default();
        self.save(&self.create_store().await?, None, &mut unsaved).await?;
        unsaved.check()
    }

    /// Whether the queue has every name that the former target lacks. The store checks that again.
    async fn has_whole_queue(&self) -> Result<bool, Error> {
        let status = self.client.replication(self.account, self.name).status().await?;
        Ok(status.is_some_and(|status| {
            status.mode == Some(model::ReplicationMode::Mirror)
                && matches!(status.paused, None | Some(PauseReason::Promoted))
                && status.comparison.is_none_or(|running| !running.initial)
        }))
    }

    pub(super) async fn accept_discarding(&self) -> Result<(), Error> {
        self.accept(Contents::Discarded).await
    }

    /// Returns false if the bucket holds more than `contents`.
    async fn try_accept(&self, contents: Contents) -> Result<bool, Error> {
        match self.accept(contents).await {
            Err(error) if error.kind() == ErrorKind::Conflict => Ok(false),
            outcome => outcome.map(|()| true),
        }
    }

    async fn accept(&self, contents: Contents) -> Result<(), Error> {
        let replication = self.client.replication(self.account, self.name);
        if self.order.is_some() {
            let accept = BucketChange::Accept { user: self.user.clone(), contents };
            return replication.change_site(self.order, &accept).await;
        }
        match contents {
            Contents::Saved => replication.accept_saved(self.user).await,
            _ => replication.accept(self.user, contents == Contents::Discarded).await.map(drop),
        }
    }

    async fn create_store(&self) -> Result<ContainerName, Error> {
        let store = store::name(&store_prefix(self.account), (self.account, self.name))?;
        store::create(self.client, &store).await?;
        Ok(store)
    }

    /// Returns the number of queued names. One that was deleted gets a delete marker in the store.
    async fn save_queued(
        &self,
        store: &ContainerName,
        unsaved: &mut Unsaved,
    ) -> Result<u64, Error> {
        let replication = self.client.replication(self.account, self.name);
        if replication.status().await?.is_none() {
            return Ok(0);
        }
        let system: AccountName = SYSTEM_ACCOUNT.parse()?;
        let mut count = 0;
        for failed in [false, true] {
            let mut query = ChangesQuery { holder: None, failed, after: None, limit: PAGE };
            loop {
                let changes = replication.changes(&query).await?;
                let Some(last) = changes.last() else { break };
                query.after = Some((last.since, last.name.clone()));
                count += changes.len() as u64;
                for change in &changes {
                    if !self.save(store, Some(&change.name), unsaved).await? {
                        self.client
                            .remove_object(&system, store, &change.name)
                            .mark_missing()
                            .await?;
                    }
                }
            }
        }
        Ok(count)
    }

    /// Saves all versions of one name, or of all. The current ones go last, so that they are current in the store.
    /// Returns whether there was a current one.
    async fn save(
        &self,
        store: &ContainerName,
        name: Option<&ObjectName>,
        unsaved: &mut Unsaved,
    ) -> Result<bool, Error> {
        let bucket = (self.account, self.name);
        let mut has_current = false;
        for is_current in [false, true] {
            let listing = self.client.list_objects(self.account, self.name).versions(true);
            let mut entries = listing.prefix(name.map_or("", ObjectName::as_str)).entries();
            while let Some(entry) = entries.try_next().await? {
                if name.is_some_and(|name| *name != entry.name) {
                    break;
                }
                if entry.latest == is_current && !entry.marker && !entry.drained {
                    if let Err(error) = store::link(self.client, bucket, &entry, store).await {
                        let ObjectEntry { name, version, .. } = &entry;
                        let cause = format!("version {version} of {}/{name}: {error}", self.name);
                        unsaved.count += 1;
                        unsaved.first.get_or_insert(cause);
                    }
                    has_current |= is_current;
                }
            }
        }
        Ok(has_current)
    }
}
