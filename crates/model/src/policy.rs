//! Storage policies: how object data is replicated or erasure-coded.

use crate::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use std::{fmt, str::FromStr, sync::Arc};

/// The size of a full block, which holds one fragment. It is the unit of encoding, checksums and transfer.
pub const BLOCK_BYTES: u64 = 64 * 1024;

/// Maximum chunks per metachunk: the codes work over GF(256), and position masks have 32 bits.
pub const MAX_WIDTH: usize = 32;

/// Maximum blocks per chunk. With their checksums and the footer they stay under 64 MiB.
pub const MAX_CHUNK_BLOCKS: u32 = 1008;

/// How stripes are encoded into fragments.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Method {
    /// Replication: every chunk holds the same data.
    Copies {
        /// The number of copies, 1 or more.
        copies: u8,
    },
    /// `data` fragments and `parity` fragments of a systematic Reed-Solomon code.
    Erasure {
        /// k, 1 or more.
        data: u8,
        /// m, 1 or more.
        parity: u8,
    },
}

impl Method {
    /// Checks the bounds: at least one data fragment, at most 32 in all.
    pub fn checked(self) -> Result<Self, Error> {
        let (k, m) = (self.data(), self.parity());
        let is_valid = match self {
            Self::Copies { copies } => copies >= 1,
            Self::Erasure { data, parity } => data >= 1 && parity >= 1,
        };
        if !is_valid || self.width() > MAX_WIDTH {
            return Err(Error::invalid(format!(
                "a policy needs at least one data fragment and at most {MAX_WIDTH} chunks in all, \
                 not {k}+{m}"
            )));
        }
        Ok(self)
    }

    /// k: fragments needed to read, 1 for copies.
    pub fn data(self) -> usize {
        match self {
            Self::Copies { .. } => 1,
            Self::Erasure { data, .. } => data.into(),
        }
    }

    /// m: fragments that may be lost.
    pub fn parity(self) -> usize {
        match self {
            Self::Copies { copies } => usize::from(copies.saturating_sub(1)),
            Self::Erasure { parity, .. } => parity.into(),
        }
    }

    /// k + m: chunks of a full metachunk.
    pub fn width(self) -> usize {
        self.data() + self.parity()
    }

    /// Bytes of fragments in each chunk of a metachunk of `length` bytes, ignoring the padding of the last stripe.
    pub fn chunk_bytes(self, length: u64) -> u64 {
        length.div_ceil(self.data() as u64)
    }

    /// The write quorum: the chunks that must be durable before a write is acknowledged. It is k+1 for an erasure code,
    /// and otherwise a majority of the copies.
    pub fn quorum(self) -> usize {
        match self {
            Self::Copies { copies: 0 | 1 } => 1,
            Self::Copies { copies } => (usize::from(copies) / 2 + 1).max(2),
            Self::Erasure { data, .. } => usize::from(data) + 1,
        }
    }
}

/// The `chunk_method` form: `plain/nb_copy=3`, `ec/algo=rs_vand,k=6,m=3`.
impl fmt::Display for Method {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Copies { copies } => write!(f, "plain/nb_copy={copies}"),
            Self::Erasure { data, parity } => write!(f, "ec/algo=rs_vand,k={data},m={parity}"),
        }
    }
}

/// Accepted values of `algo`. The first is Cairn's. The others are OpenIO's library-specific names for a
/// Vandermonde Reed-Solomon code, which are equivalent as far as a policy is concerned.
const VANDERMONDE: [&str; 4] =
    ["rs_vand", "liberasurecode_rs_vand", "isa_l_rs_vand", "jerasure_rs_vand"];

/// Other parameters, such as OpenIO's `distance`, are ignored.
impl FromStr for Method {
    type Err = Error;
    fn from_str(s: &str) -> Result<Self, Error> {
        let fail = || {
            Error::invalid(format!(
                "{:?} is not a valid chunk method; write it like plain/nb_copy=3 or \
                 ec/algo=rs_vand,k=6,m=3",
                s.chars().take(80).collect::<String>()
            ))
        };
        let (kind, parameters) = s.split_once('/').ok_or_else(fail)?;
        let value = |key: &str| {
            parameters.split(',').filter_map(|p| p.split_once('=')).find(|(k, _)| *k == key)
        };
        let number = |key: &str| value(key).and_then(|(_, v)| v.parse().ok()).ok_or_else(fail);
        match kind {
            "plain" => Self::Copies { copies: number("nb_copy")? },
            "ec" if value("algo").is_none_or(|(_, v)| VANDERMONDE.contains(&v)) => {
                Self::Erasure { data: number("k")?, parity: number("m")? }
            }
            _ => return Err(fail()),
        }
        .checked()
    }
}

impl Serialize for Method {
    fn serialize<S: Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        if s.is_human_readable() {
            s.collect_str(self)
        } else {
            match self {
                Self::Copies { copies } => (0u8, *copies, 0u8).serialize(s),
                Self::Erasure { data, parity } => (1u8, *data, *parity).serialize(s),
            }
        }
    }
}

impl<'de> Deserialize<'de> for Method {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        if d.is_human_readable() {
            return String::deserialize(d)?.parse().map_err(de::Error::custom);
        }
        match <(u8, u8, u8)>::deserialize(d)? {
            (0, copies, 0) => Self::Copies { copies },
            (1, data, parity) => Self::Erasure { data, parity },
            other => return Err(de::Error::custom(format!("unknown chunk method {other:?}"))),
        }
        .checked()
        .map_err(de::Error::custom)
    }
}

/// The name of a policy: 1 to 32 letters, digits, '-' and '_'.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(transparent)]
pub struct PolicyName(Arc<str>);

impl PolicyName {
    /// The name.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for PolicyName {
    type Err = Error;
    fn from_str(s: &str) -> Result<Self, Error> {
        let is_valid = (1..=32).contains(&s.len())
            && s.bytes().all(|b| b.is_ascii_alphanumeric() || b"-_".contains(&b));
        if !is_valid {
            return Err(Error::invalid(format!(
                "{:?} is not a valid policy name: use 1 to 32 letters, digits, '-' and '_'",
                s.chars().take(80).collect::<String>()
            )));
        }
        Ok(Self(s.into()))
    }
}

impl<'de> Deserialize<'de> for PolicyName {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        String::deserialize(d)?.parse().map_err(de::Error::custom)
    }
}

impl fmt::Display for PolicyName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for PolicyName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// A policy's rule for small objects: those of at most `bytes` use `policy` instead.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SmallObjects {
    /// The size in bytes of the largest object that uses `policy`.
    pub bytes: u64,
    /// The policy for small objects.
    pub policy: PolicyName,
}

/// A storage policy: a named erasure code or number of copies.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Policy {
    /// Its name.
    pub name: PolicyName,
    /// Replication or erasure coding.
    pub method: Method,
    /// The number of 64 KiB blocks in a full chunk. The chunks of an object's last metachunk may be shorter.
    pub chunk_blocks: u32,
    /// Another policy for small objects.
    pub small: Option<SmallObjects>,
}

impl Policy {
    /// The default number of blocks in a full chunk: 32 MiB. Larger chunks need fewer syncs; smaller ones lose less
    /// when a volume fails during a write.
    pub const DEFAULT_CHUNK_BLOCKS: u32 = 512;

    /// A policy with chunks of the default size.
    pub fn new(name: &str, method: Method) -> Result<Self, Error> {
        Self { name: name.parse()?, method, chunk_blocks: Self::DEFAULT_CHUNK_BLOCKS, small: None }
            .checked()
    }

    /// Validates the method and the chunk size.
    pub fn checked(self) -> Result<Self, Error> {
        self.method.checked()?;
        if !(1..=MAX_CHUNK_BLOCKS).contains(&self.chunk_blocks) {
            return Err(Error::invalid(format!(
                "policy {}: a chunk must have 1 to {MAX_CHUNK_BLOCKS} blocks of 64 KiB, not {}",
                self.name, self.chunk_blocks
            )));
        }
        Ok(self)
    }

    /// The policies every cluster has from the start.
    pub fn built_in() -> Vec<Policy> {
        let copies = |name, copies| Self::new(name, Method::Copies { copies });
        let code = |name, data, parity| Self::new(name, Method::Erasure { data, parity });
        [
            copies("SINGLE", 1),
            copies("TWOCOPIES", 2),
            copies("THREECOPIES", 3),
            // For three machines with two disks each: writes still succeed with one machine down.
            code("EC22", 2, 2),
            code("EC32", 3, 2),
            code("EC42", 4, 2),
            code("EC63", 6, 3),
            code("EC84", 8, 4),
            code("EC124", 12, 4),
        ]
        .into_iter()
        .flatten()
        .collect()
    }

    /// Bytes of object data in a full metachunk.
    pub fn metachunk_bytes(&self) -> u64 {
        self.method.data() as u64 * u64::from(self.chunk_blocks) * BLOCK_BYTES
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn methods_round_trip_and_have_the_documented_quorum() {
        let table = [
            ("plain/nb_copy=1", 1, 0, 1),
            ("plain/nb_copy=2", 1, 1, 2),
            ("plain/nb_copy=3", 1, 2, 2),
            ("plain/nb_copy=5", 1, 4, 3),
            ("ec/algo=rs_vand,k=6,m=3", 6, 3, 7),
        ];
        for (text, k, m, quorum) in table {
            let method: Method = text.parse().unwrap();
            assert_eq!(method.to_string(), text);
            assert_eq!((method.data(), method.parity(), method.quorum()), (k, m, quorum));
        }
        for library in ["liberasurecode_rs_vand", "isa_l_rs_vand", "jerasure_rs_vand"] {
            let method: Method = format!("ec/algo={library},k=6,m=3,distance=1").parse().unwrap();
            assert_eq!(method.to_string(), "ec/algo=rs_vand,k=6,m=3");
        }
        assert!("ec/algo=isa_l_rs_cauchy,k=6,m=3".parse::<Method>().is_err());
        for bad in ["", "plain/nb_copy=0", "plain/nb_copy=33", "ec/k=30,m=3", "ec/k=0,m=2", "x/y"] {
            assert!(bad.parse::<Method>().is_err(), "{bad}");
        }
    }

    #[test]
    fn built_in_policies_are_complete() {
        let names: Vec<_> = Policy::built_in().iter().map(|p| p.name.to_string()).collect();
        let copies = ["SINGLE", "TWOCOPIES", "THREECOPIES"];
        let codes = ["EC22", "EC32", "EC42", "EC63", "EC84", "EC124"];
        assert_eq!(names, [&copies[..], &codes].concat());
    }
}
