//! A decision with its reason, and the part of it that the caller's own policies make.

use crate::{
    Code, Error, Result,
    access::{
        caller::{S3Caller, parsed_principal::IdentityPolicy},
        policy::{Policy, PolicyEvaluation, PolicyVerdict},
        request::{AccessRequest, AnyRequest, ConditionContext, ServiceRequest},
    },
};
use std::{cell::OnceCell, fmt};

/// Whether a request is allowed. `Display` gives the reason, which callers of other accounts must not see.
#[derive(Debug, Clone, Copy)]
pub struct Decision<'a>(pub(super) Outcome<'a>);

pub type Outcome<'a> = Result<Allowance<'a>, Denial<'a>>;

#[derive(Debug, Clone, Copy)]
pub enum PolicySource<'a> {
    Bucket,
    Key,
    Session,
    Trust,
    Identity(&'a IdentityPolicy),
    /// A policy of the user who assumed the IAM role.
    Requester(&'a IdentityPolicy),
}

#[derive(Debug, Clone, Copy)]
pub enum Allowance<'a> {
    Statement(PolicySource<'a>, usize),
    /// Completes "allowed by".
    Rule(&'static str),
}

#[derive(Debug, Clone, Copy)]
pub enum Denial<'a> {
    Statement(PolicySource<'a>, usize),
    /// A Deny that applies because a value is unknown. The text completes "which tests".
    InDoubt(PolicySource<'a>, usize, &'static str),
    /// The trust policy's statement with this number is open to all tokens of the issuer.
    OpenTrust(usize),
    /// The trust policy tests this claim, which the token only refers to.
    ReferredClaim(&'a str),
    NoAllow(PolicySource<'a>),
    Unreadable(PolicySource<'a>),
    TooCostly(PolicySource<'a>),
    /// A bucket policy grants another account access to the policy itself.
    ForeignPolicy,
    /// Completes "denied because".
    Rule(&'static str),
}

impl Decision<'_> {
    /// Whether the request is allowed.
    pub fn is_allowed(&self) -> bool {
        self.0.is_ok()
    }

    /// Whether the holder of a web identity token may learn the reason. It reveals only that the role exists.
    pub fn is_for_token_holder(&self) -> bool {
        matches!(self.0, Err(Denial::OpenTrust(_) | Denial::ReferredClaim(_)))
    }

    /// The response to the caller. Only users of the resource's account see the reason.
    pub(super) fn into_result(self, request: AnyRequest<'_>) -> Result<()> {
        match (self.0, request.signer()) {
            (Ok(_), _) => Ok(()),
            (Err(Denial::ForeignPolicy), _) => Err(Code::MethodNotAllowed
                .because("Only users of the bucket's account can read or change its policy.")),
            (_, Some(signer)) if signer.user.account().is_none() || request.is_same_account() => {
                let (user, action) = (&signer.user, request.action());
                Err(Error::denied(format_args!("{user} may not perform {action}: {self}.")))
            }
            _ => Err(Code::AccessDenied.because("Access Denied")),
        }
    }
}

impl fmt::Display for Decision<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.is_allowed() { "allowed " } else { "denied " })?;
        match self.0 {
            Ok(Allowance::Statement(policy, number)) | Err(Denial::Statement(policy, number)) => {
                write!(f, "by statement {number} of {policy}")
            }
            Err(Denial::InDoubt(policy, number, doubt)) => {
                write!(f, "by statement {number} of {policy}, which tests {doubt}")
            }
            Err(Denial::OpenTrust(number)) => write!(
                f,
                "because statement {number} of the trust policy would admit every token of the issuer; \
                 make it require a claim that names the holders, such as sub"
            ),
            Err(Denial::ReferredClaim(claim)) => write!(
                f,
                "because the trust policy tests the claim {claim:.100}, which the token only refers to; \
                 have the provider put it into the token, at Entra ID by sending only the groups that \
                 are assigned to the application"
            ),
            Ok(Allowance::Rule(rule)) => write!(f, "by {rule}"),
            Err(Denial::Rule(rule)) => write!(f, "because {rule}"),
            Err(Denial::NoAllow(policy)) => write!(f, "because {policy} does not allow it"),
            Err(Denial::Unreadable(policy)) => {
                write!(f, "because {policy} cannot be read; replace that policy")
            }
            Err(Denial::TooCostly(policy)) => write!(
                f,
                "because evaluating the policies, up to {policy}, takes too many steps for a key or \
                 header of this length; use fewer patterns with ? between two *"
            ),
            Err(Denial::ForeignPolicy) => {
                f.write_str("because only the bucket's account can read or change its policy")
            }
        }
    }
}

impl fmt::Display for PolicySource<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Bucket => f.write_str("the bucket policy"),
            Self::Key => f.write_str("the policy of the access key"),
            Self::Session => f.write_str("the session policy"),
            Self::Trust => f.write_str("the trust policy"),
            Self::Identity(IdentityPolicy { name, group: Some(group), .. }) => {
                write!(f, "policy {name} (group {group})")
            }
            Self::Identity(policy) => write!(f, "policy {}", policy.name),
            Self::Requester(policy) => {
                write!(f, "{} of the user who assumed the role", Self::Identity(policy))
            }
        }
    }
}

/// Evaluates the policies of one request, within one step budget. Costs nothing if there is no policy.
pub struct Evaluator<'r> {
    request: AnyRequest<'r>,
    evaluation: OnceCell<PolicyEvaluation<'r>>,
}

/// A statement that allows the request.
#[derive(Clone, Copy)]
pub struct PolicyAllow<'a> {
    /// How closely the statement's principal names the caller.
    pub verdict: PolicyVerdict,
    pub reason: Allowance<'a>,
}

impl<'r> Evaluator<'r> {
    pub fn new(request: AnyRequest<'r>) -> Self {
        Self { request, evaluation: OnceCell::new() }
    }

    /// The policy's Allow, if it has one and does not deny the request.
    pub fn policy<'a>(
        &self,
        policy: &Policy,
        source: PolicySource<'a>,
    ) -> Result<Option<PolicyAllow<'a>>, Denial<'a>> {
        let evaluation = self.evaluation.get_or_init(|| PolicyEvaluation::new(self.request));
        match policy.evaluate(evaluation).ok_or(Denial::Unreadable(source))? {
            // A Deny may have been missed.
            _ if evaluation.steps.is_exhausted() => Err(Denial::TooCostly(source)),
            (PolicyVerdict::Denies, number) => Err(match policy.doubt(number, self.request) {
                Some(doubt) => Denial::InDoubt(source, number, doubt),
                None => Denial::Statement(source, number),
            }),
            (PolicyVerdict::NotApplicable, _) => Ok(None),
            (verdict, number) => {
                Ok(Some(PolicyAllow { verdict, reason: Allowance::Statement(source, number) }))
            }
        }
    }

    /// Evaluates the caller's own policies, and returns the first Allow of an identity policy. With `narrows`, the
    /// policies of the key and the session must each allow the request; otherwise they must only not deny it.
    pub fn caller<'a>(
        &self,
        caller: &'a S3Caller,
        narrows: bool,
    ) -> Result<Option<Allowance<'a>>, Denial<'a>> {
        let Some(signer) = caller.signer() else { return Ok(None) };
        if let Some(defect) = signer.defect {
            return Err(Denial::Rule(defect));
        }
        if caller.is_viewer() && !self.is_open_to_viewers() {
            return Err(Denial::Rule("a viewer only sees health, activity and space"));
        }
        if let Some(requester) = &signer.requester {
            self.requester(requester)?;
        }
        let mut allowance = None;
        for named in signer.policies.iter() {
            let allow = self.policy(&named.policy, PolicySource::Identity(named))?;
            allowance = allowance.or(allow.map(|allow| allow.reason));
        }
        for (policy, source) in [
            (&signer.key_policy, PolicySource::Key),
            (&signer.session_policy, PolicySource::Session),
        ] {
            if let Some(policy) = policy
                && self.policy(policy, source)?.is_none()
                && narrows
            {
                return Err(Denial::NoAllow(source));
            }
        }
        Ok(allowance)
    }

    /// No policy or ACL adds to this. The metadata nodes choose among the `cairn:` actions.
    fn is_open_to_viewers(&self) -> bool {
        use model::{Action, Protocol, action::Service};
        let action = self.request.action();
        let lists_names = matches!(action, Action::ListAllMyBuckets | Action::IamListAccessKeys);
        let is_native =
            matches!(self.request.context().protocol, Protocol::Native | Protocol::Console);
        is_native && (lists_names || action.is_of(Service::Cairn))
    }

    /// Fails if a policy of the user who assumed the role denies the request. The request counts as that user's own, so
    /// that conditions and variables such as `${aws:username}` keep their meaning.
    fn requester<'a>(&self, requester: &'a S3Caller) -> Result<(), Denial<'a>> {
        let context = ConditionContext { caller: requester, ..*self.request.context() };
        let check = |request: AnyRequest<'_>| -> Result<(), Denial<'a>> {
            let evaluator = Evaluator::new(request);
            for named in requester.signer().into_iter().flat_map(|signer| signer.policies.iter()) {
                evaluator.policy(&named.policy, PolicySource::Requester(named))?;
            }
            Ok(())
        };
        match self.request {
            AnyRequest::S3(request) => {
                check(AnyRequest::S3(&AccessRequest { context, ..*request }))
            }
            AnyRequest::Service(request) => {
                check(AnyRequest::Service(&ServiceRequest { context, ..*request }))
            }
            // A session assumes no role.
            AnyRequest::Assume(_) => Ok(()),
        }
    }
}
