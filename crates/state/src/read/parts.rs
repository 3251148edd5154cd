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
use model::{ContainerId, Error, Extent, ObjectName, Part, Subject, UploadId};
use std::ops::Range;

/// Maximum number of parts that one call locates.
const MAX_LOCATED: usize = 1000;

/// The parts of a version that a reader requests.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PartRange {
    /// The parts that overlap this range of the stored bytes.
    Bytes(Range<u64>),
    /// The parts that overlap this range of the plaintext.
    ClearBytes(Range<u64>),
    /// The parts with these ordinals: the version's first part has ordinal 1, whatever its part number.
    Ordinals(Range<u32>),
}

impl PartRange {
    fn includes(&self, ordinal: u32, stored: Range<u64>, clear: Range<u64>) -> bool {
        match self {
            Self::Bytes(range) => range.start.max(stored.start) < range.end.min(stored.end),
            Self::ClearBytes(range) => range.start.max(clear.start) < range.end.min(clear.end),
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
    /// The bytes of `offset` that authenticated encryption added to the earlier parts.
    pub overhead_before: u64,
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
    name: &ObjectName,
    upload: &UploadId,
    range: PartRange,
) -> Result<Vec<LocatedPart>, Failure> {
    let missing =
        || Error::not_found(Subject::Object, format!("no version has the parts of {upload}"));
    // Policies grant access by name, so the id alone must not open an upload.
    let layout = layout::of_object(view, container, name, upload)?;
    let layout = layout.filter(|layout| !layout.runs.is_empty()).ok_or_else(missing)?;
    let (mut located, mut end, mut clear_end, mut metachunks) = (Vec::new(), 0u64, 0u64, 0);
    for (ordinal, (number, size)) in (1..).zip(layout.sizes()) {
        let (offset, clear_offset) = (end, clear_end);
        end = offset.saturating_add(size);
        clear_end = clear_offset.saturating_add(layout.clear_size(size));
        if !range.includes(ordinal, offset..end, clear_offset..clear_end) {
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
        let (part, overhead_before) = (part.into_model(number), offset - clear_offset);
        located.push(LocatedPart { ordinal, offset, overhead_before, part, extent });
    }
    Ok(located)
}
