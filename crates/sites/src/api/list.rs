//! Listings and digests of a replica's entries.

use super::{
    error::{ReplicaError, Result},
    session::SessionCall,
};
use gateway::objects::shared::reservation::LISTING_BYTES;
use model::{
    ContentId, DetailsPage, DetailsQuery, MAX_DETAILS, ObjectName, Timeline, Version,
    VersionPosition,
};
use replication::{
    Entry, Page, RangeDigest,
    wire::{self, BATCH_BYTES, MAX_BATCH, Reply},
};
use std::collections::BTreeMap;

/// Maximum number of entries in a digest. A source sends ranges in which it has at most 1,000.
const MAX_DIGEST_ENTRIES: usize = 10_000;

impl SessionCall<'_> {
    /// The entries after a position.
    pub async fn list(&self, after: Option<VersionPosition>, limit: u32) -> Result<Reply> {
        Ok(Reply::Pages(vec![self.page(Vec::new(), after, limit).await?]))
    }

    /// A page for each of the first names. One read serves them all, unless they have many versions.
    pub async fn versions(
        &self,
        names: Vec<(ObjectName, Option<Version>)>,
        limit: u32,
    ) -> Result<Reply> {
        if names.len() > MAX_BATCH {
            return Err(ReplicaError::rejected(format!("a request has at most {MAX_BATCH} names")));
        }
        let from_newest =
            names.iter().filter(|(_, below)| below.is_none()).map(|(name, _)| name.clone());
        // One more version shows whether a name's page is truncated.
        let per_name = page_size(limit) as u32 + 1;
        let query =
            DetailsQuery { names: from_newest.collect(), per_name, ..DetailsQuery::default() };
        let shared = if query.names.len() > 1 { Some(self.read(query).await?) } else { None };
        let (mut pages, mut bytes, is_sorted) = (Vec::new(), 0, names.is_sorted());
        for (name, below) in names {
            let page = match shared
                .as_ref()
                .filter(|_| below.is_none())
                .and_then(|shared| page_of(shared, &name, limit))
            {
                Some(page) => page,
                // No later name is in the shared page either, and another request reads them together.
                None if is_sorted && below.is_none() && !pages.is_empty() => break,
                None => {
                    let after =
                        below.map(|version| VersionPosition { name: name.clone(), version });
                    self.page(vec![name], after, limit).await?
                }
            };
            bytes += wire::size(&page);
            pages.push(page);
            if bytes >= BATCH_BYTES {
                break;
            }
        }
        Ok(Reply::Pages(pages))
    }

    /// The digest of a range, without some names.
    pub async fn digest(
        &self,
        mut after: Option<VersionPosition>,
        through: Option<VersionPosition>,
        mut skip: Vec<ObjectName>,
    ) -> Result<Reply> {
        skip.sort();
        let is_skipped = |name: &ObjectName| skip.binary_search(name).is_ok();
        let (mut digest, mut count) = (RangeDigest::default(), 0);
        while count <= MAX_DIGEST_ENTRIES {
            let page = self
                .read(DetailsQuery { after, through: through.clone(), ..DetailsQuery::default() })
                .await?;
            for details in page.versions.iter().filter(|details| !is_skipped(&details.entry.name)) {
                digest.push(&Entry::from(details));
                count += 1;
            }
            after = page.next.map(|next| {
                if is_skipped(&next.name) { VersionPosition::end_of(next.name) } else { next }
            });
            if after.is_none() || (through.is_some() && after >= through) {
                return Ok(Reply::Digest(Some(digest.finish())));
            }
        }
        Ok(Reply::Digest(None))
    }

    /// The next page that has entries, or the last one.
    async fn page(
        &self,
        names: Vec<ObjectName>,
        mut after: Option<VersionPosition>,
        limit: u32,
    ) -> Result<Page> {
        let limit = page_size(limit) as u32;
        loop {
            let page = self
                .read(DetailsQuery {
                    names: names.clone(),
                    after,
                    limit,
                    ..DetailsQuery::default()
                })
                .await?;
            after = page.next;
            if after.is_none() || !page.versions.is_empty() {
                return Ok(Page {
                    entries: page.versions.iter().map(Entry::from).collect(),
                    truncated: after.is_some(),
                });
            }
        }
    }

    /// The timelines at most of these positions, in one read. A source sends consecutive versions of each name, in order.
    pub async fn stored_timelines(
        &self,
        sent: &[(VersionPosition, Timeline)],
    ) -> Result<BTreeMap<VersionPosition, Timeline>> {
        let Some((first, _)) = sent.first() else { return Ok(BTreeMap::new()) };
        let by_name = || sent.chunk_by(|(a, _), (b, _)| a.name == b.name);
        let newer = Version(first.version.0.saturating_add(1));
        let query = DetailsQuery {
            names: by_name().map(|run| run[0].0.name.clone()).collect(),
            per_name: by_name().map(<[_]>::len).max().unwrap_or(0) as u32,
            after: Some(VersionPosition { name: first.name.clone(), version: newer }),
            ..DetailsQuery::default()
        };
        let versions = self.read(query).await?.versions;
        Ok(versions.into_iter().map(|details| (details.position(), details.timeline)).collect())
    }

    async fn read(&self, query: DetailsQuery) -> Result<DetailsPage> {
        self.call.gateway.reserve(Some(self.bucket.account()), LISTING_BYTES).await?;
        let mut page = self.replica.details(&DetailsQuery { job: Some(self.id), ..query }).await?;
        for details in &mut page.versions {
            // With other data in its entry, the version is sent again.
            if let Some(sealed) = &details.protection.encryption
                && self.call.gateway.has_lost_key(sealed).await?
            {
                details.entry.content = ContentId([0; ContentId::LEN]);
            }
        }
        Ok(page)
    }
}

fn page_size(limit: u32) -> usize {
    (limit as usize).clamp(1, MAX_DETAILS)
}

/// The first page of a name, if `shared` covers the name.
fn page_of(shared: &DetailsPage, name: &ObjectName, limit: u32) -> Option<Page> {
    if shared.next.as_ref().is_some_and(|next| next.name <= *name) {
        return None;
    }
    let first = shared.versions.partition_point(|details| details.entry.name < *name);
    let mut versions =
        shared.versions[first..].iter().take_while(|details| details.entry.name == *name);
    let entries = versions.by_ref().take(page_size(limit)).map(Entry::from).collect();
    Some(Page { entries, truncated: versions.next().is_some() })
}
