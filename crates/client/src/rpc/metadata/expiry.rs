//! The expiry of attempts to change metadata.
//!
//! A server judges an expiry by its own clock. The client estimates that clock from the cluster's time, or from the
//! server's last error, and this machine's monotonic clock. A delay only makes the estimate earlier.

use super::MetadataRpc;
use proto::{ATTEMPT_LIFETIME, CLOCK_TRAILER};
use tokio::time::Instant;
use tonic::Status;

impl MetadataRpc {
    /// Returns a handle for one attempt that is sent to `address` now. Without any estimate, the attempt is rejected,
    /// and its error has the clock.
    pub(super) fn expiring(&self, address: &str) -> Self {
        let reported = self.clocks.lock().get(address).and_then(|clock| clock.now());
        let clock = reported.or_else(|| self.time.now()).unwrap_or(0);
        let expires = clock.saturating_add(ATTEMPT_LIFETIME.as_micros() as u64);
        Self { expires: Some(expires), ..self.with_deadline(self.absolute_deadline) }
    }

    /// Takes a server's clock from the error of an attempt, if the error has it.
    pub(super) fn record_clock(&self, address: &str, status: &Status) {
        let trailer = status.metadata().get(CLOCK_TRAILER);
        if let Some(clock) = trailer.and_then(|value| value.to_str().ok()?.parse().ok()) {
            self.clocks.lock().entry(address.to_owned()).or_default().update(clock, Instant::now());
        }
    }
}
