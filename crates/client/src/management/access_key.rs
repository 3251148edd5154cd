//! S3 access keys, and the master key that encrypts (seals) their secrets.

use crate::{Client, Error, rpc::metadata::MetadataRpc};
use boxed::boxed;
use model::{AccessKey, AccessKeyId, Sealed, SecretKey, UserName, report::PasswordCheck};
use proto::v1::{
    self,
    update_access_key_request::{Expiry, Policy},
};
use std::sync::Arc;
use transport::SealingKey;

/// The access key API, from [`Client::access_keys`]. Users manage their own keys; operators manage all.
#[derive(Clone)]
pub struct AccessKeys {
    metadata: Arc<MetadataRpc>,
}

impl Client {
    /// The API for the keys with which S3 clients sign requests.
    pub fn access_keys(&self) -> AccessKeys {
        AccessKeys { metadata: self.inner.metadata.clone() }
    }
}

impl AccessKeys {
    /// Creates a key with its user's permissions, restricted by `policy` (at most 20 KiB; only gateways parse it).
    ///
    /// # Errors
    /// [`Error::AlreadyExists`] if the ID is in use or reserved, [`Error::Exhausted`] if the user has 100 keys,
    /// [`Error::Conflict`] if the cluster secret does not decrypt the master key.
    #[boxed]
    pub async fn create(
        &self,
        user: &UserName,
        id: &AccessKeyId,
        secret: &SecretKey,
        policy: Option<String>,
    ) -> Result<AccessKey, Error> {
        self.create_with_expiry(user, id, secret, policy, None).await
    }

    /// Like [`Self::create`], for a key that stops working at `expires`, in seconds since 1970. So do its sessions and
    /// presigned URLs.
    #[boxed]
    pub async fn create_with_expiry(
        &self,
        user: &UserName,
        id: &AccessKeyId,
        secret: &SecretKey,
        policy: Option<String>,
        expires: Option<u64>,
    ) -> Result<AccessKey, Error> {
        let key = AccessKey { expires, ..AccessKey::new(id.clone(), user.clone(), policy) };
        self.create_as(key, secret).await
    }

    /// Creates a key with the ID, the user, the policy, the expiry and the two flags of `key`.
    #[doc(hidden)]
    #[boxed]
    pub async fn create_as(&self, key: AccessKey, secret: &SecretKey) -> Result<AccessKey, Error> {
        let request = v1::CreateAccessKeyRequest {
            request_id: self.metadata.request_id(),
            id: key.id.to_string(),
            user: key.user.to_string(),
            secret: secret.reveal().to_owned(),
            policy: key.policy,
            expires: key.expires,
            is_admin: key.is_admin,
            as_user: key.is_created_by_user,
        };
        let created = self.metadata.create_access_key(request);
        let created = AccessKey::try_from(created.await?)?;
        // A node of 0.5 ignores the flag.
        if key.is_admin && !created.is_admin {
            self.delete(&created.id).await?;
            return Err(Error::invalid("an admin key needs release 0.6: finish the upgrade"));
        }
        Ok(created)
    }

    /// Lists the keys of one user, or all keys visible to the caller, sorted by user and ID.
    #[boxed]
    pub async fn list(&self, user: Option<&UserName>) -> Result<Vec<AccessKey>, Error> {
        let mut keys: Vec<AccessKey> = Vec::new();
        loop {
            let request = v1::ListAccessKeysRequest {
                user: user.map(ToString::to_string),
                after: keys.last().cloned().map(Into::into),
            };
            let page = self.metadata.list_access_keys(request).await?;
            let has_more = page.truncated && !page.keys.is_empty();
            for key in page.keys {
                keys.push(key.try_into()?);
            }
            if !has_more {
                return Ok(keys);
            }
        }
    }

    /// Changes a key. `None` leaves a field as it is; `Some(None)` removes the policy.
    #[boxed]
    pub async fn update(
        &self,
        id: &AccessKeyId,
        enabled: Option<bool>,
        policy: Option<Option<String>>,
    ) -> Result<(), Error> {
        self.update_as(None, id, enabled, policy, None).await
    }

    /// Like [`Self::update`], and also sets the expiry, in seconds since 1970. With `None`, the key never expires.
    ///
    /// # Errors
    /// [`Error::Denied`] if a user extends an expiry that an operator has set.
    #[boxed]
    pub async fn update_with_expiry(
        &self,
        id: &AccessKeyId,
        enabled: Option<bool>,
        policy: Option<Option<String>>,
        expires: Option<u64>,
    ) -> Result<(), Error> {
        self.update_as(None, id, enabled, policy, Some(Expiry { at: expires })).await
    }

    /// Enables or disables a key as its user would: the key must be that user's, and an operator's restrictions hold.
    #[boxed]
    pub async fn set_enabled_for(
        &self,
        user: &UserName,
        id: &AccessKeyId,
        enabled: bool,
    ) -> Result<(), Error> {
        self.update_as(Some(user), id, Some(enabled), None, None).await
    }

    async fn update_as(
        &self,
        user: Option<&UserName>,
        id: &AccessKeyId,
        enabled: Option<bool>,
        policy: Option<Option<String>>,
        expiry: Option<Expiry>,
    ) -> Result<(), Error> {
        let request = v1::UpdateAccessKeyRequest {
            acting_user: user.map(ToString::to_string),
            request_id: self.metadata.request_id(),
            id: id.to_string(),
            enabled,
            policy: policy.map(|text| Policy { text }),
            expiry,
        };
        self.metadata.update_access_key(request).await
    }

    /// Whether a key exists and has this secret. For operators.
    #[boxed]
    pub async fn has_secret_key(
        &self,
        id: &AccessKeyId,
        secret: &SecretKey,
    ) -> Result<bool, Error> {
        let request =
            v1::CheckSecretKeyRequest { id: id.to_string(), secret: secret.reveal().to_owned() };
        let response = self.metadata.check_secret_key(request);
        Ok(response.await?.matches)
    }

    /// Compares a user's password with `secrets`, and with those of the keys that operators have created for the user.
    #[doc(hidden)]
    #[boxed]
    pub async fn check_password(
        &self,
        user: &UserName,
        secrets: Vec<String>,
    ) -> Result<PasswordCheck, Error> {
        let request = v1::CheckPasswordRequest { user: user.to_string(), secrets };
        self.metadata.check_password(request).await
    }

    /// Replaces the secret of a user's key atomically. The key keeps its policy, and stays enabled or disabled. For
    /// operators.
    #[boxed]
    pub async fn set_secret_key(
        &self,
        user: &UserName,
        id: &AccessKeyId,
        secret: &SecretKey,
    ) -> Result<(), Error> {
        let request = v1::SetSecretKeyRequest {
            request_id: self.metadata.request_id(),
            id: id.to_string(),
            user: user.to_string(),
            secret: secret.reveal().to_owned(),
        };
        self.metadata.set_secret_key(request).await
    }

    /// Deletes a key. Gateways may cache it for a few more seconds.
    #[boxed]
    pub async fn delete(&self, id: &AccessKeyId) -> Result<(), Error> {
        self.delete_as(None, id).await
    }

    /// Deletes a key as its user would, like [`Self::set_enabled_for`].
    #[boxed]
    pub async fn delete_for(&self, user: &UserName, id: &AccessKeyId) -> Result<(), Error> {
        self.delete_as(Some(user), id).await
    }

    async fn delete_as(&self, user: Option<&UserName>, id: &AccessKeyId) -> Result<(), Error> {
        let request = v1::DeleteAccessKeyRequest {
            acting_user: user.map(ToString::to_string),
            request_id: self.metadata.request_id(),
            id: id.to_string(),
        };
        self.metadata.delete_access_key(request).await
    }

    /// Returns a key, enabled or not, with its decrypted secret. For daemons. Returns `None` if the key does not exist,
    /// or was created before [`reset_master_key`](Self::reset_master_key), so that its secret cannot be decrypted.
    /// An expired key counts as disabled.
    #[doc(hidden)]
    #[boxed]
    pub async fn open(
        &self,
        id: &AccessKeyId,
        master: &SealingKey,
    ) -> Result<Option<(AccessKey, SecretKey)>, Error> {
        let request = v1::FindAccessKeyRequest { id: id.to_string() };
        let response = self.metadata.find_access_key(request).await?;
        let Some(details) = response.key.map(AccessKey::try_from).transpose()? else {
            return Ok(None);
        };
        let secret = master.open_secret(id, &details.user, &Sealed(response.sealed_secret));
        if secret.is_none() {
            tracing::warn!(%id, "an access key is encrypted with a master key that was lost: delete the key and \
             create a new one");
        }
        Ok(Some(details).zip(secret))
    }

    /// Reports that up to [`model::MAX_REPORTED_KEYS`] keys were just used. Only for daemons.
    #[doc(hidden)]
    #[boxed]
    pub async fn report_uses(&self, ids: &[AccessKeyId]) -> Result<(), Error> {
        let request =
            v1::ReportKeyUsesRequest { ids: ids.iter().map(ToString::to_string).collect() };
        // The call is idempotent, so it can be repeated like a read.
        self.metadata.report_key_uses(request).await
    }

    /// Returns the master key, decrypted with the sealing key that derives from the cluster secret.
    ///
    /// # Errors
    /// [`Error::Conflict`] if the master key was encrypted with a different secret.
    #[boxed]
    pub async fn master_key(&self, secret: &SealingKey) -> Result<SealingKey, Error> {
        Ok(secret.open_master(&self.fetch_sealed_master_keys().await?)?)
    }

    /// Encrypts the master key with both the old and a new cluster secret, so that the cluster can run with either.
    #[boxed]
    pub async fn change_secret(&self, old: &SealingKey, new: &SealingKey) -> Result<(), Error> {
        let current_seals = self.fetch_sealed_master_keys().await?;
        let master = old.open_master(&current_seals).map_err(|_| {
            Error::invalid(
                "the old secret does not decrypt the master key: specify the cluster's previous \
             secret",
            )
        })?;
        let seal = |secret: &SealingKey| secret.seal_master(self.metadata.random_bytes(), &master);
        self.replace_sealed_master_keys(&current_seals, &[seal(old), seal(new)]).await
    }

    /// Removes the copy of the master key that is encrypted with the old secret. Returns whether that copy existed.
    ///
    /// # Errors
    /// [`Error::Conflict`] while the metadata nodes run with the old secret.
    #[boxed]
    pub async fn drop_old_secret(&self) -> Result<bool, Error> {
        let current_seals = self.fetch_sealed_master_keys().await?;
        if current_seals.len() < 2 {
            return Ok(false);
        }
        self.replace_sealed_master_keys(&current_seals, &current_seals[1..]).await.map(|()| true)
    }

    /// Replaces a master key whose secret is lost. All access keys stop working, and objects that were encrypted with
    /// the old master key can never be read again.
    ///
    /// # Errors
    /// [`Error::Conflict`] if the cluster secret decrypts the current master key, or if `secret` does not derive from
    /// the cluster secret.
    #[boxed]
    pub async fn reset_master_key(&self, secret: &SealingKey) -> Result<(), Error> {
        let master = SealingKey::new(self.metadata.random_bytes());
        let seal = secret.seal_master(self.metadata.random_bytes(), &master);
        self.replace_sealed_master_keys(&self.fetch_sealed_master_keys().await?, &[seal]).await
    }

    async fn fetch_sealed_master_keys(&self) -> Result<Vec<Sealed>, Error> {
        let key = self.metadata.get_master_key();
        Ok(key.await?.seals.into_iter().map(Sealed).collect())
    }

    async fn replace_sealed_master_keys(
        &self,
        expected: &[Sealed],
        seals: &[Sealed],
    ) -> Result<(), Error> {
        let bytes = |seals: &[Sealed]| seals.iter().map(|seal| seal.0.clone()).collect();
        let request = v1::PutMasterKeyRequest {
            request_id: self.metadata.request_id(),
            expected: bytes(expected),
            seals: bytes(seals),
        };
        self.metadata.put_master_key(request).await
    }
}
