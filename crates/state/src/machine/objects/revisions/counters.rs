//! A container's live counters: the number of objects that have a current version, and the bytes of those versions.

use super::{ApplyContext, ObjectRevisions};
use crate::{Fatal, kv::objects::version::StoredRevision};
use model::{Fingerprint, Version};

/// The version of an object that the live counters include.
#[derive(Clone, Copy, PartialEq)]
pub(super) struct LiveVersion {
    version: Version,
    pub(super) data: Fingerprint,
}

impl LiveVersion {
    /// `None` for a delete marker.
    fn of(revision: &StoredRevision) -> Option<Self> {
        let (version, record) = revision;
        if record.is_marker() {
            return None;
        }
        let data = Fingerprint { size: record.clear_size(), md5: record.md5 };
        Some(Self { version: *version, data })
    }
}

impl ObjectRevisions<'_> {
    /// The version that is marked as current. An expired version counts until it is removed.
    pub(super) fn live_version(&self, cx: &ApplyContext) -> Result<Option<LiveVersion>, Fatal> {
        // Without a link the newest revision is current, and its record need not be copied.
        if self.links().current.is_none() {
            return Ok(self.newest().and_then(LiveVersion::of));
        }
        let current = self.marked_current(cx)?;
        Ok(current.as_ref().and_then(LiveVersion::of))
    }

    /// Counts the version that is current now, in place of the one that was counted.
    pub(super) fn update_live_counters(&mut self, cx: &mut ApplyContext) -> Result<(), Fatal> {
        let before = self.counted;
        let after = self.live_version(cx)?;
        self.counted = after;
        let container = &mut *self.container;
        // If the same version is still current, only its size can have changed.
        if let Some(before) = before
            && let Some(after) = after
            && before.version == after.version
        {
            container.live_bytes = container.live_bytes.saturating_add(after.data.size);
            cx.txn.decrease("container.live_bytes", &mut container.live_bytes, before.data.size);
            return Ok(());
        }
        if let Some(before) = before {
            cx.txn.decrease("container.live_objects", &mut container.live_objects, 1);
            cx.txn.decrease("container.live_bytes", &mut container.live_bytes, before.data.size);
        }
        if let Some(after) = after {
            container.live_objects += 1;
            container.live_bytes = container.live_bytes.saturating_add(after.data.size);
        }
        Ok(())
    }
}
