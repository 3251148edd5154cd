//! Predicts what rules will delete, by running the passes of the lifecycle job on a copy of each object's versions.
//!
//! One scan at a later time would miss deletes: an expired object can become a noncurrent version, which then ages, and
//! counts among the newer noncurrent versions.

use super::{DueActions, LifecycleConfig, LifecycleDay, LifecycleScan, ListedVersion};
use model::{Lock, Recency, Turn, TurnKind, Version, VersionId, Versioning};
use std::{collections::BTreeSet, mem};

const MONTH_DAYS: u32 = 30;

/// A period after which every rule is due, in microseconds.
const FAR_FUTURE: u64 = u64::MAX / 4;

/// What rules delete. Delete markers are not counted.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Deletions {
    /// Current versions that expire.
    pub objects: u64,
    /// Noncurrent versions that are deleted, including those that expired as `objects` before.
    pub old_versions: u64,
    /// Incomplete uploads that are aborted.
    pub uploads: u64,
    /// The size of all these. A version's size counts once.
    pub bytes: u64,
}

/// The deletions up to three times, if clients change nothing. Each count includes the earlier ones.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct DeletionPlan {
    /// By the pass that starts when the rules are saved.
    pub at_once: Deletions,
    /// By the first midnight after 30 days.
    pub within_month: Deletions,
    /// Once every rule is due. An upper bound if rules for noncurrent versions have different filters.
    pub in_all: Deletions,
}

#[derive(Debug)]
struct ForecastVersion {
    listed: ListedVersion,
    is_null: bool,
    uncounted_bytes: u64,
}

/// Builds a [`DeletionPlan`] from a version listing. Holds the versions of one object, so the caller bounds the listing.
#[derive(Debug)]
pub struct LifecycleForecast<'a> {
    rules: &'a LifecycleConfig,
    day: LifecycleDay,
    versioning: Versioning,
    now: u64,
    /// The versions and delete markers of the last listed object, newest first.
    versions: Vec<ForecastVersion>,
    plan: DeletionPlan,
}

impl<'a> LifecycleForecast<'a> {
    /// Starts a forecast for rules that are saved at `now`, in microseconds since 1970.
    pub fn new(
        rules: &'a LifecycleConfig,
        day: LifecycleDay,
        versioning: Versioning,
        now: u64,
    ) -> Self {
        Self { rules, day, versioning, now, versions: Vec::new(), plan: DeletionPlan::default() }
    }

    /// Adds the next entry of the listing.
    pub fn add_version(&mut self, mut listed: ListedVersion, id: Option<VersionId>, bytes: u64) {
        if self.versions.last().is_some_and(|last| last.listed.key != listed.key) {
            self.finish_object();
        }
        // The scans then skip the transitions, which delete nothing.
        listed.data = None;
        let is_null = id == Some(VersionId::Null);
        self.versions.push(ForecastVersion { listed, is_null, uncounted_bytes: bytes });
    }

    /// Adds an incomplete upload whose age counts from `start`.
    pub fn add_upload(&mut self, key: &str, start: u64, bytes: u64) {
        if let Some((expiry, _)) = self.rules.upload_expiry(key, start, self.day) {
            self.count(expiry, Deletions { uploads: 1, bytes, ..Deletions::default() });
        }
    }

    /// Ends the listing.
    pub fn finish(mut self) -> DeletionPlan {
        self.finish_object();
        self.plan
    }

    fn finish_object(&mut self) {
        let Some(newest) = self.versions.first() else { return };
        let rules = self.rules.for_key(newest.listed.key.as_str());
        self.run_pass(&rules, self.now);
        for days in 0..=MONTH_DAYS {
            self.run_pass(&rules, self.day.midnight_after(self.now, days));
        }
        // Later passes are merged in the order that deletes the most: first the expiry, then the noncurrent versions.
        if self.due_deletes(&rules, FAR_FUTURE).contains(&None) {
            self.expire_current(FAR_FUTURE);
        }
        self.run_pass(&rules, 2 * FAR_FUTURE);
        self.versions.clear();
    }

    fn run_pass(&mut self, rules: &LifecycleConfig, time: u64) {
        let deletes = self.due_deletes(rules, time);
        for version in mem::take(&mut self.versions) {
            if deletes.contains(&Some(version.listed.version)) {
                self.count_removal(&version, time);
            } else {
                self.versions.push(version);
            }
        }
        if deletes.contains(&None) {
            self.expire_current(time);
        }
    }

    /// The numbers in the deletes that a pass at `time` sends. The delete of the current version has none.
    fn due_deletes(&self, rules: &LifecycleConfig, time: u64) -> BTreeSet<Option<Version>> {
        let mut scan = LifecycleScan::new(rules, self.day);
        let mut due = DueActions::default();
        for version in &self.versions {
            scan.step(version.listed.clone(), time, &mut due);
        }
        scan.finish(&mut due);
        due.expired.iter().map(|expired| expired.which.number()).collect()
    }

    /// Applies a DELETE without a version ID, by S3's rules.
    fn expire_current(&mut self, time: u64) {
        let Some(index) = self.versions.iter().position(|version| version.listed.current) else {
            return;
        };
        let current = &mut self.versions[index];
        current.listed.current = false;
        current.listed.last_turn =
            Some(Turn { kind: TurnKind::Noncurrent, date: time, log_time: time });
        let marker = ListedVersion {
            key: current.listed.key.clone(),
            version: Version(time),
            current: true,
            size_and_tags: None,
            created: time,
            modified: time,
            last_turn: None,
            last_return: 0,
            recency: Recency::of_creation(Version(time)),
            lock: Lock::default(),
            data: None,
        };
        let bytes = mem::take(&mut current.uncounted_bytes);
        self.count(time, Deletions { objects: 1, bytes, ..Deletions::default() });

        let replaced = match self.versioning {
            Versioning::Unlimited | Versioning::Keep(_) | Versioning::Newest(_) => None,
            Versioning::Paused => self.versions.iter().position(|version| version.is_null),
            Versioning::Disabled | Versioning::Suspended => Some(index),
        };
        if let Some(replaced) = replaced {
            let removed = self.versions.remove(replaced);
            if replaced != index {
                self.count_removal(&removed, time);
            }
        }
        let is_null = !self.versioning.keeps_versions();
        self.versions.insert(0, ForecastVersion { listed: marker, is_null, uncounted_bytes: 0 });
    }

    fn count_removal(&mut self, version: &ForecastVersion, time: u64) {
        let is_marker = version.listed.size_and_tags.is_none();
        if !is_marker {
            let bytes = version.uncounted_bytes;
            self.count(time, Deletions { old_versions: 1, bytes, ..Deletions::default() });
        }
    }

    fn count(&mut self, time: u64, deletions: Deletions) {
        if time <= self.now {
            self.plan.at_once.merge(deletions);
        }
        if time <= self.day.midnight_after(self.now, MONTH_DAYS) {
            self.plan.within_month.merge(deletions);
        }
        self.plan.in_all.merge(deletions);
    }
}

impl Deletions {
    fn merge(&mut self, other: Self) {
        self.objects += other.objects;
        self.old_versions += other.old_versions;
        self.uploads += other.uploads;
        self.bytes = self.bytes.saturating_add(other.bytes);
    }
}
