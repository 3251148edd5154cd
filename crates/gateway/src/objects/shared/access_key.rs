//! A cached access key, prepared for verifying many requests.

use client::{AccessKeyInfo, Role, SecretKey};
use s3::{access::S3Caller, signature::SignatureVerifier};
use std::sync::OnceLock;

/// An access key that was looked up.
pub struct CachedAccessKey {
    /// The key without its secret.
    pub info: AccessKeyInfo,
    /// Verifies signatures with the key's secret.
    pub verifier: SignatureVerifier,
    /// The caller, cached with its role at the first request and with the key's policy parsed.
    caller: OnceLock<(Role, S3Caller)>,
}

impl CachedAccessKey {
    /// Wraps a key and its secret.
    pub fn new(info: AccessKeyInfo, secret: SecretKey) -> Self {
        Self { info, verifier: SignatureVerifier::new(secret), caller: OnceLock::new() }
    }

    /// The caller that this key identifies, given its user's current role.
    pub fn caller(&self, role: Role) -> S3Caller {
        let (cached_role, caller) =
            self.caller.get_or_init(|| (role, S3Caller::signed(&self.info, role)));
        if *cached_role == role { caller.clone() } else { S3Caller::signed(&self.info, role) }
    }
}
