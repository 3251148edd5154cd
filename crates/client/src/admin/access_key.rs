//! Access keys of S3, and the master key that seals their secrets.

use crate::{
    Client, Error,
    level::KEYS,
    metadata::{DIRECTORY, Metadata, ask},
};
use boxed::boxed;
use model::{AccessKey, AccessKeyId, Sealed, SecretKey, UserName};
use proto::v1::{self, keys_client::KeysClient, update_access_key_request::Policy};
use std::sync::Arc;
use transport::SealingKey;

/// The calls about access keys. Users manage their own, operators those of all. From
/// [`Client::access_keys`].
#[derive(Clone)]
pub struct AccessKeys {
    metadata: Arc<Metadata>,
}

impl Client {
    /// The keys with which clients of S3 sign their requests.
    pub fn access_keys(&self) -> AccessKeys {
        AccessKeys { metadata: self.inner.metadata.clone() }
    }
}

impl AccessKeys {
    /// Makes a key with the rights of its user, narrowed by `policy` (at most 20 KiB; only gateways
    /// parse it).
    ///
    /// # Errors
    /// [`Error::AlreadyExists`] if the id is taken, [`Error::Exhausted`] if the user has 100 keys,
    /// [`Error::Conflict`] if the cluster's secret does not open the master key.
    #[boxed]
    pub async fn create(
        &self,
        user: &UserName,
        id: &AccessKeyId,
        secret: &SecretKey,
        policy: Option<String>,
    ) -> Result<AccessKey, Error> {
        let request = v1::CreateAccessKeyRequest {
            request_id: self.metadata.request_id(),
            id: id.to_string(),
            user: user.to_string(),
            secret: secret.reveal().to_owned(),
            policy,
        };
        let key =
            ask!(self.metadata, DIRECTORY, Write, KeysClient::create_access_key, request, KEYS);
        Ok(key.await?.try_into()?)
    }

    /// The keys of a user, or all that the caller may see, by user and id.
    #[boxed]
    pub async fn list(&self, user: Option<&UserName>) -> Result<Vec<AccessKey>, Error> {
        let mut keys: Vec<AccessKey> = Vec::new();
        loop {
            let request = v1::ListAccessKeysRequest {
                user: user.map(ToString::to_string),
                after: keys.last().cloned().map(Into::into),
            };
            let page =
                ask!(self.metadata, DIRECTORY, Read, KeysClient::list_access_keys, request, KEYS)
                    .await?;
            let more = page.truncated && !page.keys.is_empty();
            for key in page.keys {
                keys.push(key.try_into()?);
            }
            if !more {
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
        let request = v1::UpdateAccessKeyRequest {
            request_id: self.metadata.request_id(),
            id: id.to_string(),
            enabled,
            policy: policy.map(|text| Policy { text }),
        };
        ask!(self.metadata, DIRECTORY, Write, KeysClient::update_access_key, request, KEYS).await?;
        Ok(())
    }

    /// Removes a key. Gateways remember it for some seconds.
    #[boxed]
    pub async fn delete(&self, id: &AccessKeyId) -> Result<(), Error> {
        let request_id = self.metadata.request_id();
        let request = v1::DeleteAccessKeyRequest { request_id, id: id.to_string() };
        ask!(self.metadata, DIRECTORY, Write, KeysClient::delete_access_key, request, KEYS).await?;
        Ok(())
    }

    /// A key with its secret, be it enabled or not. For daemons. A key from before
    /// [`reset_master_key`](Self::reset_master_key) counts as absent.
    #[boxed]
    pub async fn open(
        &self,
        id: &AccessKeyId,
        master: &SealingKey,
    ) -> Result<Option<(AccessKey, SecretKey)>, Error> {
        let request = v1::FindAccessKeyRequest { id: id.to_string() };
        let found =
            ask!(self.metadata, DIRECTORY, Read, KeysClient::find_access_key, request, KEYS)
                .await?;
        let Some(key) = found.key.map(AccessKey::try_from).transpose()? else { return Ok(None) };
        let secret = master.open_secret(id, &key.user, &Sealed(found.sealed_secret));
        if secret.is_none() {
            tracing::warn!(%id, "an access key is sealed under a lost master key: replace the key");
        }
        Ok(Some(key).zip(secret))
    }

    /// The master key, opened with the sealing key of the cluster's secret.
    ///
    /// # Errors
    /// [`Error::Conflict`] if it is sealed under other secrets.
    #[boxed]
    pub async fn master_key(&self, secret: &SealingKey) -> Result<SealingKey, Error> {
        Ok(secret.open_master(&self.seals().await?)?)
    }

    /// Seals the master key under the old secret and a new one. The cluster may run with either.
    #[boxed]
    pub async fn change_secret(&self, old: &SealingKey, new: &SealingKey) -> Result<(), Error> {
        let before = self.seals().await?;
        let master = old.open_master(&before).map_err(|_| {
            Error::invalid("the old secret does not open the master key: name the earlier secret")
        })?;
        let seal = |secret: &SealingKey| secret.seal_master(self.metadata.random_bytes(), &master);
        self.put_seals(&before, &[seal(old), seal(new)]).await
    }

    /// Removes the seal of the old secret, and tells whether there was one.
    ///
    /// # Errors
    /// [`Error::Conflict`] while the metadata nodes run with the old secret.
    #[boxed]
    pub async fn drop_old_secret(&self) -> Result<bool, Error> {
        let before = self.seals().await?;
        if before.len() < 2 {
            return Ok(false);
        }
        self.put_seals(&before, &before[1..]).await.map(|()| true)
    }

    /// Replaces a master key whose secret is lost. All access keys stop working, and objects that were
    /// encrypted under it can never be read again.
    ///
    /// # Errors
    /// [`Error::Conflict`] if the cluster's secret opens the present key, or `secret` is not of it.
    #[boxed]
    pub async fn reset_master_key(&self, secret: &SealingKey) -> Result<(), Error> {
        let master = SealingKey::new(self.metadata.random_bytes());
        let seal = secret.seal_master(self.metadata.random_bytes(), &master);
        self.put_seals(&self.seals().await?, &[seal]).await
    }

    async fn seals(&self) -> Result<Vec<Sealed>, Error> {
        let key =
            ask!(self.metadata, DIRECTORY, Read, KeysClient::get_master_key, v1::Empty {}, KEYS);
        Ok(key.await?.seals.into_iter().map(Sealed).collect())
    }

    async fn put_seals(&self, expected: &[Sealed], seals: &[Sealed]) -> Result<(), Error> {
        let bytes = |seals: &[Sealed]| seals.iter().map(|seal| seal.0.clone()).collect();
        let request = v1::PutMasterKeyRequest {
            request_id: self.metadata.request_id(),
            expected: bytes(expected),
            seals: bytes(seals),
        };
        ask!(self.metadata, DIRECTORY, Write, KeysClient::put_master_key, request, KEYS).await?;
        Ok(())
    }
}
