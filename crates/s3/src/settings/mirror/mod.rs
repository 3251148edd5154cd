//! Combines the settings of a replica with those of its source, so that the replica is never more open or less
//! encrypted. The replica of an account mirror gets all of them; any other only gains restrictions.

pub mod statements;
#[cfg(test)]
mod tests;

use super::{BucketSettings, EncryptionConfig, ObjectOwnership, PublicAccess, S3BucketConfig};
use crate::access::{Policy, acl};
use model::{
    Container, ContainerName, DocumentKind as Kind, Properties,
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

/// The statements that a replica named `bucket` gets.
fn incoming(
    source: &SourceSettings,
    settings: &BucketSettings,
    bucket: &ContainerName,
) -> Vec<Value> {
    let mut all = statements_of(settings);
    all.retain(|statement| source.container.is_some() || statements::is_deny(statement));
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
    let is_whole = source.container.is_some();
    source.documents.retain(|kind, _| is_whole || RESTRICTING.contains(kind));
    let local = load(stored).map_err(|why| format!("at the replica, {why}"))?;
    let mut theirs = load(&source.documents).map_err(|why| format!("of the source, {why}"))?;
    let previous = site.source.as_ref().and_then(|previous| load(&previous.documents).ok());
    let mut previous = previous.unwrap_or_default();
    let encode = |config: S3BucketConfig| {
        config.to_stored_form(&replica.account).map_err(|error| error.message.into_owned())
    };
    let mut warnings = Vec::new();
    if let Some(block) = block_of_own_grants(replica, &local, &source) {
        let block = union(block, theirs.public_access_block());
        theirs.public_access = Some(block);
        let bytes = encode(S3BucketConfig::PublicAccess(block))?;
        source.documents.extend(bytes.map(|bytes| (Kind::PublicAccess, bytes)));
        warnings.push("the replica has public grants of its own, which are blocked".to_owned());
    }
    let (policy, mut shared_denies) = merge_policy(&local, site, &source, &theirs, &replica.name)?;
    if is_whole {
        keep_own_switches(&local, &mut previous, &theirs, site, &mut shared_denies);
    }
    let encryption = merge_encryption(&local, &previous, &theirs, is_whole);
    if encryption.as_ref().is_some_and(|config| config.by_default) && !theirs.encrypts_by_default()
    {
        warnings.push(
            "only the replica has default encryption, so it stores unencrypted objects as they \
             are; set default encryption at the source"
                .to_owned(),
        );
    }
    let public_access = merge_public_access(&local, &previous, &theirs, is_whole);
    let is_own_rule = !is_whole || (!local.uses_acls() && previous.uses_acls());
    let ownership = match (theirs.uses_acls(), is_own_rule) {
        (false, _) => Some(ObjectOwnership::BucketOwnerEnforced),
        (true, true) => local.ownership,
        (true, false) => theirs.ownership,
    };
    let restrictions = [
        policy.map(S3BucketConfig::Policy),
        public_access.map(S3BucketConfig::PublicAccess),
        ownership.map(S3BucketConfig::Ownership),
        encryption.map(S3BucketConfig::Encryption),
    ];
    let mut documents = if is_whole { source.documents.clone() } else { stored.clone() };
    documents.retain(|kind, _| !RESTRICTING.contains(kind));
    for config in restrictions.into_iter().flatten() {
        let kind = config.kind();
        documents.extend(encode(config)?.map(|bytes| (kind, bytes)));
    }
    source.documents.retain(|kind, _| RESTRICTING.contains(kind));
    Ok(MergedSettings { documents, source, shared_denies, warnings })
}

/// A flag of the public access block, or the disabling of ACLs, stays the replica's own while the source has it too. Each
/// such switch gets an id in `ids`, and is taken out of the `previous` settings of the source.
fn keep_own_switches(
    local: &BucketSettings,
    previous: &mut BucketSettings,
    theirs: &BucketSettings,
    site: &BucketSite,
    ids: &mut BTreeSet<StatementId>,
) {
    let switches = |settings: &BucketSettings| {
        let [a, b, c, d] = flags(settings.public_access_block());
        [a, b, c, d, !settings.uses_acls()]
    };
    let mut inherited = switches(previous);
    for (index, is_inherited) in inherited.iter_mut().enumerate() {
        let id = statements::id(&Value::from(index));
        *is_inherited &= !site.shared_denies.contains(&id);
        if switches(local)[index] && switches(theirs)[index] && !*is_inherited {
            ids.insert(id);
        }
    }
    let [block_acls, ignore_acls, block_policy, restrict_buckets, disables_acls] = inherited;
    previous.public_access =
        Some(PublicAccess { block_acls, ignore_acls, block_policy, restrict_buckets });
    if !disables_acls {
        previous.ownership = Some(ObjectOwnership::ObjectWriter);
    }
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
    let keeps_own_grants = source.container.is_none();
    (keeps_own_grants && !source.is_public && block != PublicAccess::default()).then_some(block)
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
    if source.container.is_some() {
        own.retain(statements::is_deny);
        if own.is_empty() {
            return Ok((theirs.policy.clone(), deny_ids(theirs)));
        }
    }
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

fn combine(a: PublicAccess, b: PublicAccess, rule: fn(bool, bool) -> bool) -> PublicAccess {
    let [block_acls, ignore_acls, block_policy, restrict_buckets] =
        std::array::from_fn(|index| rule(flags(a)[index], flags(b)[index]));
    PublicAccess { block_acls, ignore_acls, block_policy, restrict_buckets }
}

fn union(a: PublicAccess, b: PublicAccess) -> PublicAccess {
    combine(a, b, |a, b| a || b)
}

fn merge_public_access(
    local: &BucketSettings,
    previous: &BucketSettings,
    theirs: &BucketSettings,
    is_whole: bool,
) -> Option<PublicAccess> {
    let mut own = local.public_access_block();
    if is_whole {
        own = combine(own, previous.public_access_block(), |now, inherited| now && !inherited);
    }
    let block = union(own, theirs.public_access_block());
    if block != PublicAccess::default() {
        return Some(block);
    }
    if is_whole { theirs.public_access } else { local.public_access }
}

fn merge_encryption(
    local: &BucketSettings,
    previous: &BucketSettings,
    theirs: &BucketSettings,
    is_whole: bool,
) -> Option<EncryptionConfig> {
    let is_inherited = local.encryption == previous.encryption;
    if is_inherited && is_whole {
        return theirs.encryption.clone();
    }
    let (Some(own), Some(source)) = (&local.encryption, &theirs.encryption) else {
        return local.encryption.clone().or_else(|| theirs.encryption.clone());
    };
    let strength = |config: &EncryptionConfig| (config.by_default, config.kms_key().is_some());
    let prefers_source = is_whole || is_inherited;
    let takes_source =
        strength(source) > strength(own) || (prefers_source && strength(source) == strength(own));
    let mut merged = if takes_source { source.clone() } else { own.clone() };
    if local.blocks_customer_keys() || theirs.blocks_customer_keys() {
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
    let is_whole = source.container.is_some();
    let publishes = new.is_public() && !source.is_public;
    match kind {
        Kind::Policy => {
            let incoming = incoming(source, &theirs, bucket);
            let all = statements_of(&new);
            let adds_only_denies =
                all.iter().all(|it| statements::is_deny(it) || incoming.contains(it));
            let keeps_incoming = incoming.iter().all(|statement| all.contains(statement));
            keeps_incoming && if is_whole { adds_only_denies } else { !publishes }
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
        _ => !is_whole && !publishes,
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
