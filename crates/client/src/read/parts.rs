//! The parts of a version, page after page. They are found by the upload's id, so a slow reader can
//! finish a version that was replaced.

use crate::{
    Error, VolumeRef, capabilities::volumes_with_capabilities, container::Place, level::UPLOADS,
    metadata::ask, upload::UploadRef,
};
use futures::{Stream, stream};
use model::{Extent, ObjectEntry, Part};
use proto::v1::{self, locate_parts_request as request, uploads_client::UploadsClient};
use std::ops::Range;
use tokio::time::Instant;

/// The parts of a version.
#[derive(Clone)]
pub(crate) struct Parts {
    upload: UploadRef,
    pub(crate) count: u64,
    tables: bool,
}

/// Some of the parts of a version.
#[derive(Debug, Clone)]
pub(crate) enum Wanted {
    /// Those that overlap these bytes of the content.
    Bytes(Range<u64>),
    /// Those at these positions, counted from 0.
    Positions(Range<u64>),
}

/// Parts that follow each other; one at least.
pub(crate) struct Page {
    pub(crate) parts: Vec<LocatedPart>,
    /// Their bytes in the content.
    pub(crate) bytes: Range<u64>,
    pub(crate) volumes: Vec<VolumeRef>,
}

pub(crate) struct LocatedPart {
    /// Of its first byte in the content.
    pub(crate) offset: u64,
    pub(crate) part: Part,
    /// An empty part has none.
    pub(crate) extent: Option<Extent>,
}

impl Page {
    pub(crate) fn take_extents(&mut self) -> Vec<Extent> {
        self.parts.iter_mut().filter_map(|located| located.extent.take()).collect()
    }
}

impl Parts {
    /// Those of a version, if its content is in parts.
    pub(crate) fn of(place: &Place, entry: &ObjectEntry) -> Option<Self> {
        let assembly = entry.parts.filter(|_| !entry.drained)?;
        let upload = UploadRef::new(place.clone(), &entry.name, assembly.upload);
        Some(Self { upload, count: assembly.count.into(), tables: true })
    }

    /// Its pages have neither extents nor volumes.
    pub(crate) fn without_tables(self) -> Self {
        Self { tables: false, ..self }
    }

    /// The pages that cover a range within the content. Each is asked for when it is needed.
    pub(crate) fn pages(self, range: Range<u64>) -> impl Stream<Item = Result<Page, Error>> + Send {
        stream::try_unfold((self, range), |(parts, rest)| async move {
            if rest.is_empty() {
                return Ok(None);
            }
            let page = parts.page(&Wanted::Bytes(rest.clone())).await?;
            let rest = page.bytes.end..rest.end;
            Ok(Some((page, (parts, rest))))
        })
    }

    /// The first of the wanted parts. The version must have one of them.
    pub(crate) async fn page(&self, wanted: &Wanted) -> Result<Page, Error> {
        let range = |range: &Range<u64>| request::Range { start: range.start, end: range.end };
        let request = v1::LocatePartsRequest {
            upload: Some(self.upload.message()),
            wanted: Some(match wanted {
                Wanted::Bytes(bytes) => request::Wanted::Bytes(range(bytes)),
                Wanted::Positions(positions) => request::Wanted::Positions(range(positions)),
            }),
            tables: self.tables,
        };
        let place = &self.upload.place;
        let (metadata, route, asked) = (&place.metadata, place.route(), Instant::now());
        let answer = ask!(metadata, route, Read, UploadsClient::locate_parts, request, UPLOADS);
        let answer = answer.await?;
        let parts = answer.parts.into_iter().map(located).collect::<Result<Vec<_>, _>>()?;
        let bytes = self.covered(&parts, wanted).ok_or_else(|| {
            Error::corrupt(format!("the parts of upload {} do not fit together", self.upload.id))
        })?;
        let (given, seconds) = (answer.capabilities, answer.capability_seconds);
        let volumes = volumes_with_capabilities(answer.volumes, given, seconds, asked);
        Ok(Page { parts, bytes, volumes })
    }

    /// The bytes of a page, unless it has a gap or begins at the wrong place.
    fn covered(&self, parts: &[LocatedPart], wanted: &Wanted) -> Option<Range<u64>> {
        let start = parts.first()?.offset;
        let end = parts.iter().try_fold(start, |end, LocatedPart { offset, part, extent }| {
            let whole = !self.tables || extent.as_ref().map_or(0, Extent::length) == part.size;
            end.checked_add(part.size).filter(|_| whole && *offset == end)
        })?;
        match wanted {
            Wanted::Bytes(bytes) if !(start..end).contains(&bytes.start) => None,
            _ => Some(start..end),
        }
    }
}

fn located(message: v1::LocatedPart) -> Result<LocatedPart, Error> {
    Ok(LocatedPart {
        offset: message.offset,
        part: message.part.unwrap_or_default().try_into()?,
        extent: message.extent.map(TryInto::try_into).transpose()?,
    })
}
