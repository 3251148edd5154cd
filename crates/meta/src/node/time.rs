//! A node's clock, the cluster's time, and the expiry of tokens by it.

use super::Node;
use std::{sync::Arc, time::Duration};
use transport::Gate;

impl Node {
    /// The clock, in microseconds since 1970.
    pub(crate) fn now(&self) -> u64 {
        (self.0.seams.clock)()
    }

    /// The cluster's time, in microseconds since 1970: that of the directory's leader. Tokens and
    /// capabilities expire by it, and daemons with wrong clocks are told it. None until this node
    /// leads the directory or has heard its leader.
    pub fn cluster_time(&self) -> Option<u64> {
        match self.directory().leads() {
            true => Some(self.0.standing.time_as_leader()),
            false => self.0.standing.time_as_follower(),
        }
    }

    /// The cluster's time, or this node's clock while that is not known.
    pub(crate) fn time(&self) -> u64 {
        self.cluster_time().unwrap_or_else(|| self.now())
    }

    /// When a token or a capability expires that is given now, in seconds since 1970.
    pub(crate) fn expiry(&self, lifetime: Duration) -> u64 {
        (self.time() / 1_000_000).saturating_add(lifetime.as_secs())
    }

    /// The gate that tells the callers of this node apart.
    pub fn gate(&self) -> Gate {
        let node = self.clone();
        // Before it is admitted, it can tell an operator why only if it takes a token.
        let time = move || match node.0.standing.admitted() {
            true => node.cluster_time(),
            false => Some(node.time()),
        };
        Gate::new(&self.0.keys, Arc::new(move || Some(time()? / 1_000_000)))
    }

    /// The time that names are minted from, in a partition with this log time.
    ///
    /// # Errors
    /// The clock is not to be gone by.
    pub(crate) fn mint_time(&self, log_time: u64) -> Result<u64, model::Error> {
        self.0.standing.check_clock()?;
        Ok(log_time.max(self.now()))
    }

    /// A node whose clock is off leaves it to others to lead.
    pub(crate) fn look_at_clock(&self) {
        if self.0.standing.look_at_clock().is_some() {
            self.lead_or_stand_aside();
        }
    }
}
