//! Reads the part of the store's state that declarations concern.

use super::{
    declarations::{Declarations, DeclaredBucket},
    statements::Statements,
};
use client::{Client, Error};
use model::{
    AccessKey, AccessKeyId, AccountName, Claim, Container, ContainerName, DocumentKind, ErrorKind,
    Identity, IdentityKind, IdentityName, PolicyName, Properties, ReplicationStatus, Role,
    UserName,
};
use s3::{
    access::{Policy, Principal, arn},
    settings::BucketSettings,
};
use std::collections::{BTreeMap, BTreeSet};

/// The store's state. It takes many reads, so it is not a snapshot.
#[derive(Default)]
pub struct ObservedState {
    pub storage_policies: Vec<PolicyName>,
    /// The storage policies below the cluster's minimum parity.
    pub forbidden_policies: Vec<PolicyName>,
    /// Whether the metadata nodes have `--private-buckets`.
    pub private_buckets: bool,
    /// All identities of the accounts that have declared identities, or principals in a declared bucket policy.
    pub identities: BTreeMap<IdentityName, Identity>,
    /// The existing accounts among those that are declared, or are principals of a declared policy.
    pub accounts: BTreeMap<AccountName, Properties>,
    pub buckets: BTreeMap<ContainerName, ObservedBucket>,
    pub users: BTreeMap<UserName, Role>,
    pub keys: BTreeMap<AccessKeyId, AccessKey>,
    /// The keys that their own users created.
    pub keys_created_by_users: BTreeSet<AccessKeyId>,
    /// The users that have their declared password.
    pub matching_passwords: BTreeSet<UserName>,
    /// The keys that have their declared secret.
    pub matching_secrets: BTreeSet<AccessKeyId>,
}

#[derive(Default)]
pub struct ObservedBucket {
    pub container: Option<Container>,
    /// The reservation of the name, which may have outlived its bucket.
    pub claim: Option<Claim>,
    /// Whether the reservation belongs to an existing bucket of another account.
    pub is_taken: bool,
    /// The configurations, without the default block.
    pub configs: BTreeMap<DocumentKind, Vec<u8>>,
    pub has_default_block: bool,
    /// The rule and the replica's user; read only if one of them is declared.
    pub replication: Option<ReplicationStatus>,
    pub replica: Option<UserName>,
}

impl ObservedState {
    pub async fn read(client: &Client, declarations: &Declarations) -> Result<Self, Error> {
        let users = client.users().list(None).await?;
        let keys = client.access_keys().list(None).await?;
        let created_by_users = keys.iter().filter(|details| details.is_created_by_user);
        let (map, goals) = client.map_and_goals().await?;
        let names = map.policies.iter().map(|policy| &policy.name);
        let mut state = Self {
            forbidden_policies: names.filter(|name| !goals.allows(&map, name)).cloned().collect(),
            storage_policies: map.policies.iter().map(|policy| policy.name.clone()).collect(),
            private_buckets: client.has_private_buckets().await?,
            users: users.into_iter().map(|user| (user.name, user.role)).collect(),
            keys_created_by_users: created_by_users.map(|key| key.id.clone()).collect(),
            keys: keys.into_iter().map(|key| (key.id.clone(), key)).collect(),
            ..Self::default()
        };
        state.read_identities(client, declarations).await?;
        state.compare_secrets(client, declarations).await?;
        let mut accounts: BTreeSet<_> =
            declarations.accounts.iter().map(|account| &account.name).collect();
        for bucket in &declarations.buckets {
            state.buckets.insert(bucket.name.clone(), ObservedBucket::read(client, bucket).await?);
            for principal in bucket.policy().into_iter().flat_map(Policy::principals) {
                if let Principal::Account(account) = principal {
                    accounts.insert(account);
                }
            }
        }
        for name in accounts {
            let account = if_found(client.show_account(name).await)?;
            state.accounts.extend(account.map(|account| (account.name, account.properties)));
        }
        Ok(state)
    }

    /// Whether a named policy, or a policy of a group, has a Deny.
    pub fn has_deny(&self, name: &IdentityName) -> bool {
        let Some(identity) = self.identities.get(name) else { return false };
        let denies = |text| Statements::parse(Some(text)).is_none_or(|policy| policy.has_deny());
        let inline = identity.inline_policies.values().map(String::as_str);
        let mut attached = identity.policies.iter();
        inline.chain(identity.document()).any(denies)
            || attached.any(|policy| self.has_deny(&name.sibling(IdentityKind::Policy, policy)))
    }

    async fn read_identities(
        &mut self,
        client: &Client,
        declarations: &Declarations,
    ) -> Result<(), Error> {
        let policies = declarations.buckets.iter().filter_map(DeclaredBucket::policy);
        let named: BTreeSet<_> = policies
            .flat_map(Policy::principals)
            .filter_map(|principal| match principal {
                Principal::Account(account) => Some(Some(account)),
                Principal::User(user) => Some(user.account()),
                Principal::Role { account, .. } => Some(account.as_ref()),
                Principal::Everybody | Principal::Provider { .. } => None,
            })
            .chain(declarations.identities.iter().map(|identity| identity.name.account.as_ref()))
            .map(|account| account.map_or("", AccountName::as_str))
            .collect();
        if named.is_empty() {
            return Ok(());
        }
        let iam = client.iam();
        for account in iam.accounts().await?.iter().map(Some).chain([None]) {
            if named.iter().any(|text| arn::is_account(text, account)) {
                for kind in IdentityKind::ALL {
                    let listed = iam.list(account, kind).await?.into_iter();
                    self.identities
                        .extend(listed.map(|identity| (identity.name.clone(), identity)));
                }
            }
        }
        Ok(())
    }

    async fn compare_secrets(
        &mut self,
        client: &Client,
        declarations: &Declarations,
    ) -> Result<(), Error> {
        for user in &declarations.users {
            if let Some(password) = &user.password
                && self.users.contains_key(&user.name)
            {
                match client.users().authenticate(&user.name, password).await {
                    Ok(user) => self.matching_passwords.extend([user.name]),
                    Err(error) if error.is_suspended() => {
                        self.matching_passwords.insert(user.name.clone());
                    }
                    Err(Error::Denied(_)) => {}
                    Err(error) => return Err(error),
                }
            }
            for key in &user.keys {
                if let Some(secret) = &key.secret
                    && self.keys.contains_key(&key.id)
                    && client.access_keys().has_secret_key(&key.id, secret).await?
                {
                    self.matching_secrets.insert(key.id.clone());
                }
            }
        }
        Ok(())
    }
}

impl ObservedBucket {
    pub fn settings(&self) -> BucketSettings {
        let mut settings = BucketSettings::default();
        for (kind, stored) in &self.configs {
            settings.load(*kind, Some(stored));
        }
        settings
    }

    async fn read(client: &Client, bucket: &DeclaredBucket) -> Result<Self, Error> {
        let DeclaredBucket { account, name, .. } = bucket;
        let container = if_found(client.show_container(account, name).await)?;
        let claim = client.buckets().show(name).await?;
        let is_taken = match claim.as_ref().filter(|claim| claim.account != *account) {
            Some(claim) => if_found(client.show_container(&claim.account, name).await)?.is_some(),
            None => false,
        };
        let mut configs: BTreeMap<DocumentKind, Vec<u8>> = BTreeMap::new();
        for &kind in container.iter().flat_map(|container| container.documents.keys()) {
            configs.extend(
                client.document(account, name, kind).await?.map(|(_, bytes)| (kind, bytes)),
            );
        }
        let before = configs.len();
        configs.retain(|_, stored| stored.as_slice() != model::DEFAULT_BLOCK);
        let has_default_block = configs.len() < before;
        let (mut replication, mut replica) = (None, None);
        if container.is_some() && bucket.has_replication() {
            let stored = client.replication(account, name);
            replication = stored.status().await?;
            replica = stored.replica().await?.map(|replica| replica.user);
        }
        Ok(Self { container, claim, is_taken, configs, has_default_block, replication, replica })
    }
}

pub(super) fn if_found<T>(result: Result<T, Error>) -> Result<Option<T>, Error> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}
