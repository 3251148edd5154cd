//! What the supervisor tells a handler about the user whose call it has authorized.

use super::rights_cache::ResolvedUser;
use model::{AccountName, Action, Error, ErrorKind, Subject};
use s3::access::{ConditionContext, ServiceRequest, explain_service};
use std::{collections::BTreeMap, fmt::Display, sync::Arc};
use tonic::{Extensions, Request};
use transport::{AdmittedCall, Caller, Delegation, SupervisedCall, denied};

/// The errors for those items of a bulk deletion that must be skipped, by position.
pub(crate) type DeniedItems = BTreeMap<usize, Error>;

/// A request extension with the calling user. Calls of daemons and status calls about the cluster have none.
#[derive(Clone)]
pub(super) struct AuthorizedUser {
    pub(super) call: Arc<SupervisedCall>,
    pub(super) resolved: Arc<ResolvedUser>,
    /// The cluster time, in seconds since 1970.
    pub(super) now: u64,
    /// Whether the response may show the grants of an account or a container. False if a policy forbids reading ACLs.
    pub(super) sees_grants: bool,
    pub(super) denied_items: DeniedItems,
    /// Whether the decision depends on the tags or the owner of an object.
    pub(super) depends_on_object: bool,
}

impl AuthorizedUser {
    pub(super) fn new(call: Arc<SupervisedCall>, resolved: Arc<ResolvedUser>, now: u64) -> Self {
        Self {
            call,
            resolved,
            now,
            sees_grants: false,
            denied_items: DeniedItems::new(),
            depends_on_object: false,
        }
    }

    /// The facts about the call that the conditions of policies can test.
    pub(super) fn context(&self) -> ConditionContext<'_> {
        let Delegation { protocol, source, hides_source, secure, tls_version, .. } =
            self.call.origin;
        let caller = &self.resolved.caller;
        let context = ConditionContext::new(caller, protocol, source, secure, self.now);
        ConditionContext { hides_source, tls_version, ..context }
    }

    /// Rejects an action that concerns no bucket, if a policy denies it.
    pub(super) fn check_not_denied(
        &self,
        action: Action,
        account: Option<&AccountName>,
        resource: &str,
    ) -> Result<(), Error> {
        let request =
            ServiceRequest { context: self.context(), action, account, resource, granted: true };
        let decision = explain_service(&request);
        if decision.is_allowed() { Ok(()) } else { Err(denial(action, decision)) }
    }
}

/// The error for a denied action. It gives the reason, because the caller is in the resource's account, or has a role
/// that reaches all accounts.
pub(super) fn denial(action: Action, reason: impl Display) -> Error {
    let message = format!("the user may not do this: {action}: {reason}");
    let cause = model::ErrorCause::ActionDenied(action.to_string());
    Error::new(ErrorKind::Denied, Subject::Request, message).with_cause(cause)
}

/// Rejects a `kms:` action on the key of another account, or if a policy of the caller denies the action.
pub(crate) fn check_kms(
    extensions: &Extensions,
    action: Action,
    account: &AccountName,
    key: &str,
) -> Result<(), Error> {
    if let Some(AdmittedCall { caller: Caller::Daemon, .. }) = extensions.get() {
        return Ok(());
    }
    let user = extensions.get::<AuthorizedUser>().ok_or_else(denied)?;
    let acts_for_key_owner = user.resolved.caller.account_in(account) == Some(account);
    if !acts_for_key_owner {
        return Err(denied());
    }
    user.check_not_denied(action, Some(account), &format!("key/{key}"))
}

/// The extensions that `check_kms` and `object_names` read.
pub fn extensions<T>(request: &Request<T>) -> Extensions {
    request.extensions().clone()
}

/// The items of a request for many objects that the handler must skip.
pub(crate) fn denied_items<T>(request: &Request<T>) -> DeniedItems {
    let user = request.extensions().get::<AuthorizedUser>();
    user.map(|user| user.denied_items.clone()).unwrap_or_default()
}
