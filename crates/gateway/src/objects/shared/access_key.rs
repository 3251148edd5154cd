//! A cached access key, prepared for verifying many requests.

use client::{AccessKeyDetails, SecretKey};
use model::IdentityName;
use s3::signature::SignatureVerifier;

/// An access key that was looked up.
pub struct CachedAccessKey {
    /// The key without its secret.
    pub details: AccessKeyDetails,
    /// Verifies signatures with the key's secret.
    pub verifier: SignatureVerifier,
    /// The key's user.
    pub identity: IdentityName,
}

impl CachedAccessKey {
    /// Wraps a key and its secret.
    pub fn new(details: AccessKeyDetails, secret: SecretKey) -> Self {
        let identity = IdentityName::of_user(&details.key.user);
        let verifier = SignatureVerifier::new(secret);
        Self { details, verifier, identity }
    }
}

/// The key with which the other site of an account mirror signs.
pub struct SiteKey {
    /// The name under which that site writes.
    pub user: client::UserName,
    /// Verifies its signatures.
    pub verifier: SignatureVerifier,
}
