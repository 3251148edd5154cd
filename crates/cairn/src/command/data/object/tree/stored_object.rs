//! The stored object that a file is compared with.

use super::{Tree, mode::FileMode, mtime::ChangeTime};
use client::Error;
use gateway::resolve::{IndirectKind, LogicalObject};
use model::{Hash, ObjectEntry, Version};

/// The size, hash, time and mode of an object's data. Manifests and Swift's symlinks are resolved.
pub struct StoredObject {
    pub version: Version,
    /// The size in bytes; unknown for the largest Swift large objects.
    pub size: Option<u64>,
    /// The BLAKE3 hash of the data, if known.
    pub hash: Option<Hash>,
    /// When the data was last changed.
    pub changed: ChangeTime,
    /// The mode that the writer recorded.
    pub mode: Option<FileMode>,
    /// Whether the caller may read the properties. If not, no recorded mode or time is known.
    pub has_properties: bool,
    /// Where to read the data, if it is in other objects.
    pub referenced: Option<LogicalObject>,
}

impl StoredObject {
    /// Resolves an entry of a listing, and fetches its properties if the listing has none.
    pub async fn find(tree: &Tree, listed: &ObjectEntry, will_read: bool) -> anyhow::Result<Self> {
        let mut shown = None;
        if listed.properties.is_none() {
            match tree.client.show_object(&tree.account, &tree.container, &listed.name).await {
                Err(Error::Denied(_)) if !will_read => {}
                result => shown = Some(result?),
            }
        }
        let (entry, properties) = match &shown {
            Some(object) => (&object.entry, Some(&object.properties)),
            None => (listed, listed.properties.as_ref()),
        };
        if properties.and_then(|properties| IndirectKind::of(entry, properties)).is_some() {
            return Self::resolve(tree, entry, will_read).await;
        }
        Ok(Self {
            version: entry.version,
            size: Some(entry.size),
            hash: entry.hash,
            changed: ChangeTime::of(entry, properties),
            mode: properties.and_then(|properties| FileMode::recorded(entry, properties)),
            has_properties: properties.is_some(),
            referenced: None,
        })
    }

    async fn resolve(tree: &Tree, entry: &ObjectEntry, will_read: bool) -> anyhow::Result<Self> {
        let names = (&tree.account, &tree.container, &entry.name);
        let mut logical_object = LogicalObject::find(&tree.client, names, None, will_read).await?;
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
        let mode = FileMode::recorded(&object.entry, &object.properties);
        Ok(Self {
            version: entry.version,
            size: logical_object.size,
            hash,
            changed,
            mode: mode.filter(|mode| mode.is_file()),
            has_properties: true,
            referenced: Some(logical_object),
        })
    }

    /// Whether the object's data is the target of a symbolic link.
    pub fn is_link(&self) -> bool {
        self.mode.is_some_and(FileMode::is_link)
    }
}
