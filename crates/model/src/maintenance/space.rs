//! The sizes of buckets and accounts, and the sum that leads from them to the bytes on the disks.

use crate::{AccountName, AccountUsage, BucketUsage, Container, Quota, Sizes, SpaceMeasurement};
use serde::Serialize;
use std::ops::AddAssign;

/// The most accounts, and the most buckets, that a usage report lists.
pub const MAX_USAGE_ROWS: u32 = 10_000;

impl Sizes {
    /// The sizes according to a container's counters.
    pub fn of(container: &Container) -> Self {
        Self {
            current_objects: container.live_objects,
            current_bytes: container.live_bytes,
            old_versions: container.objects.saturating_sub(container.live_objects),
            old_bytes: container.bytes.saturating_sub(container.live_bytes),
            upload_bytes: container.uploading,
        }
    }

    /// Current objects, old versions and incomplete uploads together. Quotas limit this figure.
    pub fn total_bytes(&self) -> u64 {
        self.current_bytes.saturating_add(self.old_bytes).saturating_add(self.upload_bytes)
    }

    /// Whether at least 90% of one of these quotas is used. A quota of 0 is meant to stop all writes.
    #[doc(hidden)]
    pub fn is_near_quota(&self, bytes: Option<u64>, objects: Option<u64>) -> bool {
        let is_near = |used: u64, quota: Option<u64>| {
            quota.is_some_and(|quota| quota > 0 && used >= quota - quota / 10)
        };
        is_near(self.total_bytes(), bytes) || is_near(self.current_objects, objects)
    }
}

impl AddAssign for Sizes {
    fn add_assign(&mut self, other: Self) {
        self.current_objects = self.current_objects.saturating_add(other.current_objects);
        self.current_bytes = self.current_bytes.saturating_add(other.current_bytes);
        self.old_versions = self.old_versions.saturating_add(other.old_versions);
        self.old_bytes = self.old_bytes.saturating_add(other.old_bytes);
        self.upload_bytes = self.upload_bytes.saturating_add(other.upload_bytes);
    }
}

impl BucketUsage {
    /// The usage of a container.
    pub fn of(container: &Container) -> Self {
        Self {
            account: container.account.clone(),
            bucket: container.name.clone(),
            sizes: Sizes::of(container),
            quota_bytes: container.byte_limit(),
            quota_objects: container.limits().and_then(|quota| finite(quota.0.objects)),
        }
    }
}

impl AccountUsage {
    /// An account without buckets and without a quota.
    pub fn new(account: AccountName) -> Self {
        Self {
            account,
            buckets: 0,
            sizes: Sizes::default(),
            quota_bytes: None,
            quota_objects: None,
        }
    }

    /// Fills in both limits.
    #[doc(hidden)]
    pub fn set_quota(&mut self, quota: Quota) {
        self.quota_bytes = finite(quota.0.bytes);
        self.quota_objects = finite(quota.0.objects);
    }
}

fn finite(limit: u64) -> Option<u64> {
    (limit != u64::MAX).then_some(limit)
}

/// One line of the sum of a [`SpaceMeasurement`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct SpaceTerm {
    /// A stable name for programs.
    pub name: &'static str,
    /// The description for people.
    pub label: &'static str,
    /// What the term adds to the sum.
    pub bytes: i64,
}

impl SpaceMeasurement {
    /// All terms with their signs, including those that are zero.
    pub fn terms(&self) -> Vec<SpaceTerm> {
        let signed = |bytes: u64| i64::try_from(bytes).unwrap_or(i64::MAX);
        let term = |name, label, bytes| SpaceTerm { name, label, bytes };
        let plus = |name, label, bytes| term(name, label, signed(bytes));
        let minus = |name, label, bytes| term(name, label, -signed(bytes));
        vec![
            plus("current", "current objects", self.sizes.current_bytes),
            plus("old", "old versions", self.sizes.old_bytes),
            plus("uploads", "incomplete uploads", self.sizes.upload_bytes),
            plus("encryption", "encryption headers and tags", self.encryption),
            minus("discarded", "objects whose data was discarded", self.discarded),
            minus("inline", "small objects not packed yet", self.inline),
            plus("pack_unused", "unused space and indexes in packs", self.pack_unused),
            minus("compression", "saved by compression", self.compression),
            plus("redundancy", "parity and copies", self.redundancy),
            minus("missing", "chunks not written yet", self.missing),
            minus("remote", "on remote volumes", self.remote),
            minus("unmeasured", "on volumes that were not measured", self.unmeasured),
            plus("checksums", "checksums and footers", self.checksums),
            term("rounding", "file system blocks", self.rounding),
            plus("deletions", "waiting for deletion", self.deletions),
            plus("unreferenced", "running writes and garbage", self.unreferenced),
            plus("trash", "trash", self.trash),
            minus("shared", "shared by copies and snapshots", self.shared),
            plus("volume_files", "indexes, directories and temporary files", self.volume_files),
        ]
    }

    /// The sum of [`Self::terms`].
    pub fn sum(&self) -> i64 {
        self.terms().iter().map(|term| term.bytes).fold(0, i64::saturating_add)
    }
}
