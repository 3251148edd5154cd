//! The limits that all re-encoding of a node shares. Waiters are served in order.

use meta::packs::PartitionHandle;
use model::AccountName;
use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
    time::Duration,
};
use tokio::{
    sync::{Mutex, Semaphore},
    time::sleep,
};
use work::RateLimiter;

/// Maximum concurrent steps. Each keeps a few stripes in memory.
const MAX_STEPS: usize = 8;

/// Maximum concurrent steps for one account, or for the goals.
const MAX_STEPS_PER_OWNER: usize = 4;

/// Maximum packs in memory.
const MAX_PACKS: usize = 2;

/// The rate is charged in pieces of this size, so that no stream stalls for long at the lowest rate.
pub(super) const PACE_BYTES: u64 = 512 << 10;

/// The time between checks while steps must wait.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The account that requested some work; `None` for the goals.
pub(super) type Owner = Option<AccountName>;

pub(crate) struct NodeLimits {
    steps: Semaphore,
    owners: Mutex<BTreeMap<Owner, Weak<Semaphore>>>,
    pub(super) packs: Semaphore,
    rate: Mutex<RateLimiter>,
}

impl Default for NodeLimits {
    fn default() -> Self {
        let (owners, rate) = Default::default();
        Self { steps: Semaphore::new(MAX_STEPS), owners, packs: Semaphore::new(MAX_PACKS), rate }
    }
}

impl NodeLimits {
    /// Waits until a step may start, and returns its permits.
    pub(super) async fn admit(
        &self,
        partition: &PartitionHandle,
        owner: &Owner,
    ) -> impl Send + use<'_> {
        let own = {
            let mut owners = self.owners.lock().await;
            owners.get(owner).and_then(Weak::upgrade).unwrap_or_else(|| {
                let own = Arc::new(Semaphore::new(MAX_STEPS_PER_OWNER));
                owners.retain(|_, other| other.strong_count() > 0);
                owners.insert(owner.clone(), Arc::downgrade(&own));
                own
            })
        };
        let permits = (own.acquire_owned().await, self.steps.acquire().await);
        while partition.reason_to_wait().is_some() {
            sleep(POLL_INTERVAL).await;
        }
        permits
    }

    /// Waits until the rate allows `bytes` more.
    pub(super) async fn pace(&self, partition: &PartitionHandle, mut bytes: u64) {
        while bytes > 0 {
            let piece = bytes.min(PACE_BYTES);
            self.rate.lock().await.acquire(piece, || partition.reencode_rate()).await;
            bytes -= piece;
        }
    }
}
