//! Small contents: they wait in the metadata until a pack takes them.

use crate::{BlobId, ContainerId, Slot};
use bytes::Bytes;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::{fmt, ops::Deref};

/// The largest content that can travel in the command that stores it.
pub const MAX_SMALL_BYTES: u64 = 128 << 10;

/// The account that the footers of a pack's chunks name. Their object is the pack's id.
pub const PACKS_ACCOUNT: &str = ".cairn";

/// The container that those footers name.
pub const PACKS_CONTAINER: &str = "packs";

/// Where the bytes of a small content are.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum SmallPlace {
    /// In the metadata of its partition.
    Waiting {
        /// Its number among the contents that wait there. No number is used twice.
        number: u64,
    },
    /// In a pack.
    Packed {
        /// The pack's blob.
        pack: BlobId,
        /// The first byte of the content in the pack.
        offset: u64,
    },
}

/// The bytes of a small content. `Debug` shows only their number.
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

/// The end of a pack's id. The bytes behind the slot stay random: they choose a chunk's directory.
const PACK_MARK: &[u8] = b"\xffpack\x00";

/// The end of the id of a pack that makes room.
const ROOM_MARK: &[u8] = b"\xffpack\x01";

impl BlobId {
    /// The id of a pack, made of the first ten bytes of this one. See also [`Self::makes_room`].
    pub fn for_pack(mut self, makes_room: bool) -> Self {
        self.0[10..].copy_from_slice(if makes_room { ROOM_MARK } else { PACK_MARK });
        self
    }

    /// Whether it is the id of a pack. No user gets a capability for one.
    pub fn is_pack(&self) -> bool {
        self.0.ends_with(PACK_MARK) || self.makes_room()
    }

    /// Whether it is the id of a pack that replaces sparse ones in a full store. Its chunks may take
    /// half of a volume's reserve.
    pub fn makes_room(&self) -> bool {
        self.0.ends_with(ROOM_MARK)
    }
}

impl ContainerId {
    /// Stands for the container in records about the packs of a slot. It is routed as they are, and no
    /// name has it as its hash, so no user has rights to it.
    pub fn of_packs(slot: Slot) -> Self {
        let mut bytes = [0; Self::LEN];
        bytes[..2].copy_from_slice(&slot.0.to_be_bytes());
        Self(bytes)
    }

    /// Whether [`Self::of_packs`] made it.
    pub fn is_of_packs(&self) -> bool {
        *self == Self::of_packs(self.slot())
    }
}
