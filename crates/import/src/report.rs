//! The progress and the results of an import.

use crate::users::UsersReport;
use serde::Serialize;

/// Maximum number of differences that a report lists.
const MAX_LISTED: usize = 10_000;

/// News for the user.
#[derive(Clone, Copy)]
pub enum Event<'a> {
    /// The state of the bucket in progress, several times a second.
    Progress(&'a BucketReport),
    /// The result of a bucket.
    Bucket(&'a BucketReport),
    /// The result of the users.
    Users(&'a UsersReport),
}

/// What the import is doing with a bucket.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Phase {
    /// Counting the source's versions.
    #[default]
    Counting,
    /// Copying.
    Copying,
    /// Waiting for MinIO to count its objects.
    Waiting,
    /// Proving that nothing is left to copy.
    Comparing,
}

/// The state in which a run leaves a bucket.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum BucketState {
    /// Unchanged.
    #[default]
    Planned,
    /// Copied without a difference, and read-only.
    Copied,
    /// Different from the source, and read-only.
    Different,
    /// Proved equal, and writable.
    Equal,
    /// Different from the source, and writable.
    Accepted,
    /// Made writable by an earlier run, and not compared again.
    Finished,
}

/// The progress or result of one bucket.
#[derive(Debug, Default, Serialize)]
pub struct BucketReport {
    /// The bucket's name in the cluster.
    pub bucket: String,
    /// The result.
    pub state: BucketState,
    /// The current activity.
    #[serde(skip)]
    pub phase: Phase,
    /// The object names at the source.
    pub objects: u64,
    /// Their versions and delete markers.
    pub versions: u64,
    /// The size of those versions.
    pub bytes: u64,
    /// The versions and delete markers that this run copied.
    pub copied: u64,
    /// The bytes that this run copied.
    pub copied_bytes: u64,
    /// The versions whose attributes this run changed.
    pub updated: u64,
    /// The versions that this run removed, because the source no longer has them.
    pub removed: u64,
    /// The versions that no MD5 proves, and that were therefore read on both sides.
    pub reread: u64,
    /// The number of differences.
    pub difference_count: u64,
    /// The first 10,000 differences.
    pub differences: Vec<Difference>,
    /// Remarks that do not keep the import from finishing.
    pub notes: Vec<String>,
}

/// A version or setting that is not known to be equal on both sides.
#[derive(Debug, Serialize)]
pub struct Difference {
    /// The object's name; `None` for the bucket itself.
    pub name: Option<String>,
    /// The version id at the source; `None` for the null version or the whole object.
    pub version: Option<String>,
    /// What differs.
    pub reason: String,
}

impl BucketReport {
    /// Drops the findings of the previous pass, and keeps the counts of its work.
    pub(crate) fn begin(&mut self, phase: Phase) {
        let Self { copied, copied_bytes, updated, removed, .. } = *self;
        let bucket = std::mem::take(&mut self.bucket);
        *self = Self { bucket, phase, copied, copied_bytes, updated, removed, ..Self::default() };
    }

    pub(crate) fn count(&mut self, versions: &[provider::api::ListEntry]) {
        self.objects += u64::from(!versions.is_empty());
        self.versions += versions.len() as u64;
        self.bytes =
            versions.iter().fold(self.bytes, |sum, version| sum.saturating_add(version.size));
    }

    pub(crate) fn object_differs(&mut self, name: &str, version: Option<&str>, reason: String) {
        self.add(Difference {
            name: Some(name.to_owned()),
            version: version.map(str::to_owned),
            reason,
        });
    }

    pub(crate) fn bucket_differs(&mut self, reason: String) {
        self.add(Difference { name: None, version: None, reason });
    }

    fn add(&mut self, difference: Difference) {
        self.difference_count += 1;
        if self.differences.len() < MAX_LISTED {
            self.differences.push(difference);
        }
    }
}
