//! Stores translated identities. A run changes only the identities that an import from the same source created.

use super::{
    policy::ALLOWS_NOTHING,
    translation::{Key, Tally, Users, UsersReport},
};
use boxed::boxed;
use client::{Client, Error};
use model::{
    AccessKey, AccountName, ErrorKind, Identity, IdentityKind, IdentityName, Role, Subject,
    UserName,
};
use std::collections::{BTreeMap, BTreeSet};

impl Users {
    /// Creates or updates the identities and keys, and disables the keys that the store at `source` no longer has.
    #[boxed]
    pub async fn apply(
        &self,
        client: &Client,
        account: &AccountName,
        source: &str,
    ) -> Result<UsersReport, Error> {
        let target = Target { client, account, description: format!("Imported from {source}") };
        let (mut tally, UsersReport { notes, differences, .. }) = (Tally::default(), self.report());
        (tally.report.notes, tally.report.differences) = (notes, differences);
        let stored_keys = client.access_keys().list(None).await?;
        let stored_keys = BTreeMap::from_iter(stored_keys.iter().map(|key| (&key.id, key)));
        for identity in &self.identities {
            let mut outcome = tally.check_complete(identity);
            if outcome.is_ok() {
                let is_root = self.root.as_ref() == Some(&identity.name.name);
                outcome = as_difference(target.store(identity, is_root).await)?;
            }
            tally.count(&identity.name, outcome);
        }
        let mut imported = BTreeSet::new();
        for key in &self.keys {
            let stored = stored_keys.get(&key.id).copied();
            let is_root = self.root.as_deref() == Some(key.id.as_str());
            let mut outcome = tally.require(IdentityKind::User, &key.user);
            if outcome.is_ok() && !(is_root && target.has_admin_key(key, stored).await?) {
                outcome = as_difference(target.store_key(key, stored).await)?;
            }
            imported.extend(outcome.is_ok().then_some(&key.id));
            tally.count_key(key.id.as_str(), outcome);
        }
        let own_users = target.imported_users().await?;
        for (id, key) in stored_keys {
            if key.enabled && own_users.contains(&key.user) && !imported.contains(id) {
                client.access_keys().update(id, Some(false), None).await?;
                let note =
                    format!("disabled access key {id}, which is not among the imported keys");
                tally.report.notes.push(note);
            }
        }
        Ok(tally.report)
    }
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

impl Target<'_> {
    async fn store(&self, wanted: &Identity, is_root: bool) -> Result<(), Error> {
        let name = IdentityName { account: Some(self.account.clone()), ..wanted.name.clone() };
        let (iam, users) = (self.client.iam(), self.client.users());
        let (stored, user) = (iam.get(&name).await?, name.user_name());
        if let Some(stored) = stored.as_ref().filter(|it| it.description != self.description) {
            let is_same = match &user {
                Some(user) => is_root && users.show(user).await?.role == Role::Admin,
                None => wanted.document().is_some() && wanted.document() == stored.document(),
            };
            let advice = "was not imported from this source: delete it, or use another account";
            return if is_same {
                Ok(())
            } else {
                Err(taken(format!("{name} exists, and {advice}")))
            };
        }
        let mut identity = stored.clone().unwrap_or_else(|| Identity::new(name));
        identity.description.clone_from(&self.description);
        (identity.groups, identity.policies) = (wanted.groups.clone(), wanted.policies.clone());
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
        let Key { id, secret, enabled, policy, .. } = key;
        let keys = self.client.access_keys();
        let user = UserName::new(Some(self.account.clone()), &key.user)?;
        let stored = match stored {
            Some(stored) if stored.user != user => {
                return Err(taken(format!("user {} has a key with this id", stored.user)));
            }
            Some(stored) => stored.clone(),
            None if *enabled => keys.create(&user, id, secret, policy.clone()).await?,
            // A key is created enabled, and the import may be killed before the next step.
            None => keys.create(&user, id, secret, Some(ALLOWS_NOTHING.to_owned())).await?,
        };
        if !keys.has_secret_key(id, secret).await? {
            keys.set_secret_key(&user, id, secret).await?;
        }
        if stored.enabled != *enabled || stored.policy != *policy {
            keys.update(id, Some(*enabled), Some(policy.clone())).await?;
        }
        Ok(())
    }

    /// Whether an admin of the account has this very key, as after a start with MinIO's root key in the environment.
    async fn has_admin_key(&self, key: &Key, stored: Option<&AccessKey>) -> Result<bool, Error> {
        let Some(stored) = stored else { return Ok(false) };
        Ok(stored.user.account() == Some(self.account)
            && stored.policy.is_none()
            && self.client.users().show(&stored.user).await?.role == Role::Admin
            && self.client.access_keys().has_secret_key(&key.id, &key.secret).await?)
    }

    async fn imported_users(&self) -> Result<BTreeSet<UserName>, Error> {
        let mut users = self.client.iam().list(Some(self.account), IdentityKind::User).await?;
        users.retain(|user| user.description == self.description);
        Ok(users.iter().filter_map(|user| user.name.user_name()).collect())
    }
}
