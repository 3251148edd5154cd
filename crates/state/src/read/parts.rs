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
    fn includes(&self, part: &PartPosition) -> bool {
        match self {
            Self::Bytes(range) => overlap(range, &part.stored),
            Self::ClearBytes(range) => overlap(range, &part.clear),
            Self::Ordinals(range) => range.contains(&part.ordinal),
        }
    }
}

fn overlap(a: &Range<u64>, b: &Range<u64>) -> bool {
    a.start.max(b.start) < a.end.min(b.end)
}

/// Where a part is in its version. The default is before the first part.
#[derive(Default)]
struct PartPosition {
    ordinal: u32,
    /// The part's range of the stored bytes.
    stored: Range<u64>,
    /// The part's range of the plaintext.
    clear: Range<u64>,
}

impl PartPosition {
    /// Moves on to the next part, which has these sizes.
    fn advance(&mut self, stored_size: u64, clear_size: u64) {
        self.ordinal += 1;
        self.stored = self.stored.end..self.stored.end.saturating_add(stored_size);
        self.clear = self.clear.end..self.clear.end.saturating_add(clear_size);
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
    let layout = layout::of_object(view, container, name, upload)?.ok_or_else(missing)?;
    let was_never_completed = layout.runs.is_empty();
    if was_never_completed {
        return Err(missing().into());
    }

    let mut located = Vec::new();
    let mut metachunks = 0;
    let mut position = PartPosition::default();
    for (number, size) in layout.sizes() {
        position.advance(size, layout.clear_size(size));
        if !range.includes(&position) {
            continue;
        }
        let part = part::read(view, PartId { upload: *upload, number })?.ok_or_else(missing)?;
        metachunks += part.rows();
        let exceeds_limits = located.len() >= MAX_LOCATED || metachunks > MAX_METACHUNKS_PER_CALL;
        if exceeds_limits && !located.is_empty() {
            break;
        }
        let extent = match &part.extent {
            Some(extent) => Some(chunk_map::read(view, extent)?),
            None => None,
        };
        located.push(LocatedPart {
            ordinal: position.ordinal,
            offset: position.stored.start,
            overhead_before: position.stored.start - position.clear.start,
            part: part.into_model(number),
            extent,
        });
    }
    Ok(located)
}
