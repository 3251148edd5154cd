//! The inline objects of one partition, by policy, and when to pack them. No I/O.
//!
//! The backlog holds the objects' sequence numbers, not their data. It is not notified of deletions: a pack simply
//! omits the objects that are gone by then. A *weight* is a size in
//! bytes that includes the objects' names; see [`crate::draft::packed_bytes`].

use crate::config::Config;
use meta::packs::LogTime;
use model::PolicyName;
use std::collections::BTreeMap;

#[derive(Default)]
pub(crate) struct PackBacklog {
    /// The highest sequence number that was added.
    last_number: u64,
    /// The queue of each policy that has inline objects. No queue is empty.
    queues: BTreeMap<PolicyName, PolicyQueue>,
}

#[derive(Default)]
struct PolicyQueue {
    /// The objects by sequence number, and therefore by age.
    objects: BTreeMap<u64, QueuedObject>,
    weight: u64,
    failure: Option<PackFailure>,
}

struct QueuedObject {
    stored_at: LogTime,
    weight: u64,
}

struct PackFailure {
    /// The number of consecutive failures before this one.
    earlier_failures: u32,
    at: LogTime,
    reason: String,
}

/// The inline objects for one pack.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct PackBatch {
    pub(crate) policy: PolicyName,
    pub(crate) numbers: Vec<u64>,
    pub(crate) weight: u64,
}

/// When objects with this total `weight` are due, if the oldest was stored at the time `oldest`.
fn due(config: &Config, weight: u64, oldest: LogTime) -> LogTime {
    match weight {
        _ if weight >= config.pack_bytes => oldest,
        _ if weight >= config.early_bytes => oldest + config.early_wait,
        _ => oldest + config.longest_wait,
    }
}

impl PackBacklog {
    pub(crate) fn last_number(&self) -> u64 {
        self.last_number
    }

    /// Adds an object whose sequence number is above [`Self::last_number`].
    pub(crate) fn add(&mut self, policy: PolicyName, number: u64, stored_at: LogTime, weight: u64) {
        let queue = self.queues.entry(policy).or_default();
        queue.objects.insert(number, QueuedObject { stored_at, weight });
        queue.weight += weight;
        self.last_number = number;
    }

    /// Forgets all objects and failures. Called when the partition has no inline data.
    pub(crate) fn clear(&mut self) {
        self.queues.clear();
    }

    /// Keeps a clock that was set back from prolonging the backoff after failures.
    pub(crate) fn clamp_failure_times(&mut self, now: LogTime) {
        let failures = self.queues.values_mut().filter_map(|queue| queue.failure.as_mut());
        failures.for_each(|failure| failure.at = failure.at.min(now));
    }

    /// When the next pack is due.
    pub(crate) fn next_due(&self, config: &Config) -> Option<LogTime> {
        self.queues.values().filter_map(|queue| queue.due(config)).min()
    }

    /// At most `limit` batches that are due at `now`. The policy that has been due longest comes first.
    pub(crate) fn batches(&self, config: &Config, now: LogTime, limit: usize) -> Vec<PackBatch> {
        let mut queues: Vec<_> = self.queues.iter().collect();
        queues.retain(|(_, queue)| queue.due(config).is_some_and(|due| due <= now));
        queues.sort_by_key(|(_, queue)| queue.due(config));
        let batches = queues.into_iter().flat_map(|(policy, queue)| queue.batches(config, policy));
        batches.take(limit).collect()
    }

    /// Removes the objects of a batch that has been packed.
    pub(crate) fn remove_packed(&mut self, policy: &PolicyName, numbers: &[u64]) {
        let Some(queue) = self.queues.get_mut(policy) else { return };
        let removed = numbers.iter().filter_map(|number| queue.objects.remove(number));
        queue.weight -= removed.map(|object| object.weight).sum::<u64>();
        queue.failure = None;
        if queue.objects.is_empty() {
            self.queues.remove(policy);
        }
    }

    /// Records that a pack failed. Its objects stay in the backlog.
    pub(crate) fn record_failure(&mut self, policy: &PolicyName, at: LogTime, reason: String) {
        let Some(queue) = self.queues.get_mut(policy) else { return };
        let earlier =
            queue.failure.as_ref().map_or(0, |last| last.earlier_failures.saturating_add(1));
        queue.failure = Some(PackFailure { earlier_failures: earlier, at, reason });
    }

    /// The policies whose last pack failed, with the reasons.
    pub(crate) fn failures(&self) -> Vec<(PolicyName, String)> {
        let queues = self.queues.iter();
        queues
            .filter_map(|(policy, queue)| {
                Some((policy.clone(), queue.failure.as_ref()?.reason.clone()))
            })
            .collect()
    }
}

impl PolicyQueue {
    fn due(&self, config: &Config) -> Option<LogTime> {
        Some(match &self.failure {
            Some(PackFailure { earlier_failures: earlier, at, .. }) => {
                *at + config.backoff().nth(*earlier)
            }
            None => due(config, self.weight, self.objects.values().next()?.stored_at),
        })
    }

    /// A batch of the oldest objects, followed by further full batches unless the last pack failed.
    fn batches(&self, config: &Config, policy: &PolicyName) -> impl Iterator<Item = PackBatch> {
        let mut objects = self.objects.iter();
        (0..).map_while(move |index| {
            let mut batch = PackBatch { policy: policy.clone(), numbers: Vec::new(), weight: 0 };
            while batch.weight < config.pack_bytes
                && let Some((number, object)) = objects.next()
            {
                batch.numbers.push(*number);
                batch.weight += object.weight;
            }
            let may_follow = batch.weight >= config.pack_bytes && self.failure.is_none();
            (index == 0 || may_follow).then_some(batch)
        })
    }
}

#[cfg(test)]
mod tests;
