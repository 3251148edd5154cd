//! Finds the deletes and transitions that are due in a version listing, in constant memory.

use super::{
    configuration::LifecycleConfig,
    day::LifecycleDay,
    transition::{TransitionTime, final_class},
};
use crate::time;
use model::{
    AuthoredEntry, Condition, Lock, ObjectName, PolicyName, Recency, Tags, Turn, TurnKind, Version,
    Which,
    clock::{ClockSteps, is_future, period_start},
    level,
};

/// A listed version or delete marker, as lifecycle rules see it. Times are microseconds since 1970.
#[derive(Debug, Clone)]
pub struct ListedVersion {
    pub(super) key: ObjectName,
    pub(super) version: Version,
    pub(super) current: bool,
    /// Size and tags, unless it is a delete marker.
    pub(super) size_and_tags: Option<(Option<u64>, Tags)>,
    pub(super) created: u64,
    pub(super) modified: u64,
    /// The last time that it became current again or stopped being current, if its successor does not show that.
    pub(super) last_turn: Option<Turn>,
    /// When it last became current again, or 0.
    pub(super) last_return: u64,
    /// Its rank for `NewerNoncurrentVersions`.
    pub(super) recency: Recency,
    pub(super) lock: Lock,
    /// The policy and the size of a [`DueTransition`], unless the entry has no data.
    pub(super) data: Option<(PolicyName, Option<u64>)>,
}

impl From<AuthoredEntry> for ListedVersion {
    fn from(AuthoredEntry { entry, timeline, .. }: AuthoredEntry) -> Self {
        let size = entry.notes.bytes.unwrap_or(entry.size);
        let stored_size = entry.parts.is_none().then_some(entry.size);
        Self {
            key: entry.name,
            version: entry.version,
            current: entry.latest,
            size_and_tags: (!entry.marker).then(|| (Some(size), entry.tags.unwrap_or_default())),
            created: entry.created,
            modified: entry.modified,
            last_turn: timeline.last_turn(),
            last_return: timeline.last_return(),
            recency: timeline.recency(entry.version),
            lock: entry.lock,
            data: (!entry.marker && !entry.drained).then_some((entry.policy, stored_size)),
        }
    }
}

impl ListedVersion {
    /// The same version with an unknown size, which matches no size filter.
    pub fn without_size(self) -> Self {
        Self { size_and_tags: self.size_and_tags.map(|(_, tags)| (None, tags)), ..self }
    }

    fn size_and_tags(&self) -> Option<(Option<u64>, &Tags)> {
        self.size_and_tags.as_ref().map(|(size, tags)| (*size, tags))
    }

    /// The time from which the rules count the version's age.
    fn age_start(&self, now: u64) -> u64 {
        period_start(self.modified, self.version.0, now)
    }

    fn unchanged(&self) -> Condition {
        Condition::Modified(time::seconds(self.modified))
    }

    fn conditional_delete(&self, which: Which, condition: Option<Condition>) -> ExpiredVersion {
        let conditions = [Condition::Version(self.version)].into_iter().chain(condition).collect();
        ExpiredVersion { key: self.key.clone(), which, conditions }
    }
}

/// A conditional delete of an expired version or delete marker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExpiredVersion {
    pub key: ObjectName,
    /// The version. The current version is deleted according to the bucket's versioning mode.
    pub which: Which,
    /// Preconditions that fail if the version was replaced, or became current, since it was listed.
    pub conditions: Vec<Condition>,
}

/// A version that belongs in a storage class. It may be there already.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DueTransition {
    pub key: ObjectName,
    pub version: Version,
    /// A precondition that fails if the version was modified, or became current, since it was listed.
    pub condition: Condition,
    /// The version's present policy.
    pub policy: PolicyName,
    /// The size of the version's own data. `None` for a multipart object, which never gets a small-object policy.
    pub size: Option<u64>,
    /// The class to move to.
    pub class: PolicyName,
}

/// The actions that a scan has found.
///
/// An expired current version can be in both lists, and its delete must be applied first. Then a permanent deletion
/// voids the transition, and a version that stays below a delete marker still moves.
#[derive(Debug, Default)]
pub struct DueActions {
    /// The deletes.
    pub expired: Vec<ExpiredVersion>,
    pub transitions: Vec<DueTransition>,
}

/// A noncurrent version or delete marker.
#[derive(Debug)]
struct OldVersion {
    listed: ListedVersion,
    /// When it last stopped being current, if that is known.
    since: Option<u64>,
    /// When it was listed.
    now: u64,
}

/// A scan of a version listing, which must begin with the newest entry of an object.
#[derive(Debug)]
pub struct LifecycleScan<'a> {
    rules: &'a LifecycleConfig,
    day: LifecycleDay,
    clock_steps: ClockSteps,
    /// The cluster's feature level, which limits the conditions.
    feature_level: u32,
    /// The previous entry.
    previous: Option<ListedVersion>,
    /// The noncurrent versions of that entry's object that were current last, in that order. Their actions wait, because
    /// a version that is listed later may have been current after them.
    most_recent: Vec<OldVersion>,
    /// The length of `most_recent` beyond which a version's rank matters to no rule.
    max_rank: usize,
    /// An expired delete marker. It is removed only if the next entry is of another object.
    expired_marker: Option<ExpiredVersion>,
    finished: Option<ObjectName>,
}

impl<'a> LifecycleScan<'a> {
    /// Starts a scan.
    pub fn new(rules: &'a LifecycleConfig, day: LifecycleDay) -> Self {
        Self {
            rules,
            day,
            clock_steps: ClockSteps::default(),
            feature_level: level::HIGHEST,
            previous: None,
            most_recent: Vec::new(),
            max_rank: rules.most_newer_versions() as usize,
            expired_marker: None,
            finished: None,
        }
    }

    /// Leaves the time that the clock has skipped out of the ages of versions.
    pub fn with_clock_steps(self, clock_steps: ClockSteps) -> Self {
        Self { clock_steps, ..self }
    }

    /// Uses only the conditions of this feature level.
    pub fn with_feature_level(self, feature_level: u32) -> Self {
        Self { feature_level, ..self }
    }

    /// Processes the next entry, and adds the actions that are due at `now`.
    pub fn step(&mut self, mut version: ListedVersion, now: u64, due: &mut DueActions) {
        if self.previous.as_ref().is_some_and(|previous| previous.key != version.key) {
            self.finish(due);
        }
        version.created = period_start(version.created, version.version.0, now);
        // A date in the future is wrong: the version is older than its successor.
        if let Some(successor) = &self.previous
            && is_future(version.created, now)
        {
            version.created = version.created.min(successor.created);
        }
        self.expired_marker = None;
        let by_number = Which::Number(version.version);
        match (version.current, version.size_and_tags.is_some()) {
            (true, true) => {
                if self.current_expired(&version, now) {
                    due.expired.push(
                        version.conditional_delete(Which::Current, Some(version.unchanged())),
                    );
                }
                due.transitions.extend(self.transition(&version, version.age_start(now), 0, now));
            }
            (true, false) if self.previous.is_none() && self.current_expired(&version, now) => {
                self.expired_marker = Some(version.conditional_delete(by_number, None));
            }
            (true, false) => {}
            (false, is_version) => {
                let since = self.noncurrent_since(&version, now);
                let old = OldVersion { listed: version.clone(), since, now };
                let rank =
                    self.most_recent.partition_point(|it| it.listed.recency > version.recency);
                if is_version {
                    self.most_recent.insert(rank, old);
                } else {
                    self.decide(&old, rank, due);
                }
                if self.most_recent.len() > self.max_rank
                    && let Some(least_recent) = self.most_recent.pop()
                {
                    self.decide(&least_recent, self.max_rank, due);
                }
            }
        }
        self.previous = Some(version);
    }

    /// Finishes the last object, at the end of the listing.
    pub fn finish(&mut self, due: &mut DueActions) {
        for (rank, old) in self.most_recent.iter().enumerate() {
            self.decide(old, rank, due);
        }
        self.most_recent.clear();
        due.expired.extend(self.expired_marker.take());
        self.finished = self.previous.take().map(|previous| previous.key);
    }

    /// The last object whose entries were all seen. Another scan can resume after it.
    pub fn finished(&self) -> Option<&ObjectName> {
        self.finished.as_ref()
    }

    /// Adds the actions for a noncurrent version that has `rank` newer noncurrent versions.
    fn decide(&self, old: &OldVersion, rank: usize, due: &mut DueActions) {
        let OldVersion { listed, since, now } = old;
        let Some(since) = *since else { return };
        let rank = rank as u32;
        if self.noncurrent_expired(listed, since, rank, *now) {
            let which = Which::Number(listed.version);
            due.expired.push(listed.conditional_delete(which, Some(self.still_noncurrent(listed))));
        } else {
            due.transitions.extend(self.transition(listed, since, rank, *now));
        }
    }

    /// The condition that a version has been noncurrent ever since it was listed, so that its age still holds.
    fn still_noncurrent(&self, version: &ListedVersion) -> Condition {
        if self.feature_level < level::TIMELINES {
            return Condition::Covered;
        }
        Condition::StillCovered { last_return: version.last_return }
    }

    fn current_expired(&self, version: &ListedVersion, now: u64) -> bool {
        let start = version.age_start(now);
        let expiry = self.rules.current_expiry(
            version.key.as_str(),
            version.size_and_tags(),
            start,
            self.day,
        );
        expiry.is_some_and(|(expiry, _)| self.clock_steps.is_over(start, expiry, now))
    }

    /// `start` is the time from which the rules count, and `rank` the number of newer noncurrent versions.
    fn transition(
        &self,
        version: &ListedVersion,
        start: u64,
        rank: u32,
        now: u64,
    ) -> Option<DueTransition> {
        let ((policy, stored_size), (size, tags)) =
            (version.data.as_ref()?, version.size_and_tags()?);
        let matching = self.rules.transitions(version.key.as_str(), size, tags);
        let due = matching.filter_map(|transition| {
            let time = match (transition.when, version.current) {
                (TransitionTime::Days(days), true)
                | (TransitionTime::NoncurrentDays(days), false) => {
                    self.day.midnight_after(start, days)
                }
                (TransitionTime::Date(date), true) => date,
                _ => return None,
            };
            let is_due =
                self.clock_steps.is_over(start, time, now) && rank >= transition.newer.unwrap_or(0);
            is_due.then_some((time, &transition.class))
        });
        let class = final_class(policy.as_str(), due.collect())?.clone();
        Some(DueTransition {
            key: version.key.clone(),
            version: version.version,
            condition: if version.current {
                version.unchanged()
            } else {
                self.still_noncurrent(version)
            },
            policy: policy.clone(),
            size: *stored_size,
            class,
        })
    }

    /// When a version last stopped being current: at its last turn, or else when its successor was created.
    fn noncurrent_since(&self, version: &ListedVersion, now: u64) -> Option<u64> {
        let replaced = match version.last_turn {
            Some(Turn { kind: TurnKind::Noncurrent, date, log_time }) => {
                period_start(date, log_time, now)
            }
            Some(turn) => self.previous.as_ref()?.created.max(turn.date),
            None => self.previous.as_ref()?.created,
        };
        let has_wrong_date = is_future(version.modified, now);
        Some(if has_wrong_date { replaced } else { replaced.max(version.modified) })
    }

    fn noncurrent_expired(&self, version: &ListedVersion, since: u64, rank: u32, now: u64) -> bool {
        let expiry = self.rules.earliest(version.key.as_str(), version.size_and_tags(), |rule| {
            let rule = rule.noncurrent.filter(|rule| rank >= rule.newer.unwrap_or(0))?;
            Some(rule.days.map_or(since, |days| self.day.midnight_after(since, days)))
        });
        // The metadata nodes enforce locks. Skipping locked versions only avoids a rejected delete in each pass.
        let Lock { retention, hold } = version.lock;
        let is_locked =
            hold || retention.is_some_and(|retention| retention.until > time::seconds(now));
        // A rule without days waits for no time.
        let is_due =
            |end: u64| end <= now && (end == since || self.clock_steps.is_over(since, end, now));
        !is_locked && expiry.is_some_and(|(expiry, _)| is_due(expiry))
    }
}
