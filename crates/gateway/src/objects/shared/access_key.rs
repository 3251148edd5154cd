//! A cached access key, prepared for verifying many requests.

use client::{AccessKeyInfo, SecretKey};
use model::IdentityName;
use s3::signature::SignatureVerifier;

/// An access key that was looked up.
pub struct CachedAccessKey {
    /// The key without its secret.
    pub info: AccessKeyInfo,
    /// Verifies signatures with the key's secret.
    pub verifier: SignatureVerifier,
    /// The key's user.
    pub identity: IdentityName,
}

impl CachedAccessKey {
    /// Wraps a key and its secret.
    pub fn new(info: AccessKeyInfo, secret: SecretKey) -> Self {
        let (identity, verifier) =
            (IdentityName::of_user(&info.user), SignatureVerifier::new(secret));
        Self { info, verifier, identity }
    }
}
