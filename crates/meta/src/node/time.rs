//! A node's clock, the cluster time, and the expiry and revocation of tokens.
//!
//! Three times occur here. The *clock* is this node's own. The *cluster time* is that of the directory's leader. A
//! partition's *log time* is the timestamp of its commands. It follows its leader's clock but never goes back, so it
//! can be ahead of both.

use super::Node;
use crate::consensus::raft::applied_sequence;
use state::{Date, LockClock, LogTime};
use std::time::Duration;
use transport::{Claims, KeyClaim};

impl Node {
    /// The clock, in microseconds since 1970.
    pub fn now(&self) -> u64 {
        (self.seams.clock)()
    }

    /// The clock's reading as a [`Date`].
    pub fn date(&self) -> Date {
        Date::from_micros(self.now())
    }

    /// The cluster time, in microseconds since 1970: the time of the directory's leader. The expiry of tokens and
    /// capabilities is judged by this time, and daemons with wrong clocks adopt it. `None` until this node leads the
    /// directory or has received a message from its leader.
    pub fn cluster_time(&self) -> Option<u64> {
        if self.directory().is_leader() {
            Some(self.admission.time_as_leader())
        } else {
            self.admission.time_as_follower()
        }
    }

    /// The cluster's time, or this node's clock while that is not known.
    pub fn time(&self) -> u64 {
        self.cluster_time().unwrap_or_else(|| self.now())
    }

    /// The clock by which this node reports whether a version is under an object lock: the cluster's time. Only the
    /// state machine decides whether a lock stops a command.
    pub fn lock_clock(&self) -> LockClock {
        LockClock::without_jumps(Date::from_micros(self.time()))
    }

    /// The most microseconds by which the log time of any partition is ahead of the cluster's time.
    pub fn log_time_ahead(&self) -> u64 {
        self.local_log_time_ahead().max(self.foreign_log_time_ahead())
    }

    /// As [`Self::log_time_ahead`], for this node's replicas.
    pub(crate) fn local_log_time_ahead(&self) -> u64 {
        // `partition.time` gives the log time of a command proposed at `clock`, and so rises with `clock`. Cap that at
        // the cluster's time, or a fast clock on this node would be reported as log time that is ahead.
        let clock = self.now().min(self.time());
        let log_times = self.partitions.values().map(|partition| partition.time(clock));
        log_times.max().map_or(0, LogTime::as_micros).saturating_sub(self.time())
    }

    /// The expiry time of a token or capability issued now, in seconds since 1970.
    pub(crate) fn expiry(&self, lifetime: Duration) -> u64 {
        (self.time() / 1_000_000).saturating_add(lifetime.as_secs())
    }

    /// Whether the local replica of the directory shows that a token's user was changed or deleted, or that its access
    /// key no longer works. A replica that is older than the token cannot show that.
    pub(crate) fn is_revoked(&self, claims: &Claims) -> bool {
        let view = self.directory().local_view();
        if let Some(claim) = &claims.access_key
            && matches!(self.key_of_token(&*view, claim), Ok(None))
            && applied_sequence(&*view).is_some_and(|applied| applied >= claim.sequence)
        {
            return true;
        }
        let Ok(user) = state::read::find_user(&*view, &claims.user) else { return false };
        // A revision is the sequence number of the command that changed the user.
        let has_changed = user.is_none_or(|(user, _)| user.revision != claims.revision);
        has_changed && applied_sequence(&*view).is_some_and(|applied| applied >= claims.revision)
    }

    /// The access key of a token; `None` if the key has expired, is disabled or deleted, or has another secret.
    pub(crate) fn key_of_token(
        &self,
        directory: &dyn kvstore::Read,
        claim: &KeyClaim,
    ) -> Result<Option<model::AccessKey>, state::Failure> {
        let Some((details, sealed)) = state::read::find_access_key(directory, &claim.id)? else {
            return Ok(None);
        };
        let works = claim.has_secret(&sealed) && details.denial(self.time() / 1_000_000).is_none();
        Ok(works.then_some(details))
    }

    /// The timestamp for new ids in a partition with this log time.
    ///
    /// # Errors
    /// This node's clock is skewed.
    pub fn mint_time(&self, log_time: LogTime) -> Result<LogTime, model::Error> {
        self.admission.check_clock()?;
        Ok(log_time.max(LogTime::from_micros(self.now())))
    }

    /// Checks for clock skew. A node with a skewed clock yields leadership.
    pub(crate) fn check_clock_skew(&self) {
        if self.admission.update_clock_skew().is_some() {
            self.update_leadership();
        }
    }
}
