//! Commands for whole containers: flush (delete all objects), purge (delete old versions), refresh, touch and snapshot.

use crate::{
    arguments::{ContainerAction, SnapshotArgs},
    command::common::{batch::BatchResults, confirm, input, missing, session, unworkable},
    failure::Exit,
    output::{Output, printable, words},
};
use client::{
    Client,
    requests::{Flushed, Removed},
};
use futures::TryStreamExt;
use model::{AccountName, ContainerName, ObjectEntry};
use operate::tasks::{
    TaskContext,
    maintenance::{PurgeBucket, SnapshotBucket, SnapshotView, manifests_warning, removed_text},
};
use serde::Serialize;
use std::ffi::{OsStr, OsString};

/// The versions that a command removed, for `--json`.
#[derive(Serialize)]
struct RemovedVersionsView<'a> {
    account: &'a str,
    container: &'a str,
    #[serde(flatten)]
    removed: Removed,
    /// After a flush: the versions that stayed because they are locked.
    #[serde(skip_serializing_if = "Option::is_none")]
    locked: Option<u64>,
    /// After a flush: how many of `versions` only got a delete marker.
    #[serde(skip_serializing_if = "Option::is_none")]
    markers_added: Option<u64>,
}

fn flush_warning(account: &AccountName, name: &ContainerName, all_versions: bool) -> String {
    let bucket = confirm::bucket_label(account, name);
    let objects = if all_versions {
        format!("This permanently deletes all objects in {bucket}, with all unlocked versions.")
    } else {
        format!("This deletes all objects in {bucket}: permanently, unless versioning is on.")
    };
    format!("{objects}\nIncomplete multipart uploads that contain data are aborted.")
}

/// A container whose state was reported to its account, for `--json`.
#[derive(Serialize)]
struct RefreshView<'a> {
    account: &'a str,
    container: &'a str,
    /// Whether there is such a container.
    exists: bool,
    #[serde(skip)]
    touched: bool,
}

/// The client, account and output that the commands share.
struct MaintenanceContext<'a> {
    client: &'a Client,
    account: &'a AccountName,
    output: Output,
}

pub async fn run(
    cx: &TaskContext,
    account: &AccountName,
    action: ContainerAction,
    output: Output,
) -> anyhow::Result<Exit> {
    let client = &cx.client;
    let context = MaintenanceContext { client, account, output };
    match action {
        ContainerAction::Flush { container, all_versions, fast, yes } => {
            let name = input::container(&container)?;
            confirm::require(flush_warning(account, &name, all_versions || fast), yes, output)
                .await?;
            let flush = client.flush_container(account, &name).fast(all_versions || fast);
            let result = async {
                let Flushed { removed, markers_added, .. } = flush.outcome().await?;
                Ok((
                    removed,
                    Some(context.count_locked(&name, all_versions || fast).await?),
                    Some(markers_added),
                ))
            };
            context.report_removed(result.await, &name, &container).await?;
        }
        ContainerAction::Purge { container, keep, markers_older_than } => {
            let name = input::container(&container)?;
            let task = PurgeBucket {
                account: account.clone(),
                bucket: name.clone(),
                keep,
                markers_older_than: markers_older_than.map(|age| age.0),
            };
            context
                .report_removed(
                    task.run(cx).await.map(|removed| (removed, None, None)),
                    &name,
                    &container,
                )
                .await?;
        }
        ContainerAction::Refresh { containers } => {
            return context.refresh_or_touch(&containers, false).await;
        }
        ContainerAction::Touch { containers } => {
            return context.refresh_or_touch(&containers, true).await;
        }
        ContainerAction::Snapshot(args) => context.snapshot(cx, args).await?,
        // The other actions are handled by the caller.
        _ => {}
    }
    Ok(Exit::Ok)
}

impl MaintenanceContext<'_> {
    async fn name_missing_container(
        &self,
        error: client::Error,
        argument: &OsStr,
    ) -> anyhow::Error {
        missing::name_container(error.into(), self.client, self.account, argument).await
    }

    async fn report_removed(
        &self,
        result: Result<(Removed, Option<u64>, Option<u64>), client::Error>,
        container: &ContainerName,
        argument: &OsStr,
    ) -> anyhow::Result<()> {
        let (removed, locked, markers_added) = match result {
            Ok(result) => result,
            Err(error) => return Err(self.name_missing_container(error, argument).await),
        };
        let (account, container) = (self.account.as_str(), container.as_str());
        let view = RemovedVersionsView { account, container, removed, locked, markers_added };
        Ok(self.output.show(&view, |view| {
            let (container, added) = (printable(view.container), view.markers_added.unwrap_or(0));
            let versions = removed_text(view.removed.versions - added, view.removed.markers);
            let locked_suffix = match view.locked {
                Some(locked @ 1..) => {
                    format!("; kept {}", words::format_count(locked, "locked version"))
                }
                _ => String::new(),
            };
            let removed = format!("removed {versions} from {container}{locked_suffix}");
            match added {
                0 => removed,
                _ => format!(
                    "added {} and {removed}; --all-versions deletes the versions \
                     permanently",
                    words::format_count(added, "delete marker")
                ),
            }
        })?)
    }

    /// How many versions of a container are locked now. After the removal of `all_versions`, each retention that is left
    /// still binds, as it does after a jump of the clock.
    async fn count_locked(
        &self,
        container: &ContainerName,
        all_versions: bool,
    ) -> Result<u64, client::Error> {
        if self.client.show_container(self.account, container).await?.lock.is_none() {
            return Ok(0);
        }
        let now = session::now(self.client).await?;
        let mut entries =
            self.client.list_objects(self.account, container).versions(true).entries();
        let mut count = 0;
        while let Some(ObjectEntry { lock, .. }) = entries.try_next().await? {
            count += u64::from(
                lock.hold || lock.retention.is_some_and(|r| all_versions || r.until > now),
            );
        }
        Ok(count)
    }

    /// Reports each container's state to its account. With `touch`, a missing container is an error.
    async fn refresh_or_touch(&self, containers: &[OsString], touch: bool) -> anyhow::Result<Exit> {
        let names = input::parse_all(containers, input::container)?;
        let mut batch = BatchResults::new(self.output, names.len());
        for (container, argument) in names.iter().zip(containers) {
            let result = match touch {
                true => self.client.touch_container(self.account, container).await.map(|()| true),
                false => self.client.refresh_container(self.account, container).await,
            };
            batch.record(match result {
                Err(error) => Err(self.name_missing_container(error, argument).await),
                Ok(exists) => {
                    let (account, container) = (self.account.as_str(), container.as_str());
                    let view = RefreshView { account, container, exists, touched: touch };
                    self.output.show(&view, RefreshView::text).map_err(Into::into)
                }
            })?;
        }
        Ok(batch.exit())
    }

    async fn snapshot(&self, cx: &TaskContext, args: SnapshotArgs) -> anyhow::Result<()> {
        let container = input::container(&args.container)?;
        let to_container = input::container(&args.to_container)?;
        let to_account = match &args.to_account {
            Some(account) => input::account(account)?,
            None => self.account.clone(),
        };
        let task = SnapshotBucket {
            account: self.account.clone(),
            bucket: container,
            to_account,
            to_bucket: to_container,
            lease: args.lease.map(|lease| lease.0),
        };
        if args.discard {
            let removed = task.discard(cx).await?;
            let view = RemovedVersionsView {
                account: task.to_account.as_str(),
                container: task.to_bucket.as_str(),
                removed,
                locked: None,
                markers_added: None,
            };
            return Ok(self.output.show(&view, |view| {
                let versions = words::format_count(view.removed.versions, "version");
                format!("discarded {}: {versions}", printable(view.container))
            })?);
        }
        let view = match task.run(cx).await {
            Ok(view) => view,
            Err(error) => return Err(self.name_missing_container(error, &args.container).await),
        };
        unworkable::warn_of_name(&view.to_container, self.output);
        if let Some(warning) = view.manifests.and_then(manifests_warning) {
            self.output.note(&format!("note: {warning}"));
        }
        Ok(self.output.show(&view, |view| {
            let SnapshotView { container, to_container, .. } = view;
            printable(&format!("created snapshot {to_container} of {container}: {}", view.size()))
        })?)
    }
}

impl RefreshView<'_> {
    fn text(&self) -> String {
        let container = printable(self.container);
        match (self.exists, self.touched) {
            (true, true) => format!("touched bucket {container}"),
            (true, false) => format!("refreshed bucket {container}"),
            (false, _) => format!("bucket {container} does not exist, and is no longer listed"),
        }
    }
}
