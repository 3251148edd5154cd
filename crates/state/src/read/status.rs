//! The status of the partition, its recorded replies and its state hash.

use super::SmallCounters;
use crate::{
    DRIVER_PREFIX, Date, Failure, LogTime, Reply, StateHash,
    kv::{
        self,
        partition::{self, PartitionRecord},
        request,
    },
};
use kvstore::Read;
use model::RequestId;
use std::ops::Bound;

/// The status of a partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionSummary {
    pub log_time: LogTime,
    /// The date at that log time.
    pub date: Date,
    /// The date at which the partition reached feature level 13.
    pub dates_since: Option<Date>,
    /// The GC watermark, in milliseconds since 1970. Write ids minted before it are rejected.
    pub gc_watermark: u64,
    /// The feature level, which limits the commands and formats in use.
    pub feature_level: u32,
    /// Entries of the deletion queue.
    pub deletions: u64,
    /// Entries of the repair queue.
    pub repairs: u64,
    /// Queued transitions.
    pub transitions: u64,
    /// States in the outbox.
    pub outbox: u64,
    /// Recorded replies.
    pub requests: u64,
    /// Blobs with a staged chunk map.
    pub staged: u64,
    /// The counters of small objects and packs.
    pub small: SmallCounters,
}

/// Log time, the GC watermark and the lengths of the queues. Needs a single read.
pub fn status(view: &dyn Read) -> Result<PartitionSummary, Failure> {
    let partition = PartitionRecord::read(view)?;
    Ok(PartitionSummary {
        log_time: partition.log_time,
        date: partition.clock.estimate(partition.log_time),
        dates_since: partition.clock.since,
        gc_watermark: partition.gc_watermark,
        feature_level: partition.feature_level,
        deletions: partition.deletions,
        repairs: partition.repairs,
        transitions: partition.transitions,
        outbox: partition.outbox,
        requests: partition.requests,
        staged: partition.staged,
        small: partition.small,
    })
}

/// The date at a log time. `None` if the clock has gone back behind that date since.
pub fn date_at(view: &dyn Read, log_time: LogTime) -> Result<Option<Date>, Failure> {
    Ok(PartitionRecord::read(view)?.clock.date_at(log_time))
}

/// The last jump of the clock that a leader has reported, if it was in doubt at the last entry.
pub fn clock_jump(view: &dyn Read) -> Result<Option<model::clock::ClockJump>, Failure> {
    Ok(PartitionRecord::read(view)?.clock.jump)
}

/// The steps of the clock since it was last confirmed.
pub fn clock_steps(view: &dyn Read) -> Result<model::clock::ClockSteps, Failure> {
    Ok(PartitionRecord::read(view)?.clock.all_steps(view)?)
}

/// Whether there are [`clock_steps`]. Needs a single small read.
pub fn has_clock_steps(view: &dyn Read) -> Result<bool, Failure> {
    Ok(PartitionRecord::read(view)?.clock.has_steps())
}

/// The recorded reply to a request, until it expires.
pub fn recorded_reply(view: &dyn Read, request: &RequestId) -> Result<Option<Reply>, Failure> {
    let recorded: Option<request::RequestRecord> = kv::get(view, request::key(request).as_bytes())?;
    Ok(recorded.map(|record| record.outcome.into_reply()))
}

/// The stored state hash, which every batch updates.
pub fn state_hash(view: &dyn Read) -> Result<StateHash, Failure> {
    Ok(kv::get(view, partition::digest_key().as_bytes())?.unwrap_or_default())
}

/// Computes the state hash from all records. Reads the whole partition, so it is only for verification.
pub fn compute_state_hash(view: &dyn Read) -> Result<StateHash, Failure> {
    let digest = partition::digest_key();
    let mut hash = StateHash::default();
    // The hash covers neither the driver's records, which sort first, nor its own record.
    for pair in view.range(Bound::Included(&[DRIVER_PREFIX + 1]), Bound::Unbounded, false) {
        let (key, value) = pair?;
        if key != digest.as_bytes() {
            hash.add(&key, &value);
        }
    }
    Ok(hash)
}
