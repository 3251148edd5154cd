//! `mc admin user`.

use super::call::{AdminCall, AdminError, AdminResult, Answer, with_code};
use client::{AccessKeyId, SecretKey, admin::AccessKey};
use import::users::{RULES, minio_rules};
use model::{Action, Identity, IdentityKind::User};
use s3::iam::{Change, Edit, Reference};
use serde::Deserialize;
use serde_json::{Map, Value, json};

/// The inline policy of a disabled user. Unlike a suspension, it is the account's to lift, and unlike disabled keys, it
/// leaves the state of each service account alone.
const DISABLED: &str = "minio-disabled";
const DENY_ALL: &str =
    r#"{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Action":"*","Resource":"*"}]}"#;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct NewUser {
    secret_key: String,
}

fn named_user(call: &mut AdminCall<'_>) -> AdminResult<Reference> {
    let user = Reference::new(User, &call.parameter("accessKey")?);
    call.about(&user, None);
    Ok(user)
}

/// Creates a user, or replaces its secret key. An existing user keeps its policies, and stays disabled.
pub async fn add(call: &mut AdminCall<'_>) -> AdminResult<Answer> {
    let user = named_user(call)?;
    let id: AccessKeyId = user.name.parse()?;
    let exists = match call.find(Action::IamCreateAccessKey, &user).await {
        Err(error) if error.is_missing() => false,
        found => found.map(|_| true)?,
    };
    let secret: SecretKey = call.read_sealed::<NewUser>().await?.secret_key.parse()?;
    if !exists {
        if call.iam.gateway.access_key_uncached(&id).await?.is_some() {
            return Err(taken(&id));
        }
        call.iam.authorize(
            Action::IamPutUserPolicy,
            Some(&Identity::new(call.iam.name(User, &user.name))),
        )?;
        let rules = Edit::PutInline(RULES.to_owned(), minio_rules());
        call.change(Action::IamCreateUser, &user, Change::Create(vec![rules])).await?;
    }
    let result = put_key(call, &user, NewKey { id, secret, policy: None, expires: None }).await;
    if !exists && result.as_ref().is_err_and(|error| error.status.is_client_error()) {
        // The error about the key matters more than one about this user, which has no rights.
        drop(
            call.iam.written(
                call.iam.client.iam().delete(&call.iam.name(User, &user.name), None).await,
            ),
        );
    }
    result.map(|()| Answer::Done)
}

pub struct NewKey {
    pub id: AccessKeyId,
    pub secret: SecretKey,
    pub policy: Option<String>,
    pub expires: Option<u64>,
}

fn taken(id: &AccessKeyId) -> AdminError {
    AdminError::invalid(format!("the access key {id} belongs to another user: choose another name"))
}

/// Creates a key, or gives an existing one of the same user and restrictions this secret.
pub async fn put_key(call: &AdminCall<'_>, user: &Reference, key: NewKey) -> AdminResult<()> {
    let NewKey { id, secret, policy, expires } = key;
    let iam = &call.iam;
    let keys = iam.client.access_keys();
    let owner = iam.credentials_of(Action::IamCreateAccessKey, user, true).await;
    let (_, owner) = owner.map_err(|error| with_code(error, user))?;
    let Some(stored) = iam.gateway.access_key_uncached(&id).await? else {
        let key = AccessKey {
            expires,
            is_created_by_user: !call.acts_as_operator(),
            ..AccessKey::new(id, owner, policy)
        };
        return Ok(iam.written(keys.create_as(key, &secret).await.map(drop))?);
    };
    if stored.details.user != owner || stored.details.is_admin {
        return Err(taken(&id));
    }
    if stored.details.policy != policy || stored.details.expires != expires {
        let message = format!("the access key {id} has another policy or expiry: remove it first");
        return Err(AdminError::invalid(message));
    }
    check_enabled(&stored.details)?;
    if !stored.has_secret(&secret) {
        iam.target(Action::IamUpdateAccessKey, user).await?;
        iam.written(keys.set_secret_key(&owner, &id, &secret).await)?;
    }
    Ok(())
}

/// An imported user has MinIO's rules as a named policy, which MinIO's clients do not know.
pub fn attached_policies(identity: &Identity) -> Vec<&str> {
    identity.policies.iter().map(String::as_str).filter(|name| *name != RULES).collect()
}

/// Without the groups, because `mc` would then ask about each.
async fn describe(call: &AdminCall<'_>, user: &Identity) -> AdminResult<Value> {
    let is_disabled =
        user.inline_policies.contains_key(DISABLED) || is_suspended(call, user).await?;
    Ok(json!({
        "policyName": attached_policies(user).join(","),
        "status": if is_disabled { "disabled" } else { "enabled" },
    }))
}

pub async fn info(call: &mut AdminCall<'_>) -> AdminResult<Answer> {
    let user = named_user(call)?;
    let user = call.find(Action::IamGetUser, &user).await?;
    call.iam.authorize(Action::IamListAttachedUserPolicies, Some(&user))?;
    Ok(Answer::Plain(describe(call, &user).await?))
}

pub async fn list(call: &mut AdminCall<'_>) -> AdminResult<Answer> {
    let mut by_name = Map::new();
    for user in call.all(User, Action::IamListAttachedUserPolicies).await? {
        by_name.insert(user.name.name.clone(), describe(call, &user).await?);
    }
    Ok(Answer::Sealed(by_name.into()))
}

pub async fn set_status(call: &mut AdminCall<'_>) -> AdminResult<Answer> {
    let user = named_user(call)?;
    let status = call.parameter("status")?;
    let (action, edit) = match status.as_str() {
        "disabled" => (Action::IamPutUserPolicy, Edit::PutInline(DISABLED.into(), DENY_ALL.into())),
        "enabled" => (Action::IamDeleteUserPolicy, Edit::DeleteInline(DISABLED.into())),
        _ => return Err(AdminError::invalid("the status must be enabled or disabled")),
    };
    call.about(&user, Some(status.clone()));
    let stored = call.find(action, &user).await?;
    if stored.name.user_name().as_ref() == call.iam.context.caller.user() {
        return Err(AdminError::invalid("a user cannot change its own status"));
    }
    if status == "enabled" {
        check_not_suspended(call, &stored).await?;
        if let Some(key) = call.iam.gateway.access_key_uncached(&stored.name.name.parse()?).await?
            && stored.name.user_name().as_ref() == Some(&key.details.user)
        {
            check_enabled(&key.details)?;
        }
    }
    if stored.inline_policies.contains_key(DISABLED) != (status == "disabled") {
        call.change(action, &user, Change::Update(vec![edit])).await?;
    }
    Ok(Answer::Done)
}

/// Deletes a user's keys, and then the user with its policies: a user who lost a Deny first would gain rights.
pub async fn remove(call: &mut AdminCall<'_>) -> AdminResult<Answer> {
    let user = named_user(call)?;
    let found = call.iam.credentials_of(Action::IamDeleteUser, &user, false).await;
    let (identity, name) = found.map_err(|error| with_code(error, &user))?;
    let iam = &call.iam;
    let client = &iam.client;
    iam.authorize(Action::IamDeleteAccessKey, Some(&identity))?;
    iam.check_deletable(&identity, Some(client.users().show(&name).await?.role))?;
    check_not_suspended(call, &identity).await?;
    for key in client.access_keys().list(Some(&name)).await? {
        delete_key(call, &key).await?;
    }
    iam.written(client.iam().delete(&identity.name, None).await)?;
    Ok(Answer::Done)
}

/// A tenant cannot delete a key that an operator has restricted.
pub async fn delete_key(call: &AdminCall<'_>, key: &AccessKey) -> AdminResult<()> {
    let keys = call.iam.client.access_keys();
    let deleted = match call.acts_as_operator() {
        true => keys.delete(&key.id).await,
        false => keys.delete_for(&key.user, &key.id).await,
    };
    Ok(call.iam.written(deleted)?)
}

/// Only the resolved principal has the suspension.
async fn is_suspended(call: &AdminCall<'_>, user: &Identity) -> AdminResult<bool> {
    let principal = call.iam.gateway.principal_uncached(&user.name).await?;
    Ok(principal.is_some_and(|principal| principal.identity.suspension.is_some()))
}

async fn check_not_suspended(call: &AdminCall<'_>, user: &Identity) -> AdminResult<()> {
    if is_suspended(call, user).await? {
        return Err(AdminError::invalid("an operator has suspended this user, or its account"));
    }
    Ok(())
}

fn check_enabled(key: &AccessKey) -> AdminResult<()> {
    if !key.enabled {
        let message =
            format!("the access key {0} is disabled: see `cairn key set {0} --enable`", key.id);
        return Err(AdminError::invalid(message));
    }
    Ok(())
}
