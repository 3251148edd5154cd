//! The chunks of multipart objects.

use super::object::MAX_METACHUNKS_PER_CALL;
use crate::{
    Failure, PartId,
    kv::{
        chunks::chunk_map,
        multipart::{layout, part},
    },
};
use kvstore::Read;
use model::{ContainerId, Error, Extent, Part, Subject, UploadId};
use std::ops::Range;

/// Maximum number of parts that one call locates.
const MAX_LOCATED: usize = 1000;

/// The parts of a version that a reader requests.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PartRange {
    /// The parts that overlap this byte range.
    Bytes(Range<u64>),
    /// The parts with these ordinals: the version's first part has ordinal 1, whatever its part number.
    Ordinals(Range<u32>),
}

impl PartRange {
    fn includes(&self, ordinal: u32, bytes: Range<u64>) -> bool {
        match self {
            Self::Bytes(range) => range.start.max(bytes.start) < range.end.min(bytes.end),
            Self::Ordinals(range) => range.contains(&ordinal),
        }
    }
}

/// A part of a version, with its whole chunk map.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LocatedPart {
    /// Its ordinal among the version's parts, counted from 1.
    pub ordinal: u32,
    /// The offset of its first byte in the version.
    pub offset: u64,
    /// The part.
    pub part: Part,
    /// Its chunks, unless it is empty.
    pub extent: Option<Extent>,
}

/// Locates the parts of a completed upload that are in `range`. The result is cut off at 1,000 parts or 4,096
/// metachunks, but always includes the first match, whatever its size.
///
/// Parts remain readable for the deletion grace period after their version is removed.
pub fn locate_parts(
    view: &dyn Read,
    container: &ContainerId,
    upload: &UploadId,
    range: PartRange,
) -> Result<Vec<LocatedPart>, Failure> {
    let missing =
        || Error::not_found(Subject::Object, format!("no version has the parts of {upload}"));
    let layout = layout::read(view, upload)?;
    let layout = layout.filter(|layout| layout.container == *container && !layout.runs.is_empty());
    let layout = layout.ok_or_else(missing)?;
    let (mut located, mut end, mut metachunks) = (Vec::new(), 0u64, 0);
    for (ordinal, (number, size)) in (1..).zip(layout.sizes()) {
        let offset = end;
        end = offset.saturating_add(size);
        if !range.includes(ordinal, offset..end) {
            continue;
        }
        let part = part::read(view, PartId { upload: *upload, number })?.ok_or_else(missing)?;
        metachunks += part.rows();
        if located.len() >= MAX_LOCATED
            || metachunks > MAX_METACHUNKS_PER_CALL && !located.is_empty()
        {
            break;
        }
        let extent =
            part.extent.as_ref().map(|extent| chunk_map::read(view, extent)).transpose()?;
        located.push(LocatedPart { ordinal, offset, part: part.into_model(number), extent });
    }
    Ok(located)
}
