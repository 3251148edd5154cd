//! In an account mirror, a replica has a copy of all its source's settings, and the restrictions of its own site.
//!
//! [`BucketSite::shared_denies`] has an id for each restriction that the sites share. A source records them as it sends
//! them, so after it has become the replica, nothing that it had sent counts as its own.

use super::{
    MergedSettings, RESTRICTING, StoredConfigs, block_of, flags, load, revoked, statements,
    statements_of, stronger,
};
use crate::{
    access::Policy,
    settings::{BucketSettings, EncryptionConfig, ObjectOwnership, S3BucketConfig},
};
use model::{
    Container, DocumentKind as Kind, PolicyName,
    sites::{BucketSite, SourceSettings, StatementId},
};
use serde_json::{Value, json};
use std::{collections::BTreeSet, fmt};

/// A setting of a bucket that a site may add to its copy.
#[derive(Debug, Clone, PartialEq)]
pub enum Restriction {
    /// A statement of the policy.
    Deny(Value),
    /// A flag of the public access block, by its position.
    Block(usize),
    /// ACLs are disabled.
    NoAcls,
    /// The default encryption.
    Encryption(EncryptionConfig),
    /// The storage policy, which suits the site's disks.
    StoragePolicy(PolicyName),
    /// The quota in bytes.
    Quota(u64),
    /// Grants of the source are [withheld](revoked).
    Revoked,
}

impl Restriction {
    /// Its id in [`BucketSite::shared_denies`].
    pub fn id(&self) -> StatementId {
        statements::id(&match self {
            Self::Deny(statement) => statement.clone(),
            Self::Block(flag) => json!(["block", flag]),
            Self::NoAcls => json!(["no ACLs"]),
            Self::Encryption(config) => json!(["encryption", config]),
            Self::StoragePolicy(name) => json!(["storage policy", name.as_str()]),
            Self::Quota(bytes) => json!(["quota", bytes]),
            Self::Revoked => return revoked::withheld_id(),
        })
    }

    fn is_in_record(&self) -> bool {
        matches!(self, Self::StoragePolicy(_) | Self::Quota(_))
    }
}

impl fmt::Display for Restriction {
    /// Continues a sentence that begins with the bucket's name.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Deny(_) => write!(f, "has a further Deny in its policy"),
            Self::Block(_) => write!(f, "has a stricter public access block"),
            Self::NoAcls => write!(f, "has ACLs disabled"),
            Self::Encryption(_) => write!(f, "has another default encryption"),
            Self::StoragePolicy(name) => write!(f, "has the storage policy {name}"),
            Self::Quota(bytes) => write!(f, "has a quota of {bytes} bytes"),
            Self::Revoked => write!(f, "lacks grants that this site has revoked"),
        }
    }
}

/// Marks a set that has the ids of all kinds of restrictions. Release 0.4 recorded only those of Denies.
fn all_kinds_id() -> StatementId {
    statements::id(&json!(["all kinds"]))
}

fn of_documents(settings: &BucketSettings) -> Vec<Restriction> {
    let denies = statements_of(settings).into_iter().filter(statements::is_deny);
    let mut all = Vec::from_iter(denies.map(Restriction::Deny));
    let flags = flags(settings.public_access_block());
    all.extend((0..flags.len()).filter(|flag| flags[*flag]).map(Restriction::Block));
    all.extend((!settings.uses_acls()).then_some(Restriction::NoAcls));
    all.extend(settings.encryption.clone().map(Restriction::Encryption));
    all
}

fn of_record(policy: Option<&PolicyName>, quota: Option<u64>) -> impl Iterator<Item = Restriction> {
    policy.cloned().map(Restriction::StoragePolicy).into_iter().chain(quota.map(Restriction::Quota))
}

fn of_source(source: &SourceSettings) -> Result<Vec<Restriction>, String> {
    let mut all = of_documents(&load(&source.documents)?);
    if let Some(record) = &source.container {
        all.extend(of_record(record.policy.as_ref(), record.quota));
    }
    Ok(all)
}

/// The ids that a source records once its replica has these settings.
pub fn sent_ids(source: &SourceSettings) -> Result<BTreeSet<StatementId>, String> {
    let mut ids = sent_grant_ids(source)?;
    ids.extend(of_source(source)?.iter().map(Restriction::id).chain([all_kinds_id()]));
    Ok(ids)
}

/// Those of them that are of grants.
pub fn sent_grant_ids(source: &SourceSettings) -> Result<BTreeSet<StatementId>, String> {
    let Some(record) = &source.container else { return Ok(BTreeSet::new()) };
    revoked::of_bucket(&source.documents, &record.properties)
}

/// The restrictions that a replica with the `local` settings does not have from its source.
pub fn own(replica: &Container, local: &BucketSettings, site: &BucketSite) -> Vec<Restriction> {
    let mut shared = site.shared_denies.clone();
    if !shared.contains(&all_kinds_id()) {
        shared.extend(shared_in_release_4(site));
    }
    let mut all = of_documents(local);
    all.extend(of_record(replica.policy.as_ref(), replica.quota));
    all.retain(|restriction| !shared.contains(&restriction.id()));
    all.extend(shared.contains(&revoked::withheld_id()).then_some(Restriction::Revoked));
    all
}

/// Release 0.4 took the other restrictions from the copy, and recorded the flags that the site had of its own too.
fn shared_in_release_4(site: &BucketSite) -> Vec<StatementId> {
    let is_own = |flag: usize| site.shared_denies.contains(&statements::id(&json!(flag)));
    let is_shared = |restriction: &&Restriction| match restriction {
        Restriction::Deny(_) => false,
        Restriction::Block(flag) => !is_own(*flag),
        Restriction::NoAcls => !is_own(4),
        _ => true,
    };
    let copy = site.source.as_ref().and_then(|source| of_source(source).ok()).unwrap_or_default();
    copy.iter().filter(is_shared).map(Restriction::id).collect()
}

/// What a replica is to store: the settings of its source, with its own restrictions.
pub(super) fn copy(
    replica: &Container,
    stored: &StoredConfigs,
    site: &BucketSite,
    mut source: SourceSettings,
) -> Result<MergedSettings, String> {
    let local = load(stored).map_err(|why| format!("at the replica, {why}"))?;
    let theirs = load(&source.documents).map_err(|why| format!("of the source, {why}"))?;
    let mut shared_denies = sent_ids(&source)?;
    let mut own = own(replica, &local, site);
    own.retain(|it| !it.is_in_record() || !shared_denies.contains(&it.id()));
    // The container's record changes only after these ids.
    shared_denies.extend(of_record(replica.policy.as_ref(), replica.quota).map(|it| it.id()));
    own.iter().for_each(|restriction| _ = shared_denies.remove(&restriction.id()));

    let mut documents = source.documents.clone();
    for config in restricted(&theirs, &own)? {
        let bytes =
            config.to_stored_form(&replica.account).map_err(|error| error.message.into_owned())?;
        documents.extend(bytes.map(|bytes| (config.kind(), bytes)));
    }
    if theirs.has_default_block {
        super::keep_default_block(&replica.account, &mut documents)?;
    }
    source.documents.retain(|kind, _| RESTRICTING.contains(kind));
    Ok(MergedSettings { documents, source, shared_denies, warnings: Vec::new() })
}

/// The configurations of the `copy` that restrictions change.
fn restricted(copy: &BucketSettings, own: &[Restriction]) -> Result<Vec<S3BucketConfig>, String> {
    let mut configs = Vec::new();
    let mut denies = Vec::new();
    let mut block = flags(copy.public_access_block());
    for restriction in own {
        match restriction {
            Restriction::Deny(statement) => denies.push(statement.clone()),
            Restriction::Block(flag) => block[*flag] = true,
            Restriction::NoAcls => {
                configs.push(S3BucketConfig::Ownership(ObjectOwnership::BucketOwnerEnforced));
            }
            Restriction::Encryption(config) => {
                let config = stronger(Some(config), copy.encryption.as_ref(), true);
                configs.extend(config.map(S3BucketConfig::Encryption));
            }
            Restriction::StoragePolicy(_) | Restriction::Quota(_) | Restriction::Revoked => {}
        }
    }
    if block_of(block) != copy.public_access_block() {
        configs.push(S3BucketConfig::PublicAccess(block_of(block)));
    }
    if !denies.is_empty() {
        let mut theirs = statements_of(copy);
        theirs.retain(|statement| !denies.contains(statement));
        let text = statements::join(&[denies, theirs].concat()).unwrap_or_default();
        let policy = Policy::parse_for_bucket(&text).map_err(|error| {
            format!("the replica's policy cannot take that of its source: {}", error.message)
        })?;
        configs.push(S3BucketConfig::Policy(policy));
    }
    Ok(configs)
}

/// Whether the `new` configuration of this kind is that of the `copy`, with restrictions.
pub(super) fn permits(copy: &BucketSettings, kind: Kind, new: &BucketSettings) -> bool {
    match kind {
        Kind::Policy => {
            let (theirs, all) = (statements_of(copy), statements_of(new));
            theirs.iter().all(|it| all.contains(it))
                && all.iter().all(|it| statements::is_deny(it) || theirs.contains(it))
        }
        Kind::PublicAccess => {
            let block = new.public_access_block();
            super::union(block, copy.public_access_block()) == block
        }
        Kind::Ownership => !new.uses_acls() || new.ownership == copy.ownership,
        Kind::Encryption => {
            stronger(new.encryption.as_ref(), copy.encryption.as_ref(), true) == new.encryption
        }
        _ => false,
    }
}
