//! `mc admin user svcacct` and `mc admin accesskey`.

use super::{
    call::{AdminCall, AdminError, AdminResult, Answer, timestamp, with_code},
    policies::translate,
    users::{NewKey, delete_key, put_key},
};
use client::{AccessKeyId, SecretKey, admin::AccessKey};
use model::{Action, IdentityKind::User};
use s3::{access::Policy, iam::Reference};
use serde::Deserialize;
use serde_json::{Value, json};

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct NewServiceAccount {
    target_user: String,
    access_key: String,
    secret_key: String,
    policy: Value,
    expiration: Option<String>,
}

/// The named user, or the caller.
fn user_or_caller(call: &AdminCall<'_>, name: &str) -> Reference {
    let caller = call.iam.context.caller;
    match caller.user() {
        // At MinIO, a user's name is its access key.
        Some(user) if name.is_empty() || caller.key().is_some_and(|key| key.as_str() == name) => {
            Reference::new(User, user.user())
        }
        _ => Reference::new(User, name),
    }
}

/// In seconds since 1970. MinIO's clients send a time up to 1970 for a key that never expires.
fn expiry(text: &str) -> AdminResult<Option<u64>> {
    let time: jiff::Timestamp = text.parse().map_err(AdminError::invalid)?;
    Ok(u64::try_from(time.as_second()).ok().filter(|seconds| *seconds > 0))
}

fn key_policy(policy: Value) -> AdminResult<Option<String>> {
    if policy.is_null() {
        return Ok(None);
    }
    let parsed = Policy::parse_for_key(&translate(policy)?.document)?;
    parsed.check_for_key()?;
    Ok(Some(parsed.text().to_owned()))
}

pub async fn add(call: &mut AdminCall<'_>) -> AdminResult<Answer> {
    call.require_somewhere(&[Action::IamCreateAccessKey])?;
    let request: NewServiceAccount = call.read_sealed().await?;
    let env = &call.iam.gateway.env;
    let id = match request.access_key.as_str() {
        "" => AccessKeyId::generate(env.random_bytes()),
        given => given.parse()?,
    };
    let secret = match request.secret_key.as_str() {
        "" => SecretKey::generate(env.random_bytes()),
        given => given.parse()?,
    };
    let expires = request.expiration.as_deref().map(expiry).transpose()?.flatten();
    let user = user_or_caller(call, &request.target_user);
    call.about(&user, Some(format!("key {id}")));
    let credentials = json!({
        "accessKey": id,
        "secretKey": secret.reveal(),
        "expiration": expiration(expires),
    });
    put_key(call, &user, NewKey { id, secret, policy: key_policy(request.policy)?, expires })
        .await?;
    Ok(Answer::Sealed(json!({ "credentials": credentials })))
}

/// `mc` crashes without this field. The start of 1970 means that the key never expires.
fn expiration(expires: Option<u64>) -> String {
    timestamp(expires.unwrap_or(0).saturating_mul(1_000_000))
}

fn describe(key: &AccessKey) -> Value {
    json!({
        "accessKey": key.id,
        "parentUser": key.user.user(),
        "accountStatus": if key.enabled { "on" } else { "off" },
        "impliedPolicy": key.policy.is_none(),
        "policy": key.policy.as_deref().unwrap_or_default(),
        "expiration": expiration(key.expires),
    })
}

fn is_service_account(key: &AccessKey) -> bool {
    key.id.as_str() != key.user.user()
}

/// The key that the call names, with its user. A key that the caller may not see looks missing.
async fn named_key(
    call: &mut AdminCall<'_>,
    action: Action,
) -> AdminResult<(AccessKey, Reference)> {
    let id: AccessKeyId = call.parameter("accessKey")?.parse()?;
    if let Some(key) = call.iam.gateway.access_key_uncached(&id).await?
        && key.details.user.account() == Some(call.iam.account)
        && is_service_account(&key.details)
        && let Some(user) = call.iam.get(User, key.details.user.user()).await?
        && call.iam.allows(action, Some(&user))
    {
        let user = Reference::new(User, &user.name.name);
        call.about(&user, Some(format!("key {id}")));
        return Ok((key.details.clone(), user));
    }
    call.iam.authorize(action, None)?;
    let message = format!("there is no service account {id}");
    Err(AdminError::missing("XMinioAdminServiceAccountNotFound", message))
}

pub async fn info(call: &mut AdminCall<'_>) -> AdminResult<Answer> {
    let (key, _) = named_key(call, Action::IamListAccessKeys).await?;
    Ok(Answer::Sealed(describe(&key)))
}

pub async fn list(call: &mut AdminCall<'_>) -> AdminResult<Answer> {
    let user = user_or_caller(call, call.query.get("user").unwrap_or_default());
    call.about(&user, None);
    let name = call.find(Action::IamListAccessKeys, &user).await?.name.user_name();
    let name = name.ok_or_else(|| AdminError::invalid("the user's name is invalid"))?;
    let keys = call.iam.client.access_keys().list(Some(&name)).await?;
    let accounts = Vec::from_iter(keys.iter().filter(|key| is_service_account(key)).map(describe));
    Ok(Answer::Sealed(json!({ "accounts": accounts })))
}

pub async fn delete(call: &mut AdminCall<'_>) -> AdminResult<Answer> {
    let (key, user) = named_key(call, Action::IamDeleteAccessKey).await?;
    let owner = call.iam.credentials_of(Action::IamDeleteAccessKey, &user, false).await;
    owner.map_err(|error| with_code(error, &user))?;
    delete_key(call, &key).await?;
    Ok(Answer::NoContent)
}
