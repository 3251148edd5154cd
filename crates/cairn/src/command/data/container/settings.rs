//! `cairn bucket create`, `set` and `unset`.

use super::{public::BucketAccess, show};
use crate::{
    arguments::{ContainerChange, ContainerRemoval, ContainerSettings, PublicAcls},
    command::common::missing,
    command::{
        common::{batch::BatchResults, input, locks, swift_properties, unworkable},
        data::account::creation_text,
    },
    failure::{Exit, usage},
    output::{Output, printable},
};
use client::Client;
use model::{
    AccountName, ContainerLock, ContainerName, ErrorKind, PolicyName, Properties, Quota, Subject,
    Versioning, text::shell_word,
};
use operator::ClientExt;
use serde::Serialize;
use std::ffi::OsString;

/// A container that was created, or existed before.
#[derive(Serialize)]
struct CreatedContainerView<'a> {
    account: &'a str,
    container: &'a str,
    created: bool,
}

/// The validated settings from the command line.
struct ValidatedSettings {
    policy: Option<PolicyName>,
    versioning: Option<Versioning>,
    quota: Option<u64>,
    lock: Option<ContainerLock>,
}

impl ValidatedSettings {
    fn of(args: ContainerSettings) -> anyhow::Result<Self> {
        let versioning = args.versioning.as_deref().map(input::versioning).transpose()?;
        let lock = locks::requested_container_lock(&args.lock)?;
        if lock.is_some() && versioning.is_some_and(|versioning| !versioning.keeps_versions()) {
            return Err(usage!(
                "a bucket with --lock must keep versions: pass --versioning unlimited, or \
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
    let properties = input::properties(properties)?;
    let ValidatedSettings { policy, versioning, quota, lock } = ValidatedSettings::of(settings)?;
    let containers = input::parse_all(containers, input::container)?;
    let has_settings =
        policy.is_some() || versioning.is_some() || quota.is_some() || !properties.is_empty();
    let create_one = async |container: &ContainerName| -> anyhow::Result<()> {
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
        // An existing container keeps its settings, so do not let the user believe that it is locked.
        if let (false, Some(lock)) = (created, lock)
            && !has_lock(client, account, container, lock).await?
        {
            let message = format!(
                "bucket {0} exists without this lock: change it with `cairn bucket set {0} -a {1} --lock`",
                printable(&model::text::shell_word(container.as_str())),
                printable(&model::text::shell_word(account.as_str()))
            );
            return Err(
                model::Error::new(ErrorKind::AlreadyExists, Subject::Container, message).into()
            );
        }
        if created {
            unworkable::warn_of_name(container, output);
            Box::pin(missing::warn_if_name_is_taken(client, account, container, output)).await;
            if policy.is_some() {
                warn_of_policy(client, container, policy.as_ref(), output).await;
            }
            if quota == Some(0) || has_quota(&properties) {
                unworkable::warn_of_bucket_quota(client, account, container, output).await;
            }
        } else if has_settings {
            let existing = client.show_container(account, container).await?;
            let has_all = policy.as_ref().is_none_or(|name| existing.policy.as_ref() == Some(name))
                && versioning.is_none_or(|mode| existing.versioning == mode)
                && quota.is_none_or(|bytes| existing.byte_limit() == Some(bytes))
                && properties
                    .iter()
                    .all(|(key, value)| existing.properties.get(key) == Some(value));
            if !has_all {
                let message = format!(
                    "bucket {container} exists with other settings: change them with `cairn bucket set {} -a {}`",
                    shell_word(container.as_str()),
                    shell_word(account.as_str())
                );
                return Err(model::Error::new(
                    ErrorKind::AlreadyExists,
                    Subject::Container,
                    message,
                )
                .into());
            }
        }
        let view = CreatedContainerView {
            account: account.as_str(),
            container: container.as_str(),
            created,
        };
        Ok(output.show(&view, |view| creation_text("bucket", view.container, view.created))?)
    };
    let is_new_account = missing::is_account_missing(client, account).await;
    let mut batch = BatchResults::new(output, containers.len());
    for container in &containers {
        batch.record(create_one(container).await)?;
    }
    if is_new_account && client.show_account(account).await.is_ok() {
        output.warning(&format!("there was no account {account}, so it was created too"));
    }
    if lock.is_some() {
        warn_if_single_clock(client, output).await;
    }
    Ok(batch.exit())
}

async fn warn_of_policy(
    client: &Client,
    container: &ContainerName,
    policy: Option<&PolicyName>,
    output: Output,
) {
    let effect = format!("uploads to bucket {container} will fail");
    unworkable::warn_of_policy(client, policy, &effect, output).await;
}

/// Says what becomes of the versions of a bucket whose versioning was just turned off.
async fn warn_of_old_versions(
    client: &Client,
    account: &AccountName,
    container: &ContainerName,
    output: Output,
) {
    let shown = client.show_container(account, container).await;
    if shown.is_ok_and(|bucket| bucket.objects > bucket.live_objects) {
        output.warning(&format!(
            "the old versions of bucket {container} stay, and take space, until \
             `cairn bucket purge {} -a {}` deletes them. An overwrite or a deletion now destroys the \
             current version; with --versioning paused, the versions that were written with versioning \
             stay",
            shell_word(container.as_str()),
            shell_word(account.as_str())
        ));
    }
}

fn has_quota(properties: &Properties) -> bool {
    Quota::of(properties, Quota::CONTAINER_PROPERTIES).is_some()
}

/// A thaw does not lift a fence. A user who may not see the bucket can still thaw it.
async fn check_not_fenced(
    client: &Client,
    account: &AccountName,
    name: &ContainerName,
) -> anyhow::Result<()> {
    let shown = client.show_container_with_role(account, name).await;
    if !shown.is_ok_and(|(_, role)| role.fenced) {
        return Ok(());
    }
    let message = format!(
        "bucket {name} is fenced, because another site takes its writes: write there, or run \
         `cairn replication unfence {} -a {}`",
        shell_word(name.as_str()),
        shell_word(account.as_str())
    );
    Err(model::Error::new(ErrorKind::Conflict, Subject::Container, message).into())
}

pub async fn set(
    client: &Client,
    account: &AccountName,
    args: ContainerChange,
    output: Output,
) -> anyhow::Result<()> {
    let ContainerChange { container, settings, change, public, public_acls, frozen, thaw } = args;
    let properties = input::properties(&change.properties)?;
    let ValidatedSettings { policy, versioning, quota, lock } = ValidatedSettings::of(settings)?;
    let has_settings = policy.is_some() || versioning.is_some() || quota.is_some();
    let needs_update = has_settings || !properties.is_empty() || change.replace;
    let sets_access = public || public_acls.is_some();
    if !(needs_update || sets_access || lock.is_some() || frozen || thaw) {
        return Err(usage!("nothing to set: pass --property KEY=VALUE or a setting"));
    }
    // The protocol reads 0 as "no quota", which the user probably does not intend.
    if quota == Some(0) {
        return Err(usage!(
            "a quota must be at least 1 byte; to remove it, run `cairn bucket unset \
             BUCKET --quota`"
        ));
    }
    let name = input::container(&container)?;
    // Thaw first: a frozen container rejects all other changes.
    if thaw {
        check_not_fenced(client, account, &name).await?;
        client.thaw_container(account, &name).await?;
    }
    let mut update = client.update_container(account, &name);
    if change.replace {
        let current = client.show_container(account, &name).await?;
        let keys =
            swift_properties::keys_without_quotas(&current.properties, Quota::CONTAINER_PROPERTIES);
        update = keys.into_iter().fold(update, |update, key| update.remove(key));
    }
    if policy.is_some() {
        update = update.policy(policy.clone());
    }
    if let Some(versioning) = versioning {
        update = update.versioning(versioning);
    }
    if quota.is_some() {
        update = update.quota(quota);
    }
    let sets_quota = quota.is_some() || has_quota(&properties);
    if needs_update {
        update.set_all(properties).await?;
    }
    if policy.is_some() {
        warn_of_policy(client, &name, policy.as_ref(), output).await;
    }
    if versioning == Some(Versioning::OFF) {
        warn_of_old_versions(client, account, &name, output).await;
    }
    if sets_quota {
        unworkable::warn_of_bucket_quota(client, account, &name, output).await;
    }
    // Set the lock after the versioning mode, because object lock requires versioning.
    if let Some(lock) = lock {
        if !has_lock(client, account, &name, lock).await? {
            client.lock_container(account, &name, lock).await?;
        }
        warn_if_single_clock(client, output).await;
    }
    if sets_access {
        let access = BucketAccess::read(client, account, &name).await?;
        if let Some(rule) = public_acls {
            access.block_acls(rule == PublicAcls::Block).await?;
        }
        if public {
            access.publish().await?;
        }
    }
    if frozen {
        client.freeze_container(account, &name).await?;
    }
    report_change(client, account, &name, output).await
}

pub async fn unset(
    client: &Client,
    account: &AccountName,
    args: ContainerRemoval,
    output: Output,
) -> anyhow::Result<()> {
    let ContainerRemoval { container, unset, policy, quota, versioning, public, retention } = args;
    let mut keys = input::keys(&unset.properties)?;
    let needs_update = !keys.is_empty() || unset.all_properties || policy || quota || versioning;
    if !(needs_update || public || retention) {
        return Err(usage!("nothing to remove: pass --property KEY or a setting"));
    }
    let name = input::container(&container)?;
    let mut update = client.update_container(account, &name);
    if unset.all_properties {
        keys.extend(swift_properties::keys_without_quotas(
            &client.show_container(account, &name).await?.properties,
            Quota::CONTAINER_PROPERTIES,
        ));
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
    if needs_update {
        keys.into_iter().fold(update, |update, key| update.remove(key)).await?;
    }
    if policy {
        warn_of_policy(client, &name, None, output).await;
    }
    if versioning {
        warn_of_old_versions(client, account, &name, output).await;
    }
    if public {
        BucketAccess::read(client, account, &name).await?.unpublish(output).await?;
    }
    // In a container without object lock, `lock_container` would turn object lock on.
    if retention && client.show_container(account, &name).await?.lock.is_some() {
        client.lock_container(account, &name, ContainerLock { default: None }).await?;
    }
    report_change(client, account, &name, output).await
}

/// Whether object lock is on, with the default retention of `requested` if that has one.
async fn has_lock(
    client: &Client,
    account: &AccountName,
    container: &ContainerName,
    requested: ContainerLock,
) -> Result<bool, client::Error> {
    let lock = client.show_container(account, container).await?.lock;
    Ok(lock.is_some_and(|lock| requested.default.is_none() || lock == requested))
}

/// Warns if no other metadata node can confirm the clock by which retentions expire.
async fn warn_if_single_clock(client: &Client, output: Output) {
    if client.cluster().cached_map().await.is_ok_and(|map| map.nodes.len() == 1) {
        output.note(
            "note: this store has only one metadata node, so a downtime of over 15 minutes \
             prolongs retentions until you run `cairn cluster set --confirm-clock`, unless the \
             server runs with --trust-clock",
        );
    }
}

/// Reports that a container was changed; with `--json`, prints the updated container.
async fn report_change(
    client: &Client,
    account: &AccountName,
    container: &ContainerName,
    output: Output,
) -> anyhow::Result<()> {
    if output.json {
        let shown = show(client, account, container, output).await;
        let is_denied =
            |error: &anyhow::Error| matches!(error.downcast_ref(), Some(client::Error::Denied(_)));
        if !shown.as_ref().is_err_and(is_denied) {
            return shown;
        }
        // The change is made, although the caller may not see the bucket.
        let names = std::collections::BTreeMap::from([
            ("account", account.as_str()),
            ("container", container.as_str()),
        ]);
        return Ok(output.show(&names, |_| String::new())?);
    }
    Ok(output.show(&(), |()| format!("changed bucket {}", printable(container.as_str())))?)
}
