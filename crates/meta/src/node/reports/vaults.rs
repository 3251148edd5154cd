//! The reports of gateways about Vaults that need attention. Only gateways reach a Vault.
//!
//! A Vault is an external key server. It needs attention if a gateway's check of it fails, or the gateway's token
//! expires soon.

use super::RecentReports;
use diagnosis::VaultStatus;
use model::Error;

/// How long a report counts. A gateway repeats it every ten seconds, or later if its check times out.
const LIFETIME_SECONDS: u64 = 60;

const MAX_REPORTS: usize = 256;
const MAX_TEXT_BYTES: usize = 512;

/// The last report for each Vault and gateway.
#[derive(Default)]
pub struct VaultReports(RecentReports<(String, String), VaultStatus, LIFETIME_SECONDS>);

impl VaultReports {
    pub fn record(&self, mut status: VaultStatus) -> Result<(), Error> {
        if status.vault.len().max(status.gateway.len()) > MAX_TEXT_BYTES {
            return Err(Error::invalid("the name of the Vault or of the gateway is too long"));
        }
        if let Some(failure) = &mut status.failure {
            failure.truncate(failure.floor_char_boundary(MAX_TEXT_BYTES));
        }
        let key = (status.vault.clone(), status.gateway.clone());
        // A gateway sends `token_seconds` only if its token expires soon.
        let needs_attention = status.failure.is_some() || status.token_seconds.is_some();
        self.0.replace(key, needs_attention.then_some(status), MAX_REPORTS);
        Ok(())
    }

    pub fn recent(&self) -> Vec<VaultStatus> {
        self.0.recent()
    }
}
