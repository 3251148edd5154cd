//! Translates MinIO's export into the identities and access keys of one account.

use super::{
    comparison::KeyComparison,
    export::{self, Attached, Export, Files, MAX_EXPORT_BYTES, ServiceAccount},
    report::{Tally, UsersReport},
};
use crate::rights::{names::BucketNames, pattern::Renames, policy};
use jiff::Timestamp;
use model::{
    AccessKeyId, Error, Identity, IdentityKind, IdentityName, SecretKey, iam::built_in_policy,
};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

const DEFAULT_PASSWORD: &str = "minioadmin";

/// The name of the policy with [MinIO's rules](super::minio_rules).
pub const RULES: &str = "minio-rules";

/// The policies that every MinIO has, besides those that Cairn has too. They are imported only if they are attached.
const MINIO_POLICIES: [&str; 3] = ["consoleAdmin", "diagnostics", "tablesAdmin"];

/// MinIO's identities, ready to be stored.
#[derive(Default)]
pub struct Users {
    /// Policies, then groups, then users. The names have no account yet.
    pub(super) identities: Vec<Identity>,
    pub(super) keys: Vec<Key>,
    /// The name of MinIO's root user, who becomes an admin of the account.
    pub(super) root: Option<String>,
    /// The name of the policy that every user gets.
    pub(super) rules: String,
    pub(super) tally: Tally,
    renames: Renames,
}

pub(super) struct Key {
    pub(super) id: AccessKeyId,
    pub(super) secret: SecretKey,
    pub(super) user: String,
    pub(super) enabled: bool,
    pub(super) limits: KeyLimits,
    /// The difference that keeps the key disabled until it is accepted.
    pub(super) gain: Option<String>,
    /// Whether the operator has accepted such a difference.
    pub(super) is_accepted: bool,
}

#[derive(Default)]
pub(super) struct KeyLimits {
    pub(super) policy: Option<String>,
    /// Seconds since 1970.
    pub(super) expires: Option<u64>,
}

/// Translates an export. `own_key` is the id and the secret that fetched it: the root user's, if the export lacks it.
/// It is `None` for a temporary key, which no export has. `buckets` are those that the policies will meet.
pub fn translate<'a>(
    zip: &[u8],
    own_key: impl Into<Option<(&'a str, &'a str)>>,
    buckets: &BucketNames,
) -> Result<Users, Error> {
    translate_files(&export::unpack(zip, MAX_EXPORT_BYTES)?, own_key, buckets)
}

/// Like [`translate`], for the unpacked files by path.
pub fn translate_files<'a>(
    files: &Files,
    own_key: impl Into<Option<(&'a str, &'a str)>>,
    buckets: &BucketNames,
) -> Result<Users, Error> {
    let export = Export::parse(files)?;
    let mut users = Users { renames: buckets.renames(), ..Users::default() };
    let policy_names = users.add_policies(&export);
    users.add_rules(&export);
    // MinIO ignores the name of a policy that does not exist.
    let holder = |kind, name: &str, attached: &BTreeMap<String, Attached>| {
        let names = attached.get(name).into_iter().flat_map(Attached::names);
        let mut identity = Identity::new(IdentityName::new(None, kind, name));
        identity.policies.extend(names.filter_map(|name| policy_names.get(name).cloned()));
        identity
    };
    let mut memberships = BTreeMap::<_, BTreeSet<_>>::new();
    let mut disabled = BTreeSet::new();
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
        users.add_user(identity);
        disabled.extend((!is_enabled(&user.status)).then_some(name));
        let limits = Ok(KeyLimits::default());
        users.add_key((name, &user.secret_key), name, !disabled.contains(name), limits);
    }
    let own_key: Option<(&str, &str)> = own_key.into();
    if let Some((own_id, own_secret)) = own_key
        && !export.users.contains_key(own_id)
        && !export.service_accounts.contains_key(own_id)
    {
        users.root = Some(own_id.to_owned());
        users.add_user(Identity::new(IdentityName::new(None, IdentityKind::User, own_id)));
        users.add_key((own_id, own_secret), own_id, true, Ok(KeyLimits::default()));
    } else {
        users.note("the root user is imported only if the import runs with its key".to_owned());
    }
    for (id, account) in &export.service_accounts {
        let enabled = is_enabled(&account.status) && !disabled.contains(&account.parent);
        let is_known = export.users.contains_key(&account.parent);
        users.add_service_account(id, account, is_known, enabled);
    }
    users.compare(&export, buckets);
    Ok(users)
}

fn is_enabled(status: &str) -> bool {
    matches!(status, "enabled" | "on")
}

fn policy_identity(name: &str, text: String) -> Identity {
    let mut identity = Identity::new(IdentityName::new(None, IdentityKind::Policy, name));
    identity.set_document(&text, Timestamp::now().as_microsecond().unsigned_abs());
    identity
}

/// A name that no policy of MinIO has.
fn free_name(name: &str, export: &Export) -> String {
    let mut name = name.to_owned();
    while export.policies.contains_key(&name) {
        name.insert_str(0, "minio-");
    }
    name
}

impl Users {
    /// What [`Self::apply`] stores, unless a name is taken.
    pub fn report(&self) -> UsersReport {
        self.tally.report.clone()
    }

    /// Returns the name that each policy has in Cairn.
    fn add_policies<'a>(&mut self, export: &'a Export) -> BTreeMap<&'a str, String> {
        let mappings = export.user_policies.values().chain(export.group_policies.values());
        let attached = BTreeSet::from_iter(mappings.flat_map(Attached::names));
        let mut names = BTreeMap::new();
        for (old_name, json) in &export.policies {
            if MINIO_POLICIES.contains(&old_name.as_str()) && !attached.contains(old_name.as_str())
            {
                continue;
            }
            let text = self.translate_policy(&format!("policy {old_name}"), json);
            let mut name = old_name.clone();
            if !text.as_ref().is_ok_and(|text| policy::is_built_in(&name, text)) {
                if built_in_policy(&name).is_some() {
                    name = free_name(&name, export);
                    self.note(format!(
                        "policy {old_name} is not the built-in one, and becomes {name}"
                    ));
                }
                match text {
                    Ok(text) => self.add(policy_identity(&name, text)),
                    Err(cause) => {
                        let name = IdentityName::new(None, IdentityKind::Policy, &name);
                        self.tally.count(&name, Err(cause));
                    }
                }
            }
            names.insert(old_name.as_str(), name);
        }
        names
    }

    /// This policy is not one of MinIO's, and is not counted.
    fn add_rules(&mut self, export: &Export) {
        self.rules = free_name(RULES, export);
        self.identities.push(policy_identity(&self.rules, policy::minio_rules()));
    }

    fn translate_policy(&mut self, owner: &str, json: &Value) -> Result<String, String> {
        let mut notes = Vec::new();
        let text = policy::translate(json, &self.renames, &mut notes)?;
        notes.iter().for_each(|note| self.note(format!("{owner}: {note}")));
        Ok(text)
    }

    fn add_user(&mut self, mut user: Identity) {
        if user.policies.len() < model::iam::MAX_ATTACHED_POLICIES {
            user.policies.insert(self.rules.clone());
        } else {
            user.inline_policies.insert(self.rules.clone(), policy::minio_rules());
        }
        self.add(user);
    }

    fn add_service_account(
        &mut self,
        id: &str,
        account: &ServiceAccount,
        has_known_user: bool,
        enabled: bool,
    ) {
        let parent = &account.parent;
        let is_of_root = self.root.as_ref() == Some(parent);
        let now = Timestamp::now().as_second().unsigned_abs();
        let limits = match account.expires() {
            Ok(Some(time)) if time <= now => {
                return self.note(format!("access key {id} has expired, and is left out"));
            }
            _ if !has_known_user && !is_of_root => {
                Err(format!("its user {parent} is the root user, or comes from LDAP or OpenID"))
            }
            Err(cause) => Err(cause),
            Ok(expires) => {
                let json = account.policy().map(|json| match is_of_root {
                    true => policy::without_new_actions(json),
                    false => json.clone(),
                });
                let text =
                    json.map(|json| self.translate_policy(&format!("access key {id}"), &json));
                text.transpose().map(|policy| KeyLimits { policy, expires })
            }
        };
        self.add_key((id, &account.secret_key), parent, enabled, limits);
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
        limits: Result<KeyLimits, String>,
    ) {
        if secret == DEFAULT_PASSWORD {
            enabled = false;
            self.note(format!("access key {id} has MinIO's default password, so it is disabled"));
        }
        let outcome = self.tally.require(IdentityKind::User, user).and(limits).and_then(|limits| {
            let id = id.parse().map_err(|error: Error| error.message)?;
            let secret = secret.parse().map_err(|error: Error| error.message)?;
            let user = user.to_owned();
            self.keys.push(Key {
                id,
                secret,
                user,
                enabled,
                limits,
                gain: None,
                is_accepted: false,
            });
            Ok(())
        });
        self.tally.count_key(id, outcome);
    }

    /// Reports what each enabled key gains and loses.
    fn compare(&mut self, export: &Export, buckets: &BucketNames) {
        let root = self.root.as_deref();
        let mut comparison = KeyComparison::new(export, &self.identities, root, buckets);
        for key in self.keys.iter_mut().filter(|key| key.enabled) {
            let policy = key.limits.policy.as_deref();
            key.gain = comparison.add(&key.id, &key.user, policy, &mut self.tally.report);
        }
        self.tally.report.notes.extend(comparison.losses());
    }

    pub(crate) fn note(&mut self, note: String) {
        self.tally.report.notes.push(note);
    }
}
