//! Opened session tokens, prepared for verifying many requests. They hold no rights, so they need not age.

use model::{AccessKeyId, Session};
use quick_cache::sync::Cache;
use s3::{signature::SignatureVerifier, sts::SessionKey};
use std::sync::Arc;
use transport::SealingKey;

const CAPACITY: usize = 1024;

/// The content of a session token.
pub struct OpenedToken {
    id: AccessKeyId,
    /// The session, which may have ended.
    pub session: Session,
    /// Verifies signatures with the session's secret key.
    pub verifier: SignatureVerifier,
}

/// The recently used tokens.
pub struct SessionTokenCache(Cache<String, Arc<OpenedToken>>);

impl Default for SessionTokenCache {
    fn default() -> Self {
        Self(Cache::new(CAPACITY))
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
        if let Some(opened) = self.0.get(token) {
            return (opened.id == *id).then_some(opened);
        }
        let (session, secret) = SessionKey::new(master.reveal()).open(id, token)?;
        let verifier = SignatureVerifier::new(secret);
        let opened = Arc::new(OpenedToken { id: id.clone(), session, verifier });
        self.0.insert(token.to_owned(), opened.clone());
        Some(opened)
    }
}
