//! The grants that a site has revoked while it was the source, and has not sent. They stay revoked at that site.
//!
//! A site records an id for each grant that it sends or receives. A grant whose id is recorded, and that the site no longer
//! has, is *withheld* from the settings of its new source. Its id stays recorded for as long as that source has the grant.

use super::{StoredConfigs, load, statements, statements_of};
use crate::{
    access::Policy,
    settings::{BucketSettings, S3BucketConfig},
};
use model::{
    AccountName, Container, DocumentKind as Kind, Grant, Grantee, Properties, TEMP_URL_KEYS,
    sites::{SourceSettings, StatementId},
};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The ids of grants.
pub type GrantIds = BTreeSet<StatementId>;

const CONTAINER_ACLS: [&str; 2] = ["swift:x-container-read", "swift:x-container-write"];
const ACCOUNT_ACL: &str = "swift:x-account-access-control";
const CDN: &str = "swift:cdn-enabled";

/// Begins an entry of a container's ACL that excludes a referrer.
const EXCLUSION: &str = ".r:-";

/// An account's ACL: the groups of each access level.
type Levels = BTreeMap<String, Vec<String>>;

/// Marks a set of ids in which some are of withheld grants.
pub fn withheld_id() -> StatementId {
    statements::id(&json!(["withheld"]))
}

/// The ids of the grants in a bucket's configurations and properties.
pub fn of_bucket(documents: &StoredConfigs, properties: &Properties) -> Result<GrantIds, String> {
    let settings = load(documents)?;
    let mut ids = of_properties(properties);
    ids.extend(statements::grants(&statements_of(&settings)).iter().map(allow_id));
    ids.extend(settings.acl.iter().flatten().map(acl_id));
    ids.extend((!settings.has_default_block).then(lifted_block_id));
    Ok(ids)
}

/// The ids of Swift's grants in the properties of a container or an account.
pub fn of_properties(properties: &Properties) -> GrantIds {
    let mut ids = GrantIds::new();
    for (key, value) in properties {
        ids.extend(entries(key, value).iter().map(|entry| entry_id(key, value, entry)));
    }
    ids
}

/// Takes from a `source`'s settings the `shared` grants that the `replica` lacks. Returns the ids that must stay recorded.
pub fn withhold(
    replica: &Container,
    stored: &StoredConfigs,
    shared: &GrantIds,
    source: &mut SourceSettings,
) -> Result<GrantIds, String> {
    let Some(record) = &source.container else { return Ok(GrantIds::new()) };
    let mut revoked = &of_bucket(&source.documents, &record.properties)? & shared;
    revoked = &revoked - &of_bucket(stored, &replica.properties)?;
    if revoked.is_empty() {
        return Ok(revoked);
    }
    let before = source.clone();
    if let Some(record) = &mut source.container {
        withhold_properties(&mut record.properties, &replica.properties, &revoked);
    }
    withhold_configs(&mut source.documents, &load(stored)?, &revoked, &replica.account)?;
    // A grant that this site has only widened is not withheld.
    if *source == before {
        return Ok(GrantIds::new());
    }
    revoked.insert(withheld_id());
    Ok(revoked)
}

fn withhold_configs(
    documents: &mut StoredConfigs,
    local: &BucketSettings,
    revoked: &GrantIds,
    owner: &AccountName,
) -> Result<(), String> {
    let theirs = load(documents)?;
    let mut configs = Vec::new();
    let all = statements_of(&theirs);
    let is_revoked = |grant: &Value| revoked.contains(&allow_id(grant));
    let mut kept = statements::without_revoked(&all, &statements_of(local), is_revoked);
    if kept != all {
        documents.remove(&Kind::Policy);
        let parse = |all: &[Value]| {
            statements::join(all).map(|it| Policy::parse_for_bucket(&it)).transpose()
        };
        if parse(&kept).is_err() {
            // The parts of the Allows are too large for a policy.
            kept.retain(|statement| all.contains(statement));
        }
        let policy = parse(&kept).map_err(|error| error.message.into_owned())?;
        configs.extend(policy.map(S3BucketConfig::Policy));
    }
    let (lost, mut grants): (Vec<Grant>, Vec<Grant>) =
        theirs.acl.iter().flatten().cloned().partition(|grant| {
            revoked.contains(&acl_id(grant)) && grant.grantee != Grantee::Account(owner.clone())
        });
    let left = Grant::common(&lost, local.acl.as_deref().unwrap_or_default());
    if left != lost {
        documents.remove(&Kind::Acl);
        grants.extend(left);
        configs.push(S3BucketConfig::Acl(grants));
    }
    for config in configs {
        let bytes = config.to_stored_form(owner).map_err(|error| error.message.into_owned())?;
        documents.extend(bytes.map(|bytes| (config.kind(), bytes)));
    }
    if revoked.contains(&lifted_block_id()) {
        super::keep_default_block(owner, documents)?;
    }
    Ok(())
}

/// Takes the `revoked` grants from a source's properties. A temp URL key is replaced by the `local` one, like a password.
pub fn withhold_properties(theirs: &mut Properties, local: &Properties, revoked: &GrantIds) {
    for (key, value) in theirs.clone() {
        let is_revoked = |entry: &String| revoked.contains(&entry_id(&key, &value, entry));
        if !entries(&key, &value).iter().any(is_revoked) {
            continue;
        }
        let own = local.get(&key).map_or("", String::as_str);
        let own_entries = entries(&key, own);
        let is_kept = |entry: &String| own_entries.contains(entry) || !is_revoked(entry);
        let kept = if CONTAINER_ACLS.contains(&key.as_str()) {
            let mut list = Vec::from_iter(value.split(',').filter(|it| is_kept(&(*it).to_owned())));
            // Of the entries that match a referrer, the last one counts.
            list.retain(|entry| !exclusions(own).contains(entry));
            list.extend(exclusions(own));
            list.join(",")
        } else if key == ACCOUNT_ACL {
            let mut levels: Levels = serde_json::from_str(&value).unwrap_or_default();
            for (level, groups) in &mut levels {
                groups.retain(|group| is_kept(&format!("{level} {group}")));
            }
            levels.retain(|_, groups| !groups.is_empty());
            if levels.is_empty() { String::new() } else { json!(levels).to_string() }
        } else {
            own.to_owned()
        };
        if kept.is_empty() {
            theirs.remove(&key);
        } else {
            theirs.insert(key, kept);
        }
    }
}

/// The single grants in a property.
fn entries(key: &str, value: &str) -> Vec<String> {
    if CONTAINER_ACLS.contains(&key) {
        let grants = value.split(',').filter(|it| !it.is_empty() && !it.starts_with(EXCLUSION));
        return grants.map(str::to_owned).collect();
    }
    let mut grants = Vec::new();
    if key == ACCOUNT_ACL {
        for (level, groups) in serde_json::from_str::<Levels>(value).unwrap_or_default() {
            grants.extend(groups.iter().map(|group| format!("{level} {group}")));
        }
    } else if TEMP_URL_KEYS.contains(&key) || (key == CDN && !value.eq_ignore_ascii_case("false")) {
        grants.push(value.to_owned());
    }
    grants
}

fn exclusions(acl: &str) -> Vec<&str> {
    acl.split(',').filter(|entry| entry.starts_with(EXCLUSION)).collect()
}

/// A further exclusion narrows the grants to referrers, and so gives them other ids.
fn entry_id(key: &str, value: &str, entry: &str) -> StatementId {
    let excluded = if entry.starts_with(".r:") { exclusions(value) } else { Vec::new() };
    statements::id(&json!(["property", key, entry, excluded]))
}

/// A bucket without the default block lets ACLs publish, which counts as a grant.
fn lifted_block_id() -> StatementId {
    statements::id(&json!(["no default block"]))
}

fn allow_id(grant: &Value) -> StatementId {
    statements::id(&json!(["allow", grant]))
}

fn acl_id(grant: &Grant) -> StatementId {
    statements::id(&json!(["ACL", grant]))
}
