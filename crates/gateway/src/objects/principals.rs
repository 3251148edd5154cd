//! The sender of a request: cached look-ups of principals, and their limits.
//!
//! A caller with its parsed policies has no age of its own. It is rebuilt whenever a look-up that it came from is
//! repeated, so the ages of caches do not add up.

use crate::objects::{
    error::Error,
    gateway::Gateway,
    shared::{
        access_key::CachedAccessKey, caches::CachedSession, caller_limits::LimitHolder,
        principal::CachedPrincipal,
    },
};
use model::{IdentityName, PoliciesBind, Protocol, Session};
use s3::access::{ConditionContext, S3Caller};
use std::sync::Arc;

static ANONYMOUS: S3Caller = S3Caller::Anonymous;

impl Gateway {
    /// Looks up a user or IAM role through the cache. Misses are not cached, so new ones work immediately.
    pub(crate) async fn principal(
        &self,
        name: &IdentityName,
    ) -> Result<Option<Arc<CachedPrincipal>>, Error> {
        match self.caches.principals.get(name) {
            Some(principal) => Ok(Some(principal)),
            None => Box::pin(self.principal_uncached(name)).await,
        }
    }

    /// Looks up a user or IAM role, bypassing the cache.
    pub(crate) async fn principal_uncached(
        &self,
        name: &IdentityName,
    ) -> Result<Option<Arc<CachedPrincipal>>, Error> {
        let start = self.caches.principals.begin();
        let principal =
            self.client.iam().resolve(name).await?.map(CachedPrincipal::new).map(Arc::new);
        self.caches.principals.update(start, name.clone(), principal.clone());
        Ok(principal)
    }

    /// Evicts all users, keys and principals after a change. A group or policy can affect any number of them.
    pub(crate) fn invalidate_identities(&self) {
        self.caches.access_keys.clear();
        self.caches.users.clear();
        self.caches.principals.clear();
    }

    /// Makes the holder of a key the sender, after its signature was verified. `None` if the key is disabled or its
    /// user is gone.
    pub(crate) async fn identify_key(
        &self,
        key: &CachedAccessKey,
    ) -> Result<Option<S3Caller>, Error> {
        let principal = self.principal(&key.identity).await?.filter(|_| key.info.enabled);
        Ok(principal.map(|principal| self.set_sender(key.caller(&principal), principal)))
    }

    /// Makes a session the sender, after its token was verified. `None` if the session has expired or was revoked.
    pub(crate) async fn identify_session(
        &self,
        session: &Session,
    ) -> Result<Option<S3Caller>, Error> {
        if session.expires <= self.env.now_seconds() {
            return Ok(None);
        }
        let is_valid = |principal: &Arc<CachedPrincipal>| session.is_valid_for(principal);
        let mut principal = self.caches.principals.get(&session.principal).filter(is_valid);
        if principal.is_none() {
            // The session may be newer than the cached principal.
            principal =
                Box::pin(self.principal_uncached(&session.principal)).await?.filter(is_valid);
        }
        let Some(principal) = principal else { return Ok(None) };
        let mut parent_key = None;
        if let Some(id) = &session.parent_key {
            // A later key with the same id does not revive the sessions of a deleted one.
            let is_parent = |key: &Arc<CachedAccessKey>| {
                key.info.enabled && key.info.created / 1_000_000 <= session.issued
            };
            parent_key = self.access_key(id).await?.filter(is_parent);
            let Some(key) = &parent_key else { return Ok(None) };
            // The cached user may be older than the session.
            let user = self.principal(&key.identity).await?;
            if user.is_none_or(|user| user.identity.session_generation > session.parent_generation)
            {
                return Ok(None);
            }
        }
        let cached = self.caches.sessions.get(session).filter(|cached| {
            Arc::ptr_eq(&cached.principal, &principal)
                && cached.parent_key.as_ref().map(Arc::as_ptr)
                    == parent_key.as_ref().map(Arc::as_ptr)
        });
        let cached = cached.unwrap_or_else(|| {
            let key = parent_key.as_ref().map(|key| &key.info);
            let caller = S3Caller::new(&principal, key, Some(session));
            let built = CachedSession { principal, parent_key, caller };
            self.caches.sessions.insert(session.clone(), built.clone());
            built
        });
        Ok(Some(self.set_sender(cached.caller, cached.principal)))
    }

    /// Attributes this request's audit lines, limits and memory to a caller, unless it has a sender already.
    pub(crate) fn set_sender(&self, caller: S3Caller, principal: Arc<CachedPrincipal>) -> S3Caller {
        if let Some(scope) = &self.scope {
            scope.sender.get_or_init(|| (caller.clone(), principal));
        }
        caller
    }

    /// The sender of this request.
    pub(crate) fn sender(&self) -> &S3Caller {
        self.scope.as_ref().and_then(|scope| scope.caller()).unwrap_or(&ANONYMOUS)
    }

    /// What policy conditions know about this request, without its headers.
    pub(crate) fn condition_context(&self, bind: PoliciesBind) -> ConditionContext<'_> {
        let (protocol, source, is_secure) = match &self.scope {
            Some(scope) => (scope.protocol, Some(scope.source), scope.is_secure),
            None => (Protocol::S3, None, false),
        };
        let context = ConditionContext::new(
            self.sender(),
            protocol,
            bind,
            source,
            is_secure,
            self.env.now_seconds(),
        );
        let tls_version = self.scope.as_ref().and_then(|scope| scope.tls_version);
        ConditionContext { tls_version, ..context }
    }

    /// Counts this request against its sender's limits, which from now on also apply to its bytes and transfers.
    ///
    /// # Errors
    /// [`Error::RateLimited`] if the sender makes too many requests.
    pub(crate) fn admit(&self) -> Result<(), Error> {
        let Some(scope) = self.scope.as_ref().filter(|scope| scope.meters.get().is_none()) else {
            return Ok(());
        };
        let meters = match scope.sender.get() {
            Some((caller, principal)) => {
                let identity = &principal.identity;
                let of_key = caller.key().and_then(|key| {
                    self.meters
                        .get(*identity.key_limits.get(key)?, &|| LimitHolder::Key(key.clone()))
                });
                // The key comes first, so that its rejected requests do not use up the rate of the user's other keys.
                [
                    of_key,
                    self.meters
                        .get(identity.limits, &|| LimitHolder::Identity(identity.name.clone())),
                ]
            }
            None => [
                self.meters
                    .get(self.config.anonymous_limits, &|| LimitHolder::address(scope.source)),
                None,
            ],
        };
        if !meters.iter().flatten().all(|meter| meter.admit_request()) {
            return Err(Error::RateLimited);
        }
        scope.meters.get_or_init(|| meters);
        Ok(())
    }
}
