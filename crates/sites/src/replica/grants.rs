//! Takes the grants of its source from a replica: all of them once the source is deleted, and those that would reach a
//! user or IAM role which the source has never meant.

use client::{AccountName, Client, Container, Error, admin::Peer, types::DocumentKind};
use gateway::objects::cluster_access::ClusterAccess;
use model::{
    AccountNumber, IdentityKind, TEMP_URL_KEYS,
    sites::{BucketChange, Configuration, SharedName, SourceSettings},
};
use operator::ClientExt;
use s3::{
    access::Policy,
    settings::{
        ObjectOwnership, S3BucketConfig,
        mirror::{self, StoredConfigs, account::Restriction, revoked, statements},
    },
};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// The properties through which Swift grants access. Each grants nothing while it is absent.
pub fn swift_grants() -> impl Iterator<Item = &'static str> {
    ["swift:x-container-read", "swift:x-container-write", "swift:cdn-enabled"]
        .into_iter()
        .chain(TEMP_URL_KEYS)
}

fn invalid(message: impl Into<String>) -> Error {
    model::Error::invalid(message.into()).into()
}

fn encode(config: &S3BucketConfig, account: &AccountName) -> Result<Option<Vec<u8>>, Error> {
    config.to_stored_form(account).map_err(|error| invalid(error.message))
}

fn policy_statements(documents: &StoredConfigs) -> Result<Vec<Value>, Error> {
    let settings = mirror::load(documents).map_err(invalid)?;
    Ok(statements::parse(settings.policy.as_ref().map(Policy::text)))
}

fn encode_policy(all: &[Value], account: &AccountName) -> Result<Option<Vec<u8>>, Error> {
    let Some(text) = statements::join(all) else { return Ok(None) };
    let policy = Policy::parse_for_bucket(&text).map_err(|error| invalid(error.message))?;
    encode(&S3BucketConfig::Policy(policy), account)
}

/// Leaves a replica only to the account's admins. It opens a session as the replica's `source`, which ends all others.
pub async fn close(access: &ClusterAccess, replica: &Container, source: Peer) -> Result<(), Error> {
    let account = &replica.account;
    let replication = access.client().replication(account, &replica.name);
    let (session, _) = replication.open(source, false, replica.versioning, replica.lock).await?;
    let replica = access.client().show_container(account, &replica.name).await?;
    let stored = access.stored_configs(&replica, |_| true).await?;
    let mut denies = policy_statements(&stored)?;
    let closing = deny_all_but_admins();
    denies.retain(|statement| statements::is_deny(statement) && *statement != closing);
    denies.push(closing.clone());
    if encode_policy(&denies, account).is_err() {
        // The policy has no room for another statement. This Deny includes all others, and stays as the replica's own.
        denies = vec![deny_all()];
    }
    let ownership = S3BucketConfig::Ownership(ObjectOwnership::BucketOwnerEnforced);
    let ownership = encode(&ownership, account)?;
    // The restrictions are recorded as the source's, so that a new source of that name lifts them once it has caught up.
    let mut site = replication.site().await?;
    let grants = revoked::of_bucket(&stored, &replica.properties).map_err(invalid)?;
    site.shared_denies.retain(|id| !grants.contains(id));
    site.shared_denies.insert(statements::id(&closing));
    let uses_acls = mirror::load(&stored).map_err(invalid)?.uses_acls();
    site.shared_denies.extend(uses_acls.then(|| Restriction::NoAcls.id()));
    if let Some(settings) = &mut site.source {
        let mut shared = denies.clone();
        shared.retain(|statement| site.shared_denies.contains(&statements::id(statement)));
        settings.documents.remove(&DocumentKind::Policy);
        let policy = encode_policy(&shared, account)?;
        settings.documents.extend(policy.map(|bytes| (DocumentKind::Policy, bytes)));
        if uses_acls {
            let ownership = ownership.clone().map(|bytes| (DocumentKind::Ownership, bytes));
            settings.documents.extend(ownership);
        }
    } else {
        let shared_denies = Some(site.shared_denies.clone());
        let report = BucketChange::Report { warnings: site.warnings.clone(), shared_denies };
        replication.change_site(None, &report).await?;
    }
    let mut properties = replica.properties.clone();
    for key in swift_grants() {
        properties.remove(key);
    }
    let change = Configuration {
        expected: Some(replica.documents.clone()),
        documents: vec![
            (DocumentKind::Policy, encode_policy(&denies, account)?),
            (DocumentKind::Ownership, ownership),
            (DocumentKind::Acl, None),
        ],
        source: site.source.map(|settings| (settings, site.shared_denies)),
        properties: Some(properties),
        ..Configuration::new(session)
    };
    replication.change_site(None, &BucketChange::Configure(Box::new(change))).await
}

fn deny_all() -> Value {
    json!({ "Effect": "Deny", "Principal": "*", "Action": "s3:*", "Resource": "arn:aws:s3:::*" })
}

/// Users who get rights later must not read the objects that the source has deleted.
fn deny_all_but_admins() -> Value {
    let mut deny = deny_all();
    let admins = ["admin", "reseller", "operator"];
    deny["Condition"] = json!({ "StringNotEquals": { "cairn:BaseRole": admins } });
    deny
}

/// Removes this site's own users and IAM roles from the Allows of a source's policy. Returns a warning for each.
pub async fn spare_own_identities(
    client: &Client,
    account: &AccountName,
    source: &mut SourceSettings,
) -> Result<Vec<String>, Error> {
    let mut all = policy_statements(&source.documents)?;
    let names_identity = |statement: &Value| {
        let mut principals = principals(statement).into_iter();
        !statements::is_deny(statement) && principals.any(|it| identity_of(&it, account).is_some())
    };
    if !all.iter().any(names_identity) {
        return Ok(Vec::new());
    }
    let states = client.sites().shared(account).await?.into_iter();
    let own = BTreeSet::from_iter(states.filter(|it| it.mark.is_none()).map(|it| it.name));
    let mut spared = BTreeSet::new();
    all.retain_mut(|statement| {
        if statements::is_deny(statement) {
            return true;
        }
        let mut kept = principals(statement);
        let count = kept.len();
        kept.retain(|principal| {
            let name = identity_of(principal, account).filter(|name| own.contains(name));
            spared.extend(name.clone());
            name.is_none()
        });
        if kept.len() == count {
            return true;
        }
        let has_others = !kept.is_empty();
        statement["Principal"] = json!({ "AWS": kept });
        has_others
    });
    if !spared.is_empty() {
        source.documents.remove(&DocumentKind::Policy);
        let policy = encode_policy(&all, account)?;
        source.documents.extend(policy.map(|bytes| (DocumentKind::Policy, bytes)));
    }
    let warn = |name| format!("the replica's site has its own {name}, which gets no grant there");
    Ok(spared.into_iter().map(warn).collect())
}

fn principals(statement: &Value) -> Vec<Value> {
    let mut all = Vec::new();
    for value in statement["Principal"].as_object().into_iter().flat_map(|kinds| kinds.values()) {
        match value {
            Value::Array(several) => all.extend_from_slice(several),
            one => all.push(one.clone()),
        }
    }
    all
}

/// The user or IAM role of the account that a principal names.
fn identity_of(principal: &Value, account: &AccountName) -> Option<SharedName> {
    let (_, rest) = principal.as_str()?.split_once("::")?;
    let (owner, resource) = rest.split_once(':')?;
    if owner != account.as_str() && owner != AccountNumber::of(account).to_string() {
        return None;
    }
    let (kind, name) = match resource.split_once('/')? {
        ("user", path) => (IdentityKind::User, path.rsplit('/').next()?),
        ("role", path) => (IdentityKind::Role, path.rsplit('/').next()?),
        ("assumed-role", names) => (IdentityKind::Role, names.split('/').next()?),
        _ => return None,
    };
    Some(SharedName::Identity(kind, name.to_owned()))
}
