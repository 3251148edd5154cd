//! A lifecycle pass scans the versions and delete markers below the rules' prefixes, then the open multipart uploads.
//! A pass starts when the rules change, and each midnight unless the last one has listed for too long.
//!
//! Every delete is conditional and none bypasses a lock, so a gateway that has lost its lease does no harm.
//! The lease is renewed before each batch of actions, so changed rules and a pause of the worker stop the pass.
//!
//! A transition only queues a request. The metadata nodes move the data, and ignore a request that is queued already.

use crate::{
    lease::{JobLease, TurnError},
    schedule::REST_FACTOR,
};
use audit::{Event, Outcome};
use client::{
    Cause, Error, ErrorKind, ListedName, ObjectName, PolicyName, Upload, UploadId, UploadsQuery,
    Via, Which, admin::Job, types::AuthoredEntry,
};
use gateway::{
    Gateway,
    objects::{
        archive::VersionArchive,
        audit_trail::{event_on, removed_version, selected_version},
        resolve::IndirectKind,
    },
};
use model::{Action, ClusterMap, Liveness, Policy, clock::ClockSteps};
use operator::ClientExt;
use s3::{
    lifecycle::{
        DueActions, DueTransition, ExpiredVersion, LifecycleConfig, LifecycleDay, LifecycleScan,
        ListedVersion,
    },
    operation::Operation,
    storage_class::{STANDARD, StorageClasses},
};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Display,
    time::Duration,
};
use tokio::time::Instant;

/// The page is small because each abort is a command of its own, and a page must end well within the lease.
const UPLOADS_PER_PAGE: u32 = 100;

/// Keeps the cursor within its limit.
const MAX_FAILED_CLASSES: usize = 16;

/// A slower listing has waited, as for an election, and says nothing about the bucket's size.
const MAX_TIME_PER_VERSION: Duration = Duration::from_micros(200);

/// No rule is delayed for longer, however large the bucket.
const MAX_REST: Duration = Duration::from_secs(7 * 24 * 3600);

/// A pass that lists for less needs no rest. That concerns only the short days of `lifecycle_day`.
const SHORT_LISTING: Duration = Duration::from_secs(60);

const ACTIONS_METRIC: &str = "cairn_gateway_lifecycle_actions_total";

/// The progress of a pass.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct LifecycleCursor {
    /// The start of the pass, in microseconds since 1970.
    began: u64,
    /// The time that listing the versions has taken so far.
    #[serde(default)]
    listing_time: Duration,
    /// Whether the scan of versions and delete markers is complete.
    revisions_done: bool,
    /// The last processed upload of `key`.
    upload: Option<UploadId>,
    /// The classes that have rejected a transition in this pass.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    failed_classes: BTreeSet<PolicyName>,
    /// The last processed key. It is stored after the JSON, whose escapes could make it too long.
    #[serde(skip)]
    key: String,
}

impl LifecycleCursor {
    fn encode(&self) -> Vec<u8> {
        format!("{}\n{}", serde_json::json!(self), self.key).into_bytes()
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let (json, key) = std::str::from_utf8(bytes).ok()?.split_once('\n')?;
        Some(Self { key: key.to_owned(), ..serde_json::from_str(json).ok()? })
    }

    /// Whether all keys with a prefix sort before the last processed key.
    fn has_passed(&self, prefix: &str) -> bool {
        self.key.as_str() > prefix && !self.key.starts_with(prefix)
    }

    /// The shortest pause after the pass. Its actions do not count, because their number follows the work.
    fn rest(&self) -> Duration {
        if self.listing_time < SHORT_LISTING {
            return Duration::ZERO;
        }
        self.listing_time.saturating_mul(REST_FACTOR).min(MAX_REST)
    }
}

struct LifecyclePass<'a> {
    gateway: &'a Gateway,
    lease: JobLease,
    rules: &'a LifecycleConfig,
    /// `None` if the rules have no transitions.
    classes: Option<&'a StorageClasses>,
    bucket_policy: Option<&'a PolicyName>,
    day: LifecycleDay,
    clock_steps: ClockSteps,
    cursor: LifecycleCursor,
}

/// Continues a pass until it is complete or the turn is over.
pub async fn run_turn(gateway: &Gateway, lease: JobLease) -> Result<(), TurnError> {
    let bucket = lease.bucket(gateway).await?;
    let rules = bucket.settings.lifecycle.as_ref().ok_or(TurnError::LeaseLost)?;
    let start = LifecycleCursor { began: lease.safe_now(), ..LifecycleCursor::default() };
    let cursor = LifecycleCursor::decode(&lease.job.cursor).unwrap_or(start);
    let day = gateway.config.s3.lifecycle_day;
    let classes = match rules.has_transitions() {
        true => Some(gateway.storage_classes_uncached().await?),
        false => None,
    };
    let (classes, bucket_policy) = (classes.as_deref(), bucket.storage_policy());
    // A later jump of the clock ends the lease.
    let clock_steps = lease.client.cluster().clock().await?.steps;
    let mut pass = LifecyclePass {
        gateway,
        lease,
        rules,
        classes,
        bucket_policy,
        day: LifecycleDay::of(day),
        clock_steps,
        cursor,
    };
    match async { Ok(pass.scan_versions().await? && pass.expire_uploads().await?) }.await {
        Ok(true) => {}
        // A pause refuses the lease's renewal, but not its release. The job then need not wait for the lease to expire.
        Ok(false) | Err(TurnError::LeaseLost) => {
            return pass.lease.release(pass.cursor.encode()).await;
        }
        Err(error) => return Err(error),
    }
    let midnight = pass.day.midnight_after(pass.cursor.began, 0);
    let pause = Duration::from_micros(midnight.saturating_sub(pass.lease.safe_now()));
    // After failures the pass is repeated within the hour.
    let max_pause = if pass.lease.counts.failed > 0 { day / 24 } else { day };
    let pause = pause.min(max_pause);
    let rest = pass.cursor.rest();
    if rest > pause {
        tracing::warn!(
            hours = rest.as_secs().div_ceil(3600),
            "the bucket is so large that its next lifecycle pass is postponed; rules with prefixes read less"
        );
    }
    pass.lease.end_pass(pause.max(rest)).await
}

/// Converts an entry for the lifecycle scan. The size of a dynamic large object or a symlink is left unknown, because
/// listings lack the size of the data behind it.
pub fn listed_version(revision: AuthoredEntry) -> ListedVersion {
    let entry = &revision.entry;
    match (entry.properties.as_ref().and_then(IndirectKind::of_version), entry.notes.bytes) {
        (Some(_), None) => ListedVersion::from(revision).without_size(),
        _ => revision.into(),
    }
}

/// Whether too few volumes are up for any write with a policy.
fn lacks_volumes(map: &ClusterMap, policy: &Policy) -> bool {
    let pool = map.pool_of(&policy.name);
    pool.iter().filter(|volume| volume.liveness == Liveness::Up).count() < policy.method.quorum()
}

impl LifecyclePass<'_> {
    /// Deletes expired versions and delete markers, and queues transitions. Returns whether the scan is complete.
    async fn scan_versions(&mut self) -> Result<bool, TurnError> {
        if self.cursor.revisions_done {
            return Ok(true);
        }
        // The map brings the feature level.
        self.lease.client.cluster().map().await?;
        let mut scan = LifecycleScan::new(self.rules, self.day)
            .with_clock_steps(self.clock_steps.clone())
            .with_feature_level(self.lease.client.known_level());
        for prefix in self.rules.prefixes_of_versions() {
            if !self.cursor.has_passed(prefix) && !self.scan_prefix(prefix, &mut scan).await? {
                return Ok(false);
            }
        }
        self.cursor = LifecycleCursor {
            began: self.cursor.began,
            listing_time: self.cursor.listing_time,
            revisions_done: true,
            ..LifecycleCursor::default()
        };
        Ok(true)
    }

    /// Returns whether the scan has reached the end of the prefix.
    async fn scan_prefix(
        &mut self,
        prefix: &str,
        scan: &mut LifecycleScan<'_>,
    ) -> Result<bool, TurnError> {
        let mut next = Some((self.cursor.key.clone(), None));
        while let Some(marker) = next {
            // The cursor only moves from object to object, so each turn must finish one.
            if self.lease.turn_is_over() && scan.finished().is_some() {
                return Ok(false);
            }
            let Job { account, container, .. } = &self.lease.job;
            let list = self.lease.client.list_objects(account, container).versions(true);
            let list = list.tags(self.rules.needs_tags()).properties(self.rules.needs_sizes());
            let asked = Instant::now();
            let page = list.prefix(prefix).resume(marker).page_with_writers().await?;
            let versions = u32::try_from(page.items.len()).unwrap_or(u32::MAX);
            self.cursor.listing_time += asked.elapsed().min(MAX_TIME_PER_VERSION * versions);
            let (mut due, now) = (DueActions::default(), self.lease.safe_now());
            for entry in page.items.into_iter().filter_map(ListedName::entry) {
                self.lease.counts.seen += 1;
                scan.step(listed_version(entry), now, &mut due);
            }
            next = page.next;
            if next.is_none() {
                scan.finish(&mut due);
            }
            if due.expired.is_empty() && self.lease.turn_is_over() {
                self.lease.renew(self.cursor.encode()).await?;
            }
            while let Some(batch) = self.next_batch(&mut due.expired).await? {
                self.remove(batch).await?;
            }
            self.queue_transitions(due.transitions).await?;
            if let Some(key) = scan.finished() {
                self.cursor.key = key.to_string();
            }
        }
        Ok(true)
    }

    /// Takes as many of the first actions as the rate allows, and renews the lease for them. `None` if none is left.
    async fn next_batch<T>(&mut self, actions: &mut Vec<T>) -> Result<Option<Vec<T>>, TurnError> {
        if actions.is_empty() {
            return Ok(None);
        }
        let count = self.gateway.workers.lifecycle.take(actions.len()).await;
        self.lease.renew(self.cursor.encode()).await?;
        Ok(Some(actions.drain(..count).collect()))
    }

    async fn remove(&mut self, expired_versions: Vec<ExpiredVersion>) -> Result<(), TurnError> {
        let (objects, conditions): (Vec<_>, Vec<_>) = expired_versions
            .into_iter()
            .map(|expired| ((expired.key, expired.which), expired.conditions))
            .unzip();
        let Job { account, container, .. } = &self.lease.job;
        // The container may have been given a Swift archive after the rules were set.
        if VersionArchive::of(&self.lease.client.show_container(account, container).await?)
            .is_some()
        {
            let reason =
                "the bucket uses Swift's legacy versioning; turn that off or delete the rule";
            self.record_failure(objects.len() as u64, reason);
            return Ok(());
        }
        let cause = Cause { via: Via::Lifecycle, ..Cause::default() };
        let remove = self.lease.client.remove_objects(account, container, objects.clone());
        let outcomes = remove.conditions(conditions).cause(cause).await;
        for (index, (key, which)) in objects.iter().enumerate() {
            let (outcome, version) = match outcomes.as_ref().map(|outcomes| outcomes.get(index)) {
                Ok(Some(Ok(removal))) if removal.found => (Outcome::Ok, removed_version(removal)),
                Ok(Some(Err(Error::Indeterminate(_)))) | Err(_) => {
                    (Outcome::Unknown, selected_version(*which))
                }
                Ok(_) => continue,
            };
            self.audit(
                Operation::DeleteObject.action(*which != Which::Current),
                key,
                outcome,
                version.as_deref(),
            );
        }
        for outcome in outcomes? {
            self.record_outcome(outcome.map(drop));
        }
        Ok(())
    }

    fn audit(&self, action: Action, key: &ObjectName, outcome: Outcome, version: Option<&str>) {
        let Job { account, container, .. } = &self.lease.job;
        let event = event_on(action, Some(account), Some(container), Some(key));
        self.gateway.audit(Event { api: "lifecycle", outcome, version, ..event });
    }

    /// Queues a request for each version that lacks the policy of its class.
    async fn queue_transitions(&mut self, due: Vec<DueTransition>) -> Result<(), TurnError> {
        let Some(classes) = self.classes else { return Ok(()) };
        let mut by_target = BTreeMap::<_, Vec<_>>::new();
        for DueTransition { key, version, condition, policy, size, class } in due {
            let target = match class.as_str() {
                STANDARD => classes.standard(self.bucket_policy).clone(),
                _ => class,
            };
            // A version of a replaced policy is left to the goal, which converts the weakest data first.
            let present = classes.goals.resolve(&policy);
            let chosen = classes.choose(Some(&target), size);
            if chosen.is_some_and(|new| new.name == *present) {
                continue;
            }
            // A request for a class that is away is retried until its deadline, and the other rules would wait.
            let is_away = chosen.is_some_and(|new| lacks_volumes(&classes.map, new));
            if is_away || self.cursor.failed_classes.contains(&target) {
                self.record_failure(1, format_args!("too few volumes of {target} are up"));
            } else {
                let request = (key, Which::Number(version), vec![condition]);
                by_target.entry(target).or_default().push(request);
            }
        }
        for (target, mut requests) in by_target {
            while let Some(batch) = self.next_batch(&mut requests).await? {
                let Job { account, container, .. } = &self.lease.job;
                let unqueued = (batch.len() + requests.len()) as u64;
                let client = &self.lease.client;
                let outcomes =
                    client.change_policies(account, container, target.clone(), batch).await;
                match outcomes {
                    Ok(outcomes) => outcomes
                        .into_iter()
                        .filter(|outcome| !matches!(outcome, Ok(change) if !change.queued))
                        .for_each(|outcome| self.record_outcome(outcome.map(drop))),
                    // The pass continues, so that an unusable class does not keep later objects from expiring.
                    Err(error) => {
                        self.record_failure(unqueued, error);
                        if self.cursor.failed_classes.len() < MAX_FAILED_CLASSES {
                            self.cursor.failed_classes.insert(target);
                        }
                        break;
                    }
                }
            }
        }
        Ok(())
    }

    /// Aborts old uploads. Returns whether the scan is complete.
    async fn expire_uploads(&mut self) -> Result<bool, TurnError> {
        for prefix in self.rules.prefixes_of_uploads() {
            if self.cursor.has_passed(prefix) {
                continue;
            }
            // The cursor cannot name a prefix, so the turn goes on through those that fit into one page.
            if self.lease.turn_is_over() {
                self.lease.renew(self.cursor.encode()).await?;
            }
            if !self.expire_uploads_below(prefix).await? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    async fn expire_uploads_below(&mut self, prefix: &str) -> Result<bool, TurnError> {
        loop {
            let query = UploadsQuery {
                prefix: prefix.to_owned(),
                marker: self.cursor.key.clone(),
                marker_upload: self.cursor.upload,
                limit: UPLOADS_PER_PAGE,
                ..UploadsQuery::default()
            };
            let Job { account, container, .. } = &self.lease.job;
            let page = self.lease.client.list_uploads(account, container, query).await?;
            self.abort_old(page.items.into_iter().filter_map(ListedName::entry).collect()).await?;
            let Some(next) = page.next else { return Ok(true) };
            (self.cursor.key, self.cursor.upload) = next;
            if self.lease.turn_is_over() {
                return Ok(false);
            }
        }
    }

    async fn abort_old(&mut self, mut uploads: Vec<Upload>) -> Result<(), TurnError> {
        self.lease.counts.seen += uploads.len() as u64;
        uploads.retain(|upload| {
            let now = self.lease.safe_now();
            let start = upload.age_start(now);
            let end = self.rules.upload_expiry(upload.object.as_str(), start, self.day);
            end.is_some_and(|(end, _)| self.clock_steps.is_over(start, end, now))
        });
        while let Some(batch) = self.next_batch(&mut uploads).await? {
            self.abort(batch).await?;
        }
        Ok(())
    }

    async fn abort(&mut self, uploads: Vec<Upload>) -> Result<(), TurnError> {
        for Upload { object, id, .. } in uploads {
            let Job { account, container, .. } = &self.lease.job;
            let aborted = self.lease.client.abort_upload(account, container, &object, id).await;
            if let Ok(()) | Err(Error::Indeterminate(_)) = aborted {
                let outcome = if aborted.is_ok() { Outcome::Ok } else { Outcome::Unknown };
                self.audit(Action::AbortMultipartUpload, &object, outcome, None);
            }
            match aborted {
                Err(error @ (Error::Unavailable(_) | Error::Indeterminate(_))) => Err(error)?,
                outcome => self.record_outcome(outcome),
            }
        }
        Ok(())
    }

    fn record_outcome(&mut self, outcome: Result<(), Error>) {
        use ErrorKind::{Denied, NotFound, Precondition};
        match outcome {
            Ok(()) => {
                self.lease.counts.done += 1;
                metrics::counter!(ACTIONS_METRIC, "outcome" => "done").increment(1);
            }
            // A client has locked, removed or replaced the object since it was listed.
            Err(error) if matches!(error.kind(), Denied | NotFound | Precondition) => {}
            Err(error) => self.record_failure(1, error),
        }
    }

    fn record_failure(&mut self, actions: u64, error: impl Display) {
        if self.lease.counts.failed == 0 {
            tracing::warn!(%error, "cannot apply a lifecycle rule");
        }
        self.lease.counts.failed += actions;
        metrics::counter!(ACTIONS_METRIC, "outcome" => "failed").increment(actions);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cursor_holds_any_key() {
        let (key, upload) = ("\n\u{1}".repeat(512), Some(UploadId([7; 16])));
        let failed_classes = BTreeSet::from(["COLD".parse().unwrap()]);
        let cursor = LifecycleCursor {
            began: u64::MAX,
            listing_time: Duration::MAX,
            revisions_done: true,
            upload,
            failed_classes,
            key,
        };
        assert!(cursor.encode().len() < 2048);
        assert_eq!(LifecycleCursor::decode(&cursor.encode()), Some(cursor));
        assert_eq!(LifecycleCursor::decode(b""), None);
    }

    #[test]
    fn a_cursor_of_an_earlier_release_resumes_in_its_prefix() {
        let stored = b"{\"began\":7,\"revisions_done\":false,\"upload\":null}\nlogs/5";
        let cursor = LifecycleCursor::decode(stored).unwrap();
        let passed = ["a", "logs/4", "", "logs/", "logs/5", "logs/50", "tmp/"];
        assert_eq!(passed.map(|prefix| u8::from(cursor.has_passed(prefix))), [1, 1, 0, 0, 0, 0, 0]);
    }

    #[test]
    fn listing_takes_a_twentieth_of_the_time() {
        let rest = |seconds| {
            let listing_time = Duration::from_secs(seconds);
            LifecycleCursor { listing_time, ..LifecycleCursor::default() }.rest().as_secs()
        };
        assert_eq!([5, 3 * 3600, 100 * 3600].map(rest), [0, 57 * 3600, 7 * 24 * 3600]);
    }
}
