//! Shows and lists identities.

use super::lookup;
use crate::{
    arguments::{AccountFilter, IdentityArg},
    command::common::missing,
    identity::limits_text,
    output::{Output, Render, Table},
};
use anyhow::Result;
use client::Client;
use model::{
    Identity, IdentityKind, IdentityName,
    iam::{BUILT_IN_POLICIES, built_in_policy},
};
use operate::view::Facts;
use operator::ClientExt;
use s3::access::arn;
use serde_json::{Value, json};

pub async fn list(
    client: &Client,
    kind: IdentityKind,
    filter: AccountFilter,
    output: Output,
) -> Result<()> {
    let iam = client.iam();
    let mut accounts = vec![filter.account.clone()];
    if accounts == [None] {
        // The first call logs in.
        client.cluster().cached_map().await?;
        match client.logged_in_user().and_then(|user| user.name.account().cloned()) {
            Some(own) => accounts = vec![Some(own)],
            None => accounts.extend(iam.accounts().await?.into_iter().map(Some)),
        }
    }
    let (mut views, mut table) = (Vec::new(), Table::new(&["NAME", "ARN"]));
    for account in accounts {
        for identity in iam.list(account.as_ref(), kind).await? {
            table.row([identity.name.to_string(), arn_of(&identity)]);
            views.push(to_json(&identity));
        }
    }
    missing::check_account(client, filter.account.as_ref().filter(|_| views.is_empty())).await?;
    output.list(&views, |_| table.render())?;
    if kind == IdentityKind::Policy {
        output.note(&format!("built in: {}", BUILT_IN_POLICIES.map(|(name, _)| name).join(", ")));
    }
    Ok(())
}

pub async fn show(
    client: &Client,
    kind: IdentityKind,
    arg: IdentityArg,
    output: Output,
) -> Result<()> {
    let name = IdentityName::parse(kind, &arg.name)?;
    let identity = match built_in(&name) {
        Some(document) => {
            let mut policy = Identity::new(name.clone());
            policy.add_version(document.to_owned(), 0);
            policy
        }
        None => lookup::identity(client, &name).await?,
    };
    let (mut json, mut facts) = (to_json(&identity), facts(&identity));
    if matches!(kind, IdentityKind::Group | IdentityKind::Policy) {
        let holders = client.iam().holders(&name).await?;
        let label = if kind == IdentityKind::Group { "members" } else { "holders" };
        json[label] = holders.iter().map(name_json).collect();
        facts.add_name(label, &joined(holders.iter().map(|name| format!("{} {name}", name.kind))));
    }
    let document = identity.document().or(identity.trust_policy.as_deref()).unwrap_or_default();
    Ok(output.show(&json, |_| format!("{kind} {name}\n{}{document}", facts.render()))?)
}

/// Reports a created or changed identity.
pub fn written(identity: &Identity, is_new: bool, output: Output) -> Result<()> {
    let (verb, name) = (if is_new { "created" } else { "changed" }, &identity.name);
    let text = format!("{verb} {} {name}\n{}", name.kind, facts(identity).render());
    Ok(output.show(&to_json(identity), |_| text)?)
}

/// Reports that an identity, or a `part` of it, was deleted or revoked.
pub fn report(verb: &str, part: &str, name: &IdentityName, output: Output) -> Result<()> {
    let mut json = name_json(name);
    json[verb] = true.into();
    Ok(output.show(&json, |_| format!("{verb} {part}{} {name}", name.kind))?)
}

fn built_in(name: &IdentityName) -> Option<&'static str> {
    built_in_policy(&name.name).filter(|_| name.kind == IdentityKind::Policy)
}

fn arn_of(identity: &Identity) -> String {
    match built_in(&identity.name) {
        Some(_) => arn::of_built_in_policy(&identity.name.name),
        None => arn::of(identity),
    }
}

fn name_json(name: &IdentityName) -> Value {
    json!({"kind": name.kind.as_str(), "name": name.to_string()})
}

fn to_json(identity: &Identity) -> Value {
    let (mut json, kind) = (name_json(&identity.name), identity.name.kind);
    json["arn"] = arn_of(identity).into();
    json["created"] = identity.created.into();
    if kind == IdentityKind::Policy {
        json["document"] = identity.document().into();
        json["version"] = identity.default_version.into();
        return json;
    }
    json["policies"] = json!(identity.policies);
    json["inline_policies"] = json!(identity.inline_policies);
    if kind == IdentityKind::User {
        json["groups"] = json!(identity.groups);
        json["limits"] = json!(identity.limits);
        json["key_limits"] = json!(identity.key_limits);
    } else if kind == IdentityKind::Role {
        json["limits"] = json!(identity.limits);
        json["base_role"] = json!(identity.base_role);
        json["max_session_seconds"] = identity.max_session_seconds.into();
        json["trust_policy"] = identity.trust_policy.as_deref().into();
    }
    json
}

fn facts(identity: &Identity) -> Facts {
    let inline = identity.inline_policies.keys().map(|name| format!("{name} (inline)"));
    let mut facts = Facts::default();
    facts
        .add_name("ARN", &arn_of(identity))
        .add_name("groups", &joined(identity.groups.iter().cloned()))
        .add_name("policies", &joined(identity.policies.iter().cloned().chain(inline)))
        .add("base role", identity.base_role.map(|role| role.to_string()))
        .add("sessions", identity.max_session_seconds.map(|max| format!("up to {max} s")));
    if !identity.limits.is_empty() {
        facts.add("limits", limits_text(&identity.limits));
    }
    for (key, limits) in &identity.key_limits {
        facts.add("limits", format!("{} for the key {key}", limits_text(limits)));
    }
    facts
}

fn joined(items: impl Iterator<Item = String>) -> String {
    Vec::from_iter(items).join(", ")
}
