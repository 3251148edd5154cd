//! A version made of parts as a reader sees it: each page of parts is a small content of its own.

use super::OfMetadata;
use crate::{
    Damage, Error, VolumeRef,
    parts::{Page, Parts, Wanted},
    reader::{Contents, Section, Sections, Span, Whereabouts},
};
use futures::{StreamExt, TryStreamExt, future::BoxFuture, stream};
use model::{Body, Object};
use std::{ops::Range, sync::Arc};

/// A version made of parts.
pub(super) struct Paged {
    pub(super) version: Arc<OfMetadata>,
    pub(super) object: Object,
    pub(super) parts: Parts,
    /// Whether all of it is read. Each part is then checked against its hash.
    pub(super) whole: bool,
}

impl Paged {
    /// The sections of the ranges, one after the other.
    pub(super) fn sections(self, ranges: Vec<Range<u64>>) -> Sections {
        let paged = Arc::new(self);
        let of_range = move |range: Range<u64>| {
            let paged = paged.clone();
            paged.parts.clone().pages(range.clone()).map_ok(move |page| paged.section(page, &range))
        };
        stream::iter(ranges).flat_map(of_range).boxed()
    }

    fn section(self: &Arc<Self>, page: Page, range: &Range<u64>) -> Section {
        let Range { start, end } = page.bytes;
        let span = |from: u64, to: u64, hash| Span {
            ranges: Vec::from_iter(Some(from - start..to - start)),
            hash,
        };
        let spans = if self.whole {
            let parts = page.parts.iter();
            parts.map(|it| span(it.offset, it.offset + it.part.size, Some(it.part.hash))).collect()
        } else {
            vec![span(range.start.max(start), range.end.min(end), None)]
        };
        let (object, volumes) = self.as_content(page);
        Section {
            contents: Arc::new(OfPage { paged: self.clone(), bytes: start..end }),
            whereabouts: Whereabouts::new(object, volumes),
            spans,
        }
    }

    fn as_content(&self, mut page: Page) -> (Object, Vec<VolumeRef>) {
        (Object { body: Body::Extents(page.take_extents()), ..self.object.clone() }, page.volumes)
    }
}

/// A page of parts, as the metadata servers know it.
struct OfPage {
    paged: Arc<Paged>,
    bytes: Range<u64>,
}

impl Contents for OfPage {
    fn locate(&self) -> BoxFuture<'static, Result<(Object, Vec<VolumeRef>), Error>> {
        let (paged, wanted) = (self.paged.clone(), Wanted::Bytes(self.bytes.clone()));
        Box::pin(async move { Ok(paged.as_content(paged.parts.page(&wanted).await?)) })
    }

    fn report(&self, damages: Vec<Damage>) -> BoxFuture<'static, Result<(), Error>> {
        self.paged.version.report(damages)
    }
}
