//! Bulk deletes: purging old versions, and emptying a container, which OpenIO calls a *flush*. Each request removes a
//! bounded number of versions.

use crate::{
    Client, Error,
    builder::{DEFAULT_LIMIT, awaitable},
    rpc::{container_handle::ContainerHandle, metadata::call},
};
use boxed::boxed;
use model::{AccountName, ContainerName, ListedName, ObjectName, UploadsQuery, Versioning, Which};
use proto::v1::{self, metadata_client::MetadataClient};
use serde::Serialize;
use std::time::Duration;

impl Client {
    /// Permanently removes the old versions that exceed the container's version limit. Locked versions are kept.
    pub fn purge_container(
        &self,
        account: &AccountName,
        container: &ContainerName,
    ) -> PurgeContainer {
        PurgeContainer {
            handle: self.handle(account, container),
            client: self.clone(),
            object: None,
            keep: None,
            markers_age: None,
        }
    }

    /// Deletes all objects in a container, and keeps the container. Locked versions are kept. If open multipart uploads
    /// hold data, they are aborted.
    pub fn flush_container(
        &self,
        account: &AccountName,
        container: &ContainerName,
    ) -> FlushContainer {
        FlushContainer {
            handle: self.handle(account, container),
            client: self.clone(),
            fast: false,
        }
    }
}

/// The numbers of removed versions and delete markers.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Removed {
    /// Versions that were removed, or hidden by a delete marker.
    pub versions: u64,
    /// Delete markers removed.
    pub markers: u64,
}

/// The result of emptying a container.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Flushed {
    /// The versions and delete markers that were removed or hidden.
    pub removed: Removed,
    /// The number of delete markers that were added. Each hides one of the versions in `removed`.
    pub markers_added: u64,
}

/// Removes a container's old versions when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct PurgeContainer {
    handle: ContainerHandle,
    client: Client,
    object: Option<ObjectName>,
    keep: Option<u32>,
    markers_age: Option<Duration>,
}

awaitable!(PurgeContainer => Removed);

impl PurgeContainer {
    /// Sets how many of each object's newest versions to keep; 0 counts as 1. Defaults to the limit of the container's
    /// versioning, so a container that keeps all versions loses none.
    pub fn keep(mut self, versions: u32) -> Self {
        self.keep = Some(versions);
        self
    }

    /// Purges only this object.
    pub fn object(mut self, object: &ObjectName) -> Self {
        self.object = Some(object.clone());
        self
    }

    /// Also removes objects that were deleted at least this long ago: their delete marker, and all versions that it
    /// hides.
    pub fn markers_older_than(mut self, age: Duration) -> Self {
        self.markers_age = Some(age);
        self
    }

    async fn run(self) -> Result<Removed, Error> {
        let handle = &self.handle;
        let keep = match self.keep {
            Some(keep) => keep,
            None => {
                let info = self.client.show_container(&handle.account, &handle.container).await?;
                match info.versioning {
                    Versioning::Disabled | Versioning::Suspended => 1,
                    Versioning::Keep(keep) | Versioning::Newest(keep) => keep,
                    // The container keeps every version, so there is nothing to purge. If one object was named, the
                    // request is sent anyway, so that the server can report that it is missing.
                    Versioning::Unlimited | Versioning::Paused
                        if self.markers_age.is_none() && self.object.is_none() =>
                    {
                        return Ok(Removed::default());
                    }
                    Versioning::Unlimited | Versioning::Paused => u32::MAX,
                }
            }
        };
        let mut removed = Removed::default();
        let mut after = None;
        loop {
            let request = v1::PurgeContainerRequest {
                request_id: handle.metadata.request_id(),
                account: handle.account.to_string(),
                container: handle.container.to_string(),
                object: self.object.as_ref().map(ToString::to_string),
                keep,
                markers_age: self.markers_age.map(|age| age.as_micros() as u64),
                after: after.take(),
            };
            let (metadata, route) = (&handle.metadata, handle.route());
            let response =
                call!(metadata, route, Write, MetadataClient::purge_container, request).await?;
            removed.versions += u64::from(response.versions);
            removed.markers += u64::from(response.markers);
            match response.next {
                Some(next) => after = Some(next),
                None => return Ok(removed),
            }
        }
    }
}

/// Deletes all objects in a container when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct FlushContainer {
    handle: ContainerHandle,
    client: Client,
    fast: bool,
}

awaitable!(FlushContainer => Removed);

impl FlushContainer {
    /// Whether to permanently remove every version and delete marker, regardless of versioning. By default each object
    /// is deleted as by [`Client::delete_object`], which adds delete markers in a versioned container, also above
    /// locked versions.
    pub fn fast(mut self, fast: bool) -> Self {
        self.fast = fast;
        self
    }

    /// Like awaiting the builder, but also returns the number of delete markers that were added.
    #[boxed]
    pub async fn outcome(self) -> Result<Flushed, Error> {
        match self.fast {
            true => Ok(Flushed { removed: self.remove_all_versions().await?, markers_added: 0 }),
            false => self.delete_each_object().await,
        }
    }

    async fn run(self) -> Result<Removed, Error> {
        Ok(self.outcome().await?.removed)
    }

    async fn remove_all_versions(self) -> Result<Removed, Error> {
        let handle = &self.handle;
        let info = self.client.show_container(&handle.account, &handle.container).await?;
        let mut removed = Removed::default();
        let mut after = None;
        loop {
            let request = v1::FlushContainerRequest {
                request_id: handle.metadata.request_id(),
                account: handle.account.to_string(),
                container: handle.container.to_string(),
                incarnation: info.incarnation,
                after,
            };
            let (metadata, route) = (&handle.metadata, handle.route());
            let response =
                call!(metadata, route, Write, MetadataClient::flush_container, request).await?;
            removed.versions += u64::from(response.versions);
            removed.markers += u64::from(response.markers);
            if response.complete {
                return Ok(removed);
            }
            after = response.next;
        }
    }

    /// Deletes each listed object. Makes a single pass instead of repeating until the listing is empty, because an
    /// expired object stays listed for a while and cannot be deleted.
    async fn delete_each_object(self) -> Result<Flushed, Error> {
        let ContainerHandle { account, container, .. } = &self.handle;
        let (mut flushed, mut last_error) = (Flushed::default(), None);
        let mut next = Some(Default::default());
        while let Some(after) = next {
            let page = self.client.list_objects(account, container).resume(after).await?;
            next = page.next;
            let names =
                page.items.into_iter().filter_map(ListedName::entry).map(|e| e.name).collect();
            for outcome in self.delete_batch(names).await? {
                match outcome {
                    Ok((existed, got_marker)) => {
                        flushed.removed.versions += u64::from(existed);
                        flushed.markers_added += u64::from(existed && got_marker);
                    }
                    // The object has expired, or another client deleted it.
                    Err(Error::NoSuchObject(_)) => {}
                    Err(error) => last_error = Some(error),
                }
            }
        }
        if let Some(error) = last_error {
            return Err(error);
        }
        self.abort_uploads().await?;
        Ok(flushed)
    }

    /// Aborts the open multipart uploads if the container reports that they hold data.
    async fn abort_uploads(&self) -> Result<(), Error> {
        let ContainerHandle { account, container, .. } = &self.handle;
        let info = self.client.show_container(account, container).await?;
        let mut next = (info.uploading > 0).then(Default::default);
        while let Some((marker, marker_upload)) = next {
            let query =
                UploadsQuery { marker, marker_upload, limit: DEFAULT_LIMIT, ..Default::default() };
            let page = self.client.list_uploads(account, container, query).await?;
            next = page.next;
            for upload in page.items.into_iter().filter_map(ListedName::entry) {
                match self.client.abort_upload(account, container, &upload.object, upload.id).await
                {
                    Ok(()) | Err(Error::NoSuchUpload(_)) => {}
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(())
    }

    /// Deletes objects under the client's protocol rules. Returns for each object whether it existed, and whether it
    /// got a delete marker.
    async fn delete_batch(
        &self,
        names: Vec<ObjectName>,
    ) -> Result<Vec<Result<(bool, bool), Error>>, Error> {
        let ContainerHandle { account, container, rules, .. } = &self.handle;
        if rules.is_none() {
            let outcomes = self.client.delete_objects(account, container, names).await?;
            return Ok(outcomes
                .into_iter()
                .map(|(_, outcome)| outcome.map(|deleted| (true, deleted.marker)))
                .collect());
        }
        let targets = names.into_iter().map(|name| (name, Which::Current));
        let outcomes = self.client.remove_objects(account, container, targets).await?;
        Ok(outcomes
            .into_iter()
            .map(|outcome| outcome.map(|removal| (removal.found, removal.marker.is_some())))
            .collect())
    }
}
