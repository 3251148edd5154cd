//! Turns the pages' forms into actions of IAM.

use super::selection::{IdentityLink, list_link, selected};
use crate::{
    failure::{AtField, ConsoleError, Result},
    reply::{self, HandlerResult},
    request::UserRequest,
};
use audit::{Event, Outcome};
use gateway::objects::audit_trail::outcome_of;
use iam::access::IamAccess;
use model::{
    Action,
    IdentityKind::{Group, Policy, Provider, Role, User},
    action::IdentityVerb,
};
use s3::{
    access::{WebTrust, issuer_name},
    iam::{Change, Edit, Reference},
};

/// Creates, changes or deletes an identity.
pub async fn change(request: &UserRequest) -> HandlerResult {
    let account = request.account()?;
    let target = selected(request)?;
    let other = request.text("other");
    let text = request.text("text").replace("\r\n", "\n");
    let update = |edit| Change::Update(vec![edit]);
    let mut trust = None;
    let kind = target.kind;
    let (action, change) = match (request.text("do"), kind) {
        ("create", Policy) => {
            (IdentityVerb::Create.on(kind), Change::Create(vec![Edit::AddVersion(text, true)]))
        }
        ("create", Group) => (IdentityVerb::Create.on(kind), Change::Create(Vec::new())),
        ("create", Role) => {
            trust = web_trust(request)?;
            let text = trust
                .as_ref()
                .map_or(Ok(text), |trust| trust.policy(Some(&account)))
                .map_err(at_trust_field)?;
            trust.as_ref().map(|trust| check_issuer(request, trust)).transpose().at("issuer")?;
            (IdentityVerb::Create.on(kind), Change::Create(vec![Edit::Trust(text)]))
        }
        ("delete", Policy | Group | Role) => (IdentityVerb::Delete.on(kind), Change::Delete),
        ("save", Policy) => (
            Action::IamCreatePolicyVersion,
            Change::Update(vec![Edit::PruneVersions, Edit::AddVersion(text, true)]),
        ),
        ("save", Role) if other.is_empty() => {
            (Action::IamUpdateAssumeRolePolicy, update(Edit::Trust(text)))
        }
        ("save", _) => {
            (IdentityVerb::PutInline.on(kind), update(Edit::PutInline(other.to_owned(), text)))
        }
        ("discard", User | Group | Role) => {
            (IdentityVerb::DeleteInline.on(kind), update(Edit::DeleteInline(other.to_owned())))
        }
        ("attach", User | Group | Role) => {
            (IdentityVerb::Attach.on(kind), Change::Attach(Reference::new(Policy, other)))
        }
        ("detach", User | Group | Role) => {
            (IdentityVerb::Detach.on(kind), Change::Detach(Reference::new(Policy, other)))
        }
        ("add", Group) => (Action::IamAddUserToGroup, Change::AddUser(Reference::new(User, other))),
        ("remove", Group) => {
            (Action::IamRemoveUserFromGroup, Change::RemoveUser(Reference::new(User, other)))
        }
        _ => return Err(ConsoleError::invalid("the form has no valid action")),
    };
    let access = IamAccess::new(&request.gateway, request.context(), &account);
    let result = apply(request, &access, action, &target, &change).await;
    // An error in a policy has its field already.
    if matches!(change, Change::Create(_)) {
        result.at("name")?
    } else {
        result?
    }
    if let Some(trust) = trust {
        add_audience(request, &access, trust).await.map_err(|error| {
            ConsoleError::new(
                error.kind,
                &format!("the role was created, but its provider was not set up: {}", error.text),
            )
        })?;
    }
    reply::redirect(&match change {
        Change::Delete => list_link(&account),
        _ => IdentityLink::new(&account, target.kind, &target.name).url,
    })
}

/// The tokens that a new role trusts; `None` if the form has a trust policy instead.
fn web_trust(request: &UserRequest) -> Result<Option<WebTrust>> {
    let fields = ["issuer", "audience", "claim"].map(|name| request.text(name).trim());
    let [issuer, audience, claim] = fields;
    let has_policy = !request.text("text").trim().is_empty();
    match claim.split_once('=') {
        _ if has_policy && fields == [""; 3] => Ok(None),
        Some((claim, value)) if !has_policy => {
            let claims = [(claim.trim().to_owned(), vec![value.trim().to_owned()])].into();
            Ok(Some(WebTrust { issuer: issuer.to_owned(), audience: audience.to_owned(), claims }))
        }
        _ => Err(ConsoleError::invalid(
            "give either an issuer, an audience and a claim like groups=data, or a trust policy",
        )
        .at(if has_policy {
            "text"
        } else if issuer.is_empty() {
            "issuer"
        } else {
            "claim"
        })),
    }
}

/// Assigns an error about the trusted tokens to the first field that it mentions.
fn at_trust_field(error: impl Into<ConsoleError>) -> ConsoleError {
    let error: ConsoleError = error.into();
    let mention = |field| Some((error.text.find(field)?, field));
    match ["issuer", "audience", "claim"].into_iter().filter_map(mention).min() {
        Some((_, field)) => error.at(field),
        None => error,
    }
}

/// Rejects an issuer whose tokens this gateway does not verify.
fn check_issuer(request: &UserRequest, trust: &WebTrust) -> Result<()> {
    let name = issuer_name(&trust.issuer);
    if request.gateway.config.oidc.iter().any(|known| issuer_name(&known.issuer) == name) {
        return Ok(());
    }
    Err(ConsoleError::invalid(format!(
        "nobody could assume the role, because the gateway's settings have no [[oidc]] with the issuer \
         {}: check the spelling, or have an operator add the issuer",
        trust.issuer
    )))
}

/// Makes the account accept the issuer's tokens for the audience.
async fn add_audience(
    request: &UserRequest,
    access: &IamAccess<'_>,
    trust: WebTrust,
) -> Result<()> {
    let provider = Reference::new(Provider, issuer_name(&trust.issuer));
    let edits = vec![Edit::AddAudience(trust.audience.clone())];
    let (action, change) = match access.get(Provider, &provider.name).await? {
        Some(stored) if stored.audiences.contains(&trust.audience) => return Ok(()),
        Some(_) => (Action::IamAddClientIDToOpenIDConnectProvider, Change::Update(edits)),
        None => (Action::IamCreateOpenIDConnectProvider, Change::Create(edits)),
    };
    apply(request, access, action, &provider, &change).await
}

/// Makes a change, and writes its audit line.
async fn apply(
    request: &UserRequest,
    access: &IamAccess<'_>,
    action: Action,
    target: &Reference,
    change: &Change,
) -> Result<()> {
    let result = Box::pin(access.change(action, target, change)).await;
    let error = result.as_ref().err();
    request.gateway.audit(Event {
        action: action.name(),
        outcome: error.map_or(Outcome::Ok, |error| outcome_of(error.0.code.status())),
        target: Some(&access.describe(target, change.detail())),
        reason: error.map(|error| &*error.0.message),
        ..Event::default()
    });
    Ok(result.map(drop)?)
}
