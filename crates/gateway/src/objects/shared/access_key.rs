//! A cached access key, prepared for verifying many requests.

use crate::objects::shared::principal::CachedPrincipal;
use client::{AccessKeyInfo, SecretKey};
use model::IdentityName;
use parking_lot::Mutex;
use s3::{access::S3Caller, signature::SignatureVerifier};
use std::sync::Arc;

/// An access key that was looked up.
pub struct CachedAccessKey {
    /// The key without its secret.
    pub info: AccessKeyInfo,
    /// Verifies signatures with the key's secret.
    pub verifier: SignatureVerifier,
    /// The key's user.
    pub identity: IdentityName,
    /// The caller, with the look-up that it was built from.
    caller: Mutex<Option<(Arc<CachedPrincipal>, S3Caller)>>,
}

impl CachedAccessKey {
    /// Wraps a key and its secret.
    pub fn new(info: AccessKeyInfo, secret: SecretKey) -> Self {
        let (identity, verifier) =
            (IdentityName::of_user(&info.user), SignatureVerifier::new(secret));
        Self { info, verifier, identity, caller: Mutex::default() }
    }

    /// The caller that this key identifies. The policies are parsed once for each look-up of the user.
    pub fn caller(&self, user: &Arc<CachedPrincipal>) -> S3Caller {
        let mut cached = self.caller.lock();
        cached.take_if(|(built_from, _)| !Arc::ptr_eq(built_from, user));
        let build = || (user.clone(), S3Caller::new(user, Some(&self.info), None));
        cached.get_or_insert_with(build).1.clone()
    }
}
