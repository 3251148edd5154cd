//! The access keys whose use the gateway has yet to report.

use client::Client;
use model::{AccessKey, AccessKeyId, MAX_REPORTED_KEYS};
use parking_lot::Mutex;
use std::{collections::BTreeSet, time::Duration};

/// A key beyond this number is noted at a later use.
const MAX_UNREPORTED_KEYS: usize = 10_000;

const REPORT_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Default)]
pub struct KeyUses(Mutex<BTreeSet<AccessKeyId>>);

impl KeyUses {
    /// Notes a use at `now`, in seconds since 1970, unless the cluster has recorded a recent one.
    pub fn note(&self, details: &AccessKey, now: u64) {
        if !details.is_use_due(now) {
            return;
        }
        let mut unreported = self.0.lock();
        if unreported.len() < MAX_UNREPORTED_KEYS {
            unreported.insert(details.id.clone());
        }
    }

    /// Runs until it is dropped.
    pub async fn report_periodically(&self, client: &Client) {
        loop {
            tokio::time::sleep(REPORT_INTERVAL).await;
            self.flush(client).await;
        }
    }

    /// Reports the noted keys. The keys of a failed or cancelled report stay noted.
    pub async fn flush(&self, client: &Client) {
        let ids: Vec<AccessKeyId> = self.0.lock().iter().cloned().collect();
        for batch in ids.chunks(MAX_REPORTED_KEYS) {
            if let Err(error) = client.access_keys().report_uses(batch).await {
                tracing::debug!(%error, "reporting the use of access keys failed");
                return;
            }
            self.forget(batch);
        }
    }

    fn forget(&self, ids: &[AccessKeyId]) {
        let mut unreported = self.0.lock();
        for id in ids {
            unreported.remove(id);
        }
    }
}
