//! Resolves the arguments of `cairn iam`.

use crate::{arguments::PrincipalArgs, failure::usage};
use anyhow::Result;
use client::Client;
use model::{AccessKey, AccessKeyId, Error, Identity, IdentityKind, IdentityName, Subject};
use std::collections::BTreeMap;

pub async fn principal_name(client: &Client, args: &PrincipalArgs) -> Result<IdentityName> {
    let kind = if args.role { IdentityKind::Role } else { IdentityKind::User };
    let name = IdentityName::parse(kind, &args.identity.name)?;
    let role = IdentityName::new(name.account.clone(), IdentityKind::Role, &name.name);
    if !args.role
        && client.iam().resolve(&name).await?.is_none()
        && matches!(client.iam().get(&role).await, Ok(Some(_)))
    {
        let message = format!("there is no user {name}; for the IAM role of that name, add --role");
        return Err(Error::not_found(Subject::User, message).into());
    }
    Ok(name)
}

pub fn not_found(name: &IdentityName) -> Error {
    let hint =
        if name.account.is_none() { "; write a name in an account as account:name" } else { "" };
    Error::not_found(Subject::User, format!("there is no {} {name}{hint}", name.kind))
}

pub async fn identity(client: &Client, name: &IdentityName) -> Result<Identity> {
    Ok(client.iam().get(name).await?.ok_or_else(|| not_found(name))?)
}

pub async fn access_key(
    client: &Client,
    user: &IdentityName,
    id: &AccessKeyId,
) -> Result<AccessKey> {
    let keys = client.access_keys().list(user.user_name().as_ref()).await?;
    let missing = || Error::not_found(Subject::User, format!("{user} has no access key {id}"));
    Ok(keys.into_iter().find(|key| key.id == *id).ok_or_else(missing)?)
}

/// Collects the values of `--claim` by name.
pub fn claims(arguments: &[String]) -> Result<BTreeMap<String, Vec<String>>> {
    let mut claims = BTreeMap::<_, Vec<_>>::new();
    for text in arguments {
        let (name, value) =
            text.split_once('=').ok_or_else(|| usage!("--claim {text}: expected NAME=VALUE"))?;
        claims.entry(name.to_owned()).or_default().push(value.to_owned());
    }
    Ok(claims)
}
