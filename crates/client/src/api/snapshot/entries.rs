//! Pages through the versions of a container.

use crate::{
    Error,
    rpc::{container_handle::ContainerHandle, metadata::call},
};
use model::{
    AuthoredEntry, JobId, ListQuery, ListedName, Listing, ObjectEntry, Version, VersionId,
};
use proto::v1::{self, metadata_client::MetadataClient};
use std::{
    cmp::{Ordering, Reverse},
    collections::VecDeque,
};

/// The number of versions per page.
const PAGE_SIZE: u32 = 1000;

/// A cursor over all versions and delete markers of a container, by name and newest first.
pub(super) struct VersionCursor {
    handle: ContainerHandle,
    /// The snapshot job, if the container is its hidden target.
    job: Option<JobId>,
    page: VecDeque<AuthoredEntry>,
    next: Option<(String, Option<Version>)>,
}

impl VersionCursor {
    pub(super) fn of_source(handle: &ContainerHandle) -> Self {
        Self {
            handle: handle.clone(),
            job: None,
            page: VecDeque::new(),
            next: Some(Default::default()),
        }
    }

    pub(super) fn of_target(handle: &ContainerHandle, job: JobId) -> Self {
        Self { job: Some(job), ..Self::of_source(handle) }
    }

    /// Returns the next version without consuming it.
    pub(super) async fn peek(&mut self) -> Result<Option<&AuthoredEntry>, Error> {
        while self.page.is_empty() {
            let Some((marker, marker_version)) = self.next.take() else { break };
            let query = ListQuery {
                marker,
                marker_version,
                versions: true,
                tags: true,
                limit: PAGE_SIZE,
                ..ListQuery::default()
            };
            let page = self.list(query).await?;
            self.next = page.next;
            self.page.extend(page.items.into_iter().filter_map(|item| match item {
                ListedName::Entry(entry) => Some(entry),
                ListedName::Prefix(_) => None,
            }));
        }
        Ok(self.page.front())
    }

    /// Consumes the version that `peek` returned.
    pub(super) fn take(&mut self) -> Option<AuthoredEntry> {
        self.page.pop_front()
    }

    async fn list(&self, query: ListQuery) -> Result<Listing<AuthoredEntry>, Error> {
        let (metadata, route) = (&self.handle.metadata, self.handle.route());
        let (account, container) =
            (self.handle.account.to_string(), self.handle.container.to_string());
        let query = Some(query.into());
        let response = match self.job {
            None => {
                let request = v1::ListObjectsRequest {
                    account,
                    container,
                    query,
                    writers: true,
                    ..Default::default()
                };
                call!(metadata, route, Read, MetadataClient::list_objects, request).await?
            }
            Some(job) => {
                let job = job.0.to_vec();
                let request = v1::ListSnapshotRequest { account, container, job, query };
                call!(metadata, route, Read, MetadataClient::list_snapshot, request).await?
            }
        };
        Ok(response.try_into()?)
    }
}

/// Compares entries in listing order: by name, then newest first.
pub(super) fn compare(a: &ObjectEntry, b: &ObjectEntry) -> Ordering {
    let key = |e: &ObjectEntry| (e.name.clone(), Reverse(e.version));
    key(a).cmp(&key(b))
}

/// Whether a version or delete marker in the target is still a copy of the source's entry with the same number. Changes
/// of data and metadata update `modified`; the other fields compared here can change while `modified` stays the same.
pub(super) fn is_copy(source: &AuthoredEntry, target: &AuthoredEntry) -> bool {
    if source.timeline != target.timeline {
        return false;
    }
    let (source, target) = (&source.entry, &target.entry);
    let state = |e: &ObjectEntry| {
        let numbered = matches!(e.id, Some(VersionId::Number(_)));
        (e.modified, e.delete_at, numbered, e.latest, e.current_since, e.current_until)
    };
    state(source) == state(target) && source.tags.iter().flatten().eq(target.tags.iter().flatten())
}
