//! A cached user or IAM role.

use model::Principal;
use s3::access::S3Caller;
use std::{ops::Deref, sync::OnceLock};

/// A principal that was looked up.
pub struct CachedPrincipal {
    principal: Principal,
    caller: OnceLock<S3Caller>,
}

impl CachedPrincipal {
    /// Wraps a principal.
    pub fn new(principal: Principal) -> Self {
        Self { principal, caller: OnceLock::new() }
    }

    /// The caller after a login by password. Its policies are parsed once.
    pub fn caller(&self) -> S3Caller {
        self.caller.get_or_init(|| S3Caller::new(&self.principal, None, None)).clone()
    }
}

impl Deref for CachedPrincipal {
    type Target = Principal;
    fn deref(&self) -> &Principal {
        &self.principal
    }
}
