//! Stores translated identities. A run changes only the identities that an import from the same source created.

use super::{
    report::{Tally, UsersReport},
    translation::{Key, KeyLimits, Users},
};
use crate::rights::policy::ALLOWS_NOTHING;
use boxed::boxed;
use client::{Client, Error};
use model::{
    AccessKey, AccessKeyId, AccountName, ErrorKind, Identity, IdentityKind, IdentityName, Role,
    Subject, UserName,
};
use std::collections::{BTreeMap, BTreeSet};

impl Users {
    /// Enables the keys whose gains are accepted. `is_accepted` gets the text of the difference.
    pub fn accept_gains(&mut self, is_accepted: &dyn Fn(&str) -> bool) {
        for key in &mut self.keys {
            key.is_accepted = key.gain.take_if(|difference| is_accepted(difference)).is_some();
        }
    }

    /// Keeps the keys disabled that Cairn lacks or has disabled, because after the move an admin may have revoked them.
    /// Returns whether an accepted gain enables such a key all the same.
    pub(crate) async fn keep_revocations(&mut self, client: &Client) -> Result<bool, Error> {
        let stored = client.access_keys().list(None).await?;
        let enabled = BTreeSet::from_iter(stored.iter().filter(|it| it.enabled).map(|it| &it.id));
        let mut enables_key = false;
        for key in &mut self.keys {
            let id = &key.id;
            if !key.is_enabled() || enabled.contains(id) {
                continue;
            }
            if key.is_accepted {
                enables_key = true;
                continue;
            }
            self.tally.report.notes.push(format!(
                "access key {id} is missing or disabled in Cairn, and no run enables it after a finish; \
                 `cairn key set {id} --enable` does"
            ));
            key.enabled = false;
        }
        Ok(enables_key)
    }

    /// Creates or updates the identities and keys, and disables the keys that the store at `source` no longer has.
    #[boxed]
    pub async fn apply(
        &self,
        client: &Client,
        account: &AccountName,
        source: &str,
    ) -> Result<UsersReport, Error> {
        let target = Target::new(client, account, source);
        let UsersReport { notes, differences, rights, .. } = self.report();
        let mut tally = Tally::default();
        tally.report = UsersReport { notes, differences, rights, ..UsersReport::default() };
        // A key must be off before the policies that would give it more are stored.
        let usable = self.keys.iter().filter(|key| key.is_enabled()).map(|key| &key.id);
        let mut disabled = target.disable_keys_except(&usable.collect()).await?;
        let stored_keys = client.access_keys().list(None).await?;
        self.store_identities(&target, &mut tally).await?;
        let imported = self.store_keys(&target, &stored_keys, &mut tally).await?;
        disabled.extend(target.disable_keys_except(&imported).await?);
        for id in disabled.iter().filter(|id| !imported.contains(id)) {
            let note = format!("disabled access key {id}, which is not among the imported keys");
            tally.report.notes.push(note);
        }
        Ok(tally.report)
    }

    async fn store_identities(&self, target: &Target<'_>, tally: &mut Tally) -> Result<(), Error> {
        for identity in &self.identities {
            if let Err(difference) = tally.check_complete(identity) {
                tally.count(&identity.name, Err(difference));
                continue;
            }
            let IdentityName { kind, name, .. } = &identity.name;
            let is_root = self.root.as_ref() == Some(name);
            let outcome = as_difference(target.store(identity, is_root).await)?;
            // The policy that every user gets appears in the report only if it is rejected.
            let is_common_policy = *kind == IdentityKind::Policy && *name == self.rules;
            if !is_common_policy || outcome.is_err() {
                tally.count(&identity.name, outcome);
            }
        }
        Ok(())
    }

    /// Returns the ids of the keys that were not rejected.
    async fn store_keys(
        &self,
        target: &Target<'_>,
        stored_keys: &[AccessKey],
        tally: &mut Tally,
    ) -> Result<BTreeSet<&AccessKeyId>, Error> {
        let stored_keys = BTreeMap::from_iter(stored_keys.iter().map(|it| (&it.id, it)));
        let mut imported = BTreeSet::new();
        for key in &self.keys {
            if let Err(difference) = tally.require(IdentityKind::User, &key.user) {
                tally.count_key(key.id.as_str(), Err(difference));
                continue;
            }
            let stored = stored_keys.get(&key.id).copied();
            let is_root = self.root.as_deref() == Some(key.id.as_str());
            let result = if is_root {
                target.store_root_key(key, stored, &self.rules, &mut tally.report.notes).await
            } else {
                target.store_key(key, stored).await
            };
            let outcome = as_difference(result)?;
            if outcome.is_ok() {
                imported.insert(&key.id);
                let was_disabled = stored.is_some_and(|stored| !stored.enabled);
                if was_disabled && key.is_enabled() && !is_root {
                    tally.report.notes.push(format!("enabled access key {}", key.id));
                }
            }
            tally.count_key(key.id.as_str(), outcome);
        }
        Ok(imported)
    }
}

impl Key {
    pub(super) fn is_enabled(&self) -> bool {
        self.enabled && self.gain.is_none()
    }
}

/// When the first user from this source was created, in microseconds since 1970.
pub async fn first_created(
    client: &Client,
    account: &AccountName,
    source: &str,
) -> Result<Option<u64>, Error> {
    let users = Target::new(client, account, source).imported_users().await?;
    Ok(users.iter().map(|user| user.created).min())
}

/// Separates the rejection of one identity or key from a failure of the whole import.
fn as_difference(result: Result<(), Error>) -> Result<Result<(), String>, Error> {
    match result {
        Err(Error::AlreadyExists(error) | Error::Invalid(error) | Error::Exhausted(error)) => {
            Ok(Err(error.message))
        }
        result => result.map(Ok),
    }
}

fn taken(message: String) -> Error {
    model::Error::new(ErrorKind::AlreadyExists, Subject::User, message).into()
}

struct Target<'a> {
    client: &'a Client,
    account: &'a AccountName,
    /// Marks the identities of this import.
    description: String,
}

impl<'a> Target<'a> {
    fn new(client: &'a Client, account: &'a AccountName, source: &str) -> Self {
        Self { client, account, description: format!("Imported from {source}") }
    }

    async fn store(&self, wanted: &Identity, is_root: bool) -> Result<(), Error> {
        let name = IdentityName { account: Some(self.account.clone()), ..wanted.name.clone() };
        let iam = self.client.iam();
        let users = self.client.users();
        let stored = iam.get(&name).await?;
        let user = name.user_name();
        if let Some(stored) = &stored
            && stored.description != self.description
        {
            // An identity from elsewhere is never changed. An admin can serve as root, and an equal policy as the policy.
            let can_reuse = match &user {
                Some(user) => is_root && users.show(user).await?.role == Role::Admin,
                None => wanted.document().is_some() && wanted.document() == stored.document(),
            };
            if can_reuse {
                return Ok(());
            }
            let advice = "was not imported from this source: delete it, or use another account";
            return Err(taken(format!("{name} exists, and {advice}")));
        }
        let mut identity = stored.clone().unwrap_or_else(|| Identity::new(name));
        identity.description.clone_from(&self.description);
        identity.groups.clone_from(&wanted.groups);
        identity.policies.clone_from(&wanted.policies);
        identity.inline_policies.extend(wanted.inline_policies.clone());
        if let Some(version) = wanted.versions.values().next() {
            identity.set_document(&version.document, version.created);
        }
        if stored.is_none() && user.is_some() {
            iam.create_user(&identity).await?;
        } else if stored.as_ref() != Some(&identity) {
            iam.put(&identity).await?;
        }
        let role = if is_root { Role::Admin } else { Role::Member };
        if let Some(user) = &user
            && users.show(user).await?.role != role
        {
            users.change(user, Some(role), None).await?;
        }
        Ok(())
    }

    async fn store_key(&self, key: &Key, stored: Option<&AccessKey>) -> Result<(), Error> {
        let Key { id, secret, limits: KeyLimits { policy, expires }, .. } = key;
        let enabled = key.is_enabled();
        let keys = self.client.access_keys();
        let user = UserName::new(Some(self.account.clone()), &key.user)?;
        let stored = match stored {
            Some(stored) if stored.user != user => {
                return Err(taken(format!("user {} has a key with this id", stored.user)));
            }
            Some(stored) => stored.clone(),
            None => {
                // A key is created enabled, and the import may be killed before the next step.
                let first = if enabled { policy.clone() } else { Some(ALLOWS_NOTHING.to_owned()) };
                keys.create_with_expiry(&user, id, secret, first, *expires).await?
            }
        };
        if !keys.has_secret_key(id, secret).await? {
            keys.set_secret_key(&user, id, secret).await?;
        }
        if stored.expires != *expires {
            keys.update_with_expiry(id, Some(enabled), Some(policy.clone()), *expires).await?;
        } else if stored.enabled != enabled || stored.policy != *policy {
            keys.update(id, Some(enabled), Some(policy.clone())).await?;
        }
        Ok(())
    }

    /// Whether an admin of the account has this very key, as after a start with MinIO's root key in the environment.
    async fn is_admin_key(&self, key: &Key, stored: &AccessKey) -> Result<bool, Error> {
        Ok(stored.user.account() == Some(self.account)
            && stored.policy.is_none()
            && self.client.users().show(&stored.user).await?.role == Role::Admin
            && self.client.access_keys().has_secret_key(&key.id, &key.secret).await?)
    }

    /// The key's user may be an admin from before the import, who then gets the policy `rules` too.
    async fn store_root_key(
        &self,
        key: &Key,
        stored: Option<&AccessKey>,
        rules: &str,
        notes: &mut Vec<String>,
    ) -> Result<(), Error> {
        let user = match stored {
            Some(own) if self.is_admin_key(key, own).await? => own.user.clone(),
            _ => {
                self.store_key(key, stored).await?;
                UserName::new(Some(self.account.clone()), &key.user)?
            }
        };
        let iam = self.client.iam();
        let name = IdentityName::of_user(&user);
        let mut identity = iam.get(&name).await?.unwrap_or_else(|| Identity::new(name));
        if identity.policies.insert(rules.to_owned()) {
            iam.put(&identity).await?;
            notes.push(format!("attached {rules} to {user}, who has the key of MinIO's root"));
        }
        Ok(())
    }

    /// Disables the other keys of the imported users, and returns their ids.
    async fn disable_keys_except(
        &self,
        kept: &BTreeSet<&AccessKeyId>,
    ) -> Result<Vec<AccessKeyId>, Error> {
        let users = self.imported_users().await?;
        let users = BTreeSet::from_iter(users.iter().filter_map(|user| user.name.user_name()));
        let keys = self.client.access_keys();
        let mut disabled = Vec::new();
        for key in keys.list(None).await? {
            if key.enabled && users.contains(&key.user) && !kept.contains(&key.id) {
                keys.update(&key.id, Some(false), None).await?;
                disabled.push(key.id);
            }
        }
        Ok(disabled)
    }

    async fn imported_users(&self) -> Result<Vec<Identity>, Error> {
        let mut users = self.client.iam().list(Some(self.account), IdentityKind::User).await?;
        users.retain(|user| user.description == self.description);
        Ok(users)
    }
}
