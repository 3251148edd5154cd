//! The stored object that a file is compared with.

use super::mtime::ChangeTime;
use client::Client;
use gateway::resolve::{IndirectKind, LogicalObject, ResolveError};
use model::{AccountName, ContainerName, Hash, ObjectEntry};

/// The size, hash and time of an object's data. Manifests and symlinks are resolved.
pub struct StoredObject {
    /// The size in bytes; unknown for the largest Swift large objects.
    pub size: Option<u64>,
    /// The BLAKE3 hash of the data, if known.
    pub hash: Option<Hash>,
    /// When the data was last changed.
    pub changed: ChangeTime,
    /// Where to read the data, if it is in other objects.
    pub referenced: Option<LogicalObject>,
}

impl StoredObject {
    /// Resolves an entry of a listing that includes properties.
    pub async fn find(
        client: &Client,
        (account, container): (&AccountName, &ContainerName),
        entry: &ObjectEntry,
        will_read: bool,
    ) -> Result<Self, ResolveError> {
        let properties = entry.properties.as_ref();
        if properties.and_then(|properties| IndirectKind::of(entry, properties)).is_none() {
            let changed = ChangeTime::of(entry, properties);
            let (size, hash) = (Some(entry.size), entry.hash);
            return Ok(Self { size, hash, changed, referenced: None });
        }
        let names = (account, container, &entry.name);
        let mut logical_object = LogicalObject::find(client, names, None, will_read).await?;
        let object = &mut logical_object.object;
        let is_newer = logical_object.modified > object.entry.modified;
        object.entry.modified = object.entry.modified.max(logical_object.modified);
        let mut changed = ChangeTime::of(&object.entry, Some(&object.properties));
        if !logical_object.is_plain {
            // A large object has no hash to fall back on, so trust its time. The exception is a manifest that records
            // an mtime and whose segments changed later.
            changed.is_reliable = !(is_newer && changed.is_recorded);
        }
        let hash = object.entry.hash.filter(|_| logical_object.is_plain);
        Ok(Self { size: logical_object.size, hash, changed, referenced: Some(logical_object) })
    }
}
