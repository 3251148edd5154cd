//! The data of the replicated bucket, as one site's disks have it.

use crate::{observer::Observer, small::blobs};
use bytes::Bytes;
use kvstore::Read;
use model::{ChunkName, ContainerId, Extent, ObjectEntry, VersionPosition};
use state::{
    Failure,
    read::{self, SmallSource},
};
use std::collections::BTreeMap;

/// Where the data of each version is, after a log entry.
#[derive(Clone, Default)]
pub struct DataMap {
    versions: BTreeMap<VersionPosition, (VersionShape, Location)>,
    /// Whether the packer has nothing left to pack or compact.
    pub is_packed: bool,
}

#[derive(Clone)]
enum Location {
    Inline(Bytes),
    Packed { pack: Extent, offset: u64 },
    Extents(Vec<Extent>),
}

/// How a version is stored.
#[derive(Clone)]
pub struct VersionShape {
    /// Its listing entry, with the size of the stored bytes.
    pub entry: ObjectEntry,
    /// Whether the stored bytes are ciphertext.
    pub is_encrypted: bool,
    /// Whether they are in a pack.
    pub is_packed: bool,
}

/// A version on the disks.
pub struct StoredVersion {
    /// How it is stored.
    pub shape: VersionShape,
    /// `None` if too few of its chunks are valid.
    pub bytes: Option<Vec<u8>>,
}

/// The versions of one site that have data.
pub type StoredVersions = BTreeMap<VersionPosition, StoredVersion>;

impl DataMap {
    /// Reads the locations of a bucket's versions.
    pub fn read(
        view: &dyn Read,
        id: &ContainerId,
        entries: &[ObjectEntry],
    ) -> Result<Self, Failure> {
        let mut versions = BTreeMap::new();
        for entry in entries.iter().filter(|entry| !entry.marker && !entry.drained) {
            let (object, source) = match entry.parts {
                Some(_) => (read::locate(view, id, &entry.name, Some(entry.version))?, None),
                None => read::locate_any(view, id, &entry.name, Some(entry.version))?,
            };
            let location = match source {
                Some(SmallSource::Waiting { bytes, .. }) => Location::Inline(bytes.0),
                Some(SmallSource::Packed { extent, offset }) => {
                    Location::Packed { pack: extent, offset }
                }
                None => Location::Extents(object.extents().to_vec()),
            };
            let shape = VersionShape {
                is_encrypted: object.encryption.is_some(),
                is_packed: matches!(location, Location::Packed { .. }),
                entry: object.entry,
            };
            let at = VersionPosition { name: entry.name.clone(), version: entry.version };
            versions.insert(at, (shape, location));
        }
        let packs = read::packs(view, None, usize::MAX)?;
        let is_compacted = packs.iter().all(|pack| pack.usage.bytes >= pack.usage.content_bytes);
        Ok(Self { versions, is_packed: is_compacted && read::status(view)?.small.unpacked == 0 })
    }

    /// Decodes each version from the chunk files of the site that `observer` watches.
    pub fn decode(&self, observer: &Observer) -> StoredVersions {
        let files =
            &mut |volume, name: &ChunkName| observer.read_chunk(volume, name).ok().map(Bytes::from);
        let mut stored = StoredVersions::new();
        for (at, (shape, location)) in &self.versions {
            let bytes = match location {
                Location::Inline(bytes) => Some(bytes.to_vec()),
                Location::Packed { pack, offset } => {
                    let range = *offset..offset + shape.entry.size;
                    // A flipped bit in another object of the pack does not matter to a reader that checks the hash.
                    let has_hash = |bytes: &Vec<u8>| {
                        shape
                            .entry
                            .hash
                            .is_some_and(|hash| hash.0 == *blake3::hash(bytes).as_bytes())
                    };
                    blobs::read_range(pack, range.clone(), files)
                        .or_else(|| blobs::read_unverified(pack, range, files).filter(has_hash))
                }
                Location::Extents(extents) => {
                    let pieces =
                        extents.iter().map(|it| blobs::read_range(it, 0..it.length(), files));
                    pieces.collect::<Option<Vec<_>>>().map(|pieces| pieces.concat())
                }
            };
            stored.insert(at.clone(), StoredVersion { shape: shape.clone(), bytes });
        }
        stored
    }
}

/// The versions that cannot be decoded.
pub fn unreadable(stored: &StoredVersions) -> impl Iterator<Item = &VersionPosition> {
    stored.iter().filter(|(_, version)| version.bytes.is_none()).map(|(at, _)| at)
}
