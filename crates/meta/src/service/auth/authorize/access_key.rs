//! Keeps a caller who logged in with an access key within what the key may do through S3.
//!
//! The gate admits only the RPCs that are open to access keys. Each of their actions must then be allowed twice, by the
//! same function: as a native call, and as a request of S3.

use super::bucket::BucketDecider;
use crate::service::auth::{caller::AuthorizedUser, needs::Need};
use model::{
    AccountName, Action, Error, ErrorKind, Limits, Protocol, Subject,
    action::{Owner, Service, Verb},
};
use s3::{
    access::{AccessRequest, ApiGrant, Decision, explain, find_deny},
    operation::Operation,
};
use transport::{Claims, denied_to_access_key};

fn refusal(reason: &str) -> Error {
    Error::new(
        ErrorKind::Denied,
        Subject::Request,
        format!("an access key may not do this: {reason}"),
    )
}

/// Rejects a container that its name in a policy would not mean in S3. Policies name no account, and the ARN of a
/// container `logs/x` is that of an object in `logs`.
pub(super) fn check_names(
    claims: &Claims,
    account: Option<&str>,
    container: Option<&str>,
) -> Result<(), Error> {
    if claims.access_key.is_none() {
        return Ok(());
    }
    let own_account = claims.user.account().map_or(model::DEFAULT_ACCOUNT, AccountName::as_str);
    if account != Some(own_account) {
        return Err(refusal(&format!(
            "this key reaches only the account {own_account}: use the key of a user in the other account"
        )));
    }
    if container.is_some_and(|name| name.contains('/')) {
        return Err(refusal(
            "S3 has no bucket with / in its name: log in with a user and its password",
        ));
    }
    Ok(())
}

/// Rejects a key with limits that only gateways can enforce: native data bypasses the metadata nodes.
pub(super) fn check_limits(user: &AuthorizedUser) -> Result<(), Error> {
    let limits_data = |limits: Limits| limits.bytes.is_some() || limits.transfers.is_some();
    let is_limited = limits_data(user.resolved.limits) || limits_data(user.resolved.key_limits);
    if is_limited && user.call.caller.access_key().is_some() {
        return Err(refusal(
            "the key or its user has a limit of bytes or transfers, which only gateways enforce: use \
             S3, or ask an operator to remove that limit",
        ));
    }
    Ok(())
}

impl BucketDecider<'_> {
    pub(super) fn has_access_key(&self) -> bool {
        self.user.call.caller.access_key().is_some()
    }

    /// Rejects the actions that S3 does not have. A native call's ACL is Swift's, and includes the secrets of temporary
    /// URLs. Another bucket is the archive of Swift's versions, which gateways fill with the rights of the user.
    pub(super) fn check_is_of_s3(&self, need: &Need<'_>) -> Result<(), Error> {
        let feature = match need.action {
            _ if !self.has_access_key() => return Ok(()),
            // The holder of a key can presign URLs.
            Action::CairnCreateShareLink => return Ok(()),
            Action::GetBucketAcl | Action::PutBucketAcl => "a grant of Swift",
            _ if need.bucket.is_some() => "an archive of Swift",
            action if !action.is_of(Service::S3) => action.name(),
            _ => return Ok(()),
        };
        Err(denied_to_access_key(feature))
    }

    /// Whether the decision depends on the owner of the stored object, which another account may have uploaded.
    pub(super) fn needs_object_owner(&self, action: Action) -> bool {
        self.has_access_key() && action.rules().owner == Owner::Object && !self.needs.stores_data
    }

    /// Decides a request. With an access key, S3's rules must allow the request too.
    pub(super) fn explain<'r>(&self, request: &AccessRequest<'r>) -> Decision<'r> {
        let native = explain(request, &self.bucket.settings);
        if !native.is_allowed() || !self.has_access_key() {
            return native;
        }
        explain(&through_s3(request), &self.bucket.settings)
    }

    /// Whether a policy denies the request, which then needs no Allow. With an access key, a Deny for S3 counts too.
    pub(super) fn denies(&self, request: &AccessRequest<'_>) -> bool {
        let settings = &self.bucket.settings;
        let granted = AccessRequest { grant: ApiGrant::Granted, ..*request };
        !explain(&granted, settings).is_allowed()
            || (self.has_access_key() && find_deny(&through_s3(request), settings).is_some())
    }
}

fn through_s3<'r>(request: &AccessRequest<'r>) -> AccessRequest<'r> {
    let mut through_s3 = *request;
    through_s3.context.protocol = Protocol::S3;
    through_s3.context.operation = match request.action {
        Action::PutObjectLegalHold => Operation::PutObjectLegalHold,
        action if action.does_to_object(Verb::Put) => request.context.operation,
        // Any operation that creates no object.
        _ => Operation::GetObject,
    };
    through_s3
}
