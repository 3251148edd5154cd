//! The settings of a replica, which is never more open or less encrypted than its source. The replica of a single bucket
//! keeps its own settings, and gains the source's restrictions. `account` has the rule for an account mirror.

pub mod account;
pub mod revoked;
pub mod statements;
#[cfg(test)]
mod tests;

use super::{BucketSettings, EncryptionConfig, ObjectOwnership, PublicAccess, S3BucketConfig};
use crate::access::{Policy, acl};
use model::{
    AccountName, Container, ContainerName, DocumentKind as Kind, Properties,
    sites::{BucketSite, SourceSettings, StatementId},
};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The configurations that can restrict.
pub const RESTRICTING: [Kind; 4] =
    [Kind::Policy, Kind::PublicAccess, Kind::Ownership, Kind::Encryption];

/// The property with which an account mirror creates a bucket at the replica's site. It is not stored. It guards against
/// mistakes, and is no right: a client that sets it only gets a bucket that is not mirrored.
pub const NEW_REPLICA: &str = "cairn-new-replica";

/// A bucket's configurations in their stored form.
pub type StoredConfigs = BTreeMap<Kind, Vec<u8>>;

/// What a replica is to store.
#[derive(Debug)]
pub struct MergedSettings {
    /// All its configurations.
    pub documents: StoredConfigs,
    /// As [`BucketSite::source`].
    pub source: SourceSettings,
    /// As [`BucketSite::shared_denies`].
    pub shared_denies: BTreeSet<StatementId>,
    /// What the source's operator should know.
    pub warnings: Vec<String>,
}

/// Parses configurations. Fails for one that cannot be decoded.
pub fn load(documents: &StoredConfigs) -> Result<BucketSettings, String> {
    let mut settings = BucketSettings::default();
    for (kind, bytes) in documents {
        if !settings.load(*kind, Some(bytes.as_slice())) {
            return Err(format!("the {kind} configuration cannot be read: set it again"));
        }
    }
    Ok(settings)
}

/// Whether Swift's ACLs or its CDN open a container to everybody.
pub fn is_public_in_swift(properties: &Properties) -> bool {
    let admits_all = |key| {
        let acl = properties.get(key).map_or("", String::as_str).to_ascii_uppercase();
        acl.contains(".R:") || acl.replace("%2A", "*").replace("%3A", ":").contains("*:*")
    };
    let cdn = properties.get("swift:cdn-enabled");
    admits_all("swift:x-container-read")
        || admits_all("swift:x-container-write")
        || cdn.is_some_and(|enabled| !enabled.eq_ignore_ascii_case("false"))
}

/// The ids of the Denies in a bucket's policy.
pub fn deny_ids(settings: &BucketSettings) -> BTreeSet<StatementId> {
    statements_of(settings)
        .iter()
        .filter(|it| statements::is_deny(it))
        .map(statements::id)
        .collect()
}

fn statements_of(settings: &BucketSettings) -> Vec<Value> {
    statements::parse(settings.policy.as_ref().map(Policy::text))
}

/// The Denies that a replica named `bucket` gets.
fn incoming(
    source: &SourceSettings,
    settings: &BucketSettings,
    bucket: &ContainerName,
) -> Vec<Value> {
    let mut all = statements_of(settings);
    all.retain(statements::is_deny);
    if source.bucket != *bucket {
        all.iter_mut().for_each(|statement| statements::rename(statement, bucket.as_str()));
    }
    all
}

/// Combines the configurations `stored` at a replica with those of its source.
pub fn merge(
    replica: &Container,
    stored: &StoredConfigs,
    site: &BucketSite,
    mut source: SourceSettings,
) -> Result<MergedSettings, String> {
    if source.container.is_some() {
        return account::copy(replica, stored, site, source);
    }
    source.documents.retain(|kind, _| RESTRICTING.contains(kind));
    let local = load(stored).map_err(|why| format!("at the replica, {why}"))?;
    let mut theirs = load(&source.documents).map_err(|why| format!("of the source, {why}"))?;
    let previous = site.source.as_ref().and_then(|previous| load(&previous.documents).ok());
    let previous = previous.unwrap_or_default();
    let encode = |config: S3BucketConfig| {
        config.to_stored_form(&replica.account).map_err(|error| error.message.into_owned())
    };
    let mut warnings = Vec::new();
    if let Some(block) = block_of_own_grants(replica, &local, &source) {
        let block = union(block, theirs.s3_block());
        theirs.public_access = Some(block);
        let bytes = encode(S3BucketConfig::PublicAccess(block))?;
        source.documents.extend(bytes.map(|bytes| (Kind::PublicAccess, bytes)));
        warnings.push("the replica has public grants of its own, which are blocked".to_owned());
    }
    let (policy, shared_denies) = merge_policy(&local, site, &source, &theirs, &replica.name)?;
    let is_inherited = local.encryption == previous.encryption;
    let encryption = stronger(local.encryption.as_ref(), theirs.encryption.as_ref(), is_inherited);
    let block = union(local.public_access_block(), theirs.public_access_block());
    let public_access =
        if block == PublicAccess::default() { local.public_access } else { Some(block) };
    let ownership = if theirs.uses_acls() {
        local.ownership
    } else {
        Some(ObjectOwnership::BucketOwnerEnforced)
    };
    let restrictions = [
        policy.map(S3BucketConfig::Policy),
        public_access.map(S3BucketConfig::PublicAccess),
        ownership.map(S3BucketConfig::Ownership),
        encryption.map(S3BucketConfig::Encryption),
    ];
    let mut documents = stored.clone();
    documents.retain(|kind, _| !RESTRICTING.contains(kind));
    for config in restrictions.into_iter().flatten() {
        let kind = config.kind();
        documents.extend(encode(config)?.map(|bytes| (kind, bytes)));
    }
    if theirs.has_default_block {
        keep_default_block(&replica.account, &mut documents)?;
    }
    Ok(MergedSettings { documents, source, shared_denies, warnings })
}

/// Makes configurations block public ACLs, as those of a new bucket do. The default block is no restriction of a site:
/// a replica has it only while its source does. But a block that the replica has of its own gains the flags for ACLs.
pub fn keep_default_block(
    account: &AccountName,
    documents: &mut StoredConfigs,
) -> Result<(), String> {
    let mut settings = BucketSettings::default();
    settings.load(Kind::PublicAccess, documents.get(&Kind::PublicAccess).map(Vec::as_slice));
    let block = settings.public_access_block();
    let bytes = if block == PublicAccess::default() {
        Some(model::DEFAULT_BLOCK.to_vec())
    } else {
        let config = S3BucketConfig::PublicAccess(union(block, PublicAccess::ACLS_BLOCKED));
        config.to_stored_form(account).map_err(|error| error.message.into_owned())?
    };
    documents.extend(bytes.map(|bytes| (Kind::PublicAccess, bytes)));
    Ok(())
}

/// The block that takes the effect from a replica's own public grants, if its source is private.
fn block_of_own_grants(
    replica: &Container,
    local: &BucketSettings,
    source: &SourceSettings,
) -> Option<PublicAccess> {
    let block = PublicAccess {
        ignore_acls: local.acl.as_deref().is_some_and(acl::is_public),
        restrict_buckets: local.policy.as_ref().is_some_and(Policy::is_public)
            || is_public_in_swift(&replica.properties),
        ..PublicAccess::default()
    };
    (!source.is_public && block != PublicAccess::default()).then_some(block)
}

fn merge_policy(
    local: &BucketSettings,
    site: &BucketSite,
    source: &SourceSettings,
    theirs: &BucketSettings,
    bucket: &ContainerName,
) -> Result<(Option<Policy>, BTreeSet<StatementId>), String> {
    let incoming = incoming(source, theirs, bucket);
    let before = statements_of(local);
    let mut own = before.clone();
    own.retain(|statement| !site.shared_denies.contains(&statements::id(statement)));
    let added: Vec<_> = incoming.into_iter().filter(|it| !own.contains(it)).collect();
    let shared = added.iter().filter(|it| statements::is_deny(it)).map(statements::id).collect();
    let all = [own, added].concat();
    if all.iter().all(|it| before.contains(it)) && before.iter().all(|it| all.contains(it)) {
        return Ok((local.policy.clone(), shared));
    }
    let policy = statements::join(&all).map(|text| Policy::parse_for_bucket(&text)).transpose();
    let unusable = |error: crate::Error| {
        format!("the replica's policy cannot take the Denies of its source: {}", error.message)
    };
    Ok((policy.map_err(unusable)?, shared))
}

fn flags(block: PublicAccess) -> [bool; 4] {
    [block.block_acls, block.ignore_acls, block.block_policy, block.restrict_buckets]
}

fn block_of(flags: [bool; 4]) -> PublicAccess {
    let [block_acls, ignore_acls, block_policy, restrict_buckets] = flags;
    PublicAccess { block_acls, ignore_acls, block_policy, restrict_buckets }
}

/// The block with the flags of either.
pub fn union(a: PublicAccess, b: PublicAccess) -> PublicAccess {
    block_of(std::array::from_fn(|index| flags(a)[index] || flags(b)[index]))
}

/// The stronger of two encryptions. Of equally strong ones, the source's wins if `prefers_source`.
fn stronger(
    own: Option<&EncryptionConfig>,
    source: Option<&EncryptionConfig>,
    prefers_source: bool,
) -> Option<EncryptionConfig> {
    let (Some(own), Some(source)) = (own, source) else { return own.or(source).cloned() };
    let strength = |config: &EncryptionConfig| (config.by_default, config.kms_key().is_some());
    let takes_source =
        strength(source) > strength(own) || (prefers_source && strength(source) == strength(own));
    let mut merged = if takes_source { source.clone() } else { own.clone() };
    if [own, source].iter().any(|config| config.blocks_customer_keys == Some(true)) {
        merged.blocks_customer_keys = Some(true);
    }
    Some(merged)
}

/// Whether a replica's own admin may store a configuration. The replica must not become more open than its source, and
/// no setting may be accepted that an account mirror would undo.
pub fn permits(
    bucket: &ContainerName,
    source: &SourceSettings,
    kind: Kind,
    stored: Option<&[u8]>,
) -> bool {
    let mut new = BucketSettings::default();
    new.load(kind, stored);
    let Ok(theirs) = load(&source.documents) else { return false };
    let lets_uploads_publish = !new.s3_block().block_acls && !new.s3_block().ignore_acls;
    if kind == Kind::PublicAccess && theirs.has_default_block && lets_uploads_publish {
        return false;
    }
    if source.container.is_some() {
        return account::permits(&theirs, kind, &new);
    }
    let publishes = new.is_public() && !source.is_public;
    match kind {
        Kind::Policy => {
            let incoming = incoming(source, &theirs, bucket);
            let all = statements_of(&new);
            incoming.iter().all(|statement| all.contains(statement)) && !publishes
        }
        Kind::PublicAccess => {
            let block = new.public_access_block();
            union(block, theirs.public_access_block()) == block
        }
        Kind::Ownership => theirs.uses_acls() || !new.uses_acls(),
        Kind::Encryption => {
            let rules = |settings: &BucketSettings| {
                let has_kms_key = settings.default_kms_key().is_some();
                [settings.encrypts_by_default(), has_kms_key, settings.blocks_customer_keys()]
            };
            rules(&theirs).into_iter().zip(rules(&new)).all(|(needed, kept)| kept || !needed)
        }
        _ => !publishes,
    }
}

/// The part of a replica's policy that binds its source. The source's own Denies are meant for applications, and would
/// stop the mirror. An account mirror is no user, so only a Deny that names an action of replication binds it.
pub fn policy_for_source(policy: &Policy, site: &BucketSite, is_whole: bool) -> Option<Policy> {
    let mut own = statements::parse(Some(policy.text()));
    let count = own.len();
    own.retain(|statement| !site.shared_denies.contains(&statements::id(statement)));
    if is_whole {
        own.retain(|it| it["Action"].to_string().to_ascii_lowercase().contains("s3:replicate"));
    }
    if own.len() == count {
        return Some(policy.clone());
    }
    let text = statements::join(&own)?;
    Some(Policy::parse_for_bucket(&text).unwrap_or_else(|_| policy.clone()))
}
