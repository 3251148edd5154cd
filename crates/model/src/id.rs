//! Identifiers. Fixed-size ones are shown as lower-case hexadecimal and parsed back from it.

use crate::{AccountName, ContainerName, Error};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use std::{fmt, str::FromStr};

macro_rules! bytes_id {
    ($(#[$doc:meta])* $name:ident, $len:literal, $what:literal) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(pub [u8; $len]);

        impl $name {
            /// Its length in bytes.
            pub const LEN: usize = $len;

            /// The bytes.
            pub fn as_bytes(&self) -> &[u8; $len] {
                &self.0
            }
        }

        impl TryFrom<&[u8]> for $name {
            type Error = Error;
            fn try_from(bytes: &[u8]) -> Result<Self, Error> {
                bytes.try_into().map(Self).map_err(|_| {
                    Error::invalid(format!(
                        concat!($what, " has {} bytes; it must have ", $len), bytes.len()
                    ))
                })
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                let mut digits = [0; 2 * $len];
                hex::encode_to_slice(self.0, &mut digits).map_err(|_| fmt::Error)?;
                f.write_str(str::from_utf8(&digits).map_err(|_| fmt::Error)?)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{}({self})", stringify!($name))
            }
        }

        impl FromStr for $name {
            type Err = Error;
            fn from_str(s: &str) -> Result<Self, Error> {
                let mut bytes = [0; $len];
                hex::decode_to_slice(s, &mut bytes).map_err(|_| {
                    Error::invalid(format!(
                        concat!($what, " must be ", $len, " bytes in hexadecimal, not {:?}"),
                        s.chars().take(80).collect::<String>()
                    ))
                })?;
                Ok(Self(bytes))
            }
        }

        impl Serialize for $name {
            fn serialize<S: Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
                if s.is_human_readable() { s.collect_str(self) } else { self.0.serialize(s) }
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
                if d.is_human_readable() {
                    String::deserialize(d)?.parse().map_err(de::Error::custom)
                } else {
                    <[u8; $len]>::deserialize(d).map(Self)
                }
            }
        }
    };
}

bytes_id!(
    /// A cluster's id, chosen at random when the cluster is created.
    ClusterId,
    16,
    "a cluster id"
);
bytes_id!(
    /// A container's id: the BLAKE3 hash of the length-prefixed account name and container name.
    ContainerId,
    32,
    "a container id"
);
bytes_id!(
    /// A blob's id: two routing bytes (its container's slot) and 14 random bytes.
    BlobId,
    16,
    "a blob id"
);
bytes_id!(
    /// Identifies an object's data within its container. The writer may choose it; the default is the id of the
    /// blob that the data was first committed with.
    ContentId,
    16,
    "a content id"
);
bytes_id!(
    /// A multipart upload's id: two routing bytes as in a blob id, seven bytes of Raft log time and seven random bytes.
    UploadId,
    16,
    "an upload id"
);
bytes_id!(
    /// The id of a client's long-running job, chosen at random when the job starts.
    JobId,
    16,
    "a job id"
);
bytes_id!(
    /// A client's idempotency key for one mutation. A retry returns the result without applying it again.
    RequestId,
    16,
    "a request id"
);
bytes_id!(
    /// The BLAKE3 hash of an object's data.
    Hash,
    32,
    "a hash"
);

macro_rules! number_id {
    ($(#[$doc:meta])* $name:ident, $int:ty) => {
        $(#[$doc])*
        #[derive(
            Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize,
            Deserialize,
        )]
        #[serde(transparent)]
        pub struct $name(pub $int);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }

        impl FromStr for $name {
            type Err = Error;
            fn from_str(s: &str) -> Result<Self, Error> {
                s.parse().map(Self).map_err(|_| {
                    Error::invalid(format!("{:?} is not a valid {} number", s,
                        stringify!($name).trim_end_matches("Id").to_lowercase()))
                })
            }
        }
    };
}

number_id!(
    /// A metadata node. The id is generated with its data directory, so a wiped directory is a new node.
    NodeId,
    u64
);
number_id!(
    /// A volume. The directory partition assigns the numbers in order and never reuses one.
    VolumeId,
    u32
);
number_id!(
    /// A shard of the metadata. Partition 0 is the directory, which holds the cluster map and the users.
    PartitionId,
    u32
);
number_id!(
    /// The number of an object version: Raft log time of its commit in microseconds since 1970, in steps of 10.
    Version,
    u64
);
number_id!(
    /// One of the 65,536 slots that container ids hash to. Each partition owns a range of slots.
    Slot,
    u16
);
number_id!(
    /// A replica set: three or five metadata nodes that hold the same partitions.
    SetId,
    u32
);

impl SetId {
    /// The set with which a cluster begins. Only its nodes vote in the directory partition.
    pub const FIRST: SetId = SetId(0);
}

impl PartitionId {
    /// The partition that holds the cluster map.
    pub const DIRECTORY: PartitionId = PartitionId(0);
}

/// Distinguishes the writes of one chunk position: 48 bits of Raft log time in milliseconds, 16 random bits.
/// Shown as 16 hexadecimal digits.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct WriteId(pub u64);

impl WriteId {
    /// Creates an id from Raft log time in milliseconds and 16 random bits.
    pub fn new(millis: u64, random: u16) -> Self {
        Self((millis << 16) | u64::from(random))
    }

    /// The Raft log time of its creation, in milliseconds since 1970.
    pub fn millis(self) -> u64 {
        self.0 >> 16
    }
}

impl fmt::Display for WriteId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

impl fmt::Debug for WriteId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "WriteId({self})")
    }
}

impl FromStr for WriteId {
    type Err = Error;
    fn from_str(s: &str) -> Result<Self, Error> {
        let canonical = s.len() == 16 && s.bytes().all(|b| b"0123456789abcdef".contains(&b));
        let number = u64::from_str_radix(s, 16).ok().filter(|_| canonical);
        number.map(Self).ok_or_else(|| Error::invalid("a write id must be 16 hexadecimal digits"))
    }
}

impl ContainerId {
    /// Computes the id of a container from its account and name.
    pub fn of(account: &AccountName, container: &ContainerName) -> Self {
        let mut hasher = blake3::Hasher::new();
        for name in [account.as_str(), container.as_str()] {
            hasher.update(&(name.len() as u32).to_le_bytes());
            hasher.update(name.as_bytes());
        }
        Self(*hasher.finalize().as_bytes())
    }

    /// The slot that stores the container's metadata.
    pub fn slot(&self) -> Slot {
        Slot(u16::from_be_bytes([self.0[0], self.0[1]]))
    }
}

impl AccountName {
    /// The slot that stores the account's record and its container list.
    pub fn slot(&self) -> Slot {
        let hash = blake3::hash(self.as_str().as_bytes());
        Slot(u16::from_be_bytes([hash.as_bytes()[0], hash.as_bytes()[1]]))
    }
}

impl ContentId {
    /// The default id of inline data, which has no blob. Its first six bytes are the time in milliseconds: the index of
    /// content ids then grows at one end, and compactions need not rewrite it.
    pub fn ascending(micros: u64, mut random: [u8; 16]) -> Self {
        random[..6].copy_from_slice(&(micros / 1000).to_be_bytes()[2..]);
        Self(random)
    }
}

impl From<BlobId> for ContentId {
    /// The default content id, used if the writer chose none.
    fn from(blob: BlobId) -> Self {
        Self(blob.0)
    }
}

impl BlobId {
    /// The placeholder for entries without a blob, such as delete markers.
    pub const NONE: BlobId = BlobId([0; 16]);

    /// Creates a blob id for a container in `slot`, from 14 random bytes.
    pub fn new(slot: Slot, random: [u8; 14]) -> Self {
        let mut bytes = [0; 16];
        bytes[..2].copy_from_slice(&slot.0.to_be_bytes());
        bytes[2..].copy_from_slice(&random);
        Self(bytes)
    }

    /// The slot of the container that the blob was prepared for. Requests about the blob are routed by it.
    pub fn slot(&self) -> Slot {
        Slot(u16::from_be_bytes([self.0[0], self.0[1]]))
    }
}
