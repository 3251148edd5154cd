//! The decision for the actions of IAM, STS and KMS.

use super::decision::{Allowance, Decision, Denial, Evaluator, Outcome, PolicySource};
use crate::{
    Result,
    access::{
        policy::{PolicyVerdict, TrustPolicy},
        request::{AnyRequest, AssumeRequest, ServiceRequest, WebIdentity},
    },
    sts::referred_claim,
};
use model::action::{Service, Verb};

const UNSIGNED: Denial<'_> = Denial::Rule("the request is not signed");
const CHAINED: Denial<'_> = Denial::Rule("a session cannot create another session");

/// Decides whether the caller may do an action of IAM, STS or KMS. No base role includes these actions.
///
/// # Errors
/// `AccessDenied`.
pub fn decide_service(request: &ServiceRequest<'_>) -> Result<()> {
    explain_service(request).into_result(AnyRequest::Service(request))
}

/// The decision of [`decide_service`], with its reason.
pub fn explain_service<'a>(request: &ServiceRequest<'a>) -> Decision<'a> {
    Decision(service_outcome(request))
}

/// Rejects an action only if one of the caller's policies denies it.
///
/// # Errors
/// `AccessDenied`.
pub fn decide_not_denied(request: &ServiceRequest<'_>) -> Result<()> {
    let caller = request.context.caller;
    let request = AnyRequest::Service(request);
    match Evaluator::new(request).caller(caller, false) {
        Ok(_) => Ok(()),
        Err(denial) => Decision(Err(denial)).into_result(request),
    }
}

fn service_outcome<'a>(request: &ServiceRequest<'a>) -> Outcome<'a> {
    let ServiceRequest { action, granted, context, .. } = *request;
    let is_iam = action.is_of(Service::Iam);
    let changes_iam = is_iam && action.rules().verb != Verb::Read;
    match context.caller.signer() {
        None if !action.is_of(Service::Kms) => return Err(UNSIGNED),
        Some(signer) if signer.session.is_some() && action.is_of(Service::Sts) => {
            return Err(CHAINED);
        }
        // These two could otherwise give themselves a key without their restrictions.
        Some(signer) if changes_iam && signer.key_policy.is_some() => {
            return Err(Denial::Rule("an access key with its own policy cannot change IAM"));
        }
        Some(signer)
            if changes_iam && signer.session.is_some() && signer.role_session().is_none() =>
        {
            return Err(Denial::Rule("a user's temporary key cannot change IAM"));
        }
        _ => {}
    }
    let request = AnyRequest::Service(request);
    let allowance = Evaluator::new(request).caller(context.caller, is_iam || !granted)?;
    if granted {
        Ok(Allowance::Rule("default: no policy denies it"))
    } else if request.is_same_account() {
        allowance.ok_or(Denial::Rule("no policy allows it, and no base role includes it"))
    } else {
        Err(Denial::Rule("the resource belongs to another account"))
    }
}

/// Decides whether a user or a web identity may assume an IAM role.
///
/// The trust policy must allow it, and no policy may deny it. A user also needs an identity policy's Allow, unless the
/// trust policy names the user, or names `*` and the user is in the role's account.
pub fn explain_assume<'a>(request: &AssumeRequest<'a>) -> Decision<'a> {
    Decision(assume_outcome(request))
}

fn assume_outcome<'a>(request: &AssumeRequest<'a>) -> Outcome<'a> {
    let (caller, source) = (request.context.caller, PolicySource::Trust);
    if caller.session().is_some() {
        return Err(CHAINED);
    }
    if caller.is_anonymous() == request.web_identity.is_none() {
        return Err(Denial::Rule("the request needs either a signature or a web identity token"));
    }
    if let Some(suspension) = request.role.suspension {
        return Err(Denial::Rule(suspension.reason()));
    }
    let text = request.role.trust_policy.as_deref().ok_or(Denial::NoAllow(source))?;
    let trust = TrustPolicy::parse(text).map_err(|_| Denial::Unreadable(source))?;
    let token = request.web_identity;
    let request = AnyRequest::Assume(request);
    let evaluator = Evaluator::new(request);
    let own_allowance = evaluator.caller(caller, true)?;
    let allow = match evaluator.policy(&trust.0, source) {
        Ok(Some(allow)) => allow,
        Err(denial @ Denial::InDoubt(..)) => {
            return Err(referred_denial(&trust, token).unwrap_or(denial));
        }
        Err(denial) => return Err(denial),
        Ok(None) => {
            let open =
                token.and_then(|token| trust.open_statement(token.issuer, request.account()));
            let cause = open.map(Denial::OpenTrust).or_else(|| referred_denial(&trust, token));
            return Err(cause.unwrap_or(Denial::NoAllow(source)));
        }
    };
    match allow.verdict {
        PolicyVerdict::AllowsCaller => Ok(allow.reason),
        // The library of release 0.3 could store such a policy.
        PolicyVerdict::AllowsEverybody if request.account().is_none() => {
            Err(Denial::Rule("a role without an account must not trust *"))
        }
        PolicyVerdict::AllowsEverybody if request.is_same_account() => Ok(allow.reason),
        _ => own_allowance.ok_or(Denial::Rule(
            "the trust policy does not name the caller, and no policy of the caller allows it",
        )),
    }
}

fn referred_denial<'a>(trust: &TrustPolicy, token: Option<WebIdentity<'a>>) -> Option<Denial<'a>> {
    let claims = token?.claims;
    let referred = trust.0.needs.claims.iter().find_map(|name| referred_claim(claims, name));
    referred.map(Denial::ReferredClaim)
}
