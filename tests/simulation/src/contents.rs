//! Identifies object data, and matches partial observations against it.

use bytes::Bytes;
use std::{
    collections::{BTreeMap, HashMap},
    ops::Range,
};

/// Identifies object data by the first 8 bytes of its BLAKE3.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ContentId(pub u64);

impl ContentId {
    /// The id of these bytes.
    pub fn of(bytes: &[u8]) -> Self {
        Self::of_hash(blake3::hash(bytes).as_bytes())
    }

    /// The id of the bytes with this hash.
    pub fn of_hash(hash: &[u8; 32]) -> Self {
        let mut first = [0; 8];
        first.copy_from_slice(&hash[..8]);
        Self(u64::from_le_bytes(first))
    }
}

/// A partial view of data whose hash is unknown, as it is after an append or a truncation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Observation {
    /// The size of the object.
    pub size: u64,
    /// The range that was read, end exclusive.
    pub range: (u64, u64),
    /// The id of the bytes in that range.
    pub bytes: ContentId,
}

impl Observation {
    /// An observation of the size only.
    pub fn size(size: u64) -> Self {
        Self { size, range: (0, 0), bytes: ContentId::of(&[]) }
    }

    /// An observation of the size and a byte range.
    pub fn part(size: u64, range: Range<u64>, bytes: &[u8]) -> Self {
        Self { size, range: (range.start, range.end), bytes: ContentId::of(bytes) }
    }
}

/// All data that an object has or could have. Derived results are cached.
#[derive(Debug, Clone, Default)]
pub struct ContentStore {
    known: BTreeMap<ContentId, Bytes>,
    appended: HashMap<(ContentId, ContentId), ContentId>,
    truncated: HashMap<(ContentId, u64), ContentId>,
    parts: HashMap<(ContentId, (u64, u64)), ContentId>,
}

impl ContentStore {
    /// Stores data, and returns its id.
    pub fn register(&mut self, bytes: Bytes) -> ContentId {
        let content = ContentId::of(&bytes);
        self.known.insert(content, bytes);
        content
    }

    /// The data with this id.
    pub fn get(&self, content: ContentId) -> Option<&Bytes> {
        self.known.get(&content)
    }

    /// The size of the data with this id.
    pub fn size(&self, content: ContentId) -> Option<u64> {
        self.get(content).map(|bytes| bytes.len() as u64)
    }

    /// Returns the result of an append.
    pub fn append(&mut self, to: ContentId, suffix: ContentId) -> Option<ContentId> {
        if let Some(cached) = self.appended.get(&(to, suffix)) {
            return Some(*cached);
        }
        let joined = [self.get(to)?.clone(), self.get(suffix)?.clone()].concat();
        let content = self.register(joined.into());
        self.appended.insert((to, suffix), content);
        Some(content)
    }

    /// Returns the result of a truncation, or `None` if the data is shorter than `size`.
    pub fn truncate(&mut self, content: ContentId, size: u64) -> Option<ContentId> {
        if let Some(cached) = self.truncated.get(&(content, size)) {
            return Some(*cached);
        }
        let bytes = self.get(content)?;
        let prefix = (size <= bytes.len() as u64).then(|| bytes.slice(..size as usize))?;
        let prefix = self.register(prefix);
        self.truncated.insert((content, size), prefix);
        Some(prefix)
    }

    /// Whether the data matches an observation.
    pub fn matches_observation(&mut self, content: ContentId, observation: &Observation) -> bool {
        if self.size(content) != Some(observation.size) {
            return false;
        }
        let (start, end) = observation.range;
        let part = self.parts.get(&(content, observation.range)).copied().or_else(|| {
            let bytes = self.get(content)?.get(start as usize..end as usize)?;
            let part = ContentId::of(bytes);
            self.parts.insert((content, observation.range), part);
            Some(part)
        });
        part == Some(observation.bytes)
    }
}
