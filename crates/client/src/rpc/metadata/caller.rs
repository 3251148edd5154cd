//! Calls that a gateway makes for a waiting client. They change nothing once that client has gone, and do not keep it
//! waiting for a partition or for volumes that are known to be out of reach.

use super::{
    AttemptError, CallEffect, MetadataRpc,
    rejection::{OVERLOAD_LAG, explain_timeout},
};
use crate::Error;
use futures::future::BoxFuture;
use model::{ErrorCause, ErrorKind, PartitionId, TraceId, rejection::leader_unresponsive};
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};
use transport::activity::RequestProgress;

pub(super) const CALLER_HAS_GONE: &str = "the client has disconnected";

/// The interval at which a pending call checks whether to go on.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// A partition is out of reach after this long without a response from its leader. Elections take less.
const MIN_OUTAGE: Duration = Duration::from_secs(10);

/// An outage is forgotten after this long without a pending call, because the partition may have returned meanwhile.
const OUTAGE_MEMORY: Duration = Duration::from_secs(5);

/// The client that waits for the result of a request.
#[doc(hidden)]
pub trait WaitingCaller: Send + Sync {
    /// Whether the client can no longer receive the result.
    fn has_gone(&self) -> BoxFuture<'_, bool>;
}

/// A period in which calls to a partition were pending, and none got a response from its leader.
#[derive(Clone, Copy)]
pub(super) struct Outage {
    since: Instant,
    last_seen: Instant,
}

impl MetadataRpc {
    /// Returns a handle whose calls are made for `caller`.
    pub(crate) fn for_caller(&self, caller: Arc<dyn WaitingCaller>) -> Self {
        Self {
            caller: Some(caller),
            fails_fast: true,
            ..self.with_deadline(self.absolute_deadline)
        }
    }

    /// Returns a handle for one request at a gateway.
    pub(crate) fn for_request(
        &self,
        trace: Option<TraceId>,
        caller: Option<Arc<dyn WaitingCaller>>,
        progress: Arc<RequestProgress>,
    ) -> Self {
        let handle = match caller {
            Some(caller) => self.for_caller(caller),
            None => self.with_deadline(self.absolute_deadline),
        };
        Self { trace: trace.or_else(|| self.trace.clone()), progress: Some(progress), ..handle }
    }

    /// Returns a handle whose calls do not depend on a caller.
    pub(crate) fn without_caller(&self) -> Self {
        Self { caller: None, fails_fast: false, ..self.with_deadline(self.absolute_deadline) }
    }

    pub(super) async fn has_caller_gone(&self) -> bool {
        match &self.caller {
            Some(caller) => caller.has_gone().await,
            None => false,
        }
    }

    /// Ends the retries of a waiting client's call while volumes or another replica set stay down.
    pub(super) fn final_if_pointless(&self, failure: AttemptError) -> AttemptError {
        let stays_down = matches!(
            failure.error.cause(),
            Some(ErrorCause::VolumesStayDown | ErrorCause::SetStaysDown)
        );
        let is_pointless = self.fails_fast && stays_down;
        AttemptError { retryable: failure.retryable && !is_pointless, ..failure }
    }

    /// Runs beside a pending call, and returns its error when it should give up. Every call gets one interval, so the
    /// first one after an outage succeeds.
    pub(super) async fn until_pointless(
        &self,
        partition: PartitionId,
        effect: CallEffect,
    ) -> Error {
        let kind = match effect {
            CallEffect::Read => ErrorKind::Unavailable,
            CallEffect::Write => ErrorKind::Indeterminate,
        };
        loop {
            sleep(CHECK_INTERVAL).await;
            let outage = self.extend_outage(partition);
            if self.fails_fast && outage >= MIN_OUTAGE {
                let mut error = leader_unresponsive(kind, partition, outage);
                self.add_set(&mut error.message, partition);
                return explain_timeout(error.into(), self.links.highest_lag() >= OVERLOAD_LAG);
            }
            if effect == CallEffect::Write && self.has_caller_gone().await {
                return Error::indeterminate(CALLER_HAS_GONE);
            }
        }
    }

    /// Records that a call is still pending, and returns the length of the partition's outage.
    fn extend_outage(&self, partition: PartitionId) -> Duration {
        let now = Instant::now();
        let mut outages = self.outages.lock();
        let outage = outages.entry(partition).or_insert(Outage { since: now, last_seen: now });
        if now - outage.last_seen > OUTAGE_MEMORY {
            outage.since = now;
        }
        outage.last_seen = now;
        now - outage.since
    }
}
