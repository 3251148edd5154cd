//! Dynamic large objects: all objects of a container whose names begin alike, read as one.

use crate::{
    http::path::unescape,
    objects::{
        content::{Content, Flow, Origin},
        entry,
        error::Error,
        large::segments::{Segment, Segments},
        place::{Names, Place},
        properties,
        reader::{How, Reader},
    },
};
use client::{
    AccountName, ContainerName, ListedName, Object, ObjectEntry, ObjectName, Properties, Version,
    Which,
};
use futures::{StreamExt, TryStreamExt, stream};
use md5::{Digest, Md5};
use std::ops::Range;

/// The header that names the segments, which is also the name of the property.
pub const HEADER: &str = "x-object-manifest";

/// Segments that are looked for at a time: as many as a listing of Swift has.
const PAGE: u32 = 10_000;

/// Where the segments are.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Manifest {
    /// The container.
    pub container: ContainerName,
    /// The prefix of the names of the segments.
    pub prefix: String,
}

impl Manifest {
    /// Of an object, if it is a manifest.
    pub fn of(object: &Object) -> Option<Self> {
        Self::parse(properties::own(&object.properties, HEADER)?)
    }

    /// From `container/prefix`, escaped.
    pub fn parse(text: &str) -> Option<Self> {
        let text = unescape(text).ok()?;
        let (container, prefix) = text.split_once('/').filter(|(_, prefix)| !prefix.is_empty())?;
        Some(Self { container: container.parse().ok()?, prefix: prefix.to_owned() })
    }

    /// Takes from properties what makes them those of a manifest.
    pub fn remove_from(properties: &mut Properties) {
        properties.remove(&properties::own_key(HEADER));
    }
}

/// The content that a manifest describes. The segments are those that exist now, if the caller may
/// list them. If there is more than a page of them, neither the size nor an entity tag is known
/// before they are read.
pub async fn content(
    reader: &Reader,
    account: &AccountName,
    object: &Object,
    manifest: Manifest,
    how: How,
) -> Result<Content, Error> {
    reader.may_list(account, &manifest.container, &manifest.prefix).await?;
    let container = manifest.container.clone();
    // Manifests among the segments are segments themselves.
    let inside = How { manifests: false, depth: how.depth + 1, ..How::default() };
    let pages = Pages { reader: reader.clone(), account: account.clone(), manifest, inside };
    let page = pages.page(None).await;
    let (segments, next) = page.map_err(|error| Error::Segments(container, Box::new(error)))?;
    let mut hash = Md5::new();
    for segment in &segments {
        hash.update(&segment.etag);
    }
    // Segments that were stored without an MD5 have none to be hashed.
    let is_known = next.is_none() && segments.iter().all(|segment| !segment.etag.is_empty());
    let etag = is_known.then(|| hex::encode(hash.finalize()));
    let modified = segments.iter().map(|segment| segment.modified).max();
    let first = pages.read_as_one(segments)?;
    let (size, open_ended) = (first.size(), next.is_some());
    let origin: Box<dyn Origin> = match next {
        None => Box::new(first),
        Some(next) => Box::new(Paged { first, pages, next }),
    };
    Ok(Content {
        size,
        open_ended,
        etag,
        modified: modified.unwrap_or(object.entry.modified),
        in_parts: false,
        parts: Vec::new(),
        origin: Some(origin).filter(|_| how.body),
    })
}

/// Where a listing goes on.
type Next = (String, Option<Version>);

/// A segment as a listing has it.
struct Listed {
    object: ObjectName,
    etag: String,
    size: u64,
    modified: u64,
}

/// The segments of a manifest, a page after the other.
#[derive(Clone)]
struct Pages {
    reader: Reader,
    account: AccountName,
    manifest: Manifest,
    /// How segments are read.
    inside: How,
}

impl Pages {
    /// As many segments as a listing of Swift has on a page, from `next` on; and where it goes on.
    async fn page(&self, mut next: Option<Next>) -> Result<(Vec<Listed>, Option<Next>), Error> {
        let client = &self.reader.client;
        let mut segments = Vec::new();
        loop {
            let mut query = client
                .list_objects(&self.account, &self.manifest.container)
                .prefix(&self.manifest.prefix)
                .limit(PAGE - segments.len() as u32);
            if let Some(next) = next.take() {
                query = query.resume(next);
            }
            let page = query.await?;
            for item in page.items {
                if let ListedName::Entry(entry) = item {
                    segments.extend(self.listed(entry).await?);
                }
            }
            next = page.next;
            if next.is_none() || segments.len() >= PAGE as usize {
                return Ok((segments, next));
            }
        }
    }

    /// Unless it is not there any more.
    async fn listed(&self, mut entry: ObjectEntry) -> Result<Option<Listed>, Error> {
        if self.reader.pointed(&entry).is_some() {
            let container = &self.manifest.container;
            let place = Place {
                account: &self.account,
                container,
                object: &entry.name,
                which: Which::Current,
            };
            entry = match self.reader.there(place).await? {
                Some(current) => current.entry,
                None => return Ok(None),
            };
        }
        let etag = entry::md5(&entry).unwrap_or_default();
        let ObjectEntry { name: object, size, modified, .. } = entry;
        Ok(Some(Listed { object, etag, size, modified }))
    }

    fn read_as_one(&self, segments: Vec<Listed>) -> Result<Segments, Error> {
        let segments =
            segments.into_iter().map(|Listed { object, etag, size, .. }| Segment::Part {
                named: Names {
                    account: self.account.clone(),
                    container: self.manifest.container.clone(),
                    object,
                },
                etag,
                size,
                range: 0..size,
            });
        Segments::new(self.reader.clone(), self.inside, segments.collect())
    }
}

/// More segments than a page has: the first page, and those that are listed when it was read.
struct Paged {
    first: Segments,
    pages: Pages,
    next: Next,
}

impl Origin for Paged {
    fn part_ends(&self) -> &[u64] {
        self.first.ends()
    }

    fn read(&self, range: Range<u64>) -> Result<Flow, Error> {
        let known = self.first.size();
        if range.end <= known {
            return self.first.read(range);
        }
        let pages = self.pages.clone();
        let rest = one_after_the_other(self.next.clone(), move |next| {
            let pages = pages.clone();
            async move {
                let (segments, next) = pages.page(Some(next)).await?;
                let segments = pages.read_as_one(segments)?;
                Ok((segments.read(0..segments.size())?, next))
            }
        });
        Ok(self.first.read(range.start.min(known)..known)?.chain(rest).boxed())
    }
}

/// The bytes of pages, each of which is looked for when those of the one before it have gone.
fn one_after_the_other<F>(first: Next, page: impl Fn(Next) -> F + Send + 'static) -> Flow
where
    F: Future<Output = Result<(Flow, Option<Next>), Error>> + Send + 'static,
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

    /// Pages of three bytes each, the last of which fails if `fails`; and how many were asked for.
    fn pages(count: usize, fails: bool) -> (Flow, Arc<AtomicUsize>) {
        let asked = Arc::new(AtomicUsize::new(0));
        let counter = asked.clone();
        let flow = one_after_the_other(("0".to_owned(), None), move |(at, _)| {
            counter.fetch_add(1, Relaxed);
            async move {
                let at: usize = at.parse().unwrap();
                let last = at + 1 == count;
                if last && fails {
                    return Err(Error::Absent);
                }
                let bytes = (0..3).map(move |n| Ok(Bytes::from(vec![(3 * at + n) as u8])));
                let next = (!last).then(|| ((at + 1).to_string(), None));
                Ok((stream::iter(bytes).boxed(), next))
            }
        });
        (flow, asked)
    }

    #[tokio::test]
    async fn pages_are_read_one_after_the_other_and_none_ahead() {
        let (mut flow, asked) = pages(4, false);
        for byte in 0..12_u8 {
            assert_eq!(flow.try_next().await.unwrap().unwrap()[..], [byte]);
            assert_eq!(asked.load(Relaxed), usize::from(byte) / 3 + 1);
        }
        assert!(flow.try_next().await.unwrap().is_none());
        // A later failure does not look like the end.
        let (flow, _) = pages(4, true);
        let read: Vec<_> = flow.collect().await;
        assert!(read.len() == 10 && read[..9].iter().all(Result::is_ok) && read[9].is_err());
    }

    proptest! {
        #[test]
        fn no_manifest_does_harm(text in "\\PC{0,40}|[a-c/%0-9?]{0,12}") {
            if let Some(manifest) = Manifest::parse(&text) {
                prop_assert!(!manifest.prefix.is_empty());
            }
        }
    }
}
