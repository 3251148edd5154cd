//! Opened session tokens, prepared for verifying many requests. They hold no rights.

use model::{AccessKeyId, Session};
use s3::{signature::SignatureVerifier, sts::SessionKey};
use std::{sync::Arc, time::Duration};
use transport::{AccountTag, Cache, SealingKey};

const MAX_BYTES: usize = 8 << 20;

/// Opening a token again takes microseconds.
const LIFETIME: Duration = Duration::from_secs(10);

/// The content of a session token.
pub struct OpenedToken {
    id: AccessKeyId,
    bytes: usize,
    /// The session, which may have ended.
    pub session: Session,
    /// Verifies signatures with the session's secret key.
    pub verifier: SignatureVerifier,
}

/// The recently used tokens, by their hashes.
pub struct SessionTokenCache(Cache<blake3::Hash, Arc<OpenedToken>>);

impl Default for SessionTokenCache {
    fn default() -> Self {
        Self(Cache::new("session_tokens", MAX_BYTES, LIFETIME, |_, opened| {
            (AccountTag::of_account(opened.session.principal.account.as_ref()), opened.bytes)
        }))
    }
}

impl SessionTokenCache {
    /// Opens a token. `None` unless this cluster issued it for this access key.
    pub fn open(
        &self,
        master: &SealingKey,
        id: &AccessKeyId,
        token: &str,
    ) -> Option<Arc<OpenedToken>> {
        let hash = blake3::hash(token.as_bytes());
        if let Some(opened) = self.0.get(&hash) {
            return (opened.id == *id).then_some(opened);
        }
        let (session, secret) = SessionKey::new(master.reveal()).open(id, token)?;
        let verifier = SignatureVerifier::new(secret);
        let texts: usize = session.claims.values().map(|values| 2 + values.len()).sum();
        let bytes = size_of::<OpenedToken>() + token.len() + 64 * (8 + texts);
        let opened = Arc::new(OpenedToken { id: id.clone(), bytes, session, verifier });
        self.0.insert(hash, opened.clone());
        Some(opened)
    }
}
