//! What a partition knows of the jumps of its leader's clock.
//!
//! A clock that jumps ahead may be wrong. So the log records each jump as a *step*, and the skipped time counts as
//! passed only once the clock is *confirmed*: by an operator, by the other nodes' clocks, or by the setting
//! `trusts_clock`. The argument `clock` is always this node's clock, in microseconds since 1970.
//!
//! A jump is *recent* for a fixed period after it happened, unless the clock comes back. The *date* of a log entry is
//! the leader's clock when the entry was proposed.

use super::partition::{Partition, RequestError};
use model::{RequestId, clock::ClockSteps};
use state::{Command, read};

/// The longest time for which a single node's log has no entry, in microseconds. After a restart, the time since the
/// last entry counts as a jump, so a long idle period would look like a wrong clock.
const MAX_IDLE: u64 = 5 * 60 * 1_000_000;

impl Partition {
    /// The time to which the node's `clock` has recently jumped ahead, or `None` if it has not. The clock may be wrong,
    /// so lifecycle rules and expiries that the jump has made due must wait.
    pub fn clock_jump(&self, clock: u64) -> Option<u64> {
        if self.trusts_clock() {
            // Steps that were logged before `trusts_clock` was set stay in force until the leader confirms them, which
            // takes a moment. Until then a jump is reported, so that the daily lifecycle pass waits and misses no work.
            return self.has_logged_steps().then_some(clock);
        }
        self.recent_clock_jump(clock)
    }

    /// As [`Self::clock_jump`], even if the clock is trusted.
    pub fn recent_clock_jump(&self, clock: u64) -> Option<u64> {
        let jump = match self.log_clock().clock_jump(clock) {
            Some(jump) => jump,
            // The log may have a jump from before this process started.
            None => read::clock_jump(&*self.local_view()).ok().flatten()?,
        };
        jump.is_doubted(clock).then_some(jump.to)
    }

    /// The unconfirmed steps of the node's `clock`, with a jump that is not in the log yet.
    pub fn clock_steps(&self, clock: u64) -> Result<ClockSteps, state::Failure> {
        if self.trusts_clock() {
            return Ok(ClockSteps::default());
        }
        let mut steps = read::clock_steps(&*self.local_view())?;
        if let Some(jump) = self.log_clock().clock_jump(clock) {
            steps.record(jump.from, jump.to);
        }
        Ok(steps)
    }

    fn has_logged_steps(&self) -> bool {
        read::has_clock_steps(&*self.local_view()).unwrap_or(false)
    }

    /// Whether the log has steps that the leader may confirm without an operator: the `clock` is trusted, or other
    /// nodes check it and its last jump is no longer recent.
    pub(crate) fn can_confirm_clock(&self, clock: u64) -> bool {
        // A leader proposes nothing while its clock differs from that of the others. So if it can propose the
        // confirmation, they agree with its clock.
        let is_witnessed = || self.has_clock_witnesses() && self.recent_clock_jump(clock).is_none();
        self.has_logged_steps() && (self.trusts_clock() || is_witnessed())
    }

    /// Whether other nodes check the leader's clock.
    pub(crate) fn has_clock_witnesses(&self) -> bool {
        self.peer_set().voters().len() > 1
    }

    /// Whether the log needs a new entry, because the date of its last one is too far from the node's `clock`. That
    /// date decides which retentions readers see.
    pub(crate) fn has_outdated_date(&self, clock: u64) -> bool {
        let log_clock = self.log_clock();
        let is_idle = clock > log_clock.last_date().saturating_add(MAX_IDLE);
        // The clock was set since the last entry, so that entry's date is far off.
        if log_clock.has_stepped(clock) {
            return true;
        }
        // An idle log needs an entry if it has a jump to record, or if this is a single node (see `MAX_IDLE`).
        is_idle && (log_clock.clock_jump(clock).is_some() || !self.has_clock_witnesses())
    }

    /// Counts the time that the node's `clock` has skipped as passed.
    pub(crate) async fn confirm_clock(
        &self,
        clock: u64,
        request: Option<RequestId>,
    ) -> Result<(), RequestError> {
        self.propose(clock, request, Command::ConfirmClock).await?;
        if self.trusts_clock() {
            return Ok(());
        }
        self.log_clock().confirm(clock);
        // This replica has only now forgotten the jump. An entry that was built before may have logged the jump again,
        // so a second confirmation follows.
        self.propose(clock, None, Command::ConfirmClock).await.map(drop)
    }
}
