//! The lease that keeps a container frozen during a snapshot.

use crate::{Error, api::refresh::set_frozen, rpc::container_handle::ContainerHandle};
use model::{JobId, Subject};
use parking_lot::Mutex;
use proto::v1::set_frozen_request::{Frozen, Lease as Message};
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};
use tokio_util::task::AbortOnDropHandle;

/// The delay between attempts while another job holds the lease.
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// A lease that is renewed until it is released or dropped.
pub(super) struct FreezeLease {
    handle: ContainerHandle,
    job: JobId,
    held: Arc<Mutex<HeldInterval>>,
    renewal_task: AbortOnDropHandle<()>,
}

/// The interval during which the lease is certainly held.
#[derive(Debug, Clone, Copy)]
struct HeldInterval {
    since: Instant,
    until: Instant,
}

impl FreezeLease {
    /// Freezes a container. If another job holds the lease, waits up to twice `duration`: by then the lease of a dead
    /// job has expired.
    pub(super) async fn acquire(
        handle: &ContainerHandle,
        job: JobId,
        duration: Duration,
    ) -> Result<Self, Error> {
        let deadline = Instant::now() + duration.saturating_mul(2);
        let held = loop {
            let sent_at = Instant::now();
            match renew(handle, job, duration).await {
                Ok(()) => {
                    break HeldInterval {
                        since: Instant::now(),
                        until: certain_until(sent_at, duration),
                    };
                }
                Err(Error::Unavailable(error))
                    if error.subject == Subject::Container && Instant::now() < deadline =>
                {
                    sleep(RETRY_DELAY).await;
                }
                Err(error) => return Err(error),
            }
        };
        let held = Arc::new(Mutex::new(held));
        let renewal_task = tokio::spawn(keep_renewing(handle.clone(), job, duration, held.clone()));
        let renewal_task = AbortOnDropHandle::new(renewal_task);
        Ok(Self { handle: handle.clone(), job, held, renewal_task })
    }

    /// Whether the lease was certainly held without interruption from `start` until now.
    pub(super) fn held_since(&self, start: Instant) -> bool {
        let held = *self.held.lock();
        held.since <= start && Instant::now() < held.until
    }

    /// Releases the lease, which makes the container writable again.
    pub(super) async fn release(self) -> Result<(), Error> {
        drop(self.renewal_task);
        set_frozen(&self.handle, None, Some(self.job.0.to_vec())).await
    }
}

/// Renews a lease until the task is aborted.
async fn keep_renewing(
    handle: ContainerHandle,
    job: JobId,
    duration: Duration,
    held: Arc<Mutex<HeldInterval>>,
) {
    loop {
        sleep(duration / 8).await;
        let sent_at = Instant::now();
        match renew(&handle, job, duration).await {
            Ok(()) => {
                let mut held = held.lock();
                // After a late renewal, the lease may have lapsed in between.
                if Instant::now() >= held.until {
                    held.since = Instant::now();
                }
                held.until = certain_until(sent_at, duration);
            }
            Err(error) => tracing::debug!(%error, "cannot renew a snapshot's lease"),
        }
    }
}

/// The time until which a lease requested at `sent_at` certainly holds. That is only half of its duration, because
/// leases expire by the Raft log's clock, which jumps forward if the next leader's clock is ahead.
fn certain_until(sent_at: Instant, duration: Duration) -> Instant {
    sent_at + duration / 2
}

async fn renew(handle: &ContainerHandle, job: JobId, duration: Duration) -> Result<(), Error> {
    let lease = Message { job: job.0.to_vec(), lasts: duration.as_micros() as u64 };
    set_frozen(handle, Some(Frozen::Lease(lease)), None).await
}
