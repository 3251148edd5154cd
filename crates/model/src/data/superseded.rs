//! The data that names have lost while they were queued for replication. It may have moved on to other names.

use serde::{Deserialize, Serialize};

/// How many of the last losses are known.
const MAX_LATEST: usize = 64;

/// What an object has in common with its copies, also with those that have other parts or another key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Fingerprint {
    /// The size of the plaintext, in bytes.
    pub size: u64,
    /// The MD5 of the plaintext, if known.
    pub md5: Option<[u8; 16]>,
}

impl Fingerprint {
    /// Whether the two objects may have the same data.
    pub fn may_equal(self, other: Self) -> bool {
        self.size == other.size && self.md5.zip(other.md5).is_none_or(|(own, other)| own == other)
    }
}

/// The current versions of a source that were replaced or deleted while their names were queued.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Superseded {
    /// Their number, since the source got its rule.
    pub count: u64,
    /// The data of the last ones, in the order of time.
    pub latest: Vec<Fingerprint>,
}

impl Superseded {
    /// Records another version.
    pub fn add(&mut self, data: Fingerprint) {
        self.count += 1;
        self.latest.push(data);
        if self.latest.len() > MAX_LATEST {
            self.latest.remove(0);
        }
    }

    /// The data that was added after an earlier `count`; `None` if not all of it is known.
    pub fn since(&self, count: u64) -> Option<&[Fingerprint]> {
        let added = usize::try_from(self.count.checked_sub(count)?).ok()?;
        Some(&self.latest[self.latest.len().checked_sub(added)?..])
    }
}
