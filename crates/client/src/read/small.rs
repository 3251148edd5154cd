//! Small contents: their bytes travel in the command that stores them, and are read from the metadata
//! or from a pack.

mod read;
mod short;
mod tries;
mod write;

pub(crate) use read::{SmallRead, read_located};
pub(crate) use tries::Tries;
pub(crate) use write::SmallWrite;

use crate::{ChunkState, Error};
use bytes::Bytes;
use layout::Geometry;
use model::{Extent, Hash, SmallPlace};
use proto::v1::{self, pack_chunk::State};
use std::{ops::Range, time::Duration};

/// A small content that was located.
#[derive(Clone)]
pub(crate) struct Small {
    pub(crate) place: SmallPlace,
    pub(crate) waited: Option<Duration>,
    /// Not verified yet.
    bytes: Option<Bytes>,
    pack: Option<Extent>,
    verified: Vec<v1::PackChunk>,
}

impl Small {
    pub(crate) fn of(message: v1::SmallContent) -> Result<Self, Error> {
        let lacks = || Error::internal("a small content was located without a place");
        let place = message.place.ok_or_else(lacks)?.try_into()?;
        let waits = matches!(place, SmallPlace::Waiting { .. });
        Ok(Self {
            place,
            waited: waits.then(|| Duration::from_micros(message.waited_micros)),
            bytes: message.content.map(Into::into),
            pack: message.pack.map(TryInto::try_into).transpose()?,
            verified: message.verified,
        })
    }

    /// The state of a chunk of the pack, if the metadata node had it verified.
    pub(crate) fn state(&self, metachunk: u32, position: u8) -> Option<ChunkState> {
        let (pack, wanted) = (self.pack.as_ref()?, (metachunk, u32::from(position)));
        let chunk = self.verified.iter().find(|it| (it.metachunk, it.position) == wanted)?;
        let length = pack.metachunks.get(metachunk as usize)?.length;
        let bytes = Geometry::new(pack.method).body_bytes(length);
        Some(match chunk.state.clone()? {
            State::Whole(_) => ChunkState::Present { bytes, footer: None },
            State::Missing(_) => ChunkState::Missing,
            State::Damaged(reason) => ChunkState::Damaged { reason },
            State::Unknown(reason) => ChunkState::Unknown { reason },
        })
    }

    /// The pack's chunk table, and the range in it of this content of `size` bytes.
    pub(crate) fn in_pack(&self, size: u64) -> Option<(&Extent, Range<u64>)> {
        let SmallPlace::Packed { offset, .. } = self.place else { return None };
        Some((self.pack.as_ref()?, offset..offset.saturating_add(size)))
    }
}

/// The numbers of the metachunks that hold a range of a pack, each with its part of the range.
pub(crate) fn rows(pack: &Extent, range: Range<u64>) -> impl Iterator<Item = (u32, Range<u64>)> {
    let mut end = 0;
    (0..).zip(&pack.metachunks).filter_map(move |(number, row)| {
        let start = end;
        end += row.length;
        let (from, to) = (range.start.max(start), range.end.min(end));
        (from < to).then(|| (number, from - start..to - start))
    })
}

pub(crate) fn hash_of(bytes: &[u8]) -> Hash {
    Hash(*blake3::hash(bytes).as_bytes())
}
