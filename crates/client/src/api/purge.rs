//! Purging and flushing containers: many versions go, a bounded number with each call.

use crate::{
    Client, Error,
    changes::{DEFAULT_LIMIT, awaitable},
    container::Place,
    metadata::ask,
};
use model::{AccountName, ContainerName, ListedName, ObjectName, UploadsQuery, Versioning, Which};
use proto::v1::{self, metadata_client::MetadataClient};
use serde::Serialize;
use std::time::Duration;

impl Client {
    /// Removes the versions of objects beyond those that the container keeps. Locked versions stay.
    pub fn purge_container(
        &self,
        account: &AccountName,
        container: &ContainerName,
    ) -> PurgeContainer {
        PurgeContainer {
            place: self.place(account, container),
            client: self.clone(),
            object: None,
            keep: None,
            markers_age: None,
        }
    }

    /// Deletes the objects of a container, and keeps the container. Locked versions stay. If open
    /// uploads hold bytes, they are aborted.
    pub fn flush_container(
        &self,
        account: &AccountName,
        container: &ContainerName,
    ) -> FlushContainer {
        FlushContainer { place: self.place(account, container), client: self.clone(), fast: false }
    }
}

/// How much was removed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct Removed {
    /// Versions removed, or covered with a delete marker.
    pub versions: u64,
    /// Delete markers removed.
    pub markers: u64,
}

/// Purges a container when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct PurgeContainer {
    place: Place,
    client: Client,
    object: Option<ObjectName>,
    keep: Option<u32>,
    markers_age: Option<Duration>,
}

awaitable!(PurgeContainer => Removed);

impl PurgeContainer {
    /// How many versions of each object stay, the newest; 0 counts as 1. What the container's
    /// versioning says otherwise, where a container that keeps all is left as it is.
    pub fn keep(mut self, versions: u32) -> Self {
        self.keep = Some(versions);
        self
    }

    /// Only this object.
    pub fn object(mut self, object: &ObjectName) -> Self {
        self.object = Some(object.clone());
        self
    }

    /// Removes also objects that were deleted this long ago or longer: their delete marker, and
    /// all the versions that it covers.
    pub fn markers_older_than(mut self, age: Duration) -> Self {
        self.markers_age = Some(age);
        self
    }

    async fn run(self) -> Result<Removed, Error> {
        let place = &self.place;
        let keep = match self.keep {
            Some(keep) => keep,
            None => {
                let shown = self.client.show_container(&place.account, &place.container).await?;
                match shown.versioning {
                    Versioning::Disabled | Versioning::Suspended => 1,
                    Versioning::Keep(keep) | Versioning::Newest(keep) => keep,
                    // Whether there is such an object is the server's to say.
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
                request_id: place.metadata.request_id(),
                account: place.account.to_string(),
                container: place.container.to_string(),
                object: self.object.as_ref().map(ToString::to_string),
                keep,
                markers_age: self.markers_age.map(|age| age.as_micros() as u64),
                after: after.take(),
            };
            let (metadata, route) = (&place.metadata, place.route());
            let answer =
                ask!(metadata, route, Write, MetadataClient::purge_container, request).await?;
            removed.versions += u64::from(answer.versions);
            removed.markers += u64::from(answer.markers);
            match answer.next {
                Some(next) => after = Some(next),
                None => return Ok(removed),
            }
        }
    }
}

/// Flushes a container when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct FlushContainer {
    place: Place,
    client: Client,
    fast: bool,
}

awaitable!(FlushContainer => Removed);

impl FlushContainer {
    /// Whether everything goes at once and for good: every version and every delete marker,
    /// whatever the container keeps. Otherwise each object is deleted as
    /// [`Client::delete_object`] does it, which leaves delete markers where versions are kept,
    /// above locked versions too.
    pub fn fast(mut self, fast: bool) -> Self {
        self.fast = fast;
        self
    }

    async fn run(self) -> Result<Removed, Error> {
        if self.fast { self.flush().await } else { self.delete().await }
    }

    async fn flush(self) -> Result<Removed, Error> {
        let place = &self.place;
        let shown = self.client.show_container(&place.account, &place.container).await?;
        let mut removed = Removed::default();
        let mut after = None;
        loop {
            let request = v1::FlushContainerRequest {
                request_id: place.metadata.request_id(),
                account: place.account.to_string(),
                container: place.container.to_string(),
                incarnation: shown.incarnation,
                after,
            };
            let (metadata, route) = (&place.metadata, place.route());
            let answer =
                ask!(metadata, route, Write, MetadataClient::flush_container, request).await?;
            removed.versions += u64::from(answer.versions);
            removed.markers += u64::from(answer.markers);
            if answer.complete {
                return Ok(removed);
            }
            after = answer.next;
        }
    }

    /// Goes through the names once: an expired object is listed for a while, and cannot be deleted.
    async fn delete(self) -> Result<Removed, Error> {
        let Place { account, container, .. } = &self.place;
        let (mut removed, mut refused) = (Removed::default(), None);
        let mut next = Some(Default::default());
        while let Some(after) = next {
            let page = self.client.list_objects(account, container).resume(after).await?;
            next = page.next;
            let names =
                page.items.into_iter().filter_map(ListedName::entry).map(|e| e.name).collect();
            for outcome in self.delete_some(names).await? {
                match outcome {
                    Ok(found) => removed.versions += u64::from(found),
                    // It has expired, or another client deleted it.
                    Err(Error::NoSuchObject(_)) => {}
                    Err(error) => refused = Some(error),
                }
            }
        }
        if let Some(error) = refused {
            return Err(error);
        }
        self.abort_uploads().await?;
        Ok(removed)
    }

    /// Aborts the open uploads if they hold bytes, which they never do on older servers.
    async fn abort_uploads(&self) -> Result<(), Error> {
        let Place { account, container, .. } = &self.place;
        let shown = self.client.show_container(account, container).await?;
        let mut next = (shown.uploading > 0).then(Default::default);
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

    /// Deletes objects by the client's rules; tells of each whether it was found.
    async fn delete_some(&self, names: Vec<ObjectName>) -> Result<Vec<Result<bool, Error>>, Error> {
        let Place { account, container, rules, .. } = &self.place;
        if rules.is_none() {
            let outcomes = self.client.delete_objects(account, container, names).await?;
            return Ok(outcomes.into_iter().map(|(_, outcome)| outcome.map(|_| true)).collect());
        }
        let named = names.into_iter().map(|name| (name, Which::Current));
        let outcomes = self.client.remove_objects(account, container, named).await?;
        Ok(outcomes.into_iter().map(|outcome| outcome.map(|removal| removal.found)).collect())
    }
}
