//! Builds an S3 listing page from the pages that the metadata nodes return, and writes the elements common to all
//! entries.

use crate::{
    objects::cluster_access::ClusterAccess,
    s3::{bucket_lookup::S3Bucket, call::S3Call, error::Result, listing::metadata, response},
};
use client::{ListedName, Listing, ObjectEntry, Version};
use s3::{listing::S3ListParams, storage_class::StorageClasses, time, xml::XmlWriter};
use std::{sync::Arc, time::Duration};
use tokio::time::Instant;

/// After this time among delete markers, a page may be short. A client that timed out would start over.
const FILL_TIME: Duration = Duration::from_secs(5);

/// The name and version after which a page begins.
pub type ListMarker = (String, Option<Version>);

/// The operation that a page is read for, and where the page begins.
pub enum PageRequest {
    /// ListObjects, after a name.
    V1(String),
    /// ListObjectsV2, after a name that the client chose.
    V2After(String),
    /// ListObjectsV2, after the name in a token. Unlike a client's name, it can lie within a folder that is not listed yet.
    V2Continued(String),
    /// ListObjectVersions.
    Versions(ListMarker),
}

/// The number of items at which a page is returned.
struct MinItems {
    in_time: usize,
    /// After [`FILL_TIME`].
    late: usize,
}

/// Joins pages of the metadata nodes. `read` takes a marker, and the number of items so far.
async fn fill<T, F: Future<Output = Result<Listing<T>>>>(
    start: ListMarker,
    min_items: MinItems,
    read: impl Fn(ListMarker, u32) -> F,
) -> Result<Listing<T>> {
    let began = Instant::now();
    let mut listing = Listing { items: Vec::new(), next: Some(start) };
    let mut wanted = min_items.in_time;
    while let Some(marker) = listing.next.take_if(|_| listing.items.len() < wanted) {
        let page = read(marker, listing.items.len() as u32).await?;
        listing.items.extend(page.items);
        listing.next = page.next;
        if began.elapsed() >= FILL_TIME {
            wanted = min_items.late;
        }
    }
    Ok(listing)
}

/// A page of a listing.
pub struct S3ListPage<'a> {
    /// The request's parameters.
    pub params: S3ListParams<'a>,
    /// Entries and common prefixes.
    pub items: Vec<ListedName<ObjectEntry>>,
    /// Where the scan ended, if more may follow.
    next: Option<ListMarker>,
    bucket: &'a S3Bucket,
    classes: Arc<StorageClasses>,
}

impl<'a> S3ListPage<'a> {
    /// Reads until the page is full, the listing ends, or the time is up and the client can continue.
    pub async fn read(
        call: &'a S3Call,
        access: &ClusterAccess,
        bucket: &'a S3Bucket,
        request: PageRequest,
    ) -> Result<Self> {
        let params = S3ListParams::parse(&call.query, "max-keys")?;
        let with_metadata = metadata::is_requested(call);
        // The metadata nodes limit the bytes of a page. With object metadata, the first non-empty page is returned as
        // it is, to keep that limit.
        let in_time = if with_metadata { 1 } else { params.limit as usize };
        // Without a token, a client continues after the last item.
        let has_token = matches!(request, PageRequest::V2After(_) | PageRequest::V2Continued(_));
        let min_items = MinItems { in_time, late: if has_token { 0 } else { 1 } };
        let versions = matches!(request, PageRequest::Versions(_));
        let start = match request {
            PageRequest::V1(name) | PageRequest::V2After(name) => params.start((name, None)),
            PageRequest::V2Continued(name) => (name, None),
            PageRequest::Versions(marker) => params.start(marker),
        };
        let read = |marker, listed: u32| async move {
            let list = access.client().list_objects(bucket.account(), bucket.name());
            let list = list.prefix(params.prefix).delimiter(params.delimiter).versions(versions);
            let list = list.properties(with_metadata).tags(with_metadata);
            Ok(list.resume(marker).limit(params.limit - listed).page().await?)
        };
        let Listing { mut items, next } = match params.limit {
            0 => Listing { items: Vec::new(), next: None },
            _ => fill(start, min_items, read).await?,
        };
        for item in items.iter_mut().filter(|_| with_metadata) {
            if let ListedName::Entry(entry) = item {
                metadata::withhold(call, bucket, entry);
            }
            // Yield: a thousand evaluations of a long policy must not block other requests.
            tokio::task::coop::consume_budget().await;
        }
        let classes = call.gateway.storage_classes().await?;
        Ok(Self { params, items, next, bucket, classes })
    }

    /// If more may follow: the last item, or in an empty page the last deleted name.
    pub fn next_marker(&self) -> Option<(&str, Option<Version>)> {
        let (last_read, version) = self.next.as_ref()?;
        Some(match self.items.last() {
            Some(ListedName::Entry(entry)) => (entry.name.as_str(), Some(entry.version)),
            Some(ListedName::Prefix(prefix)) => (prefix, None),
            None => (last_read, *version),
        })
    }

    /// Starts the response.
    pub fn begin(&self, root: &'static str, prefix: &str) -> XmlWriter {
        let mut xml = XmlWriter::new(root);
        xml.text("Name", self.bucket.name()).text("Prefix", prefix);
        xml.text("MaxKeys", self.params.limit).text("IsTruncated", self.next.is_some());
        self.params.echo(&mut xml);
        xml
    }

    /// Finishes the response: each entry by `write`, then the common prefixes.
    pub fn finish(
        &self,
        mut xml: XmlWriter,
        write: impl Fn(&mut XmlWriter, &ObjectEntry),
    ) -> String {
        let mut prefixes = Vec::new();
        for item in &self.items {
            match item {
                ListedName::Entry(entry) => write(&mut xml, entry),
                ListedName::Prefix(prefix) => prefixes.push(prefix),
            }
        }
        for prefix in prefixes {
            self.params.common_prefix(&mut xml, prefix);
        }
        xml.finish()
    }

    /// Writes the elements of an entry.
    pub fn write_entry(&self, xml: &mut XmlWriter, entry: &ObjectEntry, with_owner: bool) {
        xml.text("Key", self.params.encode(entry.name.as_str()));
        xml.text("LastModified", time::iso(time::seconds(entry.modified)));
        if !entry.marker {
            let class =
                self.classes.class_of(&entry.policy, entry.created, self.bucket.storage_policy());
            xml.text("ETag", format_args!("\"{}\"", response::etag(entry)));
            xml.text("Size", entry.notes.bytes.unwrap_or(entry.size)).text("StorageClass", class);
        }
        if let Some(checksum) = &entry.checksum {
            xml.text("ChecksumAlgorithm", s3::checksum::name(checksum.algorithm));
            xml.text("ChecksumType", s3::checksum::kind(checksum));
        }
        metadata::write(xml, entry);
        if with_owner {
            xml.account(
                "Owner",
                self.bucket.settings.owner(self.bucket.account(), entry.owner.as_ref()),
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Fills a page from an endless listing. Each call takes a second, and every `period`th finds an item. Returns the
    /// numbers of items and of calls.
    async fn fill_sparse(period: usize, late: usize) -> (usize, usize) {
        let read = |(name, _): ListMarker, _| async move {
            tokio::time::sleep(Duration::from_secs(1)).await;
            let name = name + "x";
            let item = name.len().is_multiple_of(period).then_some(ListedName::Entry(()));
            Ok(Listing { items: Vec::from_iter(item), next: Some((name, None)) })
        };
        let filled = fill(ListMarker::default(), MinItems { in_time: 3, late }, read).await;
        let Ok(Listing { items, next: Some((name, _)) }) = filled else {
            panic!("the listing has ended")
        };
        (items.len(), name.len())
    }

    #[tokio::test(start_paused = true)]
    async fn a_page_is_short_only_when_it_is_late() {
        assert_eq!(fill_sparse(1, 0).await, (3, 3));
        assert_eq!(fill_sparse(2, 1).await, (2, 5));
        assert_eq!(fill_sparse(20, 0).await, (0, 5));
        assert_eq!(fill_sparse(20, 1).await, (1, 20), "without a token, a page needs an item");
    }
}
