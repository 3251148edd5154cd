//! Advice for an application that reaches a metadata node, but not the chunk servers.

use crate::{Error, error::network_advice, rpc::chunk_servers::ChunkClient};

/// Begins the message of [`transport::PoolError`].
const NO_RESPONSE: &str = "no response from ";

impl ChunkClient {
    /// The advice for a transfer that failed at a server which the cluster considers up, if the network may be at fault.
    pub(crate) fn advice_if_unreachable(&self, address: &str, reason: &str) -> Option<String> {
        let is_silent = reason.contains(NO_RESPONSE) || self.links.seems_unreachable(address);
        (is_silent && !self.is_daemon()).then(|| network_advice(address))
    }

    /// Adds that advice to the error of a write.
    pub(crate) fn with_network_advice(&self, mut error: Error) -> Error {
        if let Error::BelowQuorum { failures, .. } = &mut error {
            let mut first_advice = None;
            for failure in failures.iter_mut() {
                let advice = self.advice_if_unreachable(&failure.address, &failure.reason);
                failure.unreachable = advice.is_some();
                first_advice = first_advice.or(advice);
            }
            if let (Some(advice), Some(last)) = (first_advice, failures.last_mut()) {
                last.reason += &advice;
            }
        }
        error
    }
}
