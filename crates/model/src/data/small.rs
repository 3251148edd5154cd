//! Small objects, whose data stays inline in the metadata until it is moved into a pack.

use crate::{BlobId, ContainerId, Slot};
use bytes::Bytes;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::{fmt, ops::Deref};

/// Maximum size of inline data, which is part of the command that stores it.
pub const MAX_SMALL_BYTES: u64 = 128 << 10;

/// The account in the footers of a pack's chunks. The object name there is the pack's id.
pub const PACKS_ACCOUNT: &str = ".cairn";

/// The container in those footers.
pub const PACKS_CONTAINER: &str = "packs";

/// Where a small object's data is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum SmallPlace {
    /// Not packed yet: inline in the metadata of its partition.
    Waiting {
        /// Its number among the partition's inline data. Numbers are never reused.
        number: u64,
    },
    /// In a pack.
    Packed {
        /// The pack's blob.
        pack: BlobId,
        /// The offset of the data in the pack.
        offset: u64,
    },
}

/// A small object's data. `Debug` shows only the length.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct SmallBytes(pub Bytes);

impl Deref for SmallBytes {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.0
    }
}

impl From<Bytes> for SmallBytes {
    fn from(bytes: Bytes) -> Self {
        Self(bytes)
    }
}

impl fmt::Debug for SmallBytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SmallBytes({} bytes)", self.len())
    }
}

impl Serialize for SmallBytes {
    fn serialize<S: Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        s.serialize_bytes(self)
    }
}

impl<'de> Deserialize<'de> for SmallBytes {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        <&[u8]>::deserialize(d).map(|bytes| Self(Bytes::copy_from_slice(bytes)))
    }
}

/// The suffix of a pack's id. The bytes after the slot stay random: they choose a chunk's directory.
const PACK_SUFFIX: &[u8] = b"\xffpack\x00";

/// The suffix of the id of a pack that is written to reclaim space in a full cluster.
const SPACE_RECLAIMING_PACK_SUFFIX: &[u8] = b"\xffpack\x01";

impl BlobId {
    /// Returns a pack id that keeps the first ten bytes of this id. See also [`Self::makes_room`].
    pub fn for_pack(mut self, reclaims_space: bool) -> Self {
        self.0[10..].copy_from_slice(if reclaims_space {
            SPACE_RECLAIMING_PACK_SUFFIX
        } else {
            PACK_SUFFIX
        });
        self
    }

    /// Whether it is the id of a pack. No user gets a capability for one.
    pub fn is_pack(&self) -> bool {
        self.0.ends_with(PACK_SUFFIX) || self.makes_room()
    }

    /// Whether it is the id of a pack that replaces sparse packs to reclaim space in a full cluster. Its chunks may use
    /// half of a volume's reserve.
    pub fn makes_room(&self) -> bool {
        self.0.ends_with(SPACE_RECLAIMING_PACK_SUFFIX)
    }
}

impl ContainerId {
    /// The pseudo container in records about a slot's packs. It routes to that slot, and no name hashes to it, so no
    /// user has access to it.
    pub fn of_packs(slot: Slot) -> Self {
        let mut bytes = [0; Self::LEN];
        bytes[..2].copy_from_slice(&slot.0.to_be_bytes());
        Self(bytes)
    }

    /// Whether this is the id of a pseudo container from [`Self::of_packs`].
    pub fn is_of_packs(&self) -> bool {
        *self == Self::of_packs(self.slot())
    }
}
