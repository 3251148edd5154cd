//! A cached access key, prepared for verifying many requests.

use client::{SecretKey, admin::AccessKey};
use model::IdentityName;
use s3::signature::SignatureVerifier;
use transport::SealingKey;

/// An access key that was looked up.
pub struct CachedAccessKey {
    /// The key without its secret.
    pub details: AccessKey,
    /// Verifies signatures with the key's secret.
    pub verifier: SignatureVerifier,
    /// The key's user.
    pub identity: IdentityName,
    /// Changes when the key gets another secret, or is created again. It is no help in guessing the secret.
    pub fingerprint: String,
    secret_hash: blake3::Hash,
}

impl CachedAccessKey {
    /// Wraps a key and its secret.
    pub fn new(details: AccessKey, secret: SecretKey, master: &SealingKey) -> Self {
        let identity = IdentityName::of_user(&details.user);
        let secret_hash = blake3::hash(secret.reveal().as_bytes());
        let fingerprint = master.fingerprint(&details, &secret);
        let verifier = SignatureVerifier::new(secret);
        Self { details, verifier, identity, fingerprint, secret_hash }
    }

    /// Compares the secret in constant time.
    pub fn has_secret(&self, secret: &SecretKey) -> bool {
        self.secret_hash == blake3::hash(secret.reveal().as_bytes())
    }
}

/// The key with which the other site of an account mirror signs.
pub struct SiteKey {
    /// The name under which that site writes.
    pub user: client::UserName,
    /// Verifies its signatures.
    pub verifier: SignatureVerifier,
}
