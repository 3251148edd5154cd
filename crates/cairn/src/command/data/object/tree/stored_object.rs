//! The content stored under a name, to be compared with a file.

use super::time::Changed;
use client::Client;
use gateway::whole::{Kind, Unreadable, Whole};
use model::{AccountName, ContainerName, Hash, ObjectEntry};

/// The content that an object has, or stands for.
pub struct Stored {
    /// Bytes; unknown of the largest objects of Swift's clients.
    pub size: Option<u64>,
    /// BLAKE3, where that is known.
    pub hash: Option<Hash>,
    /// When it was changed.
    pub changed: Changed,
    /// Where it is read, if the object does not have it itself.
    pub elsewhere: Option<Whole>,
}

impl Stored {
    /// Of an entry of a listing with properties.
    pub async fn find(
        client: &Client,
        (account, container): (&AccountName, &ContainerName),
        entry: &ObjectEntry,
        to_read: bool,
    ) -> Result<Self, Unreadable> {
        let properties = entry.properties.as_ref();
        if properties.and_then(|properties| Kind::of(entry, properties)).is_none() {
            let changed = Changed::of(entry, properties);
            let (size, hash) = (Some(entry.size), entry.hash);
            return Ok(Self { size, hash, changed, elsewhere: None });
        }
        let names = (account, container, &entry.name);
        let mut whole = Whole::find(client, names, None, to_read).await?;
        let object = &mut whole.object;
        let is_newer = whole.modified > object.entry.modified;
        object.entry.modified = object.entry.modified.max(whole.modified);
        let mut changed = Changed::of(&object.entry, Some(&object.properties));
        if !whole.is_plain {
            // There is no hash to fall back on, so that any time has to do; unless segments were changed
            // after the object that names them, and has kept its time.
            changed.is_proof = !(is_newer && changed.is_kept);
        }
        let hash = object.entry.hash.filter(|_| whole.is_plain);
        Ok(Self { size: whole.size, hash, changed, elsewhere: Some(whole) })
    }
}
