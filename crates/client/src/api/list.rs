//! Listing the objects of a container.

use crate::{
    Client, Error,
    changes::{DEFAULT_LIMIT, lists},
    container::Place,
    metadata::ask,
};
use model::{AccountName, ContainerName, ListQuery, ListedName, Listing, ObjectEntry};
use proto::v1::{self, metadata_client::MetadataClient};

impl Client {
    /// A page of the objects of a container, 1000 unless a limit is set.
    pub fn list_objects(&self, account: &AccountName, container: &ContainerName) -> ListObjects {
        ListObjects {
            place: self.place(account, container),
            query: ListQuery { limit: DEFAULT_LIMIT, rules: self.rules, ..ListQuery::default() },
        }
    }
}

/// Gives a page of the objects of a container when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct ListObjects {
    place: Place,
    query: ListQuery,
}

lists!(ListObjects => ObjectEntry);

impl ListObjects {
    /// Every version and delete marker, newest first (oldest first in reverse), not only the
    /// current versions. [`ObjectEntry::latest`] marks the current one: it may be an older one, or
    /// there may be none.
    pub fn versions(mut self, versions: bool) -> Self {
        self.query.versions = versions;
        self
    }

    /// Gives entries with their user properties.
    pub fn properties(mut self, properties: bool) -> Self {
        self.query.properties = properties;
        self
    }

    /// Gives entries with their tags.
    pub fn tags(mut self, tags: bool) -> Self {
        self.query.tags = tags;
        self
    }

    /// Only names whose newest version is a delete marker.
    pub fn deleted(mut self, deleted: bool) -> Self {
        self.query.deleted = deleted;
        self
    }

    /// Names whose newest version is a delete marker beside the live objects, which is what
    /// `deleted` means to OpenIO. An entry says which it is ([`ObjectEntry::marker`]).
    pub fn with_deleted(mut self, with_deleted: bool) -> Self {
        self.query.with_deleted = with_deleted;
        self
    }

    async fn page(&self) -> Result<Listing<ObjectEntry>, Error> {
        let request = v1::ListObjectsRequest {
            account: self.place.account.to_string(),
            container: self.place.container.to_string(),
            query: Some(self.query.clone().into()),
        };
        let route = self.place.route();
        let answer =
            ask!(self.place.metadata, route, Read, MetadataClient::list_objects, request).await?;
        let mut page: Listing<ObjectEntry> = answer.try_into()?;
        if self.query.tags {
            // Objects on servers of the first release have no tags.
            for item in &mut page.items {
                if let ListedName::Entry(entry) = item {
                    entry.tags.get_or_insert_default();
                }
            }
        }
        Ok(page)
    }
}
