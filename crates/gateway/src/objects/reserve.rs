//! How much memory requests reserve, and when.

use crate::objects::{
    error::Error,
    gateway::Gateway,
    readable_data::{DataSource, DataStream},
    shared::reservation::UNRESERVED_BYTES,
};
use client::{AccountName, ObjectEntry, PolicyName};
use futures::{StreamExt, TryStreamExt, stream};
use std::{ops::Range, sync::Arc, time::Duration};
use transport::{Permit, activity::Wait};

/// How long a request waits for memory. The transfers of a burst share the disks, so many seconds pass before the first
/// of them ends. SDKs wait at least 30 seconds for a response.
const RESERVE_TIMEOUT: Duration = Duration::from_secs(20);

/// The same for a nested manifest. Its request holds memory already, for which other requests may be waiting.
const NESTED_RESERVE_TIMEOUT: Duration = Duration::from_secs(3);

/// The memory of a transfer's stripes in flight, plus that of the buffers at both ends of its connection to each
/// volume.
const STRIPES_BYTES: u64 = 1 << 20;
const BYTES_PER_CHUNK: u64 = 512 * 1024;

/// A manifest that needs no more than this is of ordinary size.
const ORDINARY_MANIFEST_BYTES: u64 = 1 << 20;

/// A list that has to start again reserves this many times the memory that it had reached.
const RESTART_FACTOR: u64 = 4;

/// The number of chunks per metachunk assumed for an unknown policy: that of EC42.
const DEFAULT_WIDTH: u64 = 6;

impl Gateway {
    /// Counts this request as one of its sender's concurrent transfers, until the response is sent.
    async fn begin_transfer(&self) -> Result<(), Error> {
        let Some(scope) = &self.scope else { return Ok(()) };
        let meters = scope.meters();
        if meters.iter().any(Option::is_some)
            && let Some(reservation) = self.reservation.upgrade()
            && reservation.transfer.get().is_none()
        {
            let _wait = scope.progress.wait(Wait::Limit);
            let mut permits = Vec::new();
            for meter in meters.iter().flatten() {
                let Some(permit) = Box::pin(meter.begin_transfer()).await else {
                    scope.progress.set_limited();
                    return Err(Error::RateLimited);
                };
                permits.push(permit);
            }
            reservation.transfer.get_or_init(|| permits);
        }
        Ok(())
    }

    /// Grows this request's reservation to `bytes`. `owner` is the account being accessed. The request must hold little
    /// memory, because it waits without any reservation.
    ///
    /// # Errors
    /// [`Error::SlowDown`] if the sender's share of memory does not free up in time.
    pub async fn reserve(&self, owner: Option<&AccountName>, bytes: u64) -> Result<(), Error> {
        if bytes <= UNRESERVED_BYTES {
            return Ok(());
        }
        self.reserve_at(0, owner, bytes).await
    }

    /// Reserves the memory of a `list` that takes `list_bytes` so far, and `other_bytes` for its next page and for the
    /// rest of the request. If that needs a wait, the list is emptied first. The result is then false, and the caller
    /// must read the list again from its start.
    ///
    /// # Errors
    /// As for [`Self::reserve`].
    pub(crate) async fn keep_list<T: Default>(
        &self,
        owner: &AccountName,
        list: &mut T,
        list_bytes: u64,
        other_bytes: u64,
    ) -> Result<bool, Error> {
        let Some(reservation) = self.reservation.upgrade() else { return Ok(true) };
        let bytes = list_bytes + other_bytes;
        let grow = |permit: &mut Permit| permit.try_grow(bytes);
        if bytes <= UNRESERVED_BYTES || reservation.permits.lock().get_mut(&0).is_some_and(grow) {
            return Ok(true);
        }
        *list = T::default();
        self.reserve_at(0, Some(owner), list_bytes * RESTART_FACTOR + other_bytes).await?;
        Ok(false)
    }

    /// Reserves the memory of a large object whose manifest needs `bytes`, nested in `depth` other manifests.
    pub(super) async fn reserve_manifest(
        &self,
        owner: &AccountName,
        policy: &PolicyName,
        depth: u8,
        bytes: u64,
    ) -> Result<(), Error> {
        self.begin_transfer().await?;
        // One segment is opened while the previous one streams.
        let transfers = match depth {
            0 => 2,
            // A nested manifest of ordinary size reserves nothing more, so that it cannot fail in the middle of a
            // response.
            1 if bytes <= ORDINARY_MANIFEST_BYTES => return Ok(()),
            _ => 1,
        };
        let segments = transfers * self.transfer_bytes(Some(policy)).await;
        self.reserve_at(depth, Some(owner), bytes + segments).await
    }

    async fn reserve_at(
        &self,
        depth: u8,
        owner: Option<&AccountName>,
        bytes: u64,
    ) -> Result<(), Error> {
        let Some(reservation) = self.reservation.upgrade() else { return Ok(()) };
        if reservation.permits.lock().get(&depth).is_some_and(|permit| permit.covers(bytes)) {
            return Ok(());
        }
        // Release the smaller permit first: requests that held theirs while waiting would block each other.
        reservation.permits.lock().remove(&depth);
        let tenant = reservation.tenant(self.sender().user(), owner);
        let timeout = if depth == 0 { RESERVE_TIMEOUT } else { NESTED_RESERVE_TIMEOUT };
        // Paused clients may hold the memory, so this wait says nothing about the disks.
        let _wait = self.scope.as_ref().map(|scope| scope.progress.wait(Wait::Limit));
        let permit = self.config.memory.acquire(tenant, bytes, timeout).await;
        let permit = permit.ok_or_else(|| {
            metrics::counter!("cairn_transfers_refused_total").increment(1);
            Error::SlowDown
        })?;
        reservation.permits.lock().insert(depth, permit);
        Ok(())
    }

    /// Reserves the memory of an upload or download of `length` bytes, which may be unknown.
    pub async fn reserve_transfer(
        &self,
        owner: &AccountName,
        policy: Option<&PolicyName>,
        length: Option<u64>,
    ) -> Result<(), Error> {
        self.begin_transfer().await?;
        let mut bytes =
            length.unwrap_or(u64::MAX).saturating_add(UNRESERVED_BYTES).saturating_mul(4);
        if bytes > STRIPES_BYTES + BYTES_PER_CHUNK {
            bytes = bytes.min(self.transfer_bytes(policy).await);
        }
        self.reserve(Some(owner), bytes).await
    }

    /// The memory of a long transfer with a policy, or with the default one.
    pub(super) async fn transfer_bytes(&self, policy: Option<&PolicyName>) -> u64 {
        let classes = self.storage_classes().await.ok();
        let policy = classes.as_ref().and_then(|classes| classes.choose(policy, None));
        STRIPES_BYTES
            + BYTES_PER_CHUNK * policy.map_or(DEFAULT_WIDTH, |policy| policy.method.width() as u64)
    }

    /// Wraps `source` so that each read first reserves its memory.
    pub(crate) fn with_reservation(
        &self,
        owner: &AccountName,
        entry: &ObjectEntry,
        source: Box<dyn DataSource>,
    ) -> Box<dyn DataSource> {
        if entry.size <= UNRESERVED_BYTES {
            return source;
        }
        let (gateway, owner, policy) = (self.clone(), owner.clone(), entry.policy.clone());
        Box::new(Arc::new(ReservingSource { gateway, owner, policy, inner: source }))
    }
}

struct ReservingSource {
    gateway: Gateway,
    owner: AccountName,
    policy: PolicyName,
    inner: Box<dyn DataSource>,
}

impl DataSource for Arc<ReservingSource> {
    fn read(&self, range: Range<u64>) -> Result<DataStream, Error> {
        let (this, length) = (self.clone(), range.end - range.start);
        let opened = async move {
            this.gateway.reserve_transfer(&this.owner, Some(&this.policy), Some(length)).await?;
            this.inner.read(range)
        };
        Ok(stream::once(opened).try_flatten().boxed())
    }
}
