//! The chunks of versions that are made of parts.

use super::object::MAX_ROWS_AT_ONCE;
use crate::{
    Failure, PartId,
    kv::{chunks, layout, part},
};
use model::{ContainerId, Error, Extent, Part, Subject, UploadId};
use std::ops::Range;
use store::Read;

/// Most parts that are located at once.
const MAX_LOCATED: usize = 1000;

/// The parts of a version that a reader asks for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WantedParts {
    /// Those that have some of these bytes.
    Bytes(Range<u64>),
    /// Those at these places in the version, counted from 1.
    Places(Range<u32>),
}

impl WantedParts {
    fn include(&self, place: u32, bytes: Range<u64>) -> bool {
        match self {
            Self::Bytes(wanted) => wanted.start.max(bytes.start) < wanted.end.min(bytes.end),
            Self::Places(wanted) => wanted.contains(&place),
        }
    }
}

/// A part of a version, with its whole chunk table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LocatedPart {
    /// Its place in the version, counted from 1.
    pub place: u32,
    /// The offset of its first byte in the version.
    pub offset: u64,
    /// The part.
    pub part: Part,
    /// Its chunks, unless it is empty.
    pub extent: Option<Extent>,
}

/// The first of the wanted parts of the version that an upload became: at most 1,000, and with at most
/// 4,096 rows unless it is a single one. They are found for the deletion grace after the version is gone.
pub fn locate_parts(
    view: &dyn Read,
    container: &ContainerId,
    upload: &UploadId,
    wanted: WantedParts,
) -> Result<Vec<LocatedPart>, Failure> {
    let gone =
        || Error::not_found(Subject::Object, format!("no version has the parts of {upload}"));
    let layout = layout::read(view, upload)?;
    let layout = layout.filter(|it| it.container == *container && !it.runs.is_empty());
    let layout = layout.ok_or_else(gone)?;
    let (mut located, mut end, mut rows) = (Vec::new(), 0u64, 0);
    for (place, (number, size)) in (1..).zip(layout.sizes()) {
        let offset = end;
        end = offset.saturating_add(size);
        if !wanted.include(place, offset..end) {
            continue;
        }
        let part = part::read(view, PartId { upload: *upload, number })?.ok_or_else(gone)?;
        rows += part.rows();
        if located.len() >= MAX_LOCATED || rows > MAX_ROWS_AT_ONCE && !located.is_empty() {
            break;
        }
        let extent = part.extent.as_ref().map(|extent| chunks::read(view, extent)).transpose()?;
        located.push(LocatedPart { place, offset, part: part.into_model(number), extent });
    }
    Ok(located)
}
