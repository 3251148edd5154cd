//! `cairn bucket create`, `set` and `unset`.

use super::{public::BucketAccess, show};
use crate::{
    arguments::{ContainerChange, ContainerRemoval, ContainerSettings, PublicAcls},
    command::common::missing,
    command::{
        common::{batch::BatchResults, input, locks, unworkable},
        data::account::{creation_text, removal},
    },
    failure::{Exit, usage},
    output::{Output, printable},
};
use client::Client;
use model::{
    AccountName, ContainerLock, ContainerName, PolicyName, Properties, Quota, Versioning,
    text::shell_word,
};
use operate::tasks::{
    Task, TaskContext,
    buckets::{CreateBucket, NewBucketSettings, UpdateBucket},
    changes::{PropertyChange, QuotaChange},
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
    cx: &TaskContext,
    account: &AccountName,
    containers: &[OsString],
    settings: ContainerSettings,
    properties: &[OsString],
    output: Output,
) -> anyhow::Result<Exit> {
    let properties = input::properties(properties)?;
    let ValidatedSettings { policy, versioning, quota, lock } = ValidatedSettings::of(settings)?;
    let containers = input::parse_all(containers, input::container)?;
    let client = &cx.client;
    let may_be_full = quota == Some(0) || has_quota(&properties);
    let settings = NewBucketSettings { policy, versioning, lock, properties, is_native: true };
    let create_one = async |container: &ContainerName| -> anyhow::Result<()> {
        let task = CreateBucket {
            account: Some(account.clone()),
            bucket: container.clone(),
            quota,
            settings: settings.clone(),
        };
        let created = task.run(cx).await?.created;
        if created {
            unworkable::warn_of_name(container, output);
            Box::pin(missing::warn_if_name_is_taken(client, account, container, output)).await;
            if settings.policy.is_some() {
                warn_of_policy(client, container, settings.policy.as_ref(), output).await;
            }
            if may_be_full {
                unworkable::warn_of_bucket_quota(client, account, container, output).await;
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

pub async fn set(
    cx: &TaskContext,
    account: &AccountName,
    args: ContainerChange,
    output: Output,
) -> anyhow::Result<()> {
    let ContainerChange { container, settings, change, public, public_acls, frozen, thaw } = args;
    let properties = input::properties(&change.properties)?;
    let ValidatedSettings { policy, versioning, quota, lock } = ValidatedSettings::of(settings)?;
    let client = &cx.client;
    let name = input::container(&container)?;
    let task = UpdateBucket {
        quotas: QuotaChange { quota, ..QuotaChange::default() },
        policy: policy.map(Some),
        versioning,
        properties: PropertyChange {
            set: properties,
            remove: Vec::new(),
            remove_others: change.replace,
        },
        lock,
        frozen: thaw.then_some(false),
        ..UpdateBucket::of(account, &name)
    };
    let sets_access = public || public_acls.is_some();
    if task.is_empty() && !sets_access && !frozen {
        return Err(usage!("nothing to set: pass --property KEY=VALUE or a setting"));
    }
    update(cx, account, &task, output).await?;
    if sets_access {
        let access = BucketAccess::read(client, account, &name).await?;
        if let Some(rule) = public_acls {
            access.block_acls(rule == PublicAcls::Block).await?;
        }
        if public {
            access.publish().await?;
        }
    }
    // Last, because a frozen bucket rejects all other changes.
    if frozen {
        UpdateBucket { frozen: Some(true), ..UpdateBucket::of(account, &name) }.apply(cx).await?;
    }
    report_change(client, account, &name, output).await
}

pub async fn unset(
    cx: &TaskContext,
    account: &AccountName,
    args: ContainerRemoval,
    output: Output,
) -> anyhow::Result<()> {
    let ContainerRemoval { container, unset, policy, quota, versioning, public, retention } = args;
    let client = &cx.client;
    let name = input::container(&container)?;
    let task = UpdateBucket {
        quotas: QuotaChange { no_quota: quota, ..QuotaChange::default() },
        policy: policy.then_some(None),
        versioning: versioning.then_some(Versioning::OFF),
        properties: removal(&unset)?,
        ..UpdateBucket::of(account, &name)
    };
    if task.is_empty() && !public && !retention {
        return Err(usage!("nothing to remove: pass --property KEY or a setting"));
    }
    update(cx, account, &task, output).await?;
    if public {
        BucketAccess::read(client, account, &name).await?.unpublish(output).await?;
    }
    // In a container without object lock, `lock_container` would turn object lock on.
    if retention && client.show_container(account, &name).await?.lock.is_some() {
        client.lock_container(account, &name, ContainerLock { default: None }).await?;
    }
    report_change(client, account, &name, output).await
}

/// Applies the changes, if there are any, and warns of their effects.
async fn update(
    cx: &TaskContext,
    account: &AccountName,
    task: &UpdateBucket,
    output: Output,
) -> anyhow::Result<()> {
    if task.is_empty() {
        return Ok(());
    }
    task.apply(cx).await?;
    let client = &cx.client;
    if let Some(policy) = &task.policy {
        warn_of_policy(client, &task.bucket, policy.as_ref(), output).await;
    }
    if task.versioning == Some(Versioning::OFF) {
        warn_of_old_versions(client, account, &task.bucket, output).await;
    }
    if task.quotas.quota.is_some() || has_quota(&task.properties.set) {
        unworkable::warn_of_bucket_quota(client, account, &task.bucket, output).await;
    }
    if task.lock.is_some() {
        warn_if_single_clock(client, output).await;
    }
    Ok(())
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
