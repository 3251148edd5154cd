//! Pages through the parts of a multipart version. Parts are looked up by upload ID, so a slow reader can finish a
//! version that was replaced.

use crate::{
    Error,
    rpc::{
        capabilities::{CapabilitySet, volumes_with_capabilities},
        chunk_servers::VolumeRef,
        container_handle::ContainerHandle,
        metadata::call,
        upload_handle::UploadHandle,
    },
};
use futures::{Stream, stream};
use model::{Extent, ObjectEntry, Part};
use proto::v1::{self, locate_parts_request as request, uploads_client::UploadsClient};
use std::ops::Range;
use tokio::time::Instant;

/// Fetches the parts of one multipart version, a page at a time.
#[derive(Clone)]
pub(crate) struct PartPager {
    upload: UploadHandle,
    pub(crate) count: u64,
    with_chunk_maps: bool,
}

/// A selection of a version's parts.
#[derive(Debug, Clone)]
pub(crate) enum PartQuery {
    /// The parts that overlap this byte range of the stored data.
    Bytes(Range<u64>),
    /// The parts that overlap this range of the plaintext, in the authenticated format.
    ClearBytes(Range<u64>),
    /// The parts with these ordinals: the object's first part is 0, whatever its part number.
    Ordinals(Range<u64>),
}

/// One or more consecutive parts.
pub(crate) struct LocatedParts {
    pub(crate) parts: Vec<PartLocation>,
    /// The byte range that the parts cover: of the plaintext for [`PartQuery::ClearBytes`], else of the stored data.
    pub(crate) bytes: Range<u64>,
    pub(crate) volumes: Vec<VolumeRef>,
}

pub(crate) struct PartLocation {
    /// The offset of the part's first byte in the stored data.
    pub(crate) offset: u64,
    /// The bytes that encryption has added to the earlier parts.
    overhead_before: u64,
    pub(crate) part: Part,
    /// The part's chunk map; `None` if the part is empty.
    pub(crate) extent: Option<Extent>,
}

impl PartLocation {
    /// The part's range in the plaintext of an object in the authenticated format.
    pub(crate) fn clear_bytes(&self) -> Result<Range<u64>, Error> {
        match (self.offset.checked_sub(self.overhead_before), cipher::clear_size(self.part.size)) {
            (Some(start), Some(size)) => Ok(start..start + size),
            _ => {
                Err(Error::corrupt(format!("encrypted part {} has a wrong size", self.part.number)))
            }
        }
    }
}

impl LocatedParts {
    /// Joins the consecutive pages that cover `bytes`.
    pub(crate) fn join(pages: Vec<Self>, bytes: Range<u64>) -> Self {
        let first_volumes = pages.iter().filter_map(|page| page.volumes.first());
        let all = CapabilitySet::union(first_volumes.map(|volume| &volume.capabilities));
        let with_all = |volume| VolumeRef { capabilities: all.clone(), ..volume };
        let mut joined = Self { parts: Vec::new(), bytes, volumes: Vec::new() };
        for page in pages {
            joined.parts.extend(page.parts);
            joined.volumes.extend(page.volumes.into_iter().map(with_all));
        }
        joined
    }

    pub(crate) fn take_extents(&mut self) -> Vec<Extent> {
        self.parts.iter_mut().filter_map(|located| located.extent.take()).collect()
    }
}

impl PartPager {
    /// Returns a pager for a multipart version; `None` for other versions, and if the data was discarded.
    pub(crate) fn of(handle: &ContainerHandle, entry: &ObjectEntry) -> Option<Self> {
        let assembly = entry.parts.filter(|_| !entry.drained)?;
        let upload = UploadHandle::new(handle.clone(), &entry.name, assembly.upload);
        Some(Self { upload, count: assembly.count.into(), with_chunk_maps: true })
    }

    /// Omits extents and volumes from the pages.
    pub(crate) fn without_chunk_maps(self) -> Self {
        Self { with_chunk_maps: false, ..self }
    }

    /// Streams the pages that cover a byte range of the object, fetching each on demand.
    pub(crate) fn pages(
        self,
        range: Range<u64>,
    ) -> impl Stream<Item = Result<LocatedParts, Error>> + Send {
        self.pages_by(PartQuery::Bytes, range)
    }

    /// Like [`Self::pages`], for either kind of byte range.
    pub(crate) fn pages_by(
        self,
        query: fn(Range<u64>) -> PartQuery,
        range: Range<u64>,
    ) -> impl Stream<Item = Result<LocatedParts, Error>> + Send {
        stream::try_unfold((self, range), move |(parts, rest)| async move {
            if rest.is_empty() {
                return Ok(None);
            }
            let page = parts.page(&query(rest.clone())).await?;
            let rest = page.bytes.end..rest.end;
            Ok(Some((page, (parts, rest))))
        })
    }

    /// Fetches the first page of the selected parts. The selection must not be empty.
    pub(crate) async fn page(&self, selection: &PartQuery) -> Result<LocatedParts, Error> {
        let range = |range: &Range<u64>| request::Range { start: range.start, end: range.end };
        let request = v1::LocatePartsRequest {
            upload: Some(self.upload.message()),
            wanted: Some(match selection {
                PartQuery::Bytes(bytes) => request::Wanted::Bytes(range(bytes)),
                PartQuery::ClearBytes(bytes) => request::Wanted::ClearBytes(range(bytes)),
                PartQuery::Ordinals(ordinals) => request::Wanted::Positions(range(ordinals)),
            }),
            tables: self.with_chunk_maps,
        };
        let handle = &self.upload.handle;
        let (metadata, route, sent_at) = (&handle.metadata, handle.route(), Instant::now());
        let response = call!(metadata, route, Read, UploadsClient::locate_parts, request);
        let response = response.await?;
        let parts =
            response.parts.into_iter().map(parse_part_location).collect::<Result<Vec<_>, _>>()?;
        let bytes = self.covered_range(&parts, selection).ok_or_else(|| {
            Error::corrupt(format!("the parts of upload {} are inconsistent", self.upload.id))
        })?;
        let (issued, seconds) = (response.capabilities, response.capability_seconds);
        let volumes = volumes_with_capabilities(response.volumes, issued, seconds, sent_at);
        Ok(LocatedParts { parts, bytes, volumes })
    }

    /// Returns the byte range of a page, or `None` if the page has a gap or starts at the wrong offset.
    fn covered_range(&self, parts: &[PartLocation], selection: &PartQuery) -> Option<Range<u64>> {
        let start = parts.first()?.offset;
        let end =
            parts.iter().try_fold(start, |end, PartLocation { offset, part, extent, .. }| {
                let is_fully_mapped =
                    !self.with_chunk_maps || extent.as_ref().map_or(0, Extent::length) == part.size;
                end.checked_add(part.size).filter(|_| is_fully_mapped && *offset == end)
            })?;
        match selection {
            PartQuery::Bytes(bytes) if !(start..end).contains(&bytes.start) => None,
            PartQuery::ClearBytes(bytes) => {
                let (first, last) = (parts.first()?.clear_bytes(), parts.last()?.clear_bytes());
                Some(first.ok()?.start..last.ok()?.end).filter(|page| page.contains(&bytes.start))
            }
            _ => Some(start..end),
        }
    }
}

fn parse_part_location(message: v1::LocatedPart) -> Result<PartLocation, Error> {
    Ok(PartLocation {
        offset: message.offset,
        overhead_before: message.overhead_before,
        part: message.part.unwrap_or_default().try_into()?,
        extent: message.extent.map(TryInto::try_into).transpose()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{BlobId, VolumeId};
    use transport::{Secret, Verbs};

    #[test]
    fn a_volume_of_joined_pages_has_the_capabilities_of_all() {
        let (blobs, id) = ([1, 2].map(|n| BlobId([n; 16])), VolumeId(1));
        let key = Secret::new([1; 32]).keys().capabilities;
        let page = |blob: BlobId| {
            let proof = key.mint(&blob, id, Verbs::GET, 100).as_bytes().to_vec();
            let issued = vec![v1::Capability { blob: blob.0.to_vec(), volume: id.0, proof }];
            let capabilities = CapabilitySet::new(issued, 10, Instant::now());
            let volumes = vec![VolumeRef { capabilities, ..VolumeRef::unknown(id) }];
            LocatedParts { parts: Vec::new(), bytes: 0..0, volumes }
        };
        let volume = LocatedParts::join(blobs.map(page).into(), 0..0).volumes.pop().unwrap();
        assert!(blobs.iter().all(|blob| volume.capabilities.header(blob, id).is_some()));
    }
}
