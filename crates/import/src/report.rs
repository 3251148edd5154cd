//! The progress and the results of an import.

use crate::users::UsersReport;
use serde::Serialize;
use std::{collections::BTreeSet, time::Duration};

/// Maximum number of differences that a report lists.
const MAX_LISTED: usize = 10_000;

/// News for the user.
#[derive(Clone, Copy)]
pub enum Event<'a> {
    /// The state of the bucket in progress, several times a second.
    Progress(&'a BucketReport),
    /// Why the import waits for the source.
    Waiting(&'a str),
    /// The sizes of the buckets, before the first write.
    Estimate(&'a Estimate),
    /// The result of a bucket.
    Bucket(&'a BucketReport),
    /// The result of the users.
    Users(&'a UsersReport),
}

/// The work of a run, and the space for it.
#[derive(Debug, Clone)]
pub struct Estimate {
    /// The buckets that were counted.
    pub buckets: Vec<BucketSize>,
    /// The bytes of objects that the cluster can still store, if that is known.
    pub room: Option<u64>,
    /// A digest of the users on MinIO's drives.
    pub users_digest: Option<u128>,
}

/// The size of a bucket.
#[derive(Debug, Clone)]
pub struct BucketSize {
    /// The name at the source.
    pub name: String,
    /// All that the source has. Over the network, only its versions and bytes are known.
    pub survey: minio::Survey,
    /// The versions that are yet to be copied.
    pub versions: u64,
    /// Their size.
    pub bytes: u64,
    /// What they take of [`Estimate::room`].
    pub space: u64,
}

impl Estimate {
    /// The sum of a figure over all buckets.
    pub fn sum(&self, figure: fn(&BucketSize) -> u64) -> u64 {
        self.buckets.iter().map(figure).fold(0, u64::saturating_add)
    }

    /// Whether all buckets fit together.
    pub fn fits(&self) -> bool {
        self.room.is_none_or(|room| self.sum(|bucket| bucket.space) <= room)
    }
}

/// What the import is doing with a bucket.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Phase {
    /// Counting the source's versions.
    #[default]
    Counting,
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
    /// Copied without a difference, and read-only. After a finish, another bucket or the users differ.
    Copied,
    /// Different from the source, and read-only.
    Different,
    /// Proved equal, and writable.
    Equal,
    /// Different from the source, and writable.
    Accepted,
    /// Made writable by an earlier run. Changes at the source since then are differences.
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
    /// MinIO's count beside the listing's, and how long the run may still wait for them to match.
    #[serde(skip)]
    pub wait: Option<(String, Duration)>,
    /// Whether the work on the bucket ended with an error, which is among the differences.
    pub failed: bool,
    /// Whether the bucket lets in anonymous requests.
    pub public: bool,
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
    /// The versions whose data the cluster had lost or had wrong, and that this run copied again.
    pub repaired: u64,
    /// The versions that were read on both sides: all on request, and otherwise those that no MD5 proves.
    pub reread: u64,
    /// The number of differences.
    pub difference_count: u64,
    /// The first 10,000 differences.
    pub differences: Vec<Difference>,
    /// Remarks that do not keep the import from finishing.
    pub notes: Vec<String>,
    /// The number of versions that changed while a copy run read them, and that it left for the next run.
    pub left_out_count: u64,
    /// The names of the first 10,000 of them.
    pub left_out: Vec<String>,
    /// What a finish has compared.
    pub compared: Vec<&'static str>,
    /// What a finish has not compared.
    pub not_compared: Vec<&'static str>,
    /// The ids of `differences`. A repeated transfer must not report the same one twice.
    #[serde(skip)]
    pub(crate) ids: BTreeSet<String>,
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
    /// The same in each run that finds this difference.
    pub id: String,
    /// Whether the user has accepted the id.
    pub accepted: bool,
}

/// The id of one of the users' differences.
pub fn user_difference_id(text: &str) -> String {
    difference_id("", None, None, text)
}

fn difference_id(bucket: &str, name: Option<&str>, version: Option<&str>, reason: &str) -> String {
    let json = serde_json::to_vec(&(bucket, name, version, reason)).unwrap_or_default();
    hex::encode(&blake3::hash(&json).as_bytes()[..6])
}

impl BucketReport {
    pub(crate) fn new(bucket: impl ToString) -> Self {
        Self { bucket: bucket.to_string(), ..Self::default() }
    }

    /// Whether a difference was not accepted.
    pub fn differs(&self) -> bool {
        let accepted = self.differences.iter().filter(|difference| difference.accepted).count();
        self.difference_count > accepted as u64
    }

    pub(crate) fn accept(&mut self, ids: &BTreeSet<String>) {
        for difference in &mut self.differences {
            difference.accepted = ids.contains(&difference.id);
        }
    }

    /// Drops the findings of the previous pass, and keeps the counts of its work.
    pub(crate) fn begin(&mut self, phase: Phase) {
        let Self { copied, copied_bytes, updated, removed, repaired, .. } = *self;
        let bucket = std::mem::take(&mut self.bucket);
        *self = Self {
            bucket,
            phase,
            copied,
            copied_bytes,
            updated,
            removed,
            repaired,
            ..Self::default()
        };
    }

    pub(crate) fn reset_totals(&mut self) {
        self.objects = 0;
        self.versions = 0;
        self.bytes = 0;
    }

    pub(crate) fn count(&mut self, versions: &[provider::api::ListEntry]) {
        self.objects += u64::from(!versions.is_empty());
        self.versions += versions.len() as u64;
        self.bytes =
            versions.iter().fold(self.bytes, |sum, version| sum.saturating_add(version.size));
    }

    pub(crate) fn object_differs(&mut self, name: &str, version: Option<&str>, reason: String) {
        self.add(Some(name), version, reason);
    }

    pub(crate) fn bucket_differs(&mut self, reason: String) {
        self.add(None, None, reason);
    }

    /// The error is listed however many differences there are.
    pub(crate) fn failed(&mut self, reason: &str) {
        self.failed = true;
        self.differences.truncate(MAX_LISTED - 1);
        self.bucket_differs(reason.to_owned());
    }

    pub(crate) fn leave_out(&mut self, name: &str) {
        self.left_out_count += 1;
        if self.left_out.len() < MAX_LISTED {
            self.left_out.push(name.to_owned());
        }
    }

    fn add(&mut self, name: Option<&str>, version: Option<&str>, reason: String) {
        let id = difference_id(&self.bucket, name, version, &reason);
        if self.ids.contains(&id) {
            return;
        }
        self.difference_count += 1;
        if self.differences.len() < MAX_LISTED {
            self.ids.insert(id.clone());
            let name = name.map(str::to_owned);
            let version = version.map(str::to_owned);
            self.differences.push(Difference { name, version, reason, id, accepted: false });
        }
    }
}
