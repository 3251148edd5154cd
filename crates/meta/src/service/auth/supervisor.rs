//! The one place where calls are authorized, limited and audited. The gate sends every call of a user here, and those
//! calls of daemons that log in or change settings or rights.
//!
//! The *gate* authenticates each call first. A user's call then takes these steps: find the policy actions that it
//! needs, authorize them, apply the user's rate limit, run the handler, remove what the user may not see from the
//! response, and write the audit log. A status call is only checked for a Deny.

use super::{
    activity::CountedCall,
    audit_changes,
    audit_lines::AuditedCall,
    authorize::UserCall,
    caller::AuthorizedUser,
    key_login,
    limits::RequestLimits,
    needs::Needs,
    rights::highest_right,
    rights_cache::{MAX_AGE, RightsCache},
};
use crate::{consensus::partition::RequestError, node::Node, service::error_status};
use bytes::Bytes;
use futures::future::BoxFuture;
use model::{Error, ErrorKind, Protocol, Right};
use proto::{Effect, RawHandler, RawResponse, Supervisor, v1};
use std::{sync::Arc, time::Duration};
use tonic::{Extensions, Request, Status};
use transport::{
    Caller, Claims, Gate, SupervisedCall, UserSupervisor, activity::RequestProgress, denied,
};

impl Node {
    /// The gate that authenticates this node's callers, and has their calls authorized.
    pub fn gate(&self) -> Gate {
        let node = self.clone();
        // A node that is not admitted must still accept tokens, so that an operator can ask for its status.
        let time = move || {
            if node.admission.is_admitted() { node.cluster_time() } else { Some(node.time()) }
        };
        let supervisor = NodeSupervisor {
            node: self.clone(),
            cache: Arc::new(RightsCache::new(self.config.policy_memory.clone())),
            limits: RequestLimits::default(),
        };
        Gate::new(&self.keys, Arc::new(move || Some(time()? / 1_000_000)), Arc::new(supervisor))
    }
}

struct NodeSupervisor {
    node: Node,
    cache: Arc<RightsCache>,
    limits: RequestLimits,
}

#[tonic::async_trait]
impl Supervisor for NodeSupervisor {
    async fn supervise(
        &self,
        mut request: Request<Bytes>,
        handler: &RawHandler,
    ) -> Result<RawResponse, Status> {
        let call = request.extensions().get::<Arc<SupervisedCall>>().cloned();
        let call = &call.ok_or_else(|| error_status(denied()))?;
        if call.rpc.effect == Effect::Status {
            if let Err(error) = self.check_status_call(call, request.extensions_mut()).await {
                self.record_rejection(call, &error).await;
                return Err(error_status(error));
            }
            return handler(request).await;
        }
        let message = (call.rpc.decode)(request.get_ref().clone())?;
        let message = &*message;
        let node = &self.node;
        let cache = &*self.cache;
        let mut needs = Needs::of(call.rpc, message, highest_right(&request));
        if call.caller.access_key().is_some() {
            needs.add_for_access_key(message);
        }
        let needs = &needs;
        let mut audited = AuditedCall::new(&node.config.audit, call, message, &needs.actions);
        audited.changes = audit_changes::describe(node, message, request.metadata());
        audited.claimed_key = key_login::claimed_key(node, message);
        let result = match &call.caller {
            Caller::User(claims) => {
                let user_call = UserCall { node, cache, call, claims, request: message, needs };
                let counted = CountedCall::begin(&user_call, request.metadata());
                let progress = counted.as_ref().map(CountedCall::progress);
                let served =
                    self.serve_user(&user_call, &mut audited, progress, request, handler).await;
                let result = served.unwrap_or_else(|rejection| Err(error_status(rejection)));
                if let Some(counted) = counted {
                    counted.finish(message, &result);
                }
                result
            }
            Caller::Daemon | Caller::Anonymous => audited.run(handler(request)).await,
        };
        match &result {
            Ok(response) => audited.record_response(&**response.get_ref()),
            Err(status) => audited.record_error(&proto::from_status(status)),
        }
        audited.written().await;
        result
    }
}

impl NodeSupervisor {
    /// Counts a call against the limits of its access key and its user. The key comes first, so that its rejected calls
    /// do not use up the rate of the user's other keys.
    fn admit(&self, claims: &Claims, user: &AuthorizedUser) -> Result<(), Error> {
        if let Some(limit) = user.resolved.key_limits.requests {
            self.limits.admit(&claims.user, user.call.caller.access_key(), limit)?;
        }
        let Some(limit) = user.resolved.limits.requests else { return Ok(()) };
        self.limits.admit(&claims.user, None, limit)
    }

    /// Rejects a status call that a policy denies. An operator's call must work without a quorum, so the local replica
    /// decides, whatever its age.
    async fn check_status_call(
        &self,
        call: &Arc<SupervisedCall>,
        extensions: &mut Extensions,
    ) -> Result<(), Error> {
        let Caller::User(claims) = &call.caller else { return Ok(()) };
        // Every client needs the cluster map, so no policy can deny the calls that are open to all users.
        if call.rpc.right == Right::Known {
            return Ok(());
        }
        if !claims.role.sees_cluster() {
            self.cache.confirm(&self.node, self.node.directory(), MAX_AGE).await?;
        }
        let resolved = self.cache.resolve(&self.node, claims, call.origin.session.as_ref())?;
        let Some(resolved) = resolved else {
            // The gate rejects a revoked token, but lets an ended session pass. Such a session must not see the
            // activity of an account, which names objects.
            if call.rpc.right.is_of_account() {
                return Err(transport::revoked());
            }
            // The user may be so new that this replica does not know them yet.
            return Ok(());
        };
        let user =
            AuthorizedUser::new(call.clone(), Arc::new(resolved), self.node.time() / 1_000_000);
        user.check_not_denied(call.rpc.action, None, "*")?;
        if call.rpc.right.is_of_account() {
            // The handler uses both to hide the names of objects that the user may not list.
            extensions.insert(user);
            extensions.insert(self.cache.clone());
        }
        Ok(())
    }

    /// Authorizes a user's call and runs its handler. The outer error is a rejection by the supervisor, and the inner
    /// result is the handler's.
    async fn serve_user(
        &self,
        user_call: &UserCall<'_>,
        audited: &mut AuditedCall<'_>,
        progress: Option<&RequestProgress>,
        mut request: Request<Bytes>,
        handler: &RawHandler,
    ) -> Result<Result<RawResponse, Status>, RequestError> {
        let UserCall { call, claims, .. } = user_call;
        let resource = user_call.resource().await?;
        // Access that a call grants outlasts the call, so the caller's own rights must be current.
        let mut max_age = if call.rpc.effect == Effect::Rights { Duration::ZERO } else { MAX_AGE };
        let user = loop {
            match user_call.authorize(resource.as_ref(), max_age).await {
                // A replica may lack a new user or a new Allow, so decide a denial once more, with current replicas.
                Err(RequestError::Failed(Error {
                    kind: ErrorKind::Denied | ErrorKind::Unauthenticated,
                    ..
                })) if !max_age.is_zero() => max_age = Duration::ZERO,
                decision => break decision?,
            }
        };
        if let Some(progress) = progress
            && let Some(resource) = &resource
        {
            progress.set_owner(&resource.account);
        }
        // A gateway counts the requests that it delegates.
        if call.origin.protocol == Protocol::Native
            && let Err(error) = self.admit(claims, &user)
        {
            audited.record_denial(&error);
            if let Some(progress) = progress {
                progress.set_limited();
            }
            return Err(error.into());
        }
        let decides_again = user.depends_on_object && call.rpc.effect == Effect::Read;
        request.extensions_mut().insert(user.clone());
        request.extensions_mut().insert(self.cache.clone());
        let is_starting = self.node.copies.is_starting();
        let mut result = audited.run(handler(request)).await;
        let is_change = !matches!(call.rpc.effect, Effect::Status | Effect::Read | Effect::Login);
        if is_starting && is_change && result.is_ok() {
            Box::pin(self.node.copies.wait_before_reply_in_start()).await?;
        }
        if decides_again && result.is_ok() {
            // The handler may have read a newer object than the one that was checked, and its tags or its owner may
            // forbid the read.
            user_call.authorize(resource.as_ref(), MAX_AGE).await?;
        }
        if claims.access_key.is_some() {
            Box::pin(user_call.filter_for_key(&user, resource.as_ref(), &mut result)).await?;
        }
        if call.rpc.effect == Effect::Read
            && let Ok(response) = &mut result
        {
            user_call.filter_response(&user, resource.as_ref(), &mut **response.get_mut()).await?;
        }
        Ok(result)
    }
}

impl UserSupervisor for NodeSupervisor {
    fn is_revoked(&self, claims: &Claims) -> bool {
        self.node.is_revoked(claims)
    }

    /// Whether a token expires so late that it must have been issued by a clock that was ahead.
    fn is_misdated(&self, claims: &Claims, is_delegated: bool) -> bool {
        let lifetime = self.node.config.token_lifetime.as_secs();
        let now = self.node.time() / 1_000_000;
        // Any token may last a week or `lifetime`, whichever is longer. If log time is ahead, the clock has gone back,
        // and the token of a login may last only `lifetime`. Passing 0 for `log_time_ahead` exempts the console's
        // tokens, which last longer and never leave the gateway.
        let is_suspect = !is_delegated && claims.outlasts(now, lifetime);
        let log_time_ahead = if is_suspect { self.node.log_time_ahead() } else { 0 };
        claims.is_misdated(now, lifetime, log_time_ahead)
    }

    fn needs_endorsements(&self) -> bool {
        self.node.directory().feature_level() >= model::level::TLS_ONLY
    }

    fn record_rejection<'a>(
        &'a self,
        call: &'a SupervisedCall,
        error: &'a Error,
    ) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let mut audited = AuditedCall::new(&self.node.config.audit, call, &v1::Empty {}, &[]);
            audited.record_error(error);
            audited.written().await;
        })
    }
}
