//! Dynamic large objects: all objects with a given prefix in a container, read as one.

use crate::{
    http::path::unescape,
    objects::{
        address::{FullObjectName, VersionAddress},
        attributes::{entry, properties},
        error::Error,
        large::segments::{ObjectSegment, SegmentChain},
        readable_data::{DataSource, DataStream, ReadableData},
        reader::{ResolveOptions, ResolvingReader},
        shared::reservation::{LISTING_BYTES, PAGE_ENTRIES},
    },
};
use client::{
    AccountName, ContainerName, ListedName, Object, ObjectEntry, ObjectName, Properties, Version,
    Which,
};
use futures::{StreamExt, TryStreamExt, stream};
use md5::{Digest, Md5};
use std::ops::Range;

/// The header that gives the segments' `container/prefix`. It is stored as an internal property of the same name.
pub const HEADER: &str = "x-object-manifest";

/// The page size for listing segments, the same as in Swift.
const PAGE_SIZE: u32 = 10_000;

/// The memory of a listed segment without its object's name: its other names at their longest, and its ETag.
const SEGMENT_BYTES: u64 = 900;

/// Where the segments are.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DloManifest {
    pub container: ContainerName,
    /// The prefix of the names of the segments.
    pub prefix: String,
}

impl DloManifest {
    /// The object's manifest, if it is a dynamic large object.
    pub fn of(object: &Object) -> Option<Self> {
        Self::parse(properties::internal(&object.properties, HEADER)?)
    }

    /// Parses a percent-encoded `container/prefix`.
    pub fn parse(text: &str) -> Option<Self> {
        let text = unescape(text).ok()?;
        let (container, prefix) = text.split_once('/').filter(|(_, prefix)| !prefix.is_empty())?;
        Some(Self { container: container.parse().ok()?, prefix: prefix.to_owned() })
    }

    /// Removes the property that marks a manifest.
    pub fn remove_from(properties: &mut Properties) {
        properties.remove(&properties::internal_key(HEADER));
    }
}

/// Lists the manifest's segments and returns their concatenated data. Fails if the caller may not list them. With more
/// than one page of segments, the size and the ETag are not known in advance.
pub async fn resolve_data(
    reader: &ResolvingReader,
    account: &AccountName,
    object: &Object,
    manifest: DloManifest,
    options: ResolveOptions,
) -> Result<ReadableData, Error> {
    reader.authorize_list(account, &manifest.container, &manifest.prefix).await?;
    let container = manifest.container.clone();
    // Segments that are manifests themselves are not followed.
    let segment_options = ResolveOptions {
        follow_manifests: false,
        depth: options.depth + 1,
        ..ResolveOptions::default()
    };
    let pages = SegmentLister {
        reader: reader.clone(),
        account: account.clone(),
        manifest,
        segment_options,
    };
    // A nested manifest, like a later page, is read while the response streams, and has to do with what is reserved.
    let mut other_bytes = None;
    if let Some(gateway) = reader.gateway.as_ref().filter(|_| options.depth == 0) {
        let transfers = if options.read_data { 2 } else { 0 };
        let transfer_bytes = gateway.transfer_bytes(Some(&object.entry.policy)).await;
        other_bytes = Some(LISTING_BYTES + transfers * transfer_bytes);
    }
    let (segments, next) =
        pages.list_page(None, other_bytes).await.map_err(|error| match error {
            Error::SlowDown => error,
            error => Error::SegmentListing(container, Box::new(error)),
        })?;
    let mut hash = Md5::new();
    for segment in &segments {
        hash.update(&segment.etag);
    }
    // The ETag is unknown if a segment was stored without an MD5.
    let is_known = next.is_none() && segments.iter().all(|segment| !segment.etag.is_empty());
    let etag = is_known.then(|| hex::encode(hash.finalize()));
    let modified = segments.iter().map(|segment| segment.modified).max();
    let first = pages.concatenate(segments)?;
    let (size, is_open_ended) = (first.size(), next.is_some());
    let source: Box<dyn DataSource> = match next {
        None => Box::new(first),
        Some(next) => Box::new(PagedSegments { first_page: first, lister: pages, next }),
    };
    Ok(ReadableData {
        size,
        is_open_ended,
        etag,
        modified: modified.unwrap_or(object.entry.modified),
        supports_multi_range: false,
        part_ends: Vec::new(),
        source: options.read_data.then_some(source),
    })
}

/// The marker of the next listing page.
type PageMarker = (String, Option<Version>);

/// A segment in a listing.
struct ListedSegment {
    object: ObjectName,
    etag: String,
    size: u64,
    modified: u64,
}

/// Lists a manifest's segments page by page.
#[derive(Clone)]
struct SegmentLister {
    reader: ResolvingReader,
    account: AccountName,
    manifest: DloManifest,
    /// How segments are read.
    segment_options: ResolveOptions,
}

impl SegmentLister {
    /// Lists one page of segments from `start`, and returns it with the next marker. With `other_bytes`, the
    /// request's reservation grows to that much more than the page takes.
    async fn list_page(
        &self,
        start: Option<PageMarker>,
        other_bytes: Option<u64>,
    ) -> Result<(Vec<ListedSegment>, Option<PageMarker>), Error> {
        let client = &self.reader.client;
        let mut segments = Vec::<ListedSegment>::new();
        let mut next = start.clone();
        loop {
            if let (Some(gateway), Some(other_bytes)) = (&self.reader.gateway, other_bytes) {
                let names: usize =
                    segments.iter().map(|segment| segment.object.as_str().len()).sum();
                let bytes = names as u64 + segments.len() as u64 * SEGMENT_BYTES;
                if !gateway.keep_list(&self.account, &mut segments, bytes, other_bytes).await? {
                    next.clone_from(&start);
                }
            }
            let mut query = client
                .list_objects(&self.account, &self.manifest.container)
                .prefix(&self.manifest.prefix)
                .limit(PAGE_ENTRIES.min(PAGE_SIZE - segments.len() as u32));
            if let Some(next) = next.take() {
                query = query.resume(next);
            }
            let page = query.await?;
            for item in page.items {
                if let ListedName::Entry(entry) = item {
                    segments.extend(self.segment_of_entry(entry).await?);
                }
            }
            next = page.next;
            if next.is_none() || segments.len() >= PAGE_SIZE as usize {
                return Ok((segments, next));
            }
        }
    }

    /// Converts a listing entry to a segment; `None` if the object no longer exists.
    async fn segment_of_entry(
        &self,
        mut entry: ObjectEntry,
    ) -> Result<Option<ListedSegment>, Error> {
        if self.reader.pointer_target(&entry).is_some() {
            let container = &self.manifest.container;
            let address = VersionAddress {
                account: &self.account,
                container,
                object: &entry.name,
                which: Which::Current,
            };
            entry = match self.reader.head_if_exists(address).await? {
                Some(current) => current.entry,
                None => return Ok(None),
            };
        }
        let etag = entry::md5(&entry).unwrap_or_default();
        let ObjectEntry { name: object, size, modified, .. } = entry;
        Ok(Some(ListedSegment { object, etag, size, modified }))
    }

    fn concatenate(&self, segments: Vec<ListedSegment>) -> Result<SegmentChain, Error> {
        let segments = segments.into_iter().map(|ListedSegment { object, etag, size, .. }| {
            ObjectSegment::Object {
                full_name: FullObjectName {
                    account: self.account.clone(),
                    container: self.manifest.container.clone(),
                    object,
                },
                etag,
                size,
                range: 0..size,
            }
        });
        SegmentChain::new(self.reader.clone(), self.segment_options, segments.collect())
    }
}

/// A large object with several pages of segments. Later pages are listed on demand.
struct PagedSegments {
    first_page: SegmentChain,
    lister: SegmentLister,
    next: PageMarker,
}

impl DataSource for PagedSegments {
    fn part_ends(&self) -> &[u64] {
        self.first_page.ends()
    }

    fn read(&self, range: Range<u64>) -> Result<DataStream, Error> {
        let known_size = self.first_page.size();
        if range.end <= known_size {
            return self.first_page.read(range);
        }
        let pages = self.lister.clone();
        let rest = chain_pages(self.next.clone(), move |next| {
            let pages = pages.clone();
            async move {
                let (segments, next) = pages.list_page(Some(next), None).await?;
                let segments = pages.concatenate(segments)?;
                Ok((segments.read(0..segments.size())?, next))
            }
        });
        Ok(self.first_page.read(range.start.min(known_size)..known_size)?.chain(rest).boxed())
    }
}

/// Concatenates the data of pages, listing each page after the previous one was read.
fn chain_pages<F>(first: PageMarker, page: impl Fn(PageMarker) -> F + Send + 'static) -> DataStream
where
    F: Future<Output = Result<(DataStream, Option<PageMarker>), Error>> + Send + 'static,
{
    let pages = stream::try_unfold(Some(first), move |next| {
        let page = next.map(&page);
        async move {
            match page {
                Some(page) => page.await.map(Some),
                None => Ok(None),
            }
        }
    });
    pages.try_flatten().boxed()
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use proptest::prelude::*;
    use std::sync::{Arc, atomic::AtomicUsize, atomic::Ordering::Relaxed};

    /// Pages of three bytes each, of which the last fails if `fails`; and a counter of the pages requested.
    fn pages(count: usize, fails: bool) -> (DataStream, Arc<AtomicUsize>) {
        let requested = Arc::new(AtomicUsize::new(0));
        let counter = requested.clone();
        let stream = chain_pages(("0".to_owned(), None), move |(at, _)| {
            counter.fetch_add(1, Relaxed);
            async move {
                let at: usize = at.parse().unwrap();
                let last = at + 1 == count;
                if last && fails {
                    return Err(Error::NotFound);
                }
                let bytes = (0..3).map(move |n| Ok(Bytes::from(vec![(3 * at + n) as u8])));
                let next = (!last).then(|| ((at + 1).to_string(), None));
                Ok((stream::iter(bytes).boxed(), next))
            }
        });
        (stream, requested)
    }

    #[tokio::test]
    async fn pages_are_listed_on_demand() {
        let (mut stream, requested) = pages(4, false);
        for byte in 0..12_u8 {
            assert_eq!(stream.try_next().await.unwrap().unwrap()[..], [byte]);
            assert_eq!(requested.load(Relaxed), usize::from(byte) / 3 + 1);
        }
        assert!(stream.try_next().await.unwrap().is_none());
        // A later failure does not look like the end.
        let (stream, _) = pages(4, true);
        let read: Vec<_> = stream.collect().await;
        assert!(read.len() == 10 && read[..9].iter().all(Result::is_ok) && read[9].is_err());
    }

    proptest! {
        #[test]
        fn arbitrary_manifests_do_not_panic(text in "\\PC{0,40}|[a-c/%0-9?]{0,12}") {
            if let Some(manifest) = DloManifest::parse(&text) {
                prop_assert!(!manifest.prefix.is_empty());
            }
        }
    }
}
