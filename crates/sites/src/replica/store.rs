//! *Stores*: versioned buckets of the system account, into which a site links objects that a mirror would remove. Only
//! operators reach them, and they are never mirrored.

use client::{
    AccountName, Client, ContainerName, Error, ErrorKind, Versioning,
    admin::SYSTEM_ACCOUNT,
    types::{ContainerId, ContentId},
};
use futures::TryStreamExt;
use model::{ContainerEntry, ContainerLock, Lock, LockMode, ObjectEntry};

/// The name of a bucket's store. If that would be too long, it has the bucket's id.
pub fn name(
    prefix: &str,
    (account, bucket): (&AccountName, &ContainerName),
) -> Result<ContainerName, Error> {
    match format!("{prefix}{bucket}").parse() {
        Ok(store) => Ok(store),
        Err(_) => Ok(format!("{prefix}{}", ContainerId::of(account, bucket)).parse()?),
    }
}

/// The stores whose names begin with a prefix.
pub async fn list(client: &Client, prefix: String) -> Result<Vec<ContainerEntry>, Error> {
    let listing = client.list_containers(&SYSTEM_ACCOUNT.parse()?).prefix(prefix);
    match listing.entries().try_collect().await {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
        stores => stores,
    }
}

/// Creates a store, unless it exists.
pub async fn create(client: &Client, store: &ContainerName) -> Result<(), Error> {
    let system: AccountName = SYSTEM_ACCOUNT.parse()?;
    client.create_account(&system).await?;
    client.create_container(&system, store).versioning(Versioning::Unlimited).await.map(drop)
}

/// Links a version of a bucket into a store, unless that has it already.
pub async fn link(
    client: &Client,
    (account, bucket): (&AccountName, &ContainerName),
    entry: &ObjectEntry,
    store: &ContainerName,
) -> Result<(), Error> {
    let system: &AccountName = &SYSTEM_ACCOUNT.parse()?;
    // With an id that depends on the data, a repeated call finds what an earlier one has saved.
    let ObjectEntry { name, content, version, modified, latest, .. } = entry;
    let hash = blake3::hash(format!("{name}/{content}/{version}/{modified}/{latest}").as_bytes());
    let content = ContentId(std::array::from_fn(|index| hash.as_bytes()[index]));
    match client.resolve_content(system, store, &content).await {
        Err(error) if error.kind() == ErrorKind::NotFound => {}
        found => return found.map(drop),
    }
    // A version under a compliance lock also stays in its bucket, and such a lock could never be taken from the store.
    let retention = entry.lock.retention.filter(|retention| retention.mode == LockMode::Governance);
    let lock = Lock { retention, ..entry.lock };
    if !lock.is_empty() {
        client.lock_container(system, store, ContainerLock { default: None }).await?;
    }
    let link = |lock| {
        let link = client.link_object(account, bucket, name).version(*version);
        link.to(system, store, name).content(content).delete_at(None).lock(lock).may_lock_manifest()
    };
    let linked = match link(lock).await {
        // The retention has ended.
        Err(error) if error.kind() == ErrorKind::Invalid && retention.is_some() => {
            link(Lock { retention: None, ..lock }).await
        }
        linked => linked,
    };
    match linked {
        Ok(_) => Ok(()),
        // It has expired meanwhile.
        Err(Error::NoSuchObject(_)) => Ok(()),
        Err(error) => Err(error),
    }
}
