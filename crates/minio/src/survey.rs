//! The size of a bucket, and a digest that changes with anything in it.

use crate::{Drives, Object, SYSTEM_BUCKET, settings::settings_object, users};
use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

/// The unit in which file systems give out space.
const PAGE_BYTES: u64 = 4096;

/// The totals of some objects.
#[derive(Debug, Clone, Copy, Default)]
pub struct Survey {
    /// Versions and delete markers.
    pub versions: u64,
    /// Their plain size.
    pub bytes: u64,
    /// What MinIO has saved by compression, in versions that are not encrypted.
    pub saved_bytes: u64,
    /// About the space that the files take on all drives.
    pub disk_bytes: u64,
    pub has_encrypted: bool,
    pub has_unreadable: bool,
    /// Does not depend on the order of the objects, or on which drives are present.
    pub digest: u128,
}

impl Survey {
    fn add(&mut self, object: &Object, drives: &Drives) {
        // A directory and `xl.meta` on each drive.
        self.add_disk_bytes(2 * PAGE_BYTES * drives.sets[object.set].len() as u64);
        for version in &object.versions {
            let record = &version.elected.record;
            let fields = serde_json::json!([object.key, version.id, record.nanos, record.user]);
            let mut hash = [0; 16];
            hash.copy_from_slice(&blake3::hash(fields.to_string().as_bytes()).as_bytes()[..16]);
            self.digest = self.digest.wrapping_add(u128::from_le_bytes(hash));
            self.versions += 1;
            self.has_unreadable |= version.content.is_err();
            let (Ok(Some(content)), Some(layout)) = (&version.content, &record.layout) else {
                continue;
            };
            let stored =
                layout.parts.iter().fold(0u64, |sum, it| sum.saturating_add(it.stored_bytes));
            let shards = version.elected.holders.len() as u64;
            self.add_disk_bytes((stored / layout.data as u64).saturating_mul(shards));
            self.bytes = self.bytes.saturating_add(content.size);
            if content.encryption.is_some() {
                self.has_encrypted = true;
            } else {
                let saved = content.size.saturating_sub(stored);
                self.saved_bytes = self.saved_bytes.saturating_add(saved);
            }
        }
    }

    fn add_disk_bytes(&mut self, bytes: u64) {
        self.disk_bytes = self.disk_bytes.saturating_add(bytes);
    }
}

impl Drives {
    /// Walks a bucket, and keeps the number of versions so far in `progress`. The digest covers the settings too.
    pub fn survey(self: &Arc<Self>, bucket: &str, progress: &AtomicU64) -> Survey {
        // This also forgets the cached objects.
        let objects = self.walk(bucket);
        let mut settings = Survey::default();
        if let Some(object) = self.object(SYSTEM_BUCKET, &settings_object(bucket)) {
            settings.add(&object, self);
        }
        let mut survey = Survey { digest: settings.digest, ..Survey::default() };
        for object in objects {
            survey.add(&object, self);
            progress.store(survey.versions, Ordering::Relaxed);
        }
        survey
    }

    /// A digest of the users, groups, policies and service accounts.
    pub fn users_digest(self: &Arc<Self>) -> u128 {
        let mut survey = Survey::default();
        for top in users::directories() {
            self.walk_below(SYSTEM_BUCKET, &top).for_each(|object| survey.add(&object, self));
        }
        survey.digest
    }
}
