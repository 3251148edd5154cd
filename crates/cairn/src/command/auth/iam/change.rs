//! Creates and changes groups, IAM roles, users' rights and limits.

use super::{lookup, view};
use crate::{
    arguments::{AttachmentArgs, LimitArgs, RoleArgs},
    command::auth::key::read_policy_file,
    failure::usage,
    identity::register_provider,
    output::Output,
};
use anyhow::Result;
use client::Client;
use model::{Identity, IdentityKind, IdentityName};
use s3::access::{TrustPolicy, WebTrust};

pub async fn group(
    client: &Client,
    args: AttachmentArgs,
    is_new: bool,
    output: Output,
) -> Result<()> {
    let group = with_attachments(client, IdentityKind::Group, &args, is_new).await?;
    let stored = client.iam().put(&group).await?;
    view::written(&stored, is_new, output)
}

pub async fn user(
    client: &Client,
    args: AttachmentArgs,
    join: &[String],
    leave: &[String],
    output: Output,
) -> Result<()> {
    let mut user = with_attachments(client, IdentityKind::User, &args, false).await?;
    for group in leave {
        if !user.groups.remove(&local_name(&user.name, group)) {
            return Err(usage!("{} is not in the group {group}", user.name));
        }
    }
    user.groups.extend(join.iter().map(|group| local_name(&user.name, group)));
    view::written(&client.iam().put(&user).await?, false, output)
}

pub async fn role(client: &Client, args: RoleArgs, is_new: bool, output: Output) -> Result<()> {
    let mut role = with_attachments(client, IdentityKind::Role, &args.attachments, is_new).await?;
    let (account, claims) = (role.name.account.as_ref(), lookup::claims(&args.claim)?);
    let trust = args.issuer.zip(args.audience).map(|(issuer, audience)| WebTrust {
        issuer,
        audience,
        claims,
    });
    let invalid = |error: s3::Error| usage!("{}", error.message);
    if let Some(trust) = &trust {
        role.trust_policy = Some(trust.policy(account).map_err(invalid)?);
    } else if let Some(file) = args.trust_file {
        let text = read_policy_file(file).await?;
        TrustPolicy::check(&text, account).map_err(invalid)?;
        role.trust_policy = Some(text);
    } else if is_new {
        return Err(usage!("a new role needs --issuer with --audience, or --trust-file"));
    }
    role.base_role = args.base_role.or(role.base_role);
    if let Some(time) = args.max_session {
        role.max_session_seconds = Some(time.0.as_secs().try_into().unwrap_or(u32::MAX));
    }
    // A rejected role must not leave an accepted audience behind.
    let stored = client.iam().put(&role).await?;
    if let Some(trust) = &trust {
        register_provider(client, trust, account).await?;
        output.note(&format!(
            "note: the role works only at gateways whose settings have an [[oidc]] with the issuer {}",
            trust.issuer
        ));
        if trust.claims.is_empty() {
            output.note("note: without --claim, everybody who gets a token for this audience can assume the role");
        }
    }
    view::written(&stored, is_new, output)
}

pub async fn limit(client: &Client, args: LimitArgs, output: Output) -> Result<()> {
    let name = lookup::principal_name(client, &args.principal).await?;
    let mut identity = lookup::identity(client, &name).await?;
    let limits = match &args.key {
        Some(id) => {
            identity.key_limits.entry(lookup::access_key(client, &name, id).await?.id).or_default()
        }
        None => &mut identity.limits,
    };
    set_limit(&mut limits.requests, "requests", args.requests, |text| text.parse().ok())?;
    set_limit(&mut limits.bytes, "bytes", args.bytes, |text| model::units::rate(text, 1).ok())?;
    set_limit(&mut limits.transfers, "transfers", args.transfers, |text| text.parse().ok())?;
    identity.key_limits.retain(|_, limits| !limits.is_empty());
    view::written(&client.iam().put(&identity).await?, false, output)
}

fn set_limit<T: Default + PartialEq>(
    limit: &mut Option<T>,
    flag: &str,
    text: Option<String>,
    parse: fn(&str) -> Option<T>,
) -> Result<()> {
    if let Some(text) = text {
        let invalid = || usage!("--{flag} {text}: expected a number above 0, or `none`");
        let number = parse(&text).filter(|number| *number != T::default());
        *limit = (text != "none").then(|| number.ok_or_else(invalid)).transpose()?;
    }
    Ok(())
}

/// The new or stored identity, with the changes to its policies.
async fn with_attachments(
    client: &Client,
    kind: IdentityKind,
    args: &AttachmentArgs,
    is_new: bool,
) -> Result<Identity> {
    let name = IdentityName::parse(kind, &args.identity.name)?;
    let mut identity =
        if is_new { Identity::new(name.clone()) } else { lookup::identity(client, &name).await? };
    for policy in args.detach.iter().map(|policy| local_name(&name, policy)) {
        // A misspelt name must not look like a revoked right.
        if !identity.policies.remove(&policy) && identity.inline_policies.remove(&policy).is_none()
        {
            return Err(usage!("{kind} {name} does not have the policy {policy}"));
        }
    }
    identity.policies.extend(args.attach.iter().map(|policy| local_name(&name, policy)));
    Ok(identity)
}

/// The name of a policy or group, which may be written with its holder's account.
fn local_name(holder: &IdentityName, text: &str) -> String {
    let account = holder.account.as_ref();
    let local = account.and_then(|account| text.strip_prefix(account.as_str())?.strip_prefix(':'));
    local.unwrap_or(text).to_owned()
}
