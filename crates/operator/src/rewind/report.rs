//! The counts, lists and warnings of a rewind.

use super::{history::History, object::Outcome};
use model::{AccessKeyId, Container, ObjectName, Version};
use serde::Serialize;

/// The length of each list of objects.
const MAX_LISTED: usize = 1000;

/// What a rewind did, or would do. The counts are of objects, and the times in microseconds since 1970.
///
/// `scanned` is the sum of `restored`, `marked`, `unchanged`, `skipped`, `kept` and `failed`. The other counts overlap
/// with these.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct RewindReport {
    /// The time that the container returns to.
    pub to: u64,
    /// The time of the container's last change before the rewind. A rewind to this time undoes the rewind.
    /// That reverts everybody's later changes too, so it does not suit a rewind with a `key`.
    pub began: u64,
    /// False for a plan.
    pub applied: bool,
    /// Whether versions of that time were deleted permanently. Only
    /// [`accept_loss`](crate::RewindContainer::accept_loss) allows that.
    pub incomplete: bool,
    /// All objects that were examined, including deleted ones.
    pub scanned: u64,
    /// Objects that get an earlier version as a new one, or whose old versions get their earlier tags and ACLs.
    pub restored: u64,
    /// The size of those versions. Quotas count it, although large objects share their data on disk.
    pub restored_bytes: u64,
    /// Objects that get a delete marker.
    pub marked: u64,
    /// Objects that already are as they were.
    pub unchanged: u64,
    /// Objects that are left alone because they were written after `began`.
    pub skipped: u64,
    /// Objects that cannot be rewound.
    pub failed: u64,
    /// The first 1,000 of those.
    pub failures: Vec<RewindFailure>,
    /// The access key whose changes alone are reverted. Without one, the next nine fields are zero or empty.
    pub key: Option<AccessKeyId>,
    /// Objects that the key changed since `to`.
    pub matched: u64,
    /// Of those, the objects that are left alone because somebody else wrote them later.
    pub kept: u64,
    /// The first 1,000 of the kept objects.
    pub kept_objects: Vec<KeptObject>,
    /// Objects with a noncurrent version that keeps a change in place by the key since `to`, such as one of its lock.
    pub edited: u64,
    /// The first 1,000 of those.
    pub edited_objects: Vec<EditedObject>,
    /// Objects with a change since `to` whose writer is unknown. Such a change stays.
    pub unattributed: u64,
    /// Objects with an unresolved change that was made during the rewind. They are counted only if `failed`, `edited`
    /// and `unattributed` are 0.
    pub concurrent: u64,
    /// The first 1,000 of those.
    pub concurrent_objects: Vec<RewindFailure>,
    /// What else the key did since `to`, or may have done, in the whole container.
    pub irreversible: Vec<IrreversibleChange>,
    /// What to know before the rewind is applied.
    pub warnings: Vec<String>,
    /// The last object that was examined, if the [time limit](crate::RewindContainer::time_limit) ended the call.
    #[serde(skip)]
    pub continue_after: Option<ObjectName>,
}

/// An object that cannot be rewound.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct RewindFailure {
    /// The object's name.
    pub object: ObjectName,
    /// The cause, for people.
    pub reason: String,
}

/// An object that somebody else wrote after the key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct KeptObject {
    /// The object's name.
    pub object: ObjectName,
    /// The last writer, for people.
    pub writer: String,
}

/// An object with a noncurrent version whose tags, ACL, lock or metadata the key changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct EditedObject {
    /// The object's name.
    pub object: ObjectName,
    /// The newest such version.
    pub version: Version,
}

/// Changes of one kind that no rewind reverts, such as permanent deletions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct IrreversibleChange {
    /// Who did what, for people.
    pub reason: String,
    /// The date of the last such change, if known.
    pub last_date: Option<u64>,
    /// The object of the last such change, if it has the rewind's prefix.
    pub last_object: Option<ObjectName>,
    /// Whether [`accept_loss`](crate::RewindContainer::accept_loss) accepts these changes.
    pub is_deletion: bool,
}

impl IrreversibleChange {
    pub(super) fn unrecorded(upgrade_date: Option<u64>) -> Self {
        let reason = "the key may have deleted versions or changed their tags before the upgrade to feature level 13";
        Self {
            reason: reason.to_owned(),
            last_date: upgrade_date,
            last_object: None,
            is_deletion: false,
        }
    }
}

impl RewindReport {
    /// Whether changes remain that the rewind should, or perhaps should, have reverted.
    pub fn has_unresolved(&self) -> bool {
        let is_accepted = |change: &IrreversibleChange| change.is_deletion && self.incomplete;
        self.has_unresolved_objects() || !self.irreversible.iter().all(is_accepted)
    }

    pub(super) fn has_unresolved_objects(&self) -> bool {
        self.failed > 0 || self.edited > 0 || self.unattributed > 0 || self.concurrent > 0
    }

    /// Whether the rewind has a key, and no record shows that the key changed an object, or may have.
    pub fn is_key_unused(&self) -> bool {
        self.key.is_some() && self.matched == 0 && !self.has_unresolved() && !self.incomplete
    }

    /// Records what an object's history shows, whatever the outcome of its rewind.
    pub(super) fn examine(&mut self, history: &History) {
        let Some(by_key) = &history.by_key else {
            if !history.edited.is_empty() || !history.edited_later.is_empty() {
                self.warn(EDITED);
            }
            return;
        };
        if by_key.is_matched() {
            self.matched += 1;
        }
        if let Some(version) = by_key.edited_noncurrent {
            self.edited += 1;
            if self.edited_objects.len() < MAX_LISTED {
                self.edited_objects.push(EditedObject { object: history.name.clone(), version });
            }
        }
        if by_key.is_unattributed {
            self.unattributed += 1;
            self.warn(UNATTRIBUTED);
        }
    }

    pub(super) fn record(&mut self, outcome: Outcome) {
        self.scanned += 1;
        match outcome {
            Outcome::Unchanged => self.unchanged += 1,
            Outcome::Skipped => self.skipped += 1,
            Outcome::Marked => {
                self.marked += 1;
                if self.key.is_none() {
                    self.warn(MARKED);
                }
            }
            Outcome::Restored { bytes } => {
                self.restored += 1;
                self.restored_bytes += bytes;
            }
            Outcome::Kept { object, writer } => {
                self.kept += 1;
                if self.kept_objects.len() < MAX_LISTED {
                    self.kept_objects.push(KeptObject { object, writer });
                }
            }
            Outcome::Failed { object, reason } => {
                self.failed += 1;
                if self.failures.len() < MAX_LISTED {
                    self.failures.push(RewindFailure { object, reason });
                }
            }
        }
    }

    pub(super) fn record_concurrent(&mut self, object: ObjectName, reason: &str) {
        self.concurrent += 1;
        if self.concurrent_objects.len() < MAX_LISTED {
            self.concurrent_objects.push(RewindFailure { object, reason: reason.to_owned() });
        }
    }

    pub(super) fn warn(&mut self, warning: &str) {
        if !self.warnings.iter().any(|known| known == warning) {
            self.warnings.push(warning.to_owned());
        }
    }
}

pub(super) const INCOMPLETE: &str = "versions of that time were deleted permanently, or came from a \
    mirror's source of release 0.5 or older, so some objects may get an older version, or stay missing";

pub(super) const UNRECORDED: &str = "permanent deletions were not recorded before the upgrade to feature level 13: \
    an object whose version of that time was deleted gets an older version or stays missing, unnoticed";

pub(super) const INCOMPLETE_SINCE: &str = "versions that were current since that time were deleted permanently, so \
    some objects can only get an older version, or stay missing";

pub(super) const KEY_LIMITS: &str = "if the key still works, disable it first; the rewind covers objects, not bucket \
    settings, users or keys; writes with a password or with another key count as somebody else's, even if this key \
    created them";

pub(super) const CONTINUED: &str = "the rewind took several rounds, and each checked only its own objects: if the key \
    was still enabled, disable it and rewind again";

pub(super) const LOGINS: &str = "logins of default:s3-admin changed objects since that time, and those changes are \
    kept: until release 0.5, the secret of CAIRN_S3_ACCESS_KEY was that user's password, so if this is \
    that key, check the changes";

const UNATTRIBUTED: &str = "some changes since that time have no known writer, and are kept: earlier releases, older \
    gateways, replication and imports record none, and a version names only the last writer who changed it in place";

const MARKED: &str = "objects get a delete marker if they have no version of that time";

const EDITED: &str = "some tags, ACLs or metadata were changed since that time: the objects get the earlier ones, \
    but no grant that may have been revoked since";

pub(super) fn warnings(container: &Container, to: u64) -> Vec<String> {
    let all = [
        (to < container.created, "the time is before the creation of the bucket"),
        (
            container.lock.is_some_and(|lock| lock.default.is_some()),
            "the bucket's default retention locks the restored versions",
        ),
        (container.byte_limit().is_some(), "the bucket's quota counts the restored versions"),
    ];
    all.iter().filter(|(applies, _)| *applies).map(|(_, text)| (*text).to_owned()).collect()
}
