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
