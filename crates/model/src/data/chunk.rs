//! Chunk names, and the chunk maps that record where chunks are.

use crate::{BlobId, Error, Method, PolicyName, VolumeId, WriteId};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use std::{fmt, str::FromStr};

/// A chunk's name: `<blob>.<metachunk>.<position>.<write>`. Created exclusively, never
/// replaced, never reused.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ChunkName {
    /// The blob that the chunk belongs to.
    pub blob: BlobId,
    /// Number of the metachunk within the blob, from 0.
    pub metachunk: u32,
    /// Position within the metachunk: data fragments first, then parity.
    pub position: u8,
    /// Distinguishes this chunk from all others ever written for the same position.
    pub write: WriteId,
}

impl fmt::Display for ChunkName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{}.{}", self.blob, self.metachunk, self.position, self.write)
    }
}

impl fmt::Debug for ChunkName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl FromStr for ChunkName {
    type Err = Error;
    fn from_str(s: &str) -> Result<Self, Error> {
        let fail = || {
            Error::invalid(format!(
                "{:?} is not a chunk name (<blob>.<metachunk>.<position>.<write>)",
                s.chars().take(80).collect::<String>()
            ))
        };
        let mut parts = s.split('.');
        let mut part = || parts.next().ok_or_else(fail);
        let name = Self {
            blob: part()?.parse().map_err(|_| fail())?,
            metachunk: part()?.parse().map_err(|_| fail())?,
            position: part()?.parse().map_err(|_| fail())?,
            write: part()?.parse().map_err(|_| fail())?,
        };
        // Accept only the canonical form: no signs, leading zeros, upper case or further parts.
        if parts.next().is_some() || name.to_string() != s {
            return Err(fail());
        }
        Ok(name)
    }
}

impl Serialize for ChunkName {
    fn serialize<S: Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        if s.is_human_readable() {
            s.collect_str(self)
        } else {
            (self.blob, self.metachunk, self.position, self.write).serialize(s)
        }
    }
}

impl<'de> Deserialize<'de> for ChunkName {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        if d.is_human_readable() {
            return String::deserialize(d)?.parse().map_err(de::Error::custom);
        }
        let (blob, metachunk, position, write) = Deserialize::deserialize(d)?;
        Ok(Self { blob, metachunk, position, write })
    }
}

/// The chunk locations of one metachunk: one entry of a chunk map.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(remote = "Self")]
pub struct Metachunk {
    /// Bytes of object data in the metachunk.
    pub length: u64,
    /// The write id of its chunks, except for those in `rewritten`.
    pub write: WriteId,
    /// The volume of each position; `None` where no chunk is durable.
    pub volumes: Vec<Option<VolumeId>>,
    /// Positions that were rebuilt or moved after the upload, each with the write id of the newer chunk.
    pub rewritten: Vec<(u8, WriteId)>,
    /// Present if the chunks hold the data compressed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub compression: Option<Compression>,
}

/// How a compressed metachunk is stored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Compression {
    /// The bytes that are cut into stripes.
    pub stored: u64,
    /// The encoded index of its frames. Empty if only the chunks' footers have the index.
    pub index: Vec<u8>,
}

impl Compression {
    /// The longest index in the chunk map of an object: that of 64 frames. Only the first metachunk has one.
    pub const MAX_INDEX_BYTES: usize = 5 + 2 * 64;
}

/// A stored row has no field in reserve. So that of a compressed metachunk lists this impossible volume first, and its
/// [`Compression`] follows it.
const COMPRESSED: Option<VolumeId> = Some(VolumeId(0));

impl Serialize for Metachunk {
    fn serialize<S: Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        let Self { length, write, volumes, rewritten, compression } = self;
        match compression {
            _ if s.is_human_readable() => Self::serialize(self, s),
            None => (length, write, volumes, rewritten).serialize(s),
            Some(compression) => {
                let volumes = [&[COMPRESSED], &volumes[..]].concat();
                (length, write, volumes, rewritten, compression).serialize(s)
            }
        }
    }
}

impl<'de> Deserialize<'de> for Metachunk {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        if d.is_human_readable() {
            Self::deserialize(d)
        } else {
            d.deserialize_tuple(5, RowVisitor)
        }
    }
}

struct RowVisitor;

impl<'de> de::Visitor<'de> for RowVisitor {
    type Value = Metachunk;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a row of a chunk map")
    }

    fn visit_seq<A: de::SeqAccess<'de>>(self, mut fields: A) -> Result<Metachunk, A::Error> {
        let too_short = || de::Error::custom("a row of a chunk map is truncated");
        let mut row = Metachunk {
            length: fields.next_element()?.ok_or_else(too_short)?,
            write: fields.next_element()?.ok_or_else(too_short)?,
            volumes: fields.next_element()?.ok_or_else(too_short)?,
            rewritten: fields.next_element()?.ok_or_else(too_short)?,
            compression: None,
        };
        if row.volumes.first() == Some(&COMPRESSED) {
            row.volumes.remove(0);
            row.compression = Some(fields.next_element()?.ok_or_else(too_short)?);
        }
        Ok(row)
    }
}

impl Metachunk {
    /// The bytes that are cut into stripes, from which the sizes of the chunks follow.
    pub fn stored_length(&self) -> u64 {
        self.compression.as_ref().map_or(self.length, |compression| compression.stored)
    }

    /// The write id of one position.
    pub fn write_of(&self, position: u8) -> WriteId {
        self.rewritten.iter().find(|(p, _)| *p == position).map_or(self.write, |(_, w)| *w)
    }

    /// The number of positions that have a durable chunk.
    pub fn durable(&self) -> usize {
        self.volumes.iter().flatten().count()
    }

    /// Records that `chunk` is stored on `volume`, replacing the previous chunk of its position. Ignores a position
    /// that is out of range.
    pub fn name(&mut self, chunk: &ChunkName, volume: VolumeId) {
        let Some(entry) = self.volumes.get_mut(usize::from(chunk.position)) else { return };
        *entry = Some(volume);
        self.rewritten.retain(|(position, _)| *position != chunk.position);
        self.rewritten.extend((chunk.write != self.write).then_some((chunk.position, chunk.write)));
        self.rewritten.sort_unstable();
    }
}

/// A run of metachunks written under one blob id. An object has several extents if it was appended to, truncated or
/// uploaded in parts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Extent {
    /// The blob id, with which its chunk names begin.
    pub blob: BlobId,
    /// The blob under which the bytes were first written, which differs from `blob` in a link or a snapshot. Footers
    /// and checksums refer to this id.
    pub origin: BlobId,
    /// The policy it was written with.
    pub policy: PolicyName,
    /// How its stripes were encoded.
    pub method: Method,
    /// The number of blocks in a full chunk.
    pub chunk_blocks: u32,
    /// The chunk map, indexed by metachunk number.
    pub metachunks: Vec<Metachunk>,
}

impl Extent {
    /// Bytes of object data in the extent.
    pub fn length(&self) -> u64 {
        self.metachunks.iter().map(|m| m.length).sum()
    }

    /// The bytes that compression saves, before redundancy.
    pub fn saved_bytes(&self) -> u64 {
        self.metachunks.iter().map(|m| m.length.saturating_sub(m.stored_length())).sum()
    }

    /// Whether any metachunk is compressed.
    pub fn is_compressed(&self) -> bool {
        self.metachunks.iter().any(|m| m.compression.is_some())
    }

    /// Every chunk that should be on a disk, with its volume.
    pub fn chunks(&self) -> impl Iterator<Item = (VolumeId, ChunkName)> + '_ {
        (0u32..).zip(&self.metachunks).flat_map(move |(number, metachunk)| {
            (0u8..).zip(&metachunk.volumes).filter_map(move |(position, volume)| {
                let name = self.chunk_name(number, position)?;
                Some(((*volume)?, name))
            })
        })
    }

    /// The name of the chunk at a position of a metachunk.
    pub fn chunk_name(&self, metachunk: u32, position: u8) -> Option<ChunkName> {
        let locations = self.metachunks.get(metachunk as usize)?;
        Some(ChunkName {
            blob: self.blob,
            metachunk,
            position,
            write: locations.write_of(position),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_canonical_chunk_names_parse() {
        let text = "000102030405060708090a0b0c0d0e0f.7.11.0123456789abcdef";
        let name: ChunkName = text.parse().unwrap();
        assert_eq!((name.metachunk, name.position, name.to_string()), (7, 11, text.to_owned()));
        for bad in [
            "000102030405060708090a0b0c0d0e0f.07.11.0123456789abcdef",
            "000102030405060708090A0b0c0d0e0f.7.11.0123456789abcdef",
            "000102030405060708090a0b0c0d0e0f.7.256.0123456789abcdef",
            "000102030405060708090a0b0c0d0e0f.7.11.0123456789abcdef.1",
            "000102030405060708090a0b0c0d0e0f.+7.11.0123456789abcdef",
            "../../etc/passwd",
            "",
        ] {
            assert!(bad.parse::<ChunkName>().is_err(), "{bad}");
        }
    }
}
