//! What an import of users did, or would do.

use crate::rights::compare::Changes;
use model::{Identity, IdentityKind, IdentityName};
use serde::Serialize;
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

/// What was imported, or would be.
#[derive(Debug, Clone, Default, Serialize)]
pub struct UsersReport {
    /// The number of users.
    pub users: usize,
    /// The number of groups.
    pub groups: usize,
    /// The number of policies, without the built-in ones.
    pub policies: usize,
    /// The number of access keys.
    pub keys: usize,
    /// What the operator should know.
    pub notes: Vec<String>,
    /// What was left out or disabled, and why.
    pub differences: Vec<String>,
    /// What each access key gains and loses. Keys that keep their rights are not listed.
    pub rights: BTreeMap<String, Changes>,
}

impl fmt::Display for UsersReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let counts = [
            (self.users, "user", "users"),
            (self.groups, "group", "groups"),
            (self.policies, "policy", "policies"),
            (self.keys, "access key", "access keys"),
        ];
        let texts = counts.map(|(n, one, many)| format!("{n} {}", if n == 1 { one } else { many }));
        f.write_str(&texts.join(", "))
    }
}

/// Counts identities, and remembers those that were left out.
#[derive(Default)]
pub(super) struct Tally {
    pub(super) report: UsersReport,
    left_out: BTreeSet<(IdentityKind, String)>,
}

impl Tally {
    /// Rejects an identity that lacks one of its policies or groups, because the missing one may have a Deny.
    pub(super) fn check_complete(&self, identity: &Identity) -> Result<(), String> {
        identity.policies.iter().try_for_each(|name| self.require(IdentityKind::Policy, name))?;
        identity.groups.iter().try_for_each(|name| self.require(IdentityKind::Group, name))
    }

    pub(super) fn require(&self, kind: IdentityKind, name: &str) -> Result<(), String> {
        match self.left_out.contains(&(kind, name.to_owned())) {
            true => Err(format!("its {kind} {name} is not imported")),
            false => Ok(()),
        }
    }

    pub(super) fn count(&mut self, name: &IdentityName, outcome: Result<(), String>) {
        match (outcome, name.kind) {
            (Ok(()), IdentityKind::Policy) => self.report.policies += 1,
            (Ok(()), IdentityKind::Group) => self.report.groups += 1,
            (Ok(()), _) => self.report.users += 1,
            (Err(cause), kind) => {
                self.report.differences.push(format!("{kind} {}: {cause}", name.name));
                self.left_out.insert((kind, name.name.clone()));
            }
        }
    }

    pub(super) fn count_key(&mut self, id: &str, outcome: Result<(), String>) {
        match outcome {
            Ok(()) => self.report.keys += 1,
            Err(cause) => self.report.differences.push(format!("access key {id}: {cause}")),
        }
    }
}
