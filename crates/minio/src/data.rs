//! Reads the data of a version. For each part: join the shards, decrypt, decompress.

mod frames;
pub(crate) mod shards;

pub use frames::decompress;

use crate::{
    Drives, Object, invalid, packets,
    pieces::{Pieces, cut},
};
use shards::Blocks;
use std::{io, ops::Range, sync::Arc};

impl Drives {
    /// A range of the data of `object.versions[version]`. The pieces have exactly its length, or end with an error.
    pub fn read(
        self: &Arc<Self>,
        object: Arc<Object>,
        version: usize,
        range: Range<u64>,
    ) -> Pieces {
        let sizes = match &object.versions[version].content {
            Ok(Some(content)) => &content.part_sizes[..],
            _ => &[],
        };
        let mut wanted = Vec::new();
        let mut start = 0;
        for (part, size) in sizes.iter().enumerate() {
            let within =
                range.start.saturating_sub(start)..range.end.saturating_sub(start).min(*size);
            wanted.extend((!within.is_empty()).then_some((part, within)));
            start += size;
        }
        if range.end > start {
            return failure(invalid("the range is beyond the end of the data"));
        }
        let drives = self.clone();
        let read = move |(part, within)| {
            read_part(&drives, &object, version, part, within).unwrap_or_else(failure)
        };
        Box::new(wanted.into_iter().flat_map(read))
    }
}

fn failure(error: io::Error) -> Pieces {
    Box::new(std::iter::once(Err(error)))
}

pub(crate) fn read_part(
    drives: &Drives,
    object: &Object,
    version: usize,
    part: usize,
    range: Range<u64>,
) -> io::Result<Pieces> {
    let version = &object.versions[version];
    let (Ok(Some(content)), Some(layout)) = (&version.content, &version.elected.record.layout)
    else {
        return Err(invalid("it has no data"));
    };
    let part = layout.parts[part];
    // Compressed data is read from the start of its part.
    let start = if content.is_compressed { 0 } else { range.start };
    let (stored_start, plain_start) = match content.key {
        Some(_) => packets::start_before(start),
        None => (start, start),
    };
    let blocks = Blocks::open(drives, object, version, layout, part, stored_start)?;
    let within_blocks = stored_start % layout.block_bytes;
    let mut pieces = cut(Box::new(blocks), within_blocks, part.stored_bytes - stored_start);
    if let Some(key) = &content.key {
        pieces = packets::decrypt(pieces, key.of_part(part.number), plain_start);
    }
    if content.is_compressed {
        pieces = decompress(pieces);
    }
    Ok(cut(pieces, range.start - plain_start, range.end - range.start))
}
