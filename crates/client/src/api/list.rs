//! Listing the objects of a container.

mod search;

use crate::{
    Client, Error,
    builder::{DEFAULT_LIMIT, lists},
    rpc::{container_handle::ContainerHandle, metadata::call},
};
use boxed::boxed;
use futures::{
    TryStreamExt,
    stream::{self, BoxStream},
};
use model::{
    AccountName, AuthoredEntry, ContainerName, ListQuery, ListedName, Listing, ObjectEntry,
    ObjectFilter, ObjectMatcher, Ranking,
};
use proto::v1::{self, metadata_client::MetadataClient};

impl Client {
    /// Lists a container's objects. Awaiting the builder returns one page, of 1,000 entries by default;
    /// [`ListObjects::entries`] streams all pages.
    pub fn list_objects(&self, account: &AccountName, container: &ContainerName) -> ListObjects {
        ListObjects {
            handle: self.handle(account, container),
            query: ListQuery { limit: DEFAULT_LIMIT, rules: self.rules, ..ListQuery::default() },
            filter: ObjectFilter::default(),
        }
    }
}

/// Returns a page of a container's objects when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct ListObjects {
    handle: ContainerHandle,
    query: ListQuery,
    filter: ObjectFilter,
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

    /// Lists only the rows that meet a filter. The leader applies it, so the other rows do not cross the network. A
    /// filter by tag implies [`Self::tags`].
    pub fn filter(mut self, filter: ObjectFilter) -> Self {
        self.filter = filter;
        self
    }

    /// Returns one page of at most 1,000 entries with their writers. A page before the last may be empty.
    #[boxed]
    pub async fn page_with_writers(&self) -> Result<Listing<AuthoredEntry>, Error> {
        let mut matcher = ObjectMatcher::new(&self.filter, &self.query.prefix)?;
        let request = v1::ListObjectsRequest { writers: true, ..self.request() };
        let mut page: Listing<AuthoredEntry> = self.send(request).await?.try_into()?;
        page.items.retain(|row| match row {
            ListedName::Entry(authored) => matcher.matches_entry(&authored.entry),
            ListedName::Prefix(prefix) => matcher.matches_prefix(prefix),
        });
        Ok(page)
    }

    /// Like [`Self::entries`], with the writers.
    #[doc(hidden)]
    pub fn entries_with_writers(self) -> BoxStream<'static, Result<AuthoredEntry, Error>> {
        let pages = stream::try_unfold(Some(self), |rest: Option<Self>| async move {
            let Some(list) = rest else { return Ok::<_, Error>(None) };
            let Listing { items, next } = list.page_with_writers().await?;
            let entries: Vec<Result<AuthoredEntry, Error>> =
                items.into_iter().filter_map(ListedName::entry).map(Ok).collect();
            Ok(Some((stream::iter(entries), next.map(|next| list.resume(next)))))
        });
        Box::pin(pages.try_flatten())
    }

    /// The changes to the whole container that a rewind of one key cannot revert.
    #[doc(hidden)]
    pub async fn irreversible_changes(self) -> Result<Vec<v1::IrreversibleChange>, Error> {
        let list = self.versions(true).limit(1);
        let request = v1::ListObjectsRequest { writers: true, ..list.request() };
        Ok(list.send(request).await?.irreversible_changes)
    }

    /// Reads one page with one call. Among many names that are deleted or filtered out, the page can be empty although
    /// more follow. Awaiting the builder skips such pages, for however long that takes.
    #[boxed]
    pub async fn page(&self) -> Result<Listing<ObjectEntry>, Error> {
        self.ranked_page(None).await
    }

    async fn ranked_page(&self, ranking: Option<Ranking>) -> Result<Listing<ObjectEntry>, Error> {
        let mut matcher = ObjectMatcher::new(&self.filter, &self.query.prefix)?;
        let request = v1::ListObjectsRequest {
            filter: (!self.filter.is_empty()).then(|| self.filter.clone().into()),
            ranking: ranking.map(Into::into),
            ..self.request()
        };
        let mut page: Listing<ObjectEntry> = self.send(request).await?.try_into()?;
        // A leader of the previous release ignores the filter, and no leader tests tags that it may have to hide.
        page.items.retain(|row| matcher.matches(row));
        Ok(page)
    }

    /// The request for the rows from which the filter selects.
    fn request(&self) -> v1::ListObjectsRequest {
        let mut query = self.query.clone();
        query.tags |= !self.filter.tags.is_empty();
        v1::ListObjectsRequest {
            account: self.handle.account.to_string(),
            container: self.handle.container.to_string(),
            query: Some(query.into()),
            ..Default::default()
        }
    }

    async fn send(
        &self,
        request: v1::ListObjectsRequest,
    ) -> Result<v1::ListObjectsResponse, Error> {
        let route = self.handle.route();
        call!(self.handle.metadata, route, Read, MetadataClient::list_objects, request).await
    }
}
