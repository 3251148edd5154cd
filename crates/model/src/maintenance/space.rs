//! The sizes of buckets and accounts, and the sum that leads from them to the bytes on the disks.

use crate::{AccountName, Container, ContainerName, Quota, VolumeId};
use serde::Serialize;
use std::ops::AddAssign;

/// The most accounts, and the most buckets, that a [`UsageReport`] lists.
pub const MAX_USAGE_ROWS: u32 = 10_000;

/// What clients have stored, without redundancy. Sums saturate.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Sizes {
    /// The number of objects that have a current version.
    pub current_objects: u64,
    /// Bytes of the current versions.
    pub current_bytes: u64,
    /// The number of all other versions, without delete markers.
    pub old_versions: u64,
    /// Bytes of those versions.
    pub old_bytes: u64,
    /// Bytes of the parts of incomplete multipart uploads.
    pub upload_bytes: u64,
}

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

/// The sizes and the quota of a bucket.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct BucketUsage {
    /// The account that owns the bucket.
    pub account: AccountName,
    /// The bucket's name.
    pub bucket: ContainerName,
    /// What the bucket holds.
    pub sizes: Sizes,
    /// The limit on the total bytes.
    pub quota_bytes: Option<u64>,
    /// The limit on the current objects.
    pub quota_objects: Option<u64>,
}

impl BucketUsage {
    /// An empty bucket without a quota.
    pub fn new(account: AccountName, bucket: ContainerName) -> Self {
        Self { account, bucket, sizes: Sizes::default(), quota_bytes: None, quota_objects: None }
    }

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

/// The sizes and the quota of an account.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct AccountUsage {
    /// The account's name.
    pub account: AccountName,
    /// The number of its buckets.
    pub buckets: u64,
    /// What those buckets hold.
    pub sizes: Sizes,
    /// The limit on the total bytes.
    pub quota_bytes: Option<u64>,
    /// The limit on the current objects.
    pub quota_objects: Option<u64>,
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

/// The largest accounts and buckets of a cluster, or the largest buckets of one account.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct UsageReport {
    /// The sum of all buckets, listed or not.
    pub total: Sizes,
    /// The number of accounts, listed or not. A cluster's report omits accounts without buckets.
    pub account_count: u64,
    /// The number of buckets, listed or not.
    pub bucket_count: u64,
    /// Largest first, then by name.
    pub accounts: Vec<AccountUsage>,
    /// Largest first, then by the names of account and bucket.
    pub buckets: Vec<BucketUsage>,
}

/// The space on a cluster's volumes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct SpaceReport {
    /// The time of the report, in microseconds since 1970.
    pub time: u64,
    /// The capacity of the volumes that are not out.
    pub capacity: u64,
    /// The free bytes of those volumes.
    pub free: u64,
    /// `None` with less than ten minutes of history.
    pub forecast: Option<SpaceForecast>,
    /// Whether a measurement is running.
    pub measuring: bool,
    /// The chunk files that the running measurement has seen.
    pub measured_files: u64,
    /// Whether a measurement may wake sleeping disks.
    pub disks_may_sleep: bool,
    /// Why the last attempt to measure failed. A new request clears the failure.
    pub failure: Option<String>,
    /// The last measurement. A restart or a new leader loses it.
    pub measurement: Option<SpaceMeasurement>,
}

/// When the volumes of the default policy will be full at the recent rate.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct SpaceForecast {
    /// The time over which the rate was observed.
    pub observed_seconds: u64,
    /// The growth of the used space on the disks.
    pub bytes_per_day: i64,
    /// The free space on the disks that uploads can still fill.
    pub writable_bytes: u64,
    /// `None` if the store is not growing, and 0 if the store is full.
    pub full_in_seconds: Option<u64>,
}

/// The bytes that lead from the sizes of the objects to the space on the disks. [`Self::terms`] has their signs.
///
/// [`Self::sum`] starts from the counters of the buckets, and `on_disks` comes from the files alone. Their difference
/// is never a term.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct SpaceMeasurement {
    /// When the measurement began, in microseconds since 1970.
    pub began: u64,
    /// When the measurement ended, in microseconds since 1970.
    pub ended: u64,
    /// The sum of all buckets.
    pub sizes: Sizes,
    /// Headers and tags of encrypted versions.
    pub encryption: u64,
    /// Versions that keep their size, although their data was discarded.
    pub discarded: u64,
    /// Small objects whose data is still in the metadata.
    pub inline: u64,
    /// Deleted objects and indexes in packs.
    pub pack_unused: u64,
    /// Parity, further copies and the padding of stripes.
    pub redundancy: u64,
    /// Chunks that have no volume, and wait for repair.
    pub missing: u64,
    /// Chunks on remote volumes.
    pub remote: u64,
    /// Chunks on volumes that are down or out, or did not respond.
    pub unmeasured: u64,
    /// Checksums and footers in chunk files.
    pub checksums: u64,
    /// The blocks of the chunk files less their lengths. Negative where a file system compresses.
    pub rounding: i64,
    /// Chunks that wait for deletion.
    pub deletions: u64,
    /// Chunks that the metadata does not know: those of running writes, and garbage.
    pub unreferenced: u64,
    /// Garbage in the trash of the volumes.
    pub trash: u64,
    /// What hard links between chunk files save.
    pub shared: u64,
    /// The volumes' indexes, directories and temporary files.
    pub volume_files: u64,
    /// The blocks of all of Cairn's files on the measured volumes, as `du` counts them.
    pub on_disks: u64,
    /// The volumes that are down or out, or did not respond.
    pub unmeasured_volumes: Vec<VolumeId>,
}

/// One line of the sum of a [`SpaceMeasurement`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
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
            plus("redundancy", "parity and copies", self.redundancy),
            minus("missing", "chunks not written yet", self.missing),
            minus("remote", "on remote volumes", self.remote),
            minus("unmeasured", "on volumes that were not measured", self.unmeasured),
            plus("checksums", "checksums and footers", self.checksums),
            term("rounding", "file system blocks and compression", self.rounding),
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
