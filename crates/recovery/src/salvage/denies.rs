//! Carries Denies over to the copies of `cairn recovery claim`. A Deny names the original bucket, so it would not match
//! them.

use client::{Client, Error};
use model::{
    AccountName, ContainerName, DocumentKind, EffectivePolicy, ErrorKind, IdentityKind, UserName,
};
use s3::{
    access::{Policy, arn},
    settings::BucketSettings,
};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

pub fn denies_reads(text: &str) -> bool {
    Policy::parse_stored(text).0.denies_reads()
}

/// Whether the bucket's policy denies anybody a read.
pub async fn bucket_denies_reads(
    client: &Client,
    owner: &AccountName,
    bucket: &ContainerName,
) -> Result<bool, Error> {
    let stored = match client.document(owner, bucket, DocumentKind::Policy).await {
        Err(error) if error.kind() == ErrorKind::NotFound => None,
        stored => stored?,
    };
    let mut settings = BucketSettings::default();
    settings.load(DocumentKind::Policy, stored.as_ref().map(|(_, bytes)| &bytes[..]));
    Ok(settings.policy.is_some_and(|policy| policy.denies_reads()))
}

/// The users who have an access key whose policy matches.
pub async fn users_with_keys(
    client: &Client,
    matches: fn(&str) -> bool,
) -> Result<BTreeSet<UserName>, Error> {
    let keys = client.access_keys().list(None).await?.into_iter();
    let matching = keys.filter(|key| key.policy.as_deref().is_some_and(matches));
    Ok(matching.map(|key| key.user).collect())
}

/// The ARNs of the account's users and IAM roles who hold a matching policy, or are among `with_keys`.
pub async fn holders(
    client: &Client,
    account: &AccountName,
    with_keys: &BTreeSet<UserName>,
    matches: fn(&str) -> bool,
) -> Result<Vec<String>, Error> {
    let iam = client.iam();
    let mut arns = Vec::new();
    for kind in [IdentityKind::User, IdentityKind::Role] {
        for identity in iam.list(Some(account), kind).await? {
            let Some(principal) = iam.resolve(&identity.name).await? else { continue };
            let has_key = identity.name.user_name().is_some_and(|user| with_keys.contains(&user));
            // The policy for the name of a deleted account is held by nobody, and spares the account's own buckets.
            let is_held = |policy: &&EffectivePolicy| {
                policy.group.is_some()
                    || principal.identity.policies.contains(&policy.name)
                    || principal.identity.inline_policies.contains_key(&policy.name)
            };
            let mut held = principal.policies.iter().filter(is_held);
            let has_policy = held.any(|policy| matches(&policy.document));
            if has_policy || has_key {
                arns.push(arn::of(&identity));
            }
        }
    }
    Ok(arns)
}

/// A bucket policy that denies reads to these users and roles, or else to all but operators and resellers.
pub fn policy_against(readers: Option<&[String]>) -> s3::Result<Policy> {
    let mut statement = json!({
        "Effect": "Deny",
        "Action": ["s3:GetObject*", "s3:ListBucket*"],
        "Resource": "arn:aws:s3:::*",
    });
    match readers {
        Some(arns) => statement["Principal"] = json!({"AWS": arns}),
        None => {
            statement["Principal"] = Value::from("*");
            statement["Condition"] = json!({"ArnNotLike": {"aws:PrincipalArn": "arn:aws:iam:::*"}});
        }
    }
    Policy::parse_for_bucket(
        &json!({"Version": "2012-10-17", "Statement": [statement]}).to_string(),
    )
}

/// Whether the account's Swift ACL names anybody outside the account. It applies to every bucket, also to a new one.
pub async fn is_account_shared(client: &Client, account: &AccountName) -> Result<bool, Error> {
    let properties = match client.show_account(account).await {
        Ok(record) => record.properties,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(false),
        Err(error) => return Err(error),
    };
    let acl = properties.get(&format!("swift:{}", s3::access::swift::ACCOUNT_ACL));
    let Some(acl) = acl.filter(|acl| !acl.is_empty()) else { return Ok(false) };
    let Ok(levels) = serde_json::from_str::<BTreeMap<String, Vec<String>>>(acl) else {
        return Ok(true);
    };
    let own_users = format!("{account}:");
    Ok(levels.values().flatten().any(|name| !name.starts_with(&own_users)))
}
