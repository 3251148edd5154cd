//! Several objects read as one.

use crate::objects::{
    address::FullObjectName,
    error::Error,
    readable_data::{DataSource, DataStream},
    reader::{ResolveOptions, ResolvingReader},
};
use bytes::Bytes;
use futures::{FutureExt, StreamExt, future::BoxFuture, stream};
use std::{ops::Range, sync::Arc};
use tokio_util::task::AbortOnDropHandle;

/// The maximum nesting depth of manifests.
pub const MAX_NESTING: u8 = 10;

/// A part of a large object.
#[derive(Debug, Clone)]
pub enum ObjectSegment {
    /// Data stored inline in the manifest.
    Data(Bytes),
    /// A range of an object.
    Object {
        full_name: FullObjectName,
        /// The expected ETag.
        etag: String,
        /// The expected size.
        size: u64,
        /// The part of the object that belongs to the large object.
        range: Range<u64>,
    },
}

impl ObjectSegment {
    fn length(&self) -> u64 {
        match self {
            Self::Data(bytes) => bytes.len() as u64,
            Self::Object { range, .. } => range.end - range.start,
        }
    }
}

/// Concatenated segments.
#[derive(Clone)]
pub struct SegmentChain(Arc<SegmentChainInner>);

struct SegmentChainInner {
    reader: ResolvingReader,
    /// How segments are read.
    options: ResolveOptions,
    segments: Vec<ObjectSegment>,
    /// The end offset of each segment.
    ends: Vec<u64>,
}

impl SegmentChain {
    /// Segments to be read by `reader`. `options.depth` is the nesting depth of this manifest, and
    /// `options.follow_manifests` is whether nested manifests are followed.
    ///
    /// # Errors
    /// The manifests are nested too deeply.
    pub fn new(
        reader: ResolvingReader,
        options: ResolveOptions,
        segments: Vec<ObjectSegment>,
    ) -> Result<Self, Error> {
        if options.depth > MAX_NESTING {
            return Err(Error::TooDeep);
        }
        let mut end = 0_u64;
        let ends = segments.iter().map(|segment| {
            end = end.saturating_add(segment.length());
            end
        });
        let ends = ends.collect();
        Ok(Self(Arc::new(SegmentChainInner { reader, options, segments, ends })))
    }

    /// The total size.
    pub fn size(&self) -> u64 {
        self.0.ends.last().copied().unwrap_or(0)
    }

    /// The end offset of each segment.
    pub fn ends(&self) -> &[u64] {
        &self.0.ends
    }

    /// Opens a segment in its own task, so that it is ready when the previous one ends.
    fn spawn_open(
        &self,
        index: usize,
        part: Range<u64>,
    ) -> AbortOnDropHandle<Result<DataStream, Error>> {
        let this = self.0.clone();
        AbortOnDropHandle::new(tokio::spawn(async move { this.open(index, part).await }))
    }
}

/// The index of each segment that `range` overlaps, with the overlap relative to that segment. `ends` are the segments'
/// end offsets.
fn overlapping(ends: &[u64], range: Range<u64>) -> impl Iterator<Item = (usize, Range<u64>)> {
    let first = ends.partition_point(|end| *end <= range.start);
    let start = |index: usize| if index == 0 { 0 } else { ends[index - 1] };
    (first..ends.len())
        .map(move |index| (index, start(index), ends[index]))
        .take_while(move |(_, start, _)| *start < range.end)
        .filter(|(_, start, end)| start < end)
        .map(move |(index, start, end)| {
            (index, range.start.max(start) - start..range.end.min(end) - start)
        })
}

impl DataSource for SegmentChain {
    fn part_ends(&self) -> &[u64] {
        self.ends()
    }

    fn read(&self, range: Range<u64>) -> Result<DataStream, Error> {
        let parts: Vec<_> = overlapping(&self.0.ends, range).collect();
        let this = self.clone();
        let streams = stream::unfold((parts.into_iter(), None), move |(mut parts, ahead)| {
            let this = this.clone();
            async move {
                let opening = match ahead {
                    Some(opening) => opening,
                    None => parts.next().map(|(index, part)| this.spawn_open(index, part))?,
                };
                let stream = opening.await.unwrap_or(Err(Error::Interrupted));
                // Prefetch exactly one segment while the current one streams.
                let ahead = parts.next().map(|(index, part)| this.spawn_open(index, part));
                Some((stream, (parts, ahead)))
            }
        });
        let streams = streams.flat_map(|stream| match stream {
            Ok(stream) => stream,
            Err(error) => stream::once(async move { Err(error) }).boxed(),
        });
        Ok(streams.boxed())
    }
}

impl SegmentChainInner {
    /// Boxed: a segment can be a large object itself.
    fn open(&self, index: usize, part: Range<u64>) -> BoxFuture<'_, Result<DataStream, Error>> {
        async move {
            match &self.segments[index] {
                ObjectSegment::Data(bytes) => bytes.read(part),
                ObjectSegment::Object { full_name, etag, size, range } => {
                    let opened = self.open_object(full_name, etag, *size).await;
                    let source = opened.map_err(|error| {
                        tracing::info!(segment = %full_name, %error, "cannot read a segment");
                        Error::Segment(full_name.clone(), Box::new(error))
                    })?;
                    source.read(range.start + part.start..range.start + part.end)
                }
            }
        }
        .boxed()
    }

    async fn open_object(
        &self,
        full_name: &FullObjectName,
        etag: &str,
        size: u64,
    ) -> Result<Box<dyn DataSource>, Error> {
        let data = self.reader.resolve(full_name.address(), self.options).await?.data;
        if data.is_open_ended
            || data.size != size
            || data.etag.as_deref().unwrap_or_default() != etag
        {
            return Err(Error::Changed);
        }
        data.source.ok_or(Error::Changed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn range_maps_to_the_segments_it_overlaps() {
        let ends = [3, 3, 7, 10];
        type Case<'a> = (Range<u64>, &'a [(usize, Range<u64>)]);
        let cases: [Case<'_>; 6] = [
            (0..10, &[(0, 0..3), (2, 0..4), (3, 0..3)]),
            (0..1, &[(0, 0..1)]),
            (2..4, &[(0, 2..3), (2, 0..1)]),
            (3..7, &[(2, 0..4)]),
            (9..10, &[(3, 2..3)]),
            (7..8, &[(3, 0..1)]),
        ];
        for (range, expected) in cases {
            assert_eq!(
                overlapping(&ends, range.clone()).collect::<Vec<_>>(),
                expected,
                "{range:?}"
            );
        }
    }

    proptest! {
        #[test]
        fn every_byte_of_a_range_is_read_once(
            lengths in prop::collection::vec(0_u64..20, 1..20), a in 0_u64..400, b in 0_u64..400,
        ) {
            let mut bytes: Vec<(usize, u64)> = Vec::new();
            let mut ends = Vec::new();
            for (index, length) in lengths.iter().enumerate() {
                bytes.extend((0..*length).map(|at| (index, at)));
                ends.push(bytes.len() as u64);
            }
            let size = bytes.len() as u64;
            let (first, last) = (a.min(b).min(size), a.max(b).min(size));
            let read: Vec<_> = overlapping(&ends, first..last)
                .flat_map(|(index, part)| part.map(move |at| (index, at)))
                .collect();
            prop_assert_eq!(read, bytes[first as usize..last as usize].to_vec());
        }
    }
}
