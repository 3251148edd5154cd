//! Container snapshots: a resumable job that runs in this client.
//!
//! The job freezes the source with a lease, which it renews. The target is hidden while versions are imported, and is
//! published when complete, permanently frozen. A job first compares the target with the source, so it imports only
//! what an interrupted job left missing.

mod entries;
mod import;
mod lease;

use crate::{
    Client, Error,
    api::purge::Removed,
    builder::awaitable,
    rpc::{
        container_handle::ContainerHandle,
        context::ClientContext,
        metadata::{CallRoute, call},
    },
};
use boxed::boxed;
use entries::VersionCursor;
use futures::{StreamExt, TryStreamExt, stream};
use lease::FreezeLease;
use model::{
    AccountName, AuthoredEntry, Container, ContainerId, ContainerName, ErrorKind, Frozen, JobId,
    ObjectName, Subject, Version,
};
use proto::v1::{self, metadata_client::MetadataClient};
use serde::Serialize;
use std::{cmp::Ordering, sync::Arc, time::Duration};
use tokio::time::Instant;

/// By default, how long the source stays frozen if the job dies.
const DEFAULT_LEASE: Duration = Duration::from_secs(60);

/// The number of versions that are imported before the listings are read further.
const BATCH_SIZE: usize = 100;

/// Maximum number of concurrent imports.
const MAX_CONCURRENT_IMPORTS: usize = 8;

/// Maximum number of passes over the versions. A pass is repeated if the source changed despite the lease.
const MAX_PASSES: usize = 3;

impl Client {
    /// Creates a permanently read-only copy of a container, with its versions, properties and settings. The copy shares
    /// the source's chunks and uses no extra space, except that small objects are stored again. Locks, owners, ACLs and
    /// open multipart uploads are not copied.
    ///
    /// The source rejects writes during the call. An interrupted snapshot stays invisible. Repeating the call resumes
    /// it, once the previous call's lease has expired.
    pub fn snapshot_container(
        &self,
        account: &AccountName,
        container: &ContainerName,
        target_account: &AccountName,
        target_container: &ContainerName,
    ) -> SnapshotContainer {
        SnapshotContainer {
            client: self.inner.clone(),
            // Read the source without protocol rules: versions and delete markers that S3 or Swift hides belong to the
            // snapshot too.
            source: ContainerHandle { rules: None, ..self.handle(account, container) },
            target: ContainerHandle {
                metadata: self.inner.metadata.copy_of(format!("{account}/{container}")),
                ..self.handle(target_account, target_container)
            },
            lease: DEFAULT_LEASE,
        }
    }

    /// Deletes the partial target of an interrupted snapshot, whatever its source. See also
    /// [`SnapshotContainer::discard`].
    ///
    /// # Errors
    /// [`Error::NoSuchContainer`] if there is no unfinished snapshot with this target.
    #[boxed]
    pub async fn discard_snapshot(
        &self,
        account: &AccountName,
        container: &ContainerName,
    ) -> Result<Removed, Error> {
        discard(&self.handle(account, container), None).await
    }
}

/// Deletes a partial target in steps. With `source`, only that of a snapshot of this container.
async fn discard(target: &ContainerHandle, source: Option<ContainerId>) -> Result<Removed, Error> {
    let ContainerHandle { metadata, account, container, .. } = target;
    let mut removed = Removed::default();
    loop {
        let request = v1::DiscardSnapshotRequest {
            request_id: metadata.request_id(),
            account: account.to_string(),
            container: container.to_string(),
            job: None,
            source: source.map(|id| id.0.to_vec()),
        };
        // Not the handle's route, whose error would advise creating the container.
        let route = CallRoute::Slot(ContainerId::of(account, container).slot());
        let response =
            call!(metadata, route, Write, MetadataClient::discard_snapshot, request).await?;
        removed.versions += u64::from(response.versions);
        removed.markers += u64::from(response.markers);
        if response.complete {
            return Ok(removed);
        }
    }
}

/// The result of taking a snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Snapshot {
    /// The number of versions in the snapshot, excluding delete markers.
    pub objects: u64,
    /// The total size of these versions.
    pub bytes: u64,
    /// The number of versions and delete markers that this call imported. The rest came from an interrupted call.
    pub imported: u64,
}

/// Takes a snapshot when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct SnapshotContainer {
    client: Arc<ClientContext>,
    source: ContainerHandle,
    target: ContainerHandle,
    lease: Duration,
}

awaitable!(SnapshotContainer => Snapshot);

impl SnapshotContainer {
    /// Sets how long the source stays frozen if this process dies: a minute by default, and at most an hour.
    pub fn lease(mut self, lease: Duration) -> Self {
        self.lease = lease;
        self
    }

    /// Deletes what an interrupted attempt at this snapshot has left, instead of resuming it.
    ///
    /// # Errors
    /// [`Error::NoSuchContainer`] if there is no unfinished snapshot with this target, and [`Error::Conflict`] if it
    /// has another source.
    #[boxed]
    pub async fn discard(self) -> Result<Removed, Error> {
        let source = ContainerId::of(&self.source.account, &self.source.container);
        discard(&self.target, Some(source)).await
    }

    async fn run(self) -> Result<Snapshot, Error> {
        let id = |handle: &ContainerHandle| ContainerId::of(&handle.account, &handle.container);
        if id(&self.source) == id(&self.target) {
            return Err(invalid_container_error(
                "the source and the target of a snapshot must be different buckets",
            ));
        }
        let source = self.source.show().await?;
        match self.target.show().await {
            Err(Error::NoSuchContainer(_)) => {}
            Err(error) => return Err(error),
            Ok(_) => {
                let name = &self.target.container;
                return Err(Error::AlreadyExists(model::Error::new(
                    ErrorKind::AlreadyExists,
                    Subject::Container,
                    format!(
                        "bucket {name} already exists: the target of a snapshot must be a new \
                     bucket"
                    ),
                )));
            }
        }
        let job = JobId(self.source.metadata.random_bytes());
        // A permanently frozen container needs no lease.
        let lease = match source.frozen {
            Frozen::Forever => None,
            _ => Some(FreezeLease::acquire(&self.source, job, self.lease).await?),
        };
        let snapshot_job =
            SnapshotJob { client: self.client, source: self.source, target: self.target, job };
        let outcome = snapshot_job.run(lease.as_ref()).await;
        if let Some(lease) = lease {
            // If the release fails, the lease expires by itself.
            if let Err(error) = lease.release().await {
                tracing::debug!(%error, "cannot release a snapshot's lease, so its source stays frozen until the \
                 lease expires");
            }
        }
        outcome
    }
}

fn invalid_container_error(message: &str) -> Error {
    let error = model::Error::new(ErrorKind::Invalid, Subject::Container, message);
    Error::Invalid(error)
}

/// A snapshot in progress.
struct SnapshotJob {
    client: Arc<ClientContext>,
    source: ContainerHandle,
    target: ContainerHandle,
    job: JobId,
}

impl SnapshotJob {
    async fn run(&self, lease: Option<&FreezeLease>) -> Result<Snapshot, Error> {
        let mut imported = 0;
        for _ in 0..MAX_PASSES {
            let started = Instant::now();
            let before = self.source.show().await?;
            self.create_target(&before).await?;
            imported += self.sync_versions().await?;
            let after = self.source.show().await?;
            // Publish only if the source certainly did not change during this pass. Otherwise the next pass imports
            // the changes.
            if lease.is_none_or(|lease| lease.held_since(started)) && is_unchanged(&before, &after)
            {
                self.publish(&after).await?;
                return Ok(Snapshot { objects: after.objects, bytes: after.bytes, imported });
            }
        }
        Err(Error::unavailable("the source was modified while the snapshot was taken: try again"))
    }

    /// Creates the hidden target with the source's settings, or takes it over for this job.
    async fn create_target(&self, source: &Container) -> Result<(), Error> {
        let (metadata, route) = (&self.target.metadata, self.target.route());
        let request = v1::CreateSnapshotRequest {
            request_id: metadata.request_id(),
            account: self.target.account.to_string(),
            container: self.target.container.to_string(),
            source: Some(source.clone().into()),
            job: self.job.0.to_vec(),
        };
        call!(metadata, route, Write, MetadataClient::create_snapshot, request).await?;
        Ok(())
    }

    async fn publish(&self, source: &Container) -> Result<(), Error> {
        let (metadata, route) = (&self.target.metadata, self.target.route());
        let request = v1::PublishSnapshotRequest {
            request_id: metadata.request_id(),
            account: self.target.account.to_string(),
            container: self.target.container.to_string(),
            job: self.job.0.to_vec(),
            objects: source.objects,
            bytes: source.bytes,
        };
        call!(metadata, route, Write, MetadataClient::publish_snapshot, request).await?;
        Ok(())
    }

    /// Makes the target's versions match the source's. Returns the number of imported versions.
    async fn sync_versions(&self) -> Result<u64, Error> {
        let mut source = VersionCursor::of_source(&self.source);
        let mut target = VersionCursor::of_target(&self.target, self.job);
        let (mut imports, mut drops): (Vec<AuthoredEntry>, Vec<(ObjectName, Version)>) =
            Default::default();
        let mut imported = 0;
        loop {
            let order = match (source.peek().await?, target.peek().await?) {
                (None, None) => break,
                (Some(_), None) => Ordering::Less,
                (None, Some(_)) => Ordering::Greater,
                (Some(source), Some(target)) => entries::compare(&source.entry, &target.entry),
            };
            let (source_entry, target_entry) = match order {
                Ordering::Less => (source.take(), None),
                Ordering::Greater => (None, target.take()),
                Ordering::Equal => match (source.take(), target.take()) {
                    (Some(source_entry), Some(target_entry))
                        if entries::is_copy(&source_entry, &target_entry) =>
                    {
                        continue;
                    }
                    pair => pair,
                },
            };
            drops.extend(target_entry.map(|stale| (stale.entry.name, stale.entry.version)));
            imports.extend(source_entry);
            if imports.len() >= BATCH_SIZE || drops.len() >= BATCH_SIZE {
                imported += imports.len() as u64;
                self.apply_batch(std::mem::take(&mut imports), std::mem::take(&mut drops)).await?;
            }
        }
        imported += imports.len() as u64;
        self.apply_batch(imports, drops).await?;
        Ok(imported)
    }

    async fn apply_batch(
        &self,
        imports: Vec<AuthoredEntry>,
        drops: Vec<(ObjectName, Version)>,
    ) -> Result<(), Error> {
        if !drops.is_empty() {
            let item = |(object, version): (ObjectName, Version)| v1::drop_imported_request::Item {
                object: object.to_string(),
                version: version.0,
            };
            let (metadata, route) = (&self.target.metadata, self.target.route());
            let request = v1::DropImportedRequest {
                request_id: metadata.request_id(),
                account: self.target.account.to_string(),
                container: self.target.container.to_string(),
                job: self.job.0.to_vec(),
                versions: drops.into_iter().map(item).collect(),
            };
            call!(metadata, route, Write, MetadataClient::drop_imported, request).await?;
        }
        let importing: Vec<_> = imports.into_iter().map(|entry| self.import(entry)).collect();
        stream::iter(importing).buffer_unordered(MAX_CONCURRENT_IMPORTS).try_collect().await
    }
}

/// Whether a container was not modified between two reads of its metadata.
fn is_unchanged(before: &Container, after: &Container) -> bool {
    let state = |c: &Container| (c.incarnation, c.modified, c.objects, c.bytes);
    state(before) == state(after)
}
