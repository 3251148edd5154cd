//! The single authorization function.

mod decision;
#[cfg(test)]
mod identity_tests;
mod minio;
mod service;
#[cfg(test)]
pub(super) mod tests;
#[cfg(test)]
mod trust_tests;

use crate::{
    Result,
    access::{
        policy::PolicyVerdict,
        request::{AccessRequest, AnyRequest, ApiGrant, ConditionContext},
    },
    settings::BucketSettings,
};
use decision::{Allowance, Denial, Evaluator, Outcome, PolicySource};
use minio::Substitute;
use model::{
    Action, Grant, Grantee, Permission, Protocol, Right,
    action::{Owner, Rules, Service},
};

pub use decision::Decision;
pub use minio::{follows_minio, shows_bucket};
pub use service::{decide_not_denied, decide_service, explain_assume, explain_service};

const BASE_ROLE: Allowance<'_> = Allowance::Rule("the base role");
const NO_RIGHT: Denial<'_> = Denial::Rule("neither the base role nor a policy allows it");

/// Decides whether the caller may do an action in a bucket with these settings. Operators and resellers count as
/// admins of the bucket's account.
///
/// 1. A Deny in any policy is final. But a bucket policy cannot keep the admins of its account from reading, replacing
///    and deleting it.
/// 2. The policies of the access key and of the session must each allow the action.
/// 3. The base role or an identity policy must allow it. In the caller's own account, the bucket policy's Allow for
///    the caller or for everybody suffices too.
/// 4. The resource's owner must permit it: the caller is in that account, or the bucket policy or an ACL grants it.
///
/// Outside S3, the [`ApiGrant`] replaces the base role and step 4, and an Allow counts only in the caller's account.
///
/// A `cairn:` action is allowed unless a policy denies it, or the [`ApiGrant`] is withheld. A viewer may only list
/// buckets.
///
/// For a caller who [follows MinIO's rules](follows_minio), step 3 ignores the Allow for everybody, and a few actions
/// need the Allow of another action.
///
/// # Errors
/// `AccessDenied`; `MethodNotAllowed` if the policy grants another account access to the policy itself.
pub fn decide(request: &AccessRequest<'_>, settings: &BucketSettings) -> Result<()> {
    explain(request, settings).into_result(AnyRequest::S3(request))
}

/// The decision of [`decide()`], with its reason.
pub fn explain<'a>(request: &AccessRequest<'a>, settings: &BucketSettings) -> Decision<'a> {
    Decision(outcome(request, settings))
}

/// The Deny that matches a request, if any. Unlike in [`explain`], no Allow is needed.
pub fn find_deny<'a>(
    request: &AccessRequest<'a>,
    settings: &BucketSettings,
) -> Option<Decision<'a>> {
    let outcome = unless_denied(&AccessRequest { grant: ApiGrant::Granted, ..*request }, settings);
    outcome.is_err().then_some(Decision(outcome))
}

/// Whether any policy takes part in the decision.
pub fn has_policies(context: &ConditionContext<'_>, settings: &BucketSettings) -> bool {
    context.caller.has_policies() || context.caller.is_viewer() || settings.policy.is_some()
}

/// Whether the decision can depend on the tags of an existing object.
pub fn needs_object_tags(context: &ConditionContext<'_>, settings: &BucketSettings) -> bool {
    let mut policies = context.caller.policies().chain(&settings.policy);
    policies.any(|policy| policy.needs.object_tags)
}

/// Whether the request administers a bucket from above its account. A tenant's bucket policy cannot prevent that: it
/// would lift its own quota and freeze, and an operator must look the bucket up to replace the policy.
fn is_administration(request: &AccessRequest<'_>) -> bool {
    let Some(signer) = request.context.caller.signer() else { return false };
    match request.context.protocol {
        _ if request.action.is_of(Service::Cairn) => signer.role.reach() >= Right::Accounts,
        _ if signer.role.reach() < Right::Cluster => false,
        Protocol::Native => SHOW_BUCKET.contains(&request.action),
        Protocol::Console => request.action == Action::GetBucketLocation,
        Protocol::S3 | Protocol::Swift => false,
    }
}

/// The actions of the native call that shows a bucket.
const SHOW_BUCKET: [Action; 6] = [
    Action::GetBucketLocation,
    Action::GetBucketVersioning,
    Action::GetBucketObjectLockConfiguration,
    Action::GetBucketTagging,
    Action::GetBucketCORS,
    Action::GetBucketWebsite,
];

fn unless_denied<'a>(request: &AccessRequest<'a>, settings: &BucketSettings) -> Outcome<'a> {
    let evaluator = Evaluator::new(AnyRequest::S3(request));
    evaluator.caller(request.context.caller, false)?;
    if let Some(policy) = &settings.policy
        && !is_administration(request)
    {
        evaluator.policy(policy, PolicySource::Bucket)?;
    }
    match request.grant {
        ApiGrant::Withheld => {
            Err(Denial::Rule("the base role does not allow it, and no policy can"))
        }
        _ => Ok(BASE_ROLE),
    }
}

fn outcome<'a>(request: &AccessRequest<'a>, settings: &BucketSettings) -> Outcome<'a> {
    if request.action.is_of(Service::Cairn) || request.context.caller.is_viewer() {
        return unless_denied(request, settings);
    }
    let Some(substitute) = minio::substitute(request, settings) else {
        return s3_outcome(request, settings);
    };
    unless_denied(request, settings)?;
    match substitute {
        Substitute::MainAction => Ok(Allowance::Rule("the right to upload or copy, as at MinIO")),
        Substitute::OnBucket(action) => {
            let AccessRequest { context, account, bucket, .. } = *request;
            s3_outcome(&AccessRequest::new(context, action, account, bucket), settings)
        }
    }
}

fn s3_outcome<'a>(request: &AccessRequest<'a>, settings: &BucketSettings) -> Outcome<'a> {
    let (context, evaluator) = (&request.context, Evaluator::new(AnyRequest::S3(request)));
    // The ARN of a container named `logs/x` is that of an object in `logs`, so an Allow may not have meant it.
    let is_ambiguous = || request.bucket.is_some_and(|name| name.as_str().contains('/'));
    let by_identity = evaluator.caller(context.caller, true)?.filter(|_| !is_ambiguous());
    let is_same_account = request.acting_account() == Some(request.account);
    let role_includes =
        |right| context.caller.signer().is_none_or(|signer| signer.role.reach() >= right);
    let is_about_policy = matches!(
        request.action,
        Action::GetBucketPolicy | Action::PutBucketPolicy | Action::DeleteBucketPolicy
    );
    let replaces_policy = is_about_policy && is_same_account && role_includes(Right::Manage);
    if replaces_policy || is_administration(request) {
        return Ok(BASE_ROLE);
    }
    let by_bucket = match &settings.policy {
        Some(policy) => evaluator.policy(policy, PolicySource::Bucket)?.filter(|_| {
            is_same_account
                || !settings.public_access_block().restrict_buckets
                || !policy.is_public()
        }),
        None => None,
    };
    let needs = request.action.rules();
    let right = if request.releases_legal_hold() { Right::Manage } else { needs.right };
    let by_role = role_includes(right).then_some(BASE_ROLE);
    let names_caller = |verdict| match verdict {
        // At MinIO, `*` stands for anonymous requests.
        PolicyVerdict::AllowsEverybody => !context.caller.follows_minio(),
        other => other == PolicyVerdict::AllowsCaller,
    };
    let replaces_role = by_bucket.filter(|allow| is_same_account && names_caller(allow.verdict));
    let by_policy = by_identity.or(replaces_role.map(|allow| allow.reason));
    if context.protocol != Protocol::S3 {
        return api_grant(request, settings, by_role.filter(|_| is_same_account))
            .or_else(|denial| by_policy.filter(|_| is_same_account).ok_or(denial));
    }
    let own_right = by_role.or(by_policy).ok_or(NO_RIGHT)?;
    if !owner_permits(request, settings, needs, by_bucket.is_some()) {
        return Err(Denial::Rule("no policy or ACL of the owner allows it"));
    }
    match is_same_account {
        true => Ok(own_right),
        false if is_about_policy => Err(Denial::ForeignPolicy),
        false => Ok(by_bucket.map_or(Allowance::Rule("an ACL or ownership"), |allow| allow.reason)),
    }
}

fn api_grant<'a>(
    request: &AccessRequest<'_>,
    settings: &BucketSettings,
    by_role: Option<Allowance<'a>>,
) -> Outcome<'a> {
    let block = settings.public_access_block();
    let is_blocked = block.ignore_acls || block.restrict_buckets;
    match request.grant {
        ApiGrant::BaseRole => by_role.ok_or(NO_RIGHT),
        ApiGrant::Public if is_blocked => Err(Denial::Rule("the bucket blocks public access")),
        ApiGrant::Public => Ok(Allowance::Rule("public access")),
        ApiGrant::Granted if request.context.protocol == Protocol::Swift => {
            Ok(Allowance::Rule("the base role, an ACL or a signed URL"))
        }
        ApiGrant::Granted => Ok(BASE_ROLE),
        ApiGrant::Withheld => Err(NO_RIGHT),
    }
}

fn owner_permits(
    request: &AccessRequest<'_>,
    settings: &BucketSettings,
    needs: &Rules,
    policy_allows: bool,
) -> bool {
    let AccessRequest { account, facts, .. } = *request;
    let object_owner = settings.owner(account, facts.owner);
    let owner = if needs.owner == Owner::Object { object_owner } else { account };
    if request.acting_account() == Some(owner) || (owner == account && policy_allows) {
        return true;
    }
    let bucket_acl = settings.acl.as_deref().unwrap_or_default();
    let (grants, permission) = match needs.owner {
        Owner::Upload
            if request.is_by_initiator() || request.acting_account() == Some(object_owner) =>
        {
            return true;
        }
        Owner::Bucket | Owner::Upload => (bucket_acl, needs.permission),
        // The grant to store objects includes their first tags and ACL.
        Owner::Object if facts.is_new => (bucket_acl, Some(Permission::Write)),
        Owner::Object => (facts.grants, needs.permission),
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
    let public_grants_apply = !settings.s3_block().ignore_acls;
    let suffices = |grant: &&Grant| [needed, Permission::FullControl].contains(&grant.permission);
    grants.iter().filter(suffices).any(|grant| match &grant.grantee {
        Grantee::Account(account) => request.acting_account() == Some(account),
        Grantee::AllUsers => public_grants_apply,
        Grantee::AuthenticatedUsers => public_grants_apply && request.acting_account().is_some(),
        Grantee::LogDelivery => false,
    })
}
