//! The location of a small object's data: inline in the metadata, or in a pack.

use crate::{Error, rpc::chunk_servers::ChunkState};
use bytes::Bytes;
use model::{Extent, Hash, SmallPlace};
use proto::v1::{self, verified_chunk::State};
use std::{ops::Range, time::Duration};
use stripe::StripeGeometry;

/// The location of a small object's data.
#[derive(Clone)]
pub(crate) struct SmallLocation {
    pub(crate) place: SmallPlace,
    /// How long inline data has waited to be packed.
    pub(crate) unpacked_for: Option<Duration>,
    /// The inline data, not verified yet.
    pub(super) inline_data: Option<Bytes>,
    pub(super) pack: Option<Extent>,
    verified_chunks: Vec<v1::VerifiedChunk>,
}

impl SmallLocation {
    pub(crate) fn from_message(message: v1::SmallContent) -> Result<Self, Error> {
        let missing_place_error =
            || Error::internal("the locate response lacks the location of a small object");
        let place = message.place.ok_or_else(missing_place_error)?.try_into()?;
        let is_inline = matches!(place, SmallPlace::Waiting { .. });
        Ok(Self {
            place,
            unpacked_for: is_inline.then(|| Duration::from_micros(message.waited_micros)),
            inline_data: message.content.map(Into::into),
            pack: message.pack.map(TryInto::try_into).transpose()?,
            verified_chunks: message.verified,
        })
    }

    /// The state of one of the pack's chunks, if the metadata node had a chunk server verify it.
    pub(crate) fn state(&self, metachunk: u32, position: u8) -> Option<ChunkState> {
        let (pack, key) = (self.pack.as_ref()?, (metachunk, u32::from(position)));
        let chunk =
            self.verified_chunks.iter().find(|chunk| (chunk.metachunk, chunk.position) == key)?;
        let length = pack.metachunks.get(metachunk as usize)?.stored_length();
        let bytes = StripeGeometry::new(pack.method).body_bytes(length);
        Some(verified_state(chunk.state.clone()?, ChunkState::Present { bytes, footer: None }))
    }

    /// Returns the pack's chunk map, and the object's byte range in the pack. `size` is the object's size.
    pub(crate) fn pack_range(&self, size: u64) -> Option<(&Extent, Range<u64>)> {
        let SmallPlace::Packed { offset, .. } = self.place else { return None };
        Some((self.pack.as_ref()?, offset..offset.saturating_add(size)))
    }
}

/// The state of a verified chunk, which is `present` if the chunk is intact.
pub(crate) fn verified_state(result: State, present: ChunkState) -> ChunkState {
    match result {
        State::Whole(_) => present,
        State::Missing(_) => ChunkState::Missing,
        State::Damaged(reason) => ChunkState::Damaged { reason },
        State::Unknown(reason) => ChunkState::Unknown { reason },
    }
}

/// Returns the indexes of the metachunks that hold a range of a pack, each with its share of the range.
pub(crate) fn metachunk_ranges(
    pack: &Extent,
    range: Range<u64>,
) -> impl Iterator<Item = (u32, Range<u64>)> {
    let mut end = 0;
    (0..).zip(&pack.metachunks).filter_map(move |(number, metachunk)| {
        let start = end;
        end += metachunk.length;
        let (from, to) = (range.start.max(start), range.end.min(end));
        (from < to).then(|| (number, from - start..to - start))
    })
}

pub(crate) fn hash_of(bytes: &[u8]) -> Hash {
    Hash(*blake3::hash(bytes).as_bytes())
}
