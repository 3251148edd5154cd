//! The rights that signatures give their holders. No I/O.

use crate::swift::path::SwiftAccount;
use client::ContainerName;

/// The rights that a signature gives its holder.
#[derive(Debug, Clone)]
pub struct SignatureGrant {
    /// The signed method.
    pub method: http::Method,
    pub account: SwiftAccount,
    /// The container of the signed path.
    pub container: ContainerName,
    /// Whether the signing key belongs to the account instead of the container.
    pub is_account_key: bool,
}

impl SignatureGrant {
    /// Whether the signature allows this action. Reads extend to the key's whole scope, so that segments and
    /// symlink targets can be read.
    pub fn covers(
        &self,
        method: &http::Method,
        account: &SwiftAccount,
        container: Option<&ContainerName>,
        targets_object: bool,
    ) -> bool {
        let reads =
            |method: &http::Method| matches!(*method, http::Method::GET | http::Method::HEAD);
        let Some(container) = container.filter(|_| *account == self.account) else { return false };
        let is_same_container = *container == self.container;
        match reads(&self.method) {
            true => reads(method) && (is_same_container || self.is_account_key),
            false => *method == self.method && is_same_container && targets_object,
        }
    }
}
