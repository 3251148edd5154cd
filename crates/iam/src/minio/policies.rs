//! `mc admin policy`.

use super::{
    call::{AdminCall, AdminError, AdminResult, Answer, timestamp, with_code},
    users::attached_policies,
};
use import::users::{TranslatedPolicy, is_built_in, translate_policy};
use model::{
    Action, Identity,
    IdentityKind::{Group, Policy, User},
    action::IdentityVerb,
};
use s3::iam::{Change, Edit, Reference};
use serde::Deserialize;
use serde_json::{Map, Value, json};

/// The most policies that one call names.
const MAX_NAMES: usize = 100;

fn check_count(names: &[String]) -> AdminResult<()> {
    if names.len() > MAX_NAMES {
        return Err(AdminError::invalid(format!("name at most {MAX_NAMES} policies")));
    }
    Ok(())
}

fn named_policy(call: &mut AdminCall<'_>) -> AdminResult<Reference> {
    let policy = Reference::new(Policy, &call.parameter("name")?);
    call.about(&policy, None);
    Ok(policy)
}

/// Translates a policy as `cairn import` does.
pub fn translate(policy: Value) -> AdminResult<TranslatedPolicy> {
    let Value::Object(members) = policy else {
        return Err(AdminError::invalid("the policy is not a JSON object"));
    };
    translate_policy(&members)
        .map_err(|cause| AdminError::invalid(format!("Cairn cannot enforce the policy: {cause}")))
}

/// Creates a policy, or puts a new version into effect.
pub async fn add(call: &mut AdminCall<'_>) -> AdminResult<Answer> {
    let policy = named_policy(call)?;
    let stored = match call.find(Action::IamCreatePolicy, &policy).await {
        Err(error) if error.is_missing() => None,
        found => Some(found?),
    };
    let text = model::text::decode(&call.body).map_err(AdminError::invalid)?;
    let malformed = |error| AdminError::invalid(format!("the policy is not JSON: {error}"));
    let translated = translate(serde_json::from_str(&text).map_err(malformed)?)?;
    let version = Edit::AddVersion(translated.document.clone(), true);
    match stored {
        None => drop(
            call.change(Action::IamCreatePolicy, &policy, Change::Create(vec![version])).await?,
        ),
        Some(stored) if stored.document() == Some(&translated.document) => {}
        Some(_) if is_built_in(&policy.name, &translated) => {}
        Some(_) => {
            let update = Change::Update(vec![Edit::PruneVersions, version]);
            call.change(Action::IamCreatePolicyVersion, &policy, update).await?;
        }
    }
    Ok(Answer::Done)
}

fn document(policy: &Identity) -> Value {
    serde_json::from_str(policy.document().unwrap_or_default()).unwrap_or_default()
}

pub async fn info(call: &mut AdminCall<'_>) -> AdminResult<Answer> {
    let policy = named_policy(call)?;
    let policy = call.find(Action::IamGetPolicyVersion, &policy).await?;
    Ok(Answer::Plain(match call.query.get("v") {
        Some("2") => json!({ "PolicyName": policy.name.name, "Policy": document(&policy) }),
        _ => document(&policy),
    }))
}

pub async fn list(call: &mut AdminCall<'_>) -> AdminResult<Answer> {
    let policies = call.all(Policy, Action::IamGetPolicyVersion).await?;
    let entries = policies.iter().map(|policy| (policy.name.name.clone(), document(policy)));
    Ok(Answer::Plain(Map::from_iter(entries).into()))
}

pub async fn remove(call: &mut AdminCall<'_>) -> AdminResult<Answer> {
    let policy = named_policy(call)?;
    call.change(Action::IamDeletePolicy, &policy, Change::Delete).await?;
    Ok(Answer::Done)
}

#[derive(Deserialize)]
struct Association {
    policies: Vec<String>,
    user: Option<String>,
    group: Option<String>,
}

impl Association {
    fn holder(&self) -> AdminResult<Reference> {
        match (&self.user, &self.group) {
            (Some(user), None) => Ok(Reference::new(User, user)),
            (None, Some(group)) => Ok(Reference::new(Group, group)),
            _ => Err(AdminError::invalid("name either a user or a group")),
        }
    }
}

/// Attaches policies, or none if one is missing. Returns the holder as it was before.
async fn attach_all(
    call: &AdminCall<'_>,
    holder: &Reference,
    names: &[String],
) -> AdminResult<Identity> {
    check_count(names)?;
    let action = IdentityVerb::Attach.on(holder.kind);
    let before = call.find(action, holder).await?;
    let policies = Vec::from_iter(names.iter().map(|name| Reference::new(Policy, name)));
    for policy in &policies {
        call.iam.existing(policy).await.map_err(|error| with_code(error, policy))?;
    }
    for policy in policies {
        call.change(action, holder, Change::Attach(policy)).await?;
    }
    Ok(before)
}

async fn detach_one(call: &AdminCall<'_>, holder: &Reference, name: &str) -> AdminResult<Identity> {
    let detach = Change::Detach(Reference::new(Policy, name));
    call.change(IdentityVerb::Detach.on(holder.kind), holder, detach).await
}

pub async fn attach(call: &mut AdminCall<'_>) -> AdminResult<Answer> {
    call.require_somewhere(&[Action::IamAttachUserPolicy, Action::IamAttachGroupPolicy])?;
    let request: Association = call.read_sealed().await?;
    let holder = request.holder()?;
    call.about(&holder, Some(format!("attach {:.256}", request.policies.join(" "))));
    attach_all(call, &holder, &request.policies).await?;
    let now = timestamp(call.iam.gateway.env.now_micros());
    Ok(Answer::Sealed(json!({ "policiesAttached": request.policies, "updatedAt": now })))
}

pub async fn detach(call: &mut AdminCall<'_>) -> AdminResult<Answer> {
    call.require_somewhere(&[Action::IamDetachUserPolicy, Action::IamDetachGroupPolicy])?;
    let request: Association = call.read_sealed().await?;
    let holder = request.holder()?;
    call.about(&holder, Some(format!("detach {:.256}", request.policies.join(" "))));
    check_count(&request.policies)?;
    let stored = call.find(IdentityVerb::Detach.on(holder.kind), &holder).await?;
    for name in &request.policies {
        let policy = Reference::new(Policy, name);
        let policy = call.iam.existing(&policy).await.map_err(|error| with_code(error, &policy))?;
        if stored.policies.contains(&policy.name.name) {
            detach_one(call, &holder, name).await?;
        }
    }
    let now = timestamp(call.iam.gateway.env.now_micros());
    Ok(Answer::Sealed(json!({ "policiesDetached": request.policies, "updatedAt": now })))
}

/// The older `mc admin policy set`, which replaces the attached policies.
pub async fn set(call: &mut AdminCall<'_>) -> AdminResult<Answer> {
    let kind = if call.query.get("isGroup") == Some("true") { Group } else { User };
    let holder = Reference::new(kind, &call.parameter("userOrGroup")?);
    let list = call.query.get("policyName").unwrap_or_default().to_owned();
    let names = Vec::from_iter(list.split_terminator(',').map(|name| name.trim().to_owned()));
    call.about(&holder, Some(format!("set {list:.256}")));
    let before = attach_all(call, &holder, &names).await?;
    for former in attached_policies(&before) {
        if !names.iter().any(|name| name.eq_ignore_ascii_case(former)) {
            detach_one(call, &holder, former).await?;
        }
    }
    Ok(Answer::Done)
}
