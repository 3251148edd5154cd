//! The limits of users, access keys, IAM roles and anonymous addresses. Each gateway counts alone.

use client::AccessKeyId;
use model::{IdentityName, Limits};
use parking_lot::Mutex;
use std::{net::IpAddr, sync::Arc, time::Duration};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    time::{Instant, timeout},
};
use transport::{AccountTag, Cache};

/// How far a caller may be ahead of its rates.
const BURST: Duration = Duration::from_secs(1);

/// How long a transfer waits for its turn. A client may start the next one before the gateway has finished the last.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(3);

/// The memory for the tracked callers.
const MAX_BYTES: usize = 16 << 20;

/// How long a caller is tracked after its last request. A transfer that is still running must keep counting.
const LIFETIME: Duration = Duration::from_secs(24 * 3600);

const LIMITED_METRIC: &str = "cairn_gateway_limited_total";

/// Whose requests count together.
#[derive(Clone, PartialEq, Eq, Hash)]
pub enum LimitHolder {
    /// A user or an IAM role.
    Identity(IdentityName),
    /// An access key of an account.
    Key(AccountTag, AccessKeyId),
    /// The anonymous callers in a network.
    Network(IpAddr),
}

impl LimitHolder {
    /// The anonymous callers at an address. An IPv6 client usually has a whole /64.
    pub fn address(address: IpAddr) -> Self {
        Self::Network(transport::network(address))
    }
}

/// The meters of the callers that have limits.
pub struct UsageMeters(Cache<LimitHolder, Arc<UsageMeter>>);

impl Default for UsageMeters {
    fn default() -> Self {
        Self(Cache::new("limits", MAX_BYTES, LIFETIME, |holder, _| {
            let (account, name_bytes) = match holder {
                LimitHolder::Identity(name) => {
                    (AccountTag::of_account(name.account.as_ref()), name.name.len())
                }
                LimitHolder::Key(account, id) => (*account, id.as_str().len()),
                LimitHolder::Network(_) => (AccountTag::default(), 0),
            };
            (account, size_of::<UsageMeter>() + size_of::<Semaphore>() + name_bytes)
        }))
    }
}

impl UsageMeters {
    /// A holder's meter; `None` without limits. Changed limits start a new count.
    pub fn get(&self, limits: Limits, holder: &dyn Fn() -> LimitHolder) -> Option<Arc<UsageMeter>> {
        if limits.is_empty() {
            return None;
        }
        let holder = holder();
        let mut meter = self.0.get_or_insert_with(holder.clone(), || UsageMeter::new(limits));
        if meter.limits != limits {
            meter = UsageMeter::new(limits);
            self.0.insert(holder, meter.clone());
        }
        Some(meter)
    }
}

/// What one holder has used of its limits.
pub struct UsageMeter {
    pub limits: Limits,
    /// When the requests so far would have ended at the allowed rate.
    requests_end: Mutex<Instant>,
    /// The same for bytes.
    bytes_end: Mutex<Instant>,
    transfers: Arc<Semaphore>,
}

impl UsageMeter {
    fn new(limits: Limits) -> Arc<Self> {
        let transfers = limits.transfers.map_or(usize::MAX, |count| count as usize);
        Arc::new(Self {
            limits,
            requests_end: Instant::now().into(),
            bytes_end: Instant::now().into(),
            transfers: Arc::new(Semaphore::new(transfers.min(Semaphore::MAX_PERMITS))),
        })
    }

    /// Counts a request, unless it exceeds the rate.
    pub fn admit_request(&self) -> bool {
        let Some(rate) = self.limits.requests else { return true };
        let (mut end, now) = (self.requests_end.lock(), Instant::now());
        let new_end = (*end).max(now) + Duration::from_secs(1) / rate.max(1);
        if new_end > now + BURST {
            metrics::counter!(LIMITED_METRIC, "limit" => "requests").increment(1);
            return false;
        }
        *end = new_end;
        true
    }

    /// Counts bytes, and returns when they may pass; `None` if at once.
    pub fn bytes_due(&self, bytes: usize) -> Option<Instant> {
        let nanos = (bytes as u64).saturating_mul(1_000_000_000) / self.limits.bytes?.max(1);
        let (mut end, now) = (self.bytes_end.lock(), Instant::now());
        *end = (*end).max(now) + Duration::from_nanos(nanos);
        (*end > now + BURST).then(|| {
            metrics::counter!(LIMITED_METRIC, "limit" => "bytes").increment(1);
            *end - BURST
        })
    }

    /// Waits for the turn of an upload or download; `None` if it does not come in time.
    pub async fn begin_transfer(&self) -> Option<OwnedSemaphorePermit> {
        let permit = timeout(TRANSFER_TIMEOUT, self.transfers.clone().acquire_owned()).await;
        if permit.is_err() {
            metrics::counter!(LIMITED_METRIC, "limit" => "transfers").increment(1);
        }
        permit.ok()?.ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::advance;

    fn meter(meters: &UsageMeters, address: &str, requests: u32) -> Arc<UsageMeter> {
        let mut limits = Limits::default();
        (limits.requests, limits.bytes, limits.transfers) = (Some(requests), Some(1000), Some(1));
        meters.get(limits, &|| LimitHolder::address(address.parse().unwrap())).unwrap()
    }

    #[tokio::test(start_paused = true)]
    async fn requests_are_counted_for_each_holder() {
        let meters = UsageMeters::default();
        let admitted = |address, rate| {
            (0..100).filter(|_| meter(&meters, address, rate).admit_request()).count()
        };
        assert_eq!(admitted("2001:db8::1", 10), 10);
        assert_eq!(admitted("2001:db8::2", 10), 0, "the same /64");
        assert_eq!(admitted("192.0.2.1", 10), 10);
        advance(BURST / 2).await;
        assert_eq!(admitted("192.0.2.1", 10), 5, "rejected requests do not count");
        advance(BURST * 60).await;
        assert_eq!(admitted("192.0.2.1", 10), 10, "idle time is not saved up");
        assert_eq!(admitted("192.0.2.1", 20), 20);
    }

    #[tokio::test(start_paused = true)]
    async fn bytes_are_delayed_and_transfers_take_turns() {
        let meter = meter(&UsageMeters::default(), "192.0.2.1", 1);
        assert_eq!(meter.bytes_due(1000), None);
        assert_eq!(meter.bytes_due(2000), Some(Instant::now() + Duration::from_secs(2)));
        let first = meter.begin_transfer().await.unwrap();
        assert!(meter.begin_transfer().await.is_none());
        drop(first);
        assert!(meter.begin_transfer().await.is_some());
    }
}
