//! An access key, prepared for the many requests that it signs.

use client::{AccessKeyInfo, Role, SecretKey};
use s3::{access::Caller, signature::Verifier};
use std::sync::OnceLock;

/// An access key that was looked up.
pub struct KnownKey {
    /// The key without its secret.
    pub info: AccessKeyInfo,
    /// Its secret.
    pub verifier: Verifier,
    /// The holder with its role at the first request, and with the key's policy parsed.
    holder: OnceLock<(Role, Caller)>,
}

impl KnownKey {
    /// Of a key and its secret.
    pub fn new(info: AccessKeyInfo, secret: SecretKey) -> Self {
        Self { info, verifier: Verifier::new(secret), holder: OnceLock::new() }
    }

    /// The holder of the key, whose user has this role now.
    pub fn holder(&self, role: Role) -> Caller {
        let (first, holder) = self.holder.get_or_init(|| (role, Caller::signed(&self.info, role)));
        if *first == role { holder.clone() } else { Caller::signed(&self.info, role) }
    }
}
