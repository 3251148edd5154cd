//! The single authorization function.

use crate::{
    Code, Error, Result,
    access::{
        action::{self, ActionRequirements, ResourceScope},
        policy::PolicyVerdict,
        request::AccessRequest,
    },
    settings::BucketSettings,
};
use model::{Grant, Grantee, Permission, Right};

#[cfg(test)]
pub(super) mod tests;

/// Decides whether the caller may do an action in a bucket with these settings.
///
/// 1. Operators and resellers count as admins of the bucket's account.
/// 2. The policy of the access key, if it has one, must allow the action.
/// 3. A Deny in the bucket policy is final. Admins of the bucket's account can still read, replace
///    and delete the policy.
/// 4. The caller's role must include the needed right. In the caller's own account, an Allow for the user or
///    for everybody replaces the role.
/// 5. The resource's owner must permit it: the caller is in that account, or the policy or an ACL grants it.
///
/// # Errors
/// `AccessDenied`; `MethodNotAllowed` if the policy grants another account access to the policy itself.
pub fn decide(request: &AccessRequest<'_>, settings: &BucketSettings) -> Result<()> {
    let signer = request.context.caller.signer();
    match signer.and_then(|signer| signer.policy.as_ref()).map(|policy| policy.evaluate(request)) {
        Some(PolicyVerdict::TooCostly) => return Err(too_costly(request, "the access key")),
        Some(verdict) if !verdict.allows() => {
            return Err(denied(request, "the policy of the access key does not allow it"));
        }
        _ => {}
    }
    let is_same_account = request.acting_account() == Some(request.account);
    let role_includes = |right| signer.is_none_or(|signer| signer.role.reach() >= right);
    let is_about_policy = request.action.ends_with("BucketPolicy");
    if is_about_policy && is_same_account && role_includes(Right::Manage) {
        return Ok(());
    }
    let verdict = bucket_policy_verdict(request, settings, is_same_account);
    match verdict {
        PolicyVerdict::Denies => return Err(denied(request, "the bucket policy denies it")),
        PolicyVerdict::TooCostly => return Err(too_costly(request, "the bucket")),
        _ => {}
    }
    let needs = action::requirements(request);
    if !(role_includes(needs.right) || (is_same_account && verdict == PolicyVerdict::AllowsCaller))
    {
        return Err(denied(request, "the user's role does not allow it"));
    }
    if !owner_permits(request, settings, needs, verdict) {
        return Err(denied(request, "no policy or ACL allows it"));
    }
    if is_about_policy && !is_same_account {
        let message = "Only users of the bucket's account can read or change its policy.";
        return Err(Code::MethodNotAllowed.because(message));
    }
    Ok(())
}

/// The bucket policy's verdict, after applying RestrictPublicBuckets.
fn bucket_policy_verdict(
    request: &AccessRequest<'_>,
    settings: &BucketSettings,
    is_same_account: bool,
) -> PolicyVerdict {
    let Some(policy) = &settings.policy else { return PolicyVerdict::NotApplicable };
    let verdict = policy.evaluate(request);
    let is_restricted =
        !is_same_account && settings.public_access_block().restrict_buckets && policy.is_public();
    if is_restricted && verdict.allows() { PolicyVerdict::NotApplicable } else { verdict }
}

fn owner_permits(
    request: &AccessRequest<'_>,
    settings: &BucketSettings,
    needs: ActionRequirements,
    verdict: PolicyVerdict,
) -> bool {
    let AccessRequest { account, facts, .. } = *request;
    let object_owner = settings.owner(account, facts.owner);
    let owner = if needs.scope == ResourceScope::Object { object_owner } else { account };
    if request.acting_account() == Some(owner) || (owner == account && verdict.allows()) {
        return true;
    }
    let bucket_acl = settings.acl.as_deref().unwrap_or_default();
    let (grants, permission) = match needs.scope {
        ResourceScope::Upload
            if request.is_by_initiator() || request.acting_account() == Some(object_owner) =>
        {
            return true;
        }
        ResourceScope::Bucket | ResourceScope::Upload => (bucket_acl, needs.permission),
        // The grant to store objects includes their first tags and ACL.
        ResourceScope::Object if facts.is_new => (bucket_acl, Some(Permission::Write)),
        ResourceScope::Object => (facts.grants, needs.permission),
    };
    settings.uses_acls()
        && permission.is_some_and(|permission| is_granted(request, settings, grants, permission))
}

fn is_granted(
    request: &AccessRequest<'_>,
    settings: &BucketSettings,
    grants: &[Grant],
    needed: Permission,
) -> bool {
    let public_grants_apply = !settings.public_access_block().ignore_acls;
    let suffices = |grant: &&Grant| [needed, Permission::FullControl].contains(&grant.permission);
    grants.iter().filter(suffices).any(|grant| match &grant.grantee {
        Grantee::Account(account) => request.acting_account() == Some(account),
        Grantee::AllUsers => public_grants_apply,
        Grantee::AuthenticatedUsers => public_grants_apply && request.acting_account().is_some(),
        Grantee::LogDelivery => false,
    })
}

fn too_costly(request: &AccessRequest<'_>, policy_holder: &str) -> Error {
    let reason = format!(
        "evaluating the policy of {policy_holder} takes too many steps for a key or header of this \
         length; use fewer patterns with ? between two *"
    );
    denied(request, &reason)
}

/// Builds the denial. Only users of the bucket's account see the reason.
fn denied(request: &AccessRequest<'_>, reason: &str) -> Error {
    match request
        .context
        .caller
        .user()
        .filter(|_| request.acting_account() == Some(request.account))
    {
        Some(user) => Code::AccessDenied.because(format!(
            "Access Denied: {user} may not perform {}: {reason}.",
            request.action
        )),
        None => Code::AccessDenied.because("Access Denied"),
    }
}
