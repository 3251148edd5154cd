//! Commands for whole containers: flush, purge, refresh, touch and snapshot.

use crate::{
    arguments::{ContainerAction, SnapshotArgs},
    command::{each::Each, given, kept, session},
    failure::Exit,
    output::{Output, printable, size},
};
use client::{Client, Removed, Snapshot};
use futures::TryStreamExt;
use gateway::whole::Kind;
use model::{AccountName, ContainerName, ObjectEntry};
use serde::Serialize;
use std::ffi::{OsStr, OsString};

/// The versions that a command removed, for `--json`.
#[derive(Serialize)]
struct Gone<'a> {
    account: &'a str,
    container: &'a str,
    #[serde(flatten)]
    removed: Removed,
    /// After a flush: the versions that stayed because they are locked.
    #[serde(skip_serializing_if = "Option::is_none")]
    locked: Option<u64>,
}

/// A container that its account was told of.
#[derive(Serialize)]
struct Told<'a> {
    account: &'a str,
    container: &'a str,
    /// Whether there is such a container.
    exists: bool,
    #[serde(skip)]
    touched: bool,
}

/// A snapshot and its source, for `--json`.
#[derive(Serialize)]
struct Taken<'a> {
    account: &'a str,
    container: &'a str,
    to_account: &'a str,
    to_container: &'a str,
    #[serde(flatten)]
    snapshot: Snapshot,
    /// Objects in it whose content is in others, which it does not hold; null if nobody could look.
    manifests: Option<u64>,
}

/// The client, account and output that the commands share.
struct Upkeep<'a> {
    client: &'a Client,
    account: &'a AccountName,
    output: Output,
}

pub async fn run(
    client: &Client,
    account: &AccountName,
    action: ContainerAction,
    output: Output,
) -> anyhow::Result<Exit> {
    let upkeep = Upkeep { client, account, output };
    match action {
        ContainerAction::Flush { container, fast } => {
            let name = given::container(&container)?;
            let flush = client.flush_container(account, &name).fast(fast);
            let done = async { Ok((flush.await?, Some(upkeep.locked(&name).await?))) };
            upkeep.gone(done.await, &name, &container).await?;
        }
        ContainerAction::Purge { container, keep, markers_older_than } => {
            let name = given::container(&container)?;
            let mut purge = client.purge_container(account, &name);
            if let Some(keep) = keep {
                purge = purge.keep(keep);
            }
            if let Some(age) = markers_older_than {
                purge = purge.markers_older_than(age.0);
            }
            upkeep.gone(purge.await.map(|removed| (removed, None)), &name, &container).await?;
        }
        ContainerAction::Refresh { containers } => return upkeep.tell(&containers, false).await,
        ContainerAction::Touch { containers } => return upkeep.tell(&containers, true).await,
        ContainerAction::Snapshot(args) => upkeep.snapshot(args).await?,
        // The others are not upkeep.
        _ => {}
    }
    Ok(Exit::Ok)
}

impl Upkeep<'_> {
    async fn named(&self, error: client::Error, given: &OsStr) -> anyhow::Error {
        session::naming(error.into(), self.client, self.account, given).await
    }

    async fn gone(
        &self,
        done: Result<(Removed, Option<u64>), client::Error>,
        container: &ContainerName,
        given: &OsStr,
    ) -> anyhow::Result<()> {
        let (removed, locked) = match done {
            Ok(done) => done,
            Err(error) => return Err(self.named(error, given).await),
        };
        let (account, container) = (self.account.as_str(), container.as_str());
        let gone = Gone { account, container, removed, locked };
        Ok(self.output.show(&gone, |gone| {
            let versions = size::count(gone.removed.versions, "version");
            let markers = match gone.removed.markers {
                0 => String::new(),
                markers => format!(" and {}", size::count(markers, "delete marker")),
            };
            let stayed = match gone.locked {
                Some(locked @ 1..) => format!("; {} stayed", size::count(locked, "locked version")),
                _ => String::new(),
            };
            format!("removed {versions}{markers} from {}{stayed}", printable(gone.container))
        })?)
    }

    /// How many versions of a container are locked now.
    async fn locked(&self, container: &ContainerName) -> Result<u64, client::Error> {
        if self.client.show_container(self.account, container).await?.lock.is_none() {
            return Ok(0);
        }
        let now = session::now(self.client).await?;
        let mut entries =
            self.client.list_objects(self.account, container).versions(true).entries();
        let mut count = 0;
        while let Some(ObjectEntry { lock, .. }) = entries.try_next().await? {
            count += u64::from(lock.hold || lock.retention.is_some_and(|r| r.until > now));
        }
        Ok(count)
    }

    /// Refreshes containers, or touches those that must exist.
    async fn tell(&self, containers: &[OsString], touch: bool) -> anyhow::Result<Exit> {
        let names = given::all(containers, given::container)?;
        let mut each = Each::of(self.output, names.len());
        for (container, given) in names.iter().zip(containers) {
            let done = match touch {
                true => self.client.touch_container(self.account, container).await.map(|()| true),
                false => self.client.refresh_container(self.account, container).await,
            };
            each.take(match done {
                Err(error) => Err(self.named(error, given).await),
                Ok(exists) => {
                    let (account, container) = (self.account.as_str(), container.as_str());
                    let told = Told { account, container, exists, touched: touch };
                    self.output.show(&told, Told::text).map_err(Into::into)
                }
            })?;
        }
        Ok(each.exit())
    }

    /// Refuses to copy a container into another account, if versions in it have their content in other
    /// objects of its own.
    async fn check_account(
        &self,
        container: &ContainerName,
        to_account: &AccountName,
    ) -> Result<(), client::Error> {
        if self.account == to_account {
            return Ok(());
        }
        let list = self.client.list_objects(self.account, container);
        let mut entries = list.versions(true).properties(true).entries();
        while let Some(entry) = entries.try_next().await? {
            let properties = entry.properties.unwrap_or_default();
            kept::check_account(&entry.name, &properties, (self.account, to_account))?;
        }
        Ok(())
    }

    /// How many objects of a container have their content in others.
    async fn manifests(
        &self,
        account: &AccountName,
        container: &ContainerName,
    ) -> Result<u64, client::Error> {
        let mut entries = self.client.list_objects(account, container).properties(true).entries();
        let mut count = 0;
        while let Some(entry) = entries.try_next().await? {
            let kind = entry.properties.as_ref().and_then(Kind::of_version);
            count += u64::from(kind.is_some());
        }
        Ok(count)
    }

    async fn snapshot(&self, args: SnapshotArgs) -> anyhow::Result<()> {
        let container = given::container(&args.container)?;
        let to_container = given::container(&args.to_container)?;
        let to_account = match &args.to_account {
            Some(account) => given::account(account)?,
            None => self.account.clone(),
        };
        if args.discard {
            let removed = self.client.discard_snapshot(&to_account, &to_container).await?;
            let (account, container) = (to_account.as_str(), to_container.as_str());
            let gone = Gone { account, container, removed, locked: None };
            return Ok(self.output.show(&gone, |gone| {
                let versions = size::count(gone.removed.versions, "version");
                format!("discarded {}: {versions}", printable(gone.container))
            })?);
        }
        if let Err(error) = self.check_account(&container, &to_account).await {
            return Err(self.named(error, &args.container).await);
        }
        let snapshot =
            self.client.snapshot_container(self.account, &container, &to_account, &to_container);
        let snapshot = match args.lease {
            Some(lease) => snapshot.lease(lease.0),
            None => snapshot,
        };
        let snapshot = match snapshot.await {
            Ok(snapshot) => snapshot,
            Err(error) => return Err(self.named(error, &args.container).await),
        };
        let manifests = self.manifests(&to_account, &to_container).await.ok();
        if let Some(manifests @ 1..) = manifests {
            self.output.note(&format!(
                "note: large objects and symbolic links of Swift's clients in it: {manifests}. They can \
                 be read only as long as the objects stay that have their content"
            ));
        }
        let taken = Taken {
            account: self.account.as_str(),
            container: container.as_str(),
            to_account: to_account.as_str(),
            to_container: to_container.as_str(),
            snapshot,
            manifests,
        };
        Ok(self.output.show(&taken, |taken| {
            let objects = size::count(taken.snapshot.objects, "object");
            let bytes = size::human(taken.snapshot.bytes);
            let to = printable(taken.to_container);
            format!("{to} holds what {} held: {objects}, {bytes}", printable(taken.container))
        })?)
    }
}

impl Told<'_> {
    fn text(&self) -> String {
        let container = printable(self.container);
        match (self.exists, self.touched) {
            (true, true) => format!("touched container {container}"),
            (true, false) => format!("refreshed container {container}"),
            (false, _) => format!("container {container} does not exist, and is listed no more"),
        }
    }
}
