//! The contents that wait in one partition, by policy, and when they are packed. No I/O.
//!
//! The backlog holds numbers and no bytes. It does not hear of removals: a pack
//! goes without the contents that are gone by then. Times are log time in microseconds.

use crate::config::{Config, after};
use model::PolicyName;
use std::collections::BTreeMap;

/// The pause after a failure doubles so many times.
const DOUBLINGS: u32 = 4;

#[derive(Default)]
pub(crate) struct Backlog {
    /// The highest number that was added.
    last: u64,
    /// No queue is empty.
    queues: BTreeMap<PolicyName, Queue>,
}

#[derive(Default)]
struct Queue {
    /// By number, and so by age.
    contents: BTreeMap<u64, Waiting>,
    weight: u64,
    failure: Option<Failure>,
}

struct Waiting {
    since: u64,
    weight: u64,
}

struct Failure {
    /// The failures in a row before this one.
    earlier: u32,
    at: u64,
    reason: String,
}

/// The waiting contents for one pack.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Batch {
    pub(crate) policy: PolicyName,
    pub(crate) numbers: Vec<u64>,
    pub(crate) weight: u64,
}

/// When contents of so much weight are packed, the oldest of which waits since `oldest`.
fn due(config: &Config, weight: u64, oldest: u64) -> u64 {
    match weight {
        _ if weight >= config.pack_bytes => oldest,
        _ if weight >= config.early_bytes => after(oldest, config.early_wait),
        _ => after(oldest, config.longest_wait),
    }
}

impl Backlog {
    pub(crate) fn last(&self) -> u64 {
        self.last
    }

    /// Adds a content with a number above [`Self::last`].
    pub(crate) fn add(&mut self, policy: PolicyName, number: u64, since: u64, weight: u64) {
        let queue = self.queues.entry(policy).or_default();
        queue.contents.insert(number, Waiting { since, weight });
        queue.weight += weight;
        self.last = number;
    }

    /// Forgets contents and failures, because nothing waits.
    pub(crate) fn clear(&mut self) {
        self.queues.clear();
    }

    /// Keeps a clock that was set back from prolonging the pauses after failures.
    pub(crate) fn follow_clock(&mut self, now: u64) {
        let failures = self.queues.values_mut().filter_map(|queue| queue.failure.as_mut());
        failures.for_each(|failure| failure.at = failure.at.min(now));
    }

    /// When the next pack is due.
    pub(crate) fn next_due(&self, config: &Config) -> Option<u64> {
        self.queues.values().filter_map(|queue| queue.due(config)).min()
    }

    /// At most `limit` batches that are due at `now`, of the policy that has been due longest first.
    pub(crate) fn batches(&self, config: &Config, now: u64, limit: usize) -> Vec<Batch> {
        let mut queues: Vec<_> = self.queues.iter().collect();
        queues.retain(|(_, queue)| queue.due(config).is_some_and(|due| due <= now));
        queues.sort_by_key(|(_, queue)| queue.due(config));
        let batches = queues.into_iter().flat_map(|(policy, queue)| queue.batches(config, policy));
        batches.take(limit).collect()
    }

    /// Notes that the contents of a batch need no pack any more.
    pub(crate) fn packed(&mut self, policy: &PolicyName, numbers: &[u64]) {
        let Some(queue) = self.queues.get_mut(policy) else { return };
        let gone = numbers.iter().filter_map(|number| queue.contents.remove(number));
        queue.weight -= gone.map(|content| content.weight).sum::<u64>();
        queue.failure = None;
        if queue.contents.is_empty() {
            self.queues.remove(policy);
        }
    }

    /// Notes that a pack failed. Its contents stay.
    pub(crate) fn failed(&mut self, policy: &PolicyName, at: u64, reason: String) {
        let Some(queue) = self.queues.get_mut(policy) else { return };
        let earlier = queue.failure.as_ref().map_or(0, |last| last.earlier.saturating_add(1));
        queue.failure = Some(Failure { earlier, at, reason });
    }

    /// The policies whose last pack failed, with the reasons.
    pub(crate) fn failures(&self) -> Vec<(PolicyName, String)> {
        let queues = self.queues.iter();
        queues
            .filter_map(|(policy, it)| Some((policy.clone(), it.failure.as_ref()?.reason.clone())))
            .collect()
    }
}

impl Queue {
    fn due(&self, config: &Config) -> Option<u64> {
        Some(match &self.failure {
            Some(Failure { earlier, at, .. }) => {
                after(*at, config.retry_pause.saturating_mul(1 << DOUBLINGS.min(*earlier)))
            }
            None => due(config, self.weight, self.contents.values().next()?.since),
        })
    }

    /// The oldest contents, and then further full batches unless the last pack failed.
    fn batches(&self, config: &Config, policy: &PolicyName) -> impl Iterator<Item = Batch> {
        let mut contents = self.contents.iter();
        (0..).map_while(move |earlier| {
            let mut batch = Batch { policy: policy.clone(), numbers: Vec::new(), weight: 0 };
            while batch.weight < config.pack_bytes
                && let Some((number, content)) = contents.next()
            {
                batch.numbers.push(*number);
                batch.weight += content.weight;
            }
            let follows = batch.weight >= config.pack_bytes && self.failure.is_none();
            (earlier == 0 || follows).then_some(batch)
        })
    }
}

#[cfg(test)]
mod tests;
