//! The sender of a request: cached look-ups of principals, and their limits.
//!
//! A caller is built for each request and shares the parsed policies, so a session or a key costs no memory of its own.

use crate::objects::{
    error::Error,
    gateway::Gateway,
    shared::{access_key::CachedAccessKey, caller_limits::LimitHolder},
};
use model::{
    AccessKey, AccountName, Identity, IdentityKind, IdentityName, Protocol, Session, Suspension,
};
use s3::access::{ConditionContext, ParsedPrincipal, Policy, S3Caller, TOO_MANY_POLICIES};
use std::{sync::Arc, time::Duration};
use transport::{AccountTag, Permit, Tenant};

/// How long a look-up waits for its turn. Longer than the election of a leader.
const LOOKUP_QUEUE_TIMEOUT: Duration = Duration::from_secs(10);

static ANONYMOUS: S3Caller = S3Caller::Anonymous;

impl Gateway {
    /// Looks up a user or IAM role through the cache. Misses are not cached, so new ones work immediately.
    pub async fn principal(
        &self,
        name: &IdentityName,
    ) -> Result<Option<Arc<ParsedPrincipal>>, Error> {
        if let Some(principal) = self.caches.principals.get(name) {
            return Ok(Some(principal));
        }
        let _turn = Box::pin(self.lookup_turn(name)).await?;
        // Another request may have looked the principal up meanwhile.
        match self.caches.principals.get(name) {
            Some(principal) => Ok(Some(principal)),
            None => Box::pin(self.look_up_principal(name)).await,
        }
    }

    /// Looks up a user or IAM role, bypassing the cache.
    pub async fn principal_uncached(
        &self,
        name: &IdentityName,
    ) -> Result<Option<Arc<ParsedPrincipal>>, Error> {
        let _turn = self.lookup_turn(name).await?;
        self.look_up_principal(name).await
    }

    async fn lookup_turn(&self, name: &IdentityName) -> Result<Permit, Error> {
        let tenant = Tenant::account(AccountTag::of_account(name.account.as_ref()));
        let turn = self.caches.principal_lookups.acquire(tenant, 1, LOOKUP_QUEUE_TIMEOUT).await;
        let message = "too many requests are waiting for the metadata nodes: try again";
        turn.ok_or_else(|| client::Error::Unavailable(model::Error::unavailable(message)).into())
    }

    async fn look_up_principal(
        &self,
        name: &IdentityName,
    ) -> Result<Option<Arc<ParsedPrincipal>>, Error> {
        let start = self.caches.principals.begin().earlier_by(self.lookup_age);
        let found = self.client.iam().resolve(name).await?;
        let parse = |text: &str| self.parsed_policy(name, text);
        let parsed = found.map(|principal| ParsedPrincipal::new(principal, &parse));
        let principal = parsed.transpose()?.map(Arc::new);
        self.caches.principals.update(start, name.clone(), principal.clone());
        Ok(principal)
    }

    fn parsed_policy(&self, holder: &IdentityName, text: &str) -> Result<Arc<Policy>, Error> {
        let account = AccountTag::of_account(holder.account.as_ref());
        let policy = self.caches.policies.get(account, text, Policy::parse_stored);
        policy.ok_or_else(|| {
            client::Error::Unavailable(model::Error::unavailable(TOO_MANY_POLICIES)).into()
        })
    }

    /// Makes a principal the sender, with the policies of an access key and a session, and the restrictions of the user who started the session.
    fn set_signer(
        &self,
        principal: Arc<ParsedPrincipal>,
        key: Option<&AccessKey>,
        session: Option<&Session>,
        requester: Option<Arc<ParsedPrincipal>>,
    ) -> Result<S3Caller, Error> {
        let parse = |text: &str| self.parsed_policy(&principal.identity.name, text);
        let caller =
            S3Caller::with_requester(&principal, key, session, requester.as_deref(), &parse)?;
        if let Some((scope, requester)) = self.scope.as_ref().zip(requester) {
            scope.requester.get_or_init(|| requester);
        }
        Ok(self.set_sender(caller, principal))
    }

    /// The operator as whom a key enters the console, with `console_key_is_operator`. The secret must be the configured one,
    /// and an operator could lift any restriction of the key.
    pub fn operator_of(&self, key: &CachedAccessKey) -> Option<model::UserName> {
        let pair = self.config.operator_pair.as_ref()?.lock().clone();
        let is_pair = key.details.id == pair.access_key && key.has_secret(&pair.secret);
        let is_restricted = key.details.policy.is_some() || key.details.expires.is_some();
        (is_pair && !is_restricted).then_some(pair.operator)
    }

    /// Evicts the users, keys and principals of an account, or of all. A group or policy can affect any number of them.
    pub fn invalidate_identities(&self, account: Option<&AccountName>) {
        self.caches.access_keys.clear(account);
        self.caches.users.clear(account);
        self.caches.principals.clear(account);
    }

    /// Makes the holder of a key the sender, after its signature was verified. `None` if the key is disabled or has
    /// expired, or its user is gone or suspended.
    pub(crate) async fn identify_key(
        &self,
        key: &CachedAccessKey,
    ) -> Result<Option<S3Caller>, Error> {
        let Some(user) = self.user_of_key(key).await? else { return Ok(None) };
        self.key_uses.note(&key.details, self.env.now_seconds());
        self.set_signer(user, Some(&key.details), None, None).map(Some)
    }

    /// The user of a key, unless the key or the user cannot be used.
    async fn user_of_key(
        &self,
        key: &CachedAccessKey,
    ) -> Result<Option<Arc<ParsedPrincipal>>, Error> {
        let Some(user) = self.principal(&key.identity).await? else { return Ok(None) };
        let suspension = user.identity.suspension.map(Suspension::reason);
        let Some(reason) = key.details.denial(self.env.now_seconds()).or(suspension) else {
            return Ok(Some(user));
        };
        self.note_invalid_credential(reason, Some(key.details.user.clone()));
        Ok(None)
    }

    /// Makes a session the sender, after its token was verified. `None` if the session has expired or was revoked.
    pub async fn identify_session(&self, session: &Session) -> Result<Option<S3Caller>, Error> {
        self.identify_holder(session, Some(session)).await
    }

    /// Like `identify_session`, for the console's login with an access key. The sender is that key, not a session.
    pub async fn identify_key_login(&self, session: &Session) -> Result<Option<S3Caller>, Error> {
        self.identify_holder(session, None).await
    }

    /// `of_caller` is the session that policies and the audit log see.
    async fn identify_holder(
        &self,
        session: &Session,
        of_caller: Option<&Session>,
    ) -> Result<Option<S3Caller>, Error> {
        if session.is_expired(self.env.now_seconds()) {
            return Ok(None);
        }
        if let Some(id) = session.share_link()
            && !self.has_share_link(&session.principal, id).await?
        {
            return Ok(None);
        }
        let is_valid = |principal: &Arc<ParsedPrincipal>| principal.has_session(session);
        let mut principal = self.caches.principals.get(&session.principal).filter(is_valid);
        if principal.is_none() {
            // The session may be newer than the cached principal.
            principal =
                Box::pin(self.principal_uncached(&session.principal)).await?.filter(is_valid);
        }
        let Some(principal) = principal else { return Ok(None) };
        let Some(id) = &session.parent_key else {
            return self.set_signer(principal, None, of_caller, None).map(Some);
        };
        // Neither a new secret nor a later key with the same id keeps the sessions of the former one.
        let is_parent = |key: &Arc<CachedAccessKey>| {
            key.details.created / 1_000_000 <= session.issued
                && session.parent_secret().is_none_or(|secret| secret == key.fingerprint)
        };
        let mut key = self.caches.access_keys.get(id).filter(is_parent);
        if key.is_none() {
            // The session may be newer than the cached key.
            key = Box::pin(self.access_key_uncached(id)).await?.filter(is_parent);
        }
        let Some(key) = key else { return Ok(None) };
        let Some(user) = self.user_of_key(&key).await? else { return Ok(None) };
        // The cached user may be older than the session.
        if user.identity.session_generation > session.parent_generation {
            return Ok(None);
        }
        self.key_uses.note(&key.details, self.env.now_seconds());
        let requester = (session.principal.kind == IdentityKind::Role).then_some(user);
        self.set_signer(principal, Some(&key.details), of_caller, requester).map(Some)
    }

    /// Whether the record of a share link exists. Misses are not cached.
    async fn has_share_link(&self, principal: &IdentityName, id: &str) -> Result<bool, Error> {
        let cache = &self.caches.share_links;
        let key = id.to_owned();
        if cache.get(&key).is_some() {
            return Ok(true);
        }
        let start = cache.begin();
        let exists = self.client.has_share_link(principal, id).await?;
        if exists {
            cache.insert(start, key, AccountTag::of_account(principal.account.as_ref()));
        }
        Ok(exists)
    }

    /// Evicts a share link that was ended.
    pub fn invalidate_share_link(&self, id: &model::AccessKeyId) {
        self.caches.share_links.remove(&id.to_string());
    }

    /// Attributes this request's audit lines, limits and memory to a caller, unless it has a sender already.
    pub fn set_sender(&self, caller: S3Caller, principal: Arc<ParsedPrincipal>) -> S3Caller {
        if let Some(scope) = &self.scope {
            if let Some(user) = caller.user() {
                scope.progress.set_caller(user, caller.key());
            }
            scope.sender.get_or_init(|| (caller.clone(), principal));
        }
        caller
    }

    /// The sender of this request.
    pub(crate) fn sender(&self) -> &S3Caller {
        self.scope.as_ref().and_then(|scope| scope.caller()).unwrap_or(&ANONYMOUS)
    }

    /// What policy conditions know about this request, without its headers.
    pub fn condition_context(&self) -> ConditionContext<'_> {
        let (protocol, source, is_secure) = match &self.scope {
            Some(scope) => (scope.protocol, Some(scope.source), scope.is_secure),
            None => (Protocol::S3, None, false),
        };
        let context = ConditionContext::new(
            self.sender(),
            protocol,
            source,
            is_secure,
            self.env.now_seconds(),
        );
        let tls_version = self.scope.as_ref().and_then(|scope| scope.tls_version);
        let hides_source = self.scope.as_ref().is_some_and(|scope| scope.hides_source);
        ConditionContext { hides_source, tls_version, ..context }
    }

    /// Counts this request against its sender's limits, which from now on also apply to its bytes and transfers.
    ///
    /// # Errors
    /// [`Error::RateLimited`] if the sender makes too many requests.
    pub fn admit(&self) -> Result<(), Error> {
        let Some(scope) = self.scope.as_ref().filter(|scope| scope.meters.get().is_none()) else {
            return Ok(());
        };
        let meters = match scope.sender.get() {
            Some((caller, principal)) => {
                let requester = scope.requester.get();
                let user = &requester.unwrap_or(principal).identity;
                let of_key = caller.key().and_then(|key| {
                    self.meters.get(*user.key_limits.get(key)?, &|| {
                        LimitHolder::Key(
                            AccountTag::of_account(user.name.account.as_ref()),
                            key.clone(),
                        )
                    })
                });
                let of_identity = |identity: &Identity| {
                    self.meters
                        .get(identity.limits, &|| LimitHolder::Identity(identity.name.clone()))
                };
                let of_role = requester.and_then(|_| of_identity(&principal.identity));
                // The key comes first, so that its rejected requests do not use up the rate of the user's other keys.
                [of_key, of_identity(user), of_role]
            }
            None => [
                self.meters
                    .get(self.config.anonymous_limits, &|| LimitHolder::address(scope.source)),
                None,
                None,
            ],
        };
        if !meters.iter().flatten().all(|meter| meter.admit_request()) {
            scope.progress.set_limited();
            return Err(Error::RateLimited);
        }
        scope.meters.get_or_init(|| meters);
        Ok(())
    }
}
