//! Translates MinIO's export into the identities and access keys of one account.

use super::{
    export::{self, Attached, Export, Files, MAX_EXPORT_BYTES, ServiceAccount},
    policy,
};
use jiff::Timestamp;
use model::{
    AccessKeyId, Error, Identity, IdentityKind, IdentityName, SecretKey, iam::built_in_policy,
};
use serde::Serialize;
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

const DEFAULT_PASSWORD: &str = "minioadmin";

/// MinIO's identities, ready to be stored.
#[derive(Default)]
pub struct Users {
    /// Policies, then groups, then users. The names have no account yet.
    pub(super) identities: Vec<Identity>,
    pub(super) keys: Vec<Key>,
    /// The name of MinIO's root user, who becomes an admin of the account.
    pub(super) root: Option<String>,
    pub(super) tally: Tally,
}

pub(super) struct Key {
    pub(super) id: AccessKeyId,
    pub(super) secret: SecretKey,
    pub(super) user: String,
    pub(super) enabled: bool,
    pub(super) policy: Option<String>,
}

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
    /// What was left out, and why.
    pub differences: Vec<String>,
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

/// Translates an export. `own_key` is the id and the secret that fetched it: the root user's, if the export lacks it.
pub fn translate(zip: &[u8], own_key: (&str, &str)) -> Result<Users, Error> {
    translate_files(&export::unpack(zip, MAX_EXPORT_BYTES)?, own_key)
}

/// Like [`translate`], for the unpacked files by path.
pub fn translate_files(files: &Files, (own_id, own_secret): (&str, &str)) -> Result<Users, Error> {
    let (export, mut users) = (Export::parse(files)?, Users::default());
    let policy_names = users.add_policies(&export);
    // MinIO ignores the name of a policy that does not exist.
    let holder = |kind, name: &str, attached: &BTreeMap<String, Attached>| {
        let names = attached.get(name).into_iter().flat_map(|it| it.policy.split(','));
        let mut identity = Identity::new(IdentityName::new(None, kind, name));
        identity.policies.extend(names.filter_map(|name| policy_names.get(name.trim()).cloned()));
        identity
    };
    let (mut memberships, mut disabled) = (BTreeMap::<_, BTreeSet<_>>::new(), BTreeSet::new());
    for (name, group) in &export.groups {
        users.add(holder(IdentityKind::Group, name, &export.group_policies));
        for member in group.members.iter().flatten() {
            memberships.entry(member).or_default().insert(name.clone());
        }
        if !is_enabled(&group.status) {
            // MinIO denies everything to the members of a disabled group, whatever their own policies allow.
            disabled.extend(group.members.iter().flatten());
            users
                .note(format!("group {name} is disabled, so the keys of its members are disabled"));
        }
    }
    for (name, user) in &export.users {
        let mut identity = holder(IdentityKind::User, name, &export.user_policies);
        identity.groups = memberships.remove(name).unwrap_or_default();
        users.add(identity);
        disabled.extend((!is_enabled(&user.status)).then_some(name));
        users.add_key((name, &user.secret_key), name, !disabled.contains(name), Ok(None));
    }
    if export.users.contains_key(own_id) || export.service_accounts.contains_key(own_id) {
        users.note("the root user is imported only if the import runs with its key".to_owned());
    } else {
        users.root = Some(own_id.to_owned());
        users.add(Identity::new(IdentityName::new(None, IdentityKind::User, own_id)));
        users.add_key((own_id, own_secret), own_id, true, Ok(None));
    }
    for (id, account) in &export.service_accounts {
        let parent = &account.parent;
        let policy = match export.users.contains_key(parent) || users.root.as_ref() == Some(parent)
        {
            true => users.key_policy(id, account),
            false => {
                Err(format!("its user {parent} is the root user, or comes from LDAP or OpenID"))
            }
        };
        let enabled = is_enabled(&account.status) && !disabled.contains(parent);
        users.add_key((id, &account.secret_key), parent, enabled, policy);
    }
    Ok(users)
}

fn is_enabled(status: &str) -> bool {
    matches!(status, "enabled" | "on")
}

impl Users {
    /// What [`Self::apply`] stores, unless a name is taken.
    pub fn report(&self) -> UsersReport {
        self.tally.report.clone()
    }

    /// Returns the name that each policy has in Cairn.
    fn add_policies<'a>(&mut self, export: &'a Export) -> BTreeMap<&'a str, String> {
        let mut names = BTreeMap::new();
        for (old_name, json) in &export.policies {
            let text = self.translate_policy(&format!("policy {old_name}"), json);
            let mut name = old_name.clone();
            if !text.as_ref().is_ok_and(|text| policy::is_built_in(&name, text)) {
                if built_in_policy(&name).is_some() {
                    while export.policies.contains_key(&name) {
                        name.insert_str(0, "minio-");
                    }
                    self.note(format!(
                        "policy {old_name} is not the built-in one, and becomes {name}"
                    ));
                }
                let mut identity =
                    Identity::new(IdentityName::new(None, IdentityKind::Policy, &name));
                let now = Timestamp::now().as_microsecond().unsigned_abs();
                match text.map(|text| identity.add_version(text, now)) {
                    Ok(_) => self.add(identity),
                    Err(cause) => self.tally.count(&identity.name, Err(cause)),
                }
            }
            names.insert(old_name.as_str(), name);
        }
        names
    }

    fn translate_policy(
        &mut self,
        owner: &str,
        json: &serde_json::Value,
    ) -> Result<String, String> {
        let mut notes = Vec::new();
        let text = policy::translate(json, &mut notes)?;
        notes.iter().for_each(|note| self.note(format!("{owner}: {note}")));
        Ok(text)
    }

    fn key_policy(&mut self, id: &str, account: &ServiceAccount) -> Result<Option<String>, String> {
        // Without an expiry, MinIO writes the start of 1970 or of the year 1.
        let is_never = |time: &&String| time.starts_with("1970-01-01") || time.starts_with("0001-");
        if let Some(time) = account.expiration.as_ref().filter(|time| !is_never(time)) {
            return Err(format!("it expires at {time}, and Cairn's access keys do not expire"));
        }
        // MinIO stores this empty form for a key that inherits its user's rights.
        let inherits = |it: &&serde_json::Value| it["Version"] == "" && it["Statement"].is_null();
        let json = account.session_policy.as_ref().filter(|json| !inherits(json));
        json.map(|json| self.translate_policy(&format!("access key {id}"), json)).transpose()
    }

    fn add(&mut self, identity: Identity) {
        let is_valid = identity.check().map_err(|error| error.message);
        let outcome = self.tally.check_complete(&identity).and(is_valid);
        self.tally.count(&identity.name, outcome.clone());
        self.identities.extend(outcome.ok().map(|()| identity));
    }

    fn add_key(
        &mut self,
        (id, secret): (&str, &str),
        user: &str,
        mut enabled: bool,
        policy: Result<Option<String>, String>,
    ) {
        if secret == DEFAULT_PASSWORD {
            enabled = false;
            self.note(format!("access key {id} has MinIO's default password, so it is disabled"));
        }
        let outcome = self.tally.require(IdentityKind::User, user).and(policy).and_then(|policy| {
            let id = id.parse().map_err(|error: Error| error.message)?;
            let secret = secret.parse().map_err(|error: Error| error.message)?;
            self.keys.push(Key { id, secret, user: user.to_owned(), enabled, policy });
            Ok(())
        });
        self.tally.count_key(id, outcome);
    }

    fn note(&mut self, note: String) {
        self.tally.report.notes.push(note);
    }
}
