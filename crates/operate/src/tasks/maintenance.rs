//! Work on all objects of a bucket: a purge of old versions, and a snapshot. It lasts as long as its caller waits, so the
//! admin API does not offer it.

use super::TaskContext;
use crate::view::Question;
use client::{
    Error,
    requests::{Removed, Snapshot},
};
use diagnosis::words::{format_bytes, format_count};
use futures::TryStreamExt;
use gateway::{internal_metadata::bound_to_account, resolve::IndirectKind};
use model::{AccountName, ContainerName, ErrorKind, ObjectName, Properties, Subject};
use serde::Serialize;
use std::time::Duration;

/// Permanently deletes old versions, except locked ones.
pub struct PurgeBucket {
    pub account: AccountName,
    pub bucket: ContainerName,
    /// The newest versions to keep of each object. By default, the limit of the bucket's versioning.
    pub keep: Option<u32>,
    /// Also removes the objects that were deleted at least this long ago.
    pub markers_older_than: Option<Duration>,
}

impl PurgeBucket {
    pub fn question(&self) -> Question {
        let kept = match self.keep {
            Some(keep) => format!("its newest {}", format_count(keep.max(1).into(), "version")),
            None => "as many versions as the bucket's versioning allows".to_owned(),
        };
        let mut effects = vec![format!("Each object keeps {kept}, and loses the older ones.")];
        if let Some(age) = self.markers_older_than {
            let age = diagnosis::words::format_duration(age.as_secs());
            effects
                .push(format!("Objects that were deleted at least {age} ago lose all versions."));
        }
        Question {
            heading: "Delete old versions permanently?",
            effects,
            note: "Locked versions stay. No rewind brings the others back.",
            button: "Delete the versions",
        }
    }

    pub async fn run(self, cx: &TaskContext) -> Result<Removed, Error> {
        let mut purge = cx.client.purge_container(&self.account, &self.bucket);
        if let Some(keep) = self.keep {
            purge = purge.keep(keep);
        }
        if let Some(age) = self.markers_older_than {
            purge = purge.markers_older_than(age);
        }
        purge.await
    }
}

/// Like `3 versions and 1 delete marker`.
pub fn removed_text(versions: u64, markers: u64) -> String {
    let versions = format_count(versions, "version");
    match markers {
        0 => versions,
        _ => format!("{versions} and {}", format_count(markers, "delete marker")),
    }
}

/// Creates a read-only copy of a bucket, or resumes an interrupted one.
pub struct SnapshotBucket {
    pub account: AccountName,
    pub bucket: ContainerName,
    pub to_account: AccountName,
    pub to_bucket: ContainerName,
    /// How long the source stays read-only if the caller dies.
    pub lease: Option<Duration>,
}

/// A snapshot and its source.
#[derive(Serialize)]
pub struct SnapshotView {
    pub account: AccountName,
    pub container: ContainerName,
    pub to_account: AccountName,
    pub to_container: ContainerName,
    #[serde(flatten)]
    pub snapshot: Snapshot,
    /// Objects whose data is in other objects that the snapshot lacks; null if the check failed.
    pub manifests: Option<u64>,
}

impl SnapshotView {
    /// Like `3 objects, 1.50 MiB`.
    pub fn size(&self) -> String {
        let Snapshot { objects, bytes, .. } = self.snapshot;
        format!("{}, {}", format_count(objects, "object"), format_bytes(bytes))
    }
}

/// The warning for a snapshot with this many objects whose data is in other objects.
pub fn manifests_warning(manifests: u64) -> Option<String> {
    (manifests > 0).then(|| {
        format!(
            "the snapshot contains Swift large objects or symlinks ({manifests}). They stay \
             readable only as long as the objects that hold their data exist"
        )
    })
}

impl SnapshotBucket {
    pub async fn run(self, cx: &TaskContext) -> Result<SnapshotView, Error> {
        let Self { account, bucket, to_account, to_bucket, lease } = &self;
        if account != to_account {
            self.check_versions(cx).await?;
        }
        let mut snapshot = cx.client.snapshot_container(account, bucket, to_account, to_bucket);
        if let Some(lease) = lease {
            snapshot = snapshot.lease(*lease);
        }
        Ok(SnapshotView {
            snapshot: snapshot.await?,
            manifests: self.count_manifests(cx).await.ok(),
            account: self.account,
            container: self.bucket,
            to_account: self.to_account,
            to_container: self.to_bucket,
        })
    }

    /// Deletes this snapshot after an interruption, instead of resuming it.
    pub async fn discard(&self, cx: &TaskContext) -> Result<Removed, Error> {
        let Self { account, bucket, to_account, to_bucket, .. } = self;
        let snapshot = cx.client.snapshot_container(account, bucket, to_account, to_bucket);
        snapshot.discard().await.map_err(|error| match error {
            Error::NoSuchContainer(_) => {
                let message =
                    logging::printable(&format!("no interrupted snapshot is called {to_bucket}"));
                Error::from(model::Error::new(ErrorKind::NotFound, Subject::Request, message))
            }
            other => other,
        })
    }

    async fn check_versions(&self, cx: &TaskContext) -> Result<(), Error> {
        let list = cx.client.list_objects(&self.account, &self.bucket);
        let mut entries = list.versions(true).properties(true).entries();
        while let Some(entry) = entries.try_next().await? {
            let properties = entry.properties.unwrap_or_default();
            check_cross_account_copy(&entry.name, &properties, (&self.account, &self.to_account))?;
        }
        Ok(())
    }

    /// Counts the snapshot's objects whose data is in other objects.
    async fn count_manifests(&self, cx: &TaskContext) -> Result<u64, Error> {
        let list = cx.client.list_objects(&self.to_account, &self.to_bucket);
        let mut entries = list.properties(true).entries();
        let mut count = 0;
        while let Some(entry) = entries.try_next().await? {
            let kind = entry.properties.as_ref().and_then(IndirectKind::of_version);
            count += u64::from(kind.is_some());
        }
        Ok(count)
    }
}

/// Rejects a copy into another account if the object's data is in other objects of the source account.
pub fn check_cross_account_copy(
    object: &ObjectName,
    properties: &Properties,
    (account, to_account): (&AccountName, &AccountName),
) -> Result<(), Error> {
    let Some(kind) = bound_to_account(properties).filter(|_| account != to_account) else {
        return Ok(());
    };
    let message = logging::printable(&format!(
        "{object} is a {kind}: its data is in other objects of account {account}, which a copy in \
         account {to_account} could not read. Nothing was copied: copy it within its account, or \
         download it with `cairn object get BUCKET OBJECT` and upload that"
    ));
    Err(Error::Conflict(model::Error::new(ErrorKind::Conflict, Subject::Object, message)))
}
