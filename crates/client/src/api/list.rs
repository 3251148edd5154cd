//! Listing the objects of a container.

use crate::{
    Client, Error,
    builder::{DEFAULT_LIMIT, lists},
    rpc::{container_handle::ContainerHandle, metadata::call},
};
use model::{AccountName, ContainerName, ListQuery, ListedName, Listing, ObjectEntry};
use proto::v1::{self, metadata_client::MetadataClient};

impl Client {
    /// Lists a container's objects. Awaiting the builder returns one page, of 1,000 entries by default;
    /// [`ListObjects::entries`] streams all pages.
    pub fn list_objects(&self, account: &AccountName, container: &ContainerName) -> ListObjects {
        ListObjects {
            handle: self.handle(account, container),
            query: ListQuery { limit: DEFAULT_LIMIT, rules: self.rules, ..ListQuery::default() },
        }
    }
}

/// Returns a page of a container's objects when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct ListObjects {
    handle: ContainerHandle,
    query: ListQuery,
}

lists!(ListObjects => ObjectEntry);

impl ListObjects {
    /// Lists all versions and delete markers of each object, newest first (oldest first in reverse).
    /// [`ObjectEntry::latest`] marks the current version, which need not be the newest. An object may also have no
    /// current version.
    pub fn versions(mut self, versions: bool) -> Self {
        self.query.versions = versions;
        self
    }

    /// Includes each entry's user properties.
    pub fn properties(mut self, properties: bool) -> Self {
        self.query.properties = properties;
        self
    }

    /// Includes each entry's tags.
    pub fn tags(mut self, tags: bool) -> Self {
        self.query.tags = tags;
        self
    }

    /// Lists only names whose newest version is a delete marker.
    pub fn deleted(mut self, deleted: bool) -> Self {
        self.query.deleted = deleted;
        self
    }

    /// Also lists names whose newest version is a delete marker, like `deleted` in OpenIO.
    /// [`ObjectEntry::marker`] distinguishes them from live objects.
    pub fn with_deleted(mut self, with_deleted: bool) -> Self {
        self.query.with_deleted = with_deleted;
        self
    }

    async fn page(&self) -> Result<Listing<ObjectEntry>, Error> {
        let request = v1::ListObjectsRequest {
            account: self.handle.account.to_string(),
            container: self.handle.container.to_string(),
            query: Some(self.query.clone().into()),
        };
        let route = self.handle.route();
        let response =
            call!(self.handle.metadata, route, Read, MetadataClient::list_objects, request).await?;
        let mut page: Listing<ObjectEntry> = response.try_into()?;
        if self.query.tags {
            // Servers of release 0.1 send no tags, so report an empty set.
            for item in &mut page.items {
                if let ListedName::Entry(entry) = item {
                    entry.tags.get_or_insert_default();
                }
            }
        }
        Ok(page)
    }
}
