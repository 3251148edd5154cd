//! The one function that decides about rights.

use crate::{
    Code, Error, Result,
    access::{
        action::{self, Needs, Scope},
        policy::Verdict,
        request::Request,
    },
    settings::Settings,
};
use model::{Grant, Grantee, Permission, Right};

#[cfg(test)]
pub(super) mod tests;

/// Decides whether the caller may do an action in a bucket with these settings.
///
/// 1. Operators and resellers count as admins of the bucket's account.
/// 2. The policy of the access key, if it has one, must allow the action.
/// 3. A Deny of the bucket's policy ends it. Admins of the bucket's account can still read, replace
///    and delete the policy.
/// 4. The caller's role must reach far enough. In the caller's own account, an Allow for the user or
///    for everybody replaces the role.
/// 5. The owner must agree: the caller is of its account, or the policy or an access list says so.
///
/// # Errors
/// `AccessDenied`; `MethodNotAllowed` if the policy lets another account at the policy itself.
pub fn decide(request: &Request<'_>, settings: &Settings) -> Result<()> {
    let signer = request.context.caller.signer();
    if let Some(policy) = signer.and_then(|signer| signer.policy.as_ref())
        && !policy.judge(request).allows()
    {
        return Err(denied(request, "the policy of the access key does not allow it"));
    }
    let is_inside = request.acting() == Some(request.account);
    let reaches = |right| signer.is_none_or(|signer| signer.role.reach() >= right);
    let is_about_policy = request.action.ends_with("BucketPolicy");
    if is_about_policy && is_inside && reaches(Right::Manage) {
        return Ok(());
    }
    let verdict = verdict(request, settings, is_inside);
    if verdict == Verdict::Denies {
        return Err(denied(request, "the bucket's policy denies it"));
    }
    let needs = action::needs(request);
    if !(reaches(needs.right) || (is_inside && verdict == Verdict::AllowsCaller)) {
        return Err(denied(request, "the user's role does not allow it"));
    }
    if !owner_agrees(request, settings, needs, verdict) {
        return Err(denied(request, "no policy and no access list allows it"));
    }
    if is_about_policy && !is_inside {
        let message = "Only users of the bucket's account can read or change its policy.";
        return Err(Code::MethodNotAllowed.because(message));
    }
    Ok(())
}

/// The verdict of the bucket's policy, as far as it counts.
fn verdict(request: &Request<'_>, settings: &Settings, is_inside: bool) -> Verdict {
    let Some(policy) = &settings.policy else { return Verdict::Silent };
    let verdict = policy.judge(request);
    let is_restricted = !is_inside && settings.blocks().restrict_buckets && policy.is_public();
    if is_restricted && verdict.allows() { Verdict::Silent } else { verdict }
}

fn owner_agrees(
    request: &Request<'_>,
    settings: &Settings,
    needs: Needs,
    verdict: Verdict,
) -> bool {
    let Request { account, facts, .. } = *request;
    let of_object = settings.owner(account, facts.owner);
    let owner = if needs.scope == Scope::Object { of_object } else { account };
    if request.acting() == Some(owner) || (owner == account && verdict.allows()) {
        return true;
    }
    let of_bucket = settings.acl.as_deref().unwrap_or_default();
    let (grants, permission) = match needs.scope {
        Scope::Upload if request.is_by_initiator() || request.acting() == Some(of_object) => {
            return true;
        }
        Scope::Bucket | Scope::Upload => (of_bucket, needs.permission),
        // The grant to store objects includes their first tags and access list.
        Scope::Object if facts.is_new => (of_bucket, Some(Permission::Write)),
        Scope::Object => (facts.grants, needs.permission),
    };
    settings.uses_acls() && permission.is_some_and(|it| is_granted(request, settings, grants, it))
}

fn is_granted(
    request: &Request<'_>,
    settings: &Settings,
    grants: &[Grant],
    needed: Permission,
) -> bool {
    let groups_count = !settings.blocks().ignore_acls;
    let suffices = |grant: &&Grant| [needed, Permission::FullControl].contains(&grant.permission);
    grants.iter().filter(suffices).any(|grant| match &grant.grantee {
        Grantee::Account(account) => request.acting() == Some(account),
        Grantee::AllUsers => groups_count,
        Grantee::AuthenticatedUsers => groups_count && request.acting().is_some(),
        Grantee::LogDelivery => false,
    })
}

/// Only users of the bucket's account are told the reason.
fn denied(request: &Request<'_>, reason: &str) -> Error {
    match request.context.caller.user().filter(|_| request.acting() == Some(request.account)) {
        Some(user) => Code::AccessDenied
            .because(format!("Access Denied: {user} may not do {}: {reason}.", request.action)),
        None => Code::AccessDenied.because("Access Denied"),
    }
}
