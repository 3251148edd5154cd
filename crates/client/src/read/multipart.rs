//! Reads a multipart object by treating each page of parts as a separate object.

use crate::{
    Error,
    read::{
        damage::Damage,
        parts::{LocatedParts, PartPager},
        reader::{ChunkLocations, HashedSpan, ReadMetadata, ReadSection, SectionStream},
        version::VersionMetadata,
    },
    rpc::chunk_servers::VolumeRef,
};
use futures::{StreamExt, TryStreamExt, future::BoxFuture, stream};
use model::{Body, Object};
use std::{ops::Range, sync::Arc};

/// A multipart version.
pub(super) struct MultipartRead {
    pub(super) version: Arc<VersionMetadata>,
    pub(super) object: Object,
    pub(super) parts: PartPager,
    /// Whether each part is verified against its hash, which requires a read of the whole object.
    pub(super) checks_hash: bool,
}

impl MultipartRead {
    /// Returns the sections that cover the ranges, in order.
    pub(super) fn sections(self, ranges: Vec<Range<u64>>) -> SectionStream {
        let read = Arc::new(self);
        let sections_of_range = move |range: Range<u64>| {
            let read = read.clone();
            read.parts.clone().pages(range.clone()).map_ok(move |page| read.section(page, &range))
        };
        stream::iter(ranges).flat_map(sections_of_range).boxed()
    }

    fn section(self: &Arc<Self>, page: LocatedParts, range: &Range<u64>) -> ReadSection {
        let Range { start, end } = page.bytes;
        let span = |from: u64, to: u64, hash| HashedSpan {
            ranges: Vec::from_iter(Some(from - start..to - start)),
            hash,
        };
        let spans = if self.checks_hash {
            let parts = page.parts.iter();
            parts
                .map(|located| {
                    span(
                        located.offset,
                        located.offset + located.part.size,
                        Some(located.part.hash),
                    )
                })
                .collect()
        } else {
            vec![span(range.start.max(start), range.end.min(end), None)]
        };
        let (object, volumes) = self.page_as_object(page);
        ReadSection {
            metadata: Arc::new(PageMetadata { read: self.clone(), bytes: start..end }),
            locations: ChunkLocations::new(object, volumes),
            spans,
        }
    }

    fn page_as_object(&self, mut page: LocatedParts) -> (Object, Vec<VolumeRef>) {
        (Object { body: Body::Extents(page.take_extents()), ..self.object.clone() }, page.volumes)
    }
}

/// The metadata calls for one page of parts.
struct PageMetadata {
    read: Arc<MultipartRead>,
    bytes: Range<u64>,
}

impl ReadMetadata for PageMetadata {
    fn locate(&self) -> BoxFuture<'static, Result<(Object, Vec<VolumeRef>), Error>> {
        let (read, bytes) = (self.read.clone(), self.bytes.clone());
        Box::pin(async move {
            // Re-encoded parts may have more metachunks, and no longer fit into one page.
            let pages = read.parts.clone().pages(bytes.clone()).try_collect().await?;
            Ok(read.page_as_object(LocatedParts::join(pages, bytes)))
        })
    }

    fn report(&self, damages: Vec<Damage>) -> BoxFuture<'static, Result<(), Error>> {
        self.read.version.report(damages)
    }
}
