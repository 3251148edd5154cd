//! What an application does and advises when it reaches a metadata node, but cannot use the chunk servers.

use crate::{Error, error::network_advice, rpc::chunk_servers::ChunkClient};
use stripe::read::ConnectionFault;

const OPEN_FILES_ADVICE: &str = "; this process has too many open files, and each transfer needs one for \
     every chunk: run fewer transfers at a time, or raise `ulimit -n`";

impl ChunkClient {
    /// Whether an upload that busy servers turn away starts again. A gateway tells its own client to slow down instead.
    pub(crate) fn waits_for_busy_servers(&self) -> bool {
        !self.is_daemon()
    }

    /// The advice for a transfer that failed at a server which the cluster considers up, if this process or the network
    /// may be at fault.
    pub(crate) fn advice_if_unreachable(
        &self,
        address: &str,
        fault: Option<ConnectionFault>,
    ) -> Option<String> {
        if self.is_daemon() {
            return None;
        }
        if fault == Some(ConnectionFault::TooManyOpenFiles) {
            return Some(OPEN_FILES_ADVICE.to_owned());
        }
        let is_silent = fault.is_some() || self.links.seems_unreachable(address);
        is_silent.then(|| network_advice(address))
    }

    /// Adds that advice to the error of a write.
    pub(crate) fn with_network_advice(&self, mut error: Error) -> Error {
        if let Error::BelowQuorum { failures, .. } = &mut error {
            let mut first_advice = None;
            for failure in failures.iter_mut() {
                let advice = self.advice_if_unreachable(&failure.address, failure.fault);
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
