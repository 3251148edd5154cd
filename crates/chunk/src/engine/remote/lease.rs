//! The lease on a remote volume. Any machine with a copy of the settings can reach the provider bucket, so without a
//! lease a cloned server or a test restore would delete the live cluster's chunks.
//!
//! The holder renews the lease by periodically writing a new record to [`LEASE_FILE`]. Another server waits until the
//! file stops changing, writes its own record, waits for late writes, and reads the file back. Only elapsed time is
//! used, never timestamps.
//!
//! The lease is valid for a few intervals after a server reads back its own record, because any other server must first
//! write a record and then wait that long. So deletions continue even while a full provider rejects the renewals.

use super::{RemoteEngine, usage::USAGE_FILE, write_identity};
use crate::{VolumeError, identity::VolumeIdentity};
use provider::FailureKind;
use serde::{Deserialize, Serialize};
use std::{collections::VecDeque, time::Duration};
use tokio::time::{Instant, sleep, timeout};

const LEASE_FILE: &str = "standing.json";

/// The file in which a clean shutdown saves the [`OwnRecords`] for the next start. A running server has no such file,
/// so its clone cannot impersonate it.
pub(super) const OWN_RECORDS_FILE: &str = "beats.json";

/// How many of its own records a server recognizes. A write that timed out may arrive after later ones.
const MAX_OWN_RECORDS: usize = 8;

/// The lease duration, in renewal intervals after the holder read its own record. A new holder waits as
/// long.
const LEASE_INTERVALS: u32 = 3;

/// Renewal intervals without a change after which the holder counts as gone.
const TAKEOVER_INTERVALS: u32 = 15;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
struct LeaseRecord {
    /// A random number; `None` after a clean shutdown.
    holder: Option<u64>,
    /// A nonce, new for each renewal, because clones of a running virtual machine share all earlier nonces.
    beat: u64,
    /// The holder's renewal interval, in milliseconds.
    millis: u32,
    /// The generation of the last holder. Servers of an older generation never acquire the lease.
    era: u64,
}

/// The last lease records that this server sent, whether they arrived or not.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct OwnRecords(VecDeque<LeaseRecord>);

impl OwnRecords {
    fn push(&mut self, record: LeaseRecord) {
        self.0.push_front(record);
        self.0.truncate(MAX_OWN_RECORDS);
    }

    /// Whether a record read from the provider is one of this server's. A match moves to the front, so that later
    /// writes which the provider rejects do not evict it.
    fn recognize(&mut self, record: &LeaseRecord) -> bool {
        let matched = self.0.iter().position(|own| own == record).and_then(|at| self.0.remove(at));
        matched.map(|own| self.push(own)).is_some()
    }
}

impl RemoteEngine {
    /// Starts acquiring the lease, once the volume is registered.
    pub(crate) fn start_lease(&self, identity: VolumeIdentity, generation: u64) {
        let mut state = self.0.state.lock();
        (state.identity, state.generation) = (identity, generation);
        if state.lease_task.is_none() {
            state.lease_task = Some(tokio::spawn(self.clone().run_lease()).abort_handle());
        }
    }

    /// Releases the lease, so that the next server need not wait for it to expire.
    pub(super) async fn release_lease(&self) {
        let was_held = self.check_lease().is_ok();
        let lease_task = {
            let mut state = self.0.state.lock();
            (state.lease_expiry, state.no_lease_reason) =
                (None, "its server is stopping".to_owned());
            state.lease_task.take()
        };
        lease_task.iter().for_each(tokio::task::AbortHandle::abort);
        if was_held {
            // If this fails, the next start waits longer.
            let _ = timeout(Duration::from_secs(5), self.write_lease(false, Duration::ZERO)).await;
        }
        let (own_records, totals) = {
            let state = self.0.state.lock();
            (state.own_records.clone(), state.usage.totals)
        };
        self.save(OWN_RECORDS_FILE, &own_records).await;
        self.save(USAGE_FILE, &totals).await;
    }

    async fn run_lease(self) {
        let (interval, mut last_failure) = (self.0.config.renewal_interval, String::new());
        loop {
            let started = Instant::now();
            let record = self.wait_for_free_lease(&last_failure).await;
            let written = self.write_lease(true, started.elapsed()).await;
            if !self.is_own(&record) {
                self.0.state.lock().usage.recount();
                if let Err(error) = written {
                    let why = format!(
                        "{error}; this server deletes nothing until it has written {LEASE_FILE} once"
                    );
                    last_failure = format!(". Its last attempt failed: {why}");
                    self.fail(why);
                    sleep(interval).await;
                    continue;
                }
            }
            last_failure.clear();
            // Of two servers that write concurrently, one backs off during this time.
            let settle_time = self.renewal_interval(&record) * LEASE_INTERVALS;
            self.set_no_lease(format!(
                "its server is acquiring the lease, which takes {settle_time:?}"
            ));
            tokio::select! {
                () = async { sleep(settle_time).await; self.keep_lease().await } => {}
                never = self.track_usage() => match never {},
            }
        }
    }

    fn is_own(&self, record: &LeaseRecord) -> bool {
        self.0.state.lock().own_records.recognize(record)
    }

    /// The longer of this server's and another's renewal interval.
    fn renewal_interval(&self, other: &LeaseRecord) -> Duration {
        self.0.config.renewal_interval.max(Duration::from_millis(other.millis.into()))
    }

    fn set_no_lease(&self, why: String) {
        let mut state = self.0.state.lock();
        (state.lease_expiry, state.failure, state.no_lease_reason) = (None, None, why);
    }

    /// Waits until the lease is free, and returns the last record. A server that has seen another holder does
    /// not take over while that one restarts.
    async fn wait_for_free_lease(&self, last_failure: &str) -> LeaseRecord {
        let (interval, mut last_seen) =
            (self.0.config.renewal_interval, None::<(LeaseRecord, Instant)>);
        loop {
            let started = Instant::now();
            if self.confirm_identity().await.is_ok()
                && let Ok(record) = self.read_lease().await
            {
                let takeover_delay = self.renewal_interval(&record) * TAKEOVER_INTERVALS;
                let is_free =
                    self.is_own(&record) || (record.holder.is_none() && last_seen.is_none());
                let since = last_seen
                    .take()
                    .filter(|(before, _)| *before == record)
                    .map_or_else(Instant::now, |last_seen| last_seen.1);
                let is_outdated = record.era > self.0.state.lock().generation;
                if !is_outdated && (is_free || started >= since + takeover_delay) {
                    return record;
                }
                self.set_no_lease(match is_outdated {
                    true => "a cluster that was restored from a backup has taken over its lease"
                        .to_owned(),
                    false => format!(
                        "another server or an earlier start holds its lease; this server takes \
                     over after {takeover_delay:?} without a renewal{last_failure}"
                    ),
                });
                last_seen = Some((record, since));
            }
            sleep(interval).await;
        }
    }

    /// Renews the lease, and returns when it is lost.
    async fn keep_lease(&self) {
        let interval = self.0.config.renewal_interval;
        let mut until = Instant::now() + interval * LEASE_INTERVALS;
        while Instant::now() < until {
            let started = Instant::now();
            let stored = match self.read_lease().await {
                Ok(record) if !self.is_own(&record) => break,
                Ok(_) => self.confirm_identity().await.ok(),
                Err(_) => None,
            };
            let Some(stored) = stored else {
                sleep(interval / 10).await;
                continue;
            };
            until = started + interval * LEASE_INTERVALS;
            // Extend a held lease now, so that a slow renewal does not let it lapse. A new lease starts only after the
            // renewal.
            self.0.state.lock().lease_expiry.iter_mut().for_each(|expiry| *expiry = until);
            let written = self.renew(&stored, started.elapsed()).await;
            self.poll_breaker_reset().await;
            match &written {
                Ok(()) => self.0.state.lock().failure = None,
                Err(error) => _ = self.fail(error),
            }
            {
                let mut state = self.0.state.lock();
                state.lease_expiry = Some(until);
                "its lease has expired, because the provider did not respond to several \
                 renewals"
                    .clone_into(&mut state.no_lease_reason);
            }
            let is_transient =
                written.is_err_and(|error| matches!(error.kind, FailureKind::Transient(_)));
            sleep(if is_transient {
                interval / 10
            } else {
                interval.saturating_sub(started.elapsed())
            })
            .await;
        }
        self.0.state.lock().lease_expiry = None;
    }

    /// Writes a lease record, and the volume's identity if the `stored` one is out of date.
    async fn renew(
        &self,
        stored: &VolumeIdentity,
        latency: Duration,
    ) -> Result<(), provider::Error> {
        self.write_lease(true, latency).await?;
        let ours = self.0.state.lock().identity.clone();
        if *stored != ours {
            write_identity(self.bucket(), &ours).await?;
        }
        Ok(())
    }

    /// Reads the lease record. A damaged file counts as that of an unknown holder.
    async fn read_lease(&self) -> Result<LeaseRecord, VolumeError> {
        let bytes = self.bucket().read(LEASE_FILE).await.map_err(|error| self.fail(error))?;
        let unknown = LeaseRecord { holder: Some(0), ..LeaseRecord::default() };
        Ok(bytes.map(|json| serde_json::from_slice(&json).unwrap_or(unknown)).unwrap_or_default())
    }

    /// Writes a lease record. The `latency` of the last read is mixed in, because clones of a virtual machine
    /// also share their random number generator.
    async fn write_lease(&self, is_held: bool, latency: Duration) -> Result<(), provider::Error> {
        let nonce =
            u128::from_le_bytes((self.0.dependencies.random)()) as u64 ^ latency.as_nanos() as u64;
        let record = LeaseRecord {
            holder: is_held.then_some(nonce),
            beat: nonce,
            millis: if is_held { self.0.config.renewal_interval.as_millis() as u32 } else { 0 },
            era: self.0.state.lock().generation,
        };
        let bytes = serde_json::to_vec(&record).unwrap_or_default();
        self.0.state.lock().own_records.push(record);
        let last_failure = self.bucket().replace(LEASE_FILE, bytes.into()).await?;
        self.note_deletion(|failures| failures.after_renewal = last_failure);
        Ok(())
    }
}
