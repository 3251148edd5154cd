//! Checks the listing from which a bucket was copied against a second one, with another API and other page boundaries.

use crate::{
    error::{at_replica, at_source},
    plan,
    report::BucketReport,
    source::{Bucket, Dialect, Pages},
};
use model::{Error, ErrorKind, ObjectName};
use provider::api::{ListEntry, ListQuery};
use replication::Session;
use serde::Serialize;
use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    fmt,
};

/// The page sizes of the proof and of the second listing. Other passes get pages of 1,000. With these primes, a fault at
/// the end of a page does not hit the same name twice.
pub const PROOF_PAGE: u32 = 997;
const SECOND_PAGE: u32 = 991;

/// Maximum number of omitted objects that one run copies.
const MAX_OMITTED: usize = 100_000;

/// The count and a hash of a set of entries, in any order.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Checksum {
    pub count: u64,
    sum: u128,
}

impl Checksum {
    pub fn add(&mut self, fields: impl Serialize) {
        let mut hash = [0; 16];
        let json = serde_json::to_vec(&fields).unwrap_or_default();
        hash.copy_from_slice(&blake3::hash(&json).as_bytes()[..16]);
        self.count += 1;
        self.sum = self.sum.wrapping_add(u128::from_le_bytes(hash));
    }
}

impl fmt::Display for Checksum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{:x}", self.count, self.sum)
    }
}

/// The contents of a listing, in constant space.
#[derive(Debug, Clone, Copy, Default)]
pub struct ListingSummary {
    /// All versions and markers, with their listed attributes. Finished buckets store it, so its fields must stay.
    pub all: Checksum,
    /// The names and ETags of the current versions.
    pub current: Checksum,
    /// The time of the newest version, in microseconds since 1970.
    pub newest: u64,
    /// What was found without the listing.
    pub unlisted: Unlisted,
}

/// The numbers of objects and versions that the source has, and does not list.
#[derive(Debug, Clone, Copy, Default)]
pub struct Unlisted {
    pub objects: u64,
    pub versions: u64,
}

impl ListingSummary {
    pub fn add(&mut self, versions: &[ListEntry]) {
        for version in versions {
            let ListEntry { key, version_id, is_latest, modified_micros, size, etag, tags, .. } =
                version;
            // MinIO lists the metadata in a random order.
            let metadata: BTreeSet<_> = version.metadata.iter().flatten().collect();
            self.all.add((key, version_id, is_latest, modified_micros, size, etag, tags, metadata));
            if is_current(version) {
                self.current.add((key, etag));
            }
        }
        self.add_times(versions);
    }

    /// Adds the versions of an object that was found without the listing.
    pub fn add_unlisted(&mut self, versions: &[ListEntry]) {
        self.unlisted.objects += u64::from(!versions.is_empty());
        self.unlisted.versions += versions.len() as u64;
        self.add_times(versions);
    }

    fn add_times(&mut self, versions: &[ListEntry]) {
        self.newest =
            versions.iter().map(|version| version.modified_micros).fold(self.newest, u64::max);
    }
}

fn is_current(version: &ListEntry) -> bool {
    version.is_latest && !version.is_marker
}

/// The result of the second listing.
pub struct SecondListing {
    /// Whether it is ListObjectVersions.
    has_versions: bool,
    summary: ListingSummary,
}

impl SecondListing {
    /// Uses the API that the passes do not use. Some stores without versioning have only one.
    pub async fn read(source: &Bucket) -> Result<Self, Error> {
        if !source.has_versions && source.store.dialect != Dialect::Swift {
            match Self::read_with(source, true).await {
                // The store does not know the request, and answers with 400, 405 or 501.
                Err(error) if error.kind == ErrorKind::Invalid => {}
                other => return other,
            }
        }
        Self::read_with(source, false).await
    }

    async fn read_with(source: &Bucket, has_versions: bool) -> Result<Self, Error> {
        let mut listing = Self { has_versions, summary: ListingSummary::default() };
        let mut pages = listing.pages();
        while let Some(page) = pages.next(source).await? {
            listing.summary.add(&page);
        }
        Ok(listing)
    }

    fn pages(&self) -> Pages {
        let limit = Some(SECOND_PAGE);
        Pages::new(ListQuery { versions: self.has_versions, limit, ..ListQuery::default() })
    }

    /// The time of the newest version.
    pub fn newest(&self) -> u64 {
        self.summary.newest
    }

    /// Reports the signs that the first listing is incomplete.
    pub async fn check(
        &self,
        first: &ListingSummary,
        source: &Bucket,
        report: &RefCell<BucketReport>,
    ) -> Result<(), Error> {
        let ListingSummary { all, current, .. } = self.summary;
        if all.count > current.count {
            let reason = "the source says that versioning is off, but lists older versions or delete markers; they are not copied";
            report.borrow_mut().bucket_differs(reason.into());
        }
        if !self.has_versions && !source.has_versions && source.store.dialect != Dialect::Swift {
            report.borrow_mut().not_compared.push("older versions, which the source cannot list");
        }
        let found = report.borrow().objects;
        if let Some(counted) = source.swift_count().await.map_err(at_source)?
            && counted > found
        {
            report.borrow_mut().bucket_differs(format!(
                "Swift counts {counted} objects, but lists {found}: let its updaters finish, and repeat"
            ));
        }
        // MinIO's hidden objects have their own check.
        let omits_versions = source.has_versions && source.store.dialect != Dialect::Minio;
        if omits_versions && current.count > first.current.count {
            let count = current.count - first.current.count;
            report.borrow_mut().bucket_differs(format!(
                "the source's listing of versions omits {count} current objects, which were copied; it may also \
                 omit the versions of deleted objects: to finish without those, add --accept with this id"
            ));
        } else if current.count != first.current.count {
            report.borrow_mut().notes.push(format!(
                "the source's two listings have {} and {} current objects; the objects of both are copied",
                first.current.count, current.count
            ));
        }
        Ok(())
    }

    /// The names that this listing has, and that the copy lacks without a reported reason.
    pub async fn missing(
        &self,
        first: &ListingSummary,
        source: &Bucket,
        copy: &Session,
        report: &RefCell<BucketReport>,
    ) -> Result<BTreeSet<String>, Error> {
        let mut missing = BTreeSet::new();
        if self.summary.current == first.current {
            return Ok(missing);
        }
        let reported: BTreeSet<String> =
            report.borrow().differences.iter().filter_map(|known| known.name.clone()).collect();
        let mut pages = self.pages();
        while missing.len() < MAX_OMITTED
            && let Some(mut page) = pages.next(source).await?
        {
            page.retain(|listed| is_current(listed) && !reported.contains(&listed.key));
            let etags = copied_etags(&page, copy).await?;
            for ListEntry { key, etag, .. } in page {
                let copied = etags.get(&key);
                // Where the copy and the second listing disagree, a HEAD at the source decides.
                if copied != Some(&etag)
                    && let Some(current) = source.current(&key).await.map_err(at_source)?
                    && !current.is_marker
                    && copied != Some(&current.etag)
                {
                    missing.insert(key);
                }
            }
        }
        Ok(missing)
    }
}

/// The source's ETags of the copy's newest versions, by name.
async fn copied_etags(
    listed: &[ListEntry],
    copy: &Session,
) -> Result<BTreeMap<String, String>, Error> {
    let mut names: Vec<ObjectName> =
        listed.iter().filter_map(|entry| entry.key.parse().ok()).collect();
    let mut etags = BTreeMap::new();
    while !names.is_empty() {
        let from_newest = names.iter().map(|name| (name.clone(), None)).collect();
        let pages = copy.versions(from_newest, 1).await.map_err(at_replica)?;
        names.drain(..pages.len());
        for entry in pages.iter().flat_map(|page| &page.entries).filter(|entry| entry.has_data()) {
            let ListEntry { key, etag, .. } = plan::as_listed(entry);
            etags.insert(key, etag);
        }
    }
    Ok(etags)
}
