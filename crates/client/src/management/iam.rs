//! Identities and KMS keys, for operators and gateways.

use crate::{Client, Error};
use boxed::boxed;
use model::{
    AccountName, AccountNumber, Identity, IdentityKind, IdentityName, KmsKey, KmsKeyRef, Principal,
    Subject,
};
use proto::v1;

/// Maximum attempts of an update that loses against concurrent ones. Each loss means that another update succeeded.
const MAX_ATTEMPTS: usize = 64;

type IdentityChange<'a> = &'a (dyn Fn(&mut Identity) + Sync);

/// The API for users' rights, groups, IAM roles, named policies, OIDC providers and KMS keys, from [`Client::iam`].
/// Other users than operators can only [check](Self::check) requests, and read the identities of their account as far as
/// their policies allow.
#[derive(Clone)]
pub struct Iam {
    pub(super) client: Client,
}

/// One page of names, from [`Iam::names_from`] or [`Iam::holders_from`].
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct NamePage {
    /// The names.
    pub names: Vec<IdentityName>,
    /// The first name of the next page; `None` on the last.
    pub next: Option<IdentityName>,
}

impl Client {
    /// Returns the API for managing identities and KMS keys.
    pub fn iam(&self) -> Iam {
        Iam { client: self.clone() }
    }
}

impl Iam {
    /// Returns an identity. Every user has one, which is empty at first.
    #[boxed]
    pub async fn get(&self, name: &IdentityName) -> Result<Option<Identity>, Error> {
        let mut page =
            self.client.metadata().get_identity(v1::IdentityName::from(name.clone())).await?;
        Ok(page.identities.pop().map(TryInto::try_into).transpose()?)
    }

    /// Lists by name the identities of one kind in an account, or those without an account.
    #[boxed]
    pub async fn list(
        &self,
        account: Option<&AccountName>,
        kind: IdentityKind,
    ) -> Result<Vec<Identity>, Error> {
        self.list_pages(account, kind, false).await
    }

    /// Like [`Self::list`], with only the name and the path of each identity.
    #[boxed]
    pub async fn names(
        &self,
        account: Option<&AccountName>,
        kind: IdentityKind,
    ) -> Result<Vec<(String, String)>, Error> {
        let identities = self.list_pages(account, kind, true).await?;
        Ok(identities.into_iter().map(|identity| (identity.name.name, identity.path)).collect())
    }

    async fn list_pages(
        &self,
        account: Option<&AccountName>,
        kind: IdentityKind,
        names_only: bool,
    ) -> Result<Vec<Identity>, Error> {
        let mut identities: Vec<Identity> = Vec::new();
        loop {
            let after = identities.last().map_or("", |last| &last.name.name);
            let request = v1::IdentityName::from(IdentityName::new(account.cloned(), kind, after));
            let page = match names_only {
                true => self.client.metadata().list_identity_names(request).await?,
                false => self.client.metadata().list_identities(request).await?,
            };
            for identity in page.identities {
                identities.push(identity.try_into()?);
            }
            if !page.truncated {
                identities.sort_unstable_by(|a, b| a.name.name.cmp(&b.name.name));
                return Ok(identities);
            }
        }
    }

    /// Lists the members of a group, or the identities that a named or built-in policy is attached to.
    #[boxed]
    pub async fn holders(&self, name: &IdentityName) -> Result<Vec<IdentityName>, Error> {
        let holders =
            self.client.metadata().list_holders(v1::IdentityName::from(name.clone())).await?;
        Ok(holders.names.into_iter().map(TryInto::try_into).collect::<Result<_, _>>()?)
    }

    /// Lists up to `limit` identities with the account and the kind of `first`, from that name on and regardless of
    /// case. With a `path_prefix`, a page can be short although more follow. Needs the cluster secret.
    #[boxed]
    pub async fn names_from(
        &self,
        first: &IdentityName,
        path_prefix: &str,
        limit: u32,
    ) -> Result<NamePage, Error> {
        let first = Some(first.clone().into());
        let path_prefix = path_prefix.to_owned();
        self.name_page(v1::ListNamePageRequest { first, limit, path_prefix, holders_of: None })
            .await
    }

    /// Lists up to `limit` of the [holders](Self::holders) of `target`, by kind and name, from `first` on. Needs the
    /// cluster secret.
    #[boxed]
    pub async fn holders_from(
        &self,
        target: &IdentityName,
        first: &IdentityName,
        limit: u32,
    ) -> Result<NamePage, Error> {
        let request = v1::ListNamePageRequest {
            first: Some(first.clone().into()),
            limit,
            path_prefix: String::new(),
            holders_of: Some(target.clone().into()),
        };
        self.name_page(request).await
    }

    async fn name_page(&self, request: v1::ListNamePageRequest) -> Result<NamePage, Error> {
        let metadata = &self.client.inner.metadata;
        let page = metadata.list_name_page(request).await?;
        let names = page.names.into_iter().map(IdentityName::try_from).collect::<Result<_, _>>()?;
        Ok(NamePage { names, next: page.next.map(IdentityName::try_from).transpose()? })
    }

    /// Stores an identity from [`Identity::new`], or one that was read and then changed, and returns it as stored.
    /// Policies are not parsed here; one that cannot be parsed denies every request of its holders.
    ///
    /// # Errors
    /// - [`Error::AlreadyExists`] if the name of a new identity is taken, regardless of case.
    /// - [`Error::Precondition`] if the identity has changed since it was read.
    /// - [`Error::NotFound`] if the identity, or one of its groups or policies, does not exist.
    /// - [`Error::Exhausted`] if a limit is exceeded.
    #[boxed]
    pub async fn put(&self, identity: &Identity) -> Result<Identity, Error> {
        self.write(identity, false).await
    }

    /// Like [`Self::put`], but also creates the user: a member whose key nobody knows.
    #[boxed]
    pub async fn create_user(&self, identity: &Identity) -> Result<Identity, Error> {
        self.write(identity, true).await
    }

    async fn write(&self, identity: &Identity, create_user: bool) -> Result<Identity, Error> {
        let (request_id, identity) = (self.request_id(), Some(identity.clone().into()));
        let request = v1::PutIdentityRequest { request_id, identity, create_user };
        Ok(self.client.metadata().put_identity(request).await?.try_into()?)
    }

    /// Reads, changes and stores an identity, and starts over after a concurrent change. Writes nothing if `change`
    /// has no effect.
    #[boxed]
    pub async fn update(
        &self,
        name: &IdentityName,
        change: IdentityChange<'_>,
    ) -> Result<Identity, Error> {
        let kind = name.kind;
        let missing =
            || model::Error::not_found(Subject::User, format!("there is no {kind} {name}"));
        for _ in 0..MAX_ATTEMPTS {
            let before = self.get(name).await?.ok_or_else(missing)?;
            let mut identity = before.clone();
            change(&mut identity);
            if identity == before {
                return Ok(before);
            }
            match self.put(&identity).await {
                Err(Error::Precondition(_)) => {}
                outcome => return outcome,
            }
        }
        Err(Error::unavailable(format!("{kind} {name} keeps changing: try again")))
    }

    /// Ends all sessions and share links of a user or IAM role, and from feature level 15 on the logins of a user.
    #[boxed]
    pub async fn revoke_sessions(&self, name: &IdentityName) -> Result<(), Error> {
        self.update(name, &|identity| identity.session_generation += 1).await.map(drop)
    }

    /// Deletes an identity. With a user's identity, the user and its access keys are deleted too.
    ///
    /// # Errors
    /// [`Error::Conflict`] for a group with members or an attached policy, and [`Error::Precondition`] if `revision` is
    /// not the stored one.
    #[boxed]
    pub async fn delete(&self, name: &IdentityName, revision: Option<u64>) -> Result<(), Error> {
        let (request_id, name) = (self.request_id(), Some(name.clone().into()));
        let request = v1::DeleteIdentityRequest { request_id, name, revision };
        self.client.metadata().delete_identity(request).await
    }

    /// Returns a user or IAM role with all policies that apply to it.
    #[boxed]
    pub async fn resolve(&self, name: &IdentityName) -> Result<Option<Principal>, Error> {
        let response =
            self.client.metadata().resolve_principal(v1::IdentityName::from(name.clone())).await?;
        Ok(response.principal.map(TryInto::try_into).transpose()?)
    }

    /// Lists by name the accounts that ever had a user, an identity or a KMS key.
    #[boxed]
    pub async fn accounts(&self) -> Result<Vec<AccountName>, Error> {
        let mut accounts: Vec<AccountName> = Vec::new();
        loop {
            let first = accounts.last().map_or(0, |last| AccountNumber::of(last).get() + 1);
            let page = self.numbered_accounts(first, 1000).await?;
            if page.is_empty() {
                accounts.sort();
                return Ok(accounts);
            }
            accounts.extend(page);
        }
    }

    /// Returns the account among [`Self::accounts`] that has a number.
    #[boxed]
    pub async fn account_of(&self, number: AccountNumber) -> Result<Option<AccountName>, Error> {
        let next = self.numbered_accounts(number.get(), 1).await?.pop();
        Ok(next.filter(|account| AccountNumber::of(account) == number))
    }

    async fn numbered_accounts(&self, first: u64, limit: u32) -> Result<Vec<AccountName>, Error> {
        let request = v1::ListNumberedAccountsRequest { first, limit };
        let page = self.client.metadata().list_numbered_accounts(request).await?;
        Ok(page.accounts.iter().map(|account| account.parse()).collect::<Result<_, _>>()?)
    }

    /// Returns a KMS key.
    #[boxed]
    pub async fn kms_key(
        &self,
        account: &AccountName,
        which: &KmsKeyRef,
    ) -> Result<Option<KmsKey>, Error> {
        let (name, number) = match which {
            KmsKeyRef::Name(name) => (Some(name.clone()), 0),
            KmsKeyRef::Number(number) => (None, *number),
        };
        let request = v1::GetKmsKeyRequest { account: account.to_string(), name, number };
        Ok(self
            .client
            .metadata()
            .get_kms_key(request)
            .await?
            .keys
            .pop()
            .map(TryInto::try_into)
            .transpose()?)
    }

    /// Lists the KMS keys of one account or of all, by account and number.
    #[boxed]
    pub async fn kms_keys(&self, account: Option<&AccountName>) -> Result<Vec<KmsKey>, Error> {
        let mut keys = Vec::new();
        loop {
            let (account, after) = (account.map(ToString::to_string), keys.last().cloned());
            let page = self
                .client
                .metadata()
                .list_kms_keys(v1::ListKmsKeysRequest { account, after })
                .await?;
            keys.extend(page.keys);
            if !page.truncated {
                return Ok(keys.into_iter().map(KmsKey::try_from).collect::<Result<_, _>>()?);
            }
        }
    }

    /// Stores a key from [`KmsKey::new`], or one that was read and then changed, and returns it as stored.
    ///
    /// # Errors
    /// [`Error::AlreadyExists`] if the name of a new key is taken, [`Error::Precondition`] if the key has changed since
    /// it was read, and [`Error::Invalid`] if a version would be lost.
    #[boxed]
    pub async fn put_kms_key(&self, key: &KmsKey) -> Result<KmsKey, Error> {
        let (request_id, key) = (self.request_id(), Some(key.clone().into()));
        Ok(self
            .client
            .metadata()
            .put_kms_key(v1::PutKmsKeyRequest { request_id, key })
            .await?
            .try_into()?)
    }

    /// Deletes a KMS key that [is unused](KmsKey::is_unused), such as one with a misspelt Vault.
    ///
    /// # Errors
    /// [`Error::Conflict`] for a key that may have objects.
    #[boxed]
    pub async fn delete_kms_key(&self, account: &AccountName, name: &str) -> Result<(), Error> {
        let request = v1::DeleteKmsKeyRequest {
            request_id: self.request_id(),
            account: account.to_string(),
            name: name.to_owned(),
        };
        let metadata = &self.client.inner.metadata;
        metadata.delete_kms_key(request).await
    }

    fn request_id(&self) -> Vec<u8> {
        self.client.inner.metadata.request_id()
    }
}
