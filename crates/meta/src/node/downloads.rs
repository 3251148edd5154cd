//! Tracks downloads in progress, to postpone the deletion of their data.
//!
//! A reader *pins* the blobs that it reads, and renews its pins at intervals. Only the leader tracks the pins, in
//! memory. A new leader learns of them from the renewals.

use model::{AccountName, BlobId};
use parking_lot::Mutex;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;
use transport::{AccountTag, Budget, Permit, Tenant};

/// Maximum number of blobs and uploads that a node pins for readers. One account may use half.
const MAX_PINNED: u64 = 65_536;

/// The longest time by which readers postpone a deletion.
const MAX_DELAY: Duration = Duration::from_secs(24 * 3600);

/// The interval at which a reader renews its pins. Several renewals fit into the deletion grace period.
pub(crate) fn renewal_interval(delete_grace: Duration) -> Duration {
    (delete_grace / 3).clamp(Duration::from_secs(1), Duration::from_secs(20))
}

/// The blobs and uploads that are being read.
pub(crate) struct ActiveDownloads {
    pinned: Mutex<BTreeMap<BlobId, PinnedBlob>>,
    budget: Budget,
    last_sweep: Mutex<Instant>,
}

struct PinnedBlob {
    until: Instant,
    /// When a deletion first had to wait.
    delays_since: Option<Instant>,
    _permit: Permit,
}

impl Default for ActiveDownloads {
    fn default() -> Self {
        Self {
            pinned: Mutex::default(),
            budget: Budget::new(MAX_PINNED),
            last_sweep: Mutex::new(Instant::now()),
        }
    }
}

impl ActiveDownloads {
    /// Pins blobs until their reader has missed two renewals. Blobs beyond the account's share get only
    /// the usual grace period.
    pub(crate) fn pin(&self, account: &AccountName, ids: &[BlobId], renewal: Duration) {
        self.drop_finished(renewal);
        let tenant = Tenant::account(AccountTag::of(account.as_str()));
        let until = Instant::now() + 3 * renewal;
        let mut pinned = self.pinned.lock();
        for id in ids {
            if let Some(known) = pinned.get_mut(id) {
                known.until = until;
            } else if let Some(permit) = self.budget.try_acquire(tenant, 1) {
                pinned.insert(*id, PinnedBlob { until, delays_since: None, _permit: permit });
            }
        }
    }

    /// Whether the deletion of a blob or an upload, which is due, must wait for a reader.
    pub(crate) fn delays_deletion(&self, id: &BlobId) -> bool {
        let now = Instant::now();
        let mut pinned = self.pinned.lock();
        let Some(blob) = pinned.get_mut(id) else { return false };
        if now >= blob.until {
            return false;
        }
        let delays_since = *blob.delays_since.get_or_insert(now);
        now < delays_since + MAX_DELAY
    }

    /// Drops the finished downloads, at most once per `period`.
    fn drop_finished(&self, period: Duration) {
        let now = Instant::now();
        let mut last_sweep = self.last_sweep.lock();
        if now >= *last_sweep + period {
            *last_sweep = now;
            self.pinned.lock().retain(|_, pinned| now < pinned.until);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::advance;

    #[tokio::test(start_paused = true)]
    async fn a_reader_delays_a_deletion_while_it_renews_and_for_a_day_at_most() {
        let (downloads, account) = (ActiveDownloads::default(), "acme".parse().unwrap());
        let ([renewed, abandoned], hour) = ([1, 2].map(|n| BlobId([n; 16])), MAX_DELAY / 24);
        downloads.pin(&account, &[renewed, abandoned], hour);
        for hours in 0..30 {
            let delays =
                (downloads.delays_deletion(&renewed), downloads.delays_deletion(&abandoned));
            assert_eq!(delays, (hours < 24, hours < 3), "after {hours} hours");
            downloads.pin(&account, &[renewed], hour);
            advance(hour).await;
        }
        assert_eq!(downloads.budget.used(), 1);
    }
}
