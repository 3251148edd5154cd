//! `cairn container create`, `set` and `unset`.

use super::show;
use crate::{
    arguments::{ContainerChange, ContainerRemoval, ContainerSettings},
    command::{account::creation, each::Each, given, kept, locks},
    failure::{Exit, usage},
    output::{Output, printable},
};
use client::Client;
use model::{
    AccountName, ContainerLock, ContainerName, ErrorKind, PolicyName, Subject, Versioning,
};
use serde::Serialize;
use std::ffi::OsString;

/// A container that was created, or existed before.
#[derive(Serialize)]
struct Created<'a> {
    account: &'a str,
    container: &'a str,
    created: bool,
}

/// The settings that a command names, checked.
struct Settings {
    policy: Option<PolicyName>,
    versioning: Option<Versioning>,
    quota: Option<u64>,
    lock: Option<ContainerLock>,
}

impl Settings {
    fn of(args: ContainerSettings) -> anyhow::Result<Self> {
        let versioning = args.versioning.as_deref().map(given::versioning).transpose()?;
        let lock = locks::of_container(&args.lock)?;
        if lock.is_some() && versioning.is_some_and(|versioning| !versioning.keeps_versions()) {
            return Err(usage!(
                "a container with --lock keeps versions: say --versioning unlimited, or \
                 --keep-newest"
            ));
        }
        Ok(Self {
            policy: args.policy.map(|policy| policy.parse()).transpose()?,
            versioning: versioning.or(args.keep_newest.map(Versioning::Newest)),
            quota: args.quota.map(|quota| quota.0),
            lock,
        })
    }
}

pub async fn create(
    client: &Client,
    account: &AccountName,
    containers: &[OsString],
    settings: ContainerSettings,
    properties: &[OsString],
    output: Output,
) -> anyhow::Result<Exit> {
    let properties = given::properties(properties)?;
    let Settings { policy, versioning, quota, lock } = Settings::of(settings)?;
    let containers = given::all(containers, given::container)?;
    let one = async |container: &ContainerName| -> anyhow::Result<()> {
        let mut create = client.create_container(account, container).properties(properties.clone());
        if let Some(policy) = &policy {
            create = create.policy(policy.clone());
        }
        if let Some(versioning) = versioning {
            create = create.versioning(versioning);
        }
        if let Some(quota) = quota {
            create = create.quota(quota);
        }
        if let Some(lock) = lock {
            create = create.lock(lock);
        }
        let created = create.await?;
        // A container that exists keeps its settings, and must not be taken for locked.
        if let (false, Some(lock)) = (created, lock)
            && !has_lock(client, account, container, lock).await?
        {
            let why = format!(
                "container {} exists without this lock: change it with `cairn container set --lock`",
                printable(container.as_str())
            );
            return Err(model::Error::new(ErrorKind::AlreadyExists, Subject::Container, why).into());
        }
        let done = Created { account: account.as_str(), container: container.as_str(), created };
        Ok(output.show(&done, |done| creation("container", done.container, done.created))?)
    };
    let mut each = Each::of(output, containers.len());
    for container in &containers {
        each.take(one(container).await)?;
    }
    if lock.is_some() {
        note_lone_clock(client, output).await;
    }
    Ok(each.exit())
}

pub async fn set(
    client: &Client,
    account: &AccountName,
    args: ContainerChange,
    output: Output,
) -> anyhow::Result<()> {
    let ContainerChange { container, settings, change, frozen, thaw } = args;
    let properties = given::properties(&change.properties)?;
    let Settings { policy, versioning, quota, lock } = Settings::of(settings)?;
    let has_settings = policy.is_some() || versioning.is_some() || quota.is_some();
    let updates = has_settings || !properties.is_empty() || change.replace;
    if !(updates || lock.is_some() || frozen || thaw) {
        return Err(usage!("nothing is to be set: say --property KEY=VALUE or a setting"));
    }
    // On the wire 0 stands for no quota; taking it away has its own command.
    if quota == Some(0) {
        return Err(usage!(
            "a quota must be at least 1 byte; `cairn container unset --quota` takes it away"
        ));
    }
    let name = given::container(&container)?;
    // A container that is frozen takes no other change.
    if thaw {
        client.thaw_container(account, &name).await?;
    }
    let mut update = client.update_container(account, &name);
    if change.replace {
        let shown = client.show_container(account, &name).await?;
        update = kept::keys_of_users(&shown.properties).fold(update, |u, key| u.remove(key));
    }
    if policy.is_some() {
        update = update.policy(policy);
    }
    if let Some(versioning) = versioning {
        update = update.versioning(versioning);
    }
    if quota.is_some() {
        update = update.quota(quota);
    }
    if updates {
        update.set_all(properties).await?;
    }
    // The lock comes after the versioning that it needs.
    if let Some(lock) = lock {
        if !has_lock(client, account, &name, lock).await? {
            client.lock_container(account, &name, lock).await?;
        }
        note_lone_clock(client, output).await;
    }
    if frozen {
        client.freeze_container(account, &name).await?;
    }
    changed(client, account, &name, output).await
}

pub async fn unset(
    client: &Client,
    account: &AccountName,
    args: ContainerRemoval,
    output: Output,
) -> anyhow::Result<()> {
    let ContainerRemoval { container, unset, policy, quota, versioning, retention } = args;
    let mut keys = given::keys(&unset.properties)?;
    let updates = !keys.is_empty() || unset.all_properties || policy || quota || versioning;
    if !(updates || retention) {
        return Err(usage!("nothing is to be removed: say --property KEY or a setting"));
    }
    let name = given::container(&container)?;
    let mut update = client.update_container(account, &name);
    if unset.all_properties {
        keys.extend(kept::keys_of_users(&client.show_container(account, &name).await?.properties));
    }
    if policy {
        update = update.policy(None);
    }
    if quota {
        update = update.quota(None);
    }
    if versioning {
        update = update.versioning(Versioning::Suspended);
    }
    if updates {
        keys.into_iter().fold(update, |update, key| update.remove(key)).await?;
    }
    // In a container without object lock, this call would turn it on.
    if retention && client.show_container(account, &name).await?.lock.is_some() {
        client.lock_container(account, &name, ContainerLock { default: None }).await?;
    }
    changed(client, account, &name, output).await
}

/// Whether object lock is on, with the default retention of `wanted` if that names one.
async fn has_lock(
    client: &Client,
    account: &AccountName,
    container: &ContainerName,
    wanted: ContainerLock,
) -> Result<bool, client::Error> {
    let lock = client.show_container(account, container).await?.lock;
    Ok(lock.is_some_and(|lock| wanted.default.is_none() || lock == wanted))
}

/// Warns where no other metadata node can correct the clock that retentions end by.
async fn note_lone_clock(client: &Client, output: Output) {
    if client.cluster().cached_map().await.is_ok_and(|map| map.nodes.len() == 1) {
        output.note(
            "note: this store has one metadata node, and no other corrects its clock: set ahead, \
             the clock ends retentions early",
        );
    }
}

/// Says that a container was changed; with `--json`, prints the container as it is now.
async fn changed(
    client: &Client,
    account: &AccountName,
    container: &ContainerName,
    output: Output,
) -> anyhow::Result<()> {
    if output.json {
        return show(client, account, container, output).await;
    }
    Ok(output.show(&(), |()| format!("changed container {}", printable(container.as_str())))?)
}
