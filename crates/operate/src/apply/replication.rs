//! Replication rules and replicas, as `cairn apply` and `cairn replication` take them.

use super::{
    fields::{boolean, string},
    identity_fields::names,
};
use anyhow::{Context, Result, anyhow, bail};
use model::{AccountName, ContainerName, ReplicationRule, ReplicationStatus, UserName};
use s3::replication::ReplicationConfig;
use std::collections::BTreeSet;
use toml::de::DeValue;

/// The rule that replicates a bucket to `REMOTE` or `REMOTE/BUCKET`.
pub fn rule(
    source: &ContainerName,
    to: &str,
    prefixes: BTreeSet<String>,
    keep_deleted: bool,
) -> Result<ReplicationRule> {
    if to.contains("://") {
        bail!(
            "the target is REMOTE/BUCKET, not a URL: name a remote from `cairn remote list`, or an [[s3.remote]] of the gateways"
        );
    }
    let (remote, bucket) = to.split_once('/').unwrap_or((to, source.as_str()));
    s3::replication::rule(remote, bucket, &Vec::from_iter(prefixes), !keep_deleted)
        .map_err(|error| anyhow!("cannot replicate to {remote}/{bucket}: {}", error.message))
}

/// Whether a new rule would abandon a target that is in use. A misspelt target never was.
pub fn changes_target(old: &ReplicationStatus, new: &ReplicationRule) -> bool {
    old.peer.is_some() && (old.rule.remote != new.remote || old.rule.bucket != new.bucket)
}

/// Whether a new rule would delete objects at a target that has kept them so far.
pub fn begins_deleting(old: &ReplicationStatus, new: &ReplicationRule) -> bool {
    let has = |rule, deletes| selection(rule).iter().any(|selected| selected.1 == deletes);
    old.peer.is_some() && has(&old.rule, false) && has(new, true)
}

/// The prefixes of a rule, each with whether deletions are replicated.
pub fn selection(rule: &ReplicationRule) -> Vec<(String, bool)> {
    ReplicationConfig::from_rule(rule).map(|config| config.prefixes()).unwrap_or_default()
}

/// The same as text, such as `prefix "a/" without deletions`.
pub fn selection_text(rule: &ReplicationRule) -> String {
    describe_selection(rule, "with deletions", "without deletions")
}

/// The same with other words for a prefix whose deletions are replicated, and for one whose are not.
pub fn describe_selection(rule: &ReplicationRule, with: &str, without: &str) -> String {
    let text = |(prefix, deletes): (String, bool)| {
        let objects =
            if prefix.is_empty() { "all objects".to_owned() } else { format!("prefix {prefix:?}") };
        format!("{objects} {}", if deletes { with } else { without })
    };
    selection(rule)
        .into_iter()
        .map(text)
        .reduce(|all, next| all + ", " + &next)
        .unwrap_or_else(|| "nothing".to_owned())
}

/// Parses `ACCOUNT:USER`, or `USER` of the bucket's account.
pub fn user_name(account: &AccountName, text: &str) -> Result<UserName> {
    Ok(if text.contains(':') { text.parse()? } else { UserName::new(Some(account.clone()), text)? })
}

/// Parses a bucket's field `replication`.
pub(super) fn rule_field(source: &ContainerName, value: &DeValue) -> Result<ReplicationRule> {
    const EXPECTED: &str = "expected false, or a table such as { to = \"b/photos\" }";
    let (mut to, mut prefixes, mut keep_deleted) = (None, BTreeSet::new(), false);
    for (name, value) in value.as_table().context(EXPECTED)?.iter() {
        let (name, value): (&str, _) = (name.get_ref(), value.get_ref());
        match name {
            "to" => to = Some(string(value).context("to")?),
            "prefixes" => {
                let listed = Some(names(value).context("prefixes")?).filter(|all| !all.is_empty());
                prefixes = listed.context("prefixes: to copy every object, leave the field out")?;
            }
            "keep_deleted" => keep_deleted = boolean(value).context("keep_deleted")?,
            _ => bail!("unknown field `{name}`; the fields here are to, prefixes, keep_deleted"),
        }
    }
    rule(source, to.context(EXPECTED)?, prefixes, keep_deleted)
}

/// Parses a bucket's field `replica`.
pub(super) fn replica_field(account: &AccountName, value: &DeValue) -> Result<UserName> {
    match (value.as_table().map(|table| table.len()), value.get("user")) {
        (Some(1), Some(user)) => user_name(account, string(user.get_ref())?),
        _ => {
            bail!(
                "expected {{ user = \"NAME\" }}; only `cairn replication promote BUCKET -a ACCOUNT` ends a replica"
            )
        }
    }
}
