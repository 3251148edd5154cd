//! Holds back the settings that open a replica, while it may have objects that its source has since closed or deleted.

use crate::replica::grants::swift_grants;
use client::{Container, Properties, types::DocumentKind};
use model::sites::{BucketSite, SourceSettings};
use s3::{
    access::Policy,
    settings::{
        BucketSettings, ObjectOwnership, S3BucketConfig,
        mirror::{self, StoredConfigs, statements},
    },
};
use serde_json::{Value, json};

/// The `source`'s settings, with every restriction that the replica has from it, and no grant that the replica lacks.
pub fn without_openings(
    replica: &Container,
    stored: &StoredConfigs,
    site: &BucketSite,
    source: &SourceSettings,
) -> Result<SourceSettings, String> {
    let local = mirror::load(stored)?;
    let theirs = mirror::load(&source.documents)?;
    let previous = site.source.as_ref().map(|previous| mirror::load(&previous.documents));
    let previous = previous.transpose()?;
    let mut held = source.clone();
    let mut configs = Vec::new();
    let mut keeps_default_block = theirs.has_default_block;
    // A former source of an account has no earlier settings of its source but those that it stores.
    if let Some(previous) = previous.as_ref().or(source.container.is_some().then_some(&local)) {
        keeps_default_block |= previous.has_default_block && !theirs.s3_block().ignore_acls;
        let block = mirror::union(previous.public_access_block(), theirs.public_access_block());
        if block != theirs.public_access_block() {
            configs.push(S3BucketConfig::PublicAccess(block));
        }
        if theirs.uses_acls() && !previous.uses_acls() {
            configs.push(S3BucketConfig::Ownership(ObjectOwnership::BucketOwnerEnforced));
        }
    }
    // A former source, or a replica after a drill, has no earlier settings of its source but those that it stores.
    let mut before = statements_of(previous.as_ref().unwrap_or(&local));
    if previous.is_none() {
        let is_shared = |it: &Value| site.shared_denies.contains(&statements::id(it));
        before.retain(|it| !statements::is_deny(it) || is_shared(it));
    }
    if let Some(kept) = held_statements(source, before, statements_of(&theirs)) {
        held.documents.remove(&DocumentKind::Policy);
        configs.extend(policy_of(source, &kept)?.map(S3BucketConfig::Policy));
    }
    for config in configs {
        let bytes = config.to_stored_form(&replica.account);
        let bytes = bytes.map_err(|error| error.message.into_owned())?;
        held.documents.extend(bytes.map(|bytes| (config.kind(), bytes)));
    }
    if keeps_default_block {
        mirror::keep_default_block(&replica.account, &mut held.documents)?;
    }
    if held.documents.get(&DocumentKind::Acl) != stored.get(&DocumentKind::Acl) {
        held.documents.remove(&DocumentKind::Acl);
    }
    if let Some(settings) = &mut held.container {
        for key in swift_grants() {
            if settings.properties.get(key) != replica.properties.get(key) {
                settings.properties.remove(key);
            }
        }
    }
    Ok(held)
}

/// The replica's own properties, without the grants of Swift that its source lacks.
pub fn revoked(replica: &Container, source: &Properties) -> Properties {
    let mut properties = replica.properties.clone();
    for key in swift_grants().filter(|key| !source.contains_key(*key)) {
        properties.remove(key);
    }
    properties
}

fn statements_of(settings: &BucketSettings) -> Vec<Value> {
    statements::parse(settings.policy.as_ref().map(Policy::text))
}

/// The Denies of either policy, and the Allows of both. `None` if that is the `new` policy.
fn held_statements(
    source: &SourceSettings,
    mut before: Vec<Value>,
    new: Vec<Value>,
) -> Option<Vec<Value>> {
    // Only an account mirror carries Allows, so those of any other need not wait.
    if source.container.is_none() {
        before.extend(new.iter().filter(|it| !statements::is_deny(it)).cloned());
    }
    let kept = statements::narrower(&new, before);
    (kept != new).then_some(kept)
}

/// The Denies of two policies may be too large for one. Then the policy denies everything.
fn policy_of(source: &SourceSettings, kept: &[Value]) -> Result<Option<Policy>, String> {
    let parse = |all: &[Value]| {
        statements::join(all).map(|text| Policy::parse_for_bucket(&text)).transpose()
    };
    let bucket = format!("arn:aws:s3:::{}", source.bucket);
    let objects = format!("{bucket}/*");
    let deny_all = json!({
        "Effect": "Deny", "Principal": "*", "Action": "s3:*", "Resource": [bucket, objects],
    });
    parse(kept).or_else(|_| parse(&[deny_all])).map_err(|error| error.message.into_owned())
}
