//! What a gateway has found out about a Vault, and the warning about it.

use crate::Warning;

/// The result of a gateway's last check of a Vault.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct VaultStatus {
    /// The Vault's name in the gateway's settings.
    pub vault: String,
    /// The gateway's host and first port.
    pub gateway: String,
    /// Why the check failed. Completes "Vault NAME".
    pub failure: Option<String>,
    /// The token's remaining seconds, if they are few and no renewal extends them.
    pub token_seconds: Option<u64>,
}

impl VaultStatus {
    /// The warning of `cairn cluster health`, if there is cause for one.
    pub fn warning(self) -> Option<Warning> {
        let Self { vault, gateway, failure, token_seconds } = self;
        match failure {
            Some(reason) => Some(Warning::VaultFailing { vault, gateway, reason }),
            None => Some(Warning::VaultTokenExpiring { vault, gateway, seconds: token_seconds? }),
        }
    }
}
