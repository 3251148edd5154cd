//! Moves data keys between clusters: the source opens them, and the replica seals them under its own keys.

use crate::objects::{address::FullObjectName, error::Error, gateway::Gateway, kms::KeyUse};
use client::{
    AccountName, Container, ContainerName, KeyId, ObjectName, WrappingKey,
    types::{DataKey, Encryption, KeyHolder},
};
use replication::{Cipher, Entry, TransferKey};

impl Gateway {
    /// Unseals a data key of SSE-S3 or SSE-KMS for a replication job.
    #[boxed::boxed]
    pub async fn open_key_for_job(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
        sealed: &Encryption,
    ) -> Result<DataKey, Error> {
        let name = FullObjectName {
            account: account.clone(),
            container: container.clone(),
            object: object.clone(),
        };
        let key_use = KeyUse::decrypt(&name);
        let id @ KeyId::Kms { version, .. } = KeyId::of(sealed) else {
            return Ok(self.open_data_key(sealed, key_use).await?.data);
        };
        let wrapping = Box::pin(self.kms_version_for_job(id, version, key_use)).await?;
        wrapping.open(sealed).ok_or(Error::WrongMasterKey)
    }

    /// Whether a data key is sealed under a master key that the cluster no longer has. Asks no Vault.
    #[boxed::boxed]
    pub async fn has_lost_key(&self, sealed: &Encryption) -> Result<bool, Error> {
        let id = KeyId::of(sealed);
        let is_built_in = match id {
            KeyId::Kms { .. } => self.kms_key_of(id).await?.is_some_and(|key| key.vault.is_none()),
            _ => sealed.by != KeyHolder::Customer,
        };
        Ok(is_built_in
            && WrappingKey::new(id, *self.master_key().await?.reveal()).open(sealed).is_none())
    }

    /// The key that a mirror sends with a version's stored bytes.
    #[boxed::boxed]
    pub async fn transfer_key(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
        sealed: Option<&Encryption>,
    ) -> Result<Option<TransferKey>, Error> {
        let Some(sealed) = sealed else { return Ok(None) };
        if sealed.by == KeyHolder::Customer {
            return Ok(Some(TransferKey::Customer(sealed.clone())));
        }
        let key =
            *Box::pin(self.open_key_for_job(account, container, object, sealed)).await?.reveal();
        Ok(Some(TransferKey::Managed {
            key,
            is_kms: matches!(KeyId::of(sealed), KeyId::Kms { .. }),
        }))
    }

    /// Names the KMS key of a version, so that the replica cannot fall back to SSE-S3.
    #[boxed::boxed]
    pub async fn name_kms_key(
        &self,
        account: &AccountName,
        container: &ContainerName,
        sealed: &Encryption,
        key: [u8; 32],
    ) -> Result<TransferKey, Error> {
        let kms_key = self.kms_key_of(KeyId::of(sealed)).await?;
        let name = kms_key.ok_or(Error::Unreadable("its KMS key is missing"))?.name.clone();
        let settings = self.settings_by_name(account, Some(container)).await?;
        let source_default = settings.default_kms_key().map(str::to_owned);
        Ok(TransferKey::Kms { key, name, source_default })
    }

    /// The sealed key that a replica stores for an entry. The format stays the source's, because the ciphertext does.
    #[boxed::boxed]
    pub async fn seal_transfer_key(
        &self,
        container: &Container,
        entry: &Entry,
        key: &TransferKey,
    ) -> Result<Encryption, Error> {
        let (key, is_kms) = match key {
            TransferKey::Customer(sealed) => return Ok(sealed.clone()),
            TransferKey::Managed { key, is_kms } => (*key, *is_kms),
            TransferKey::Kms { key, name, source_default } => {
                let settings = self.settings(container).await?;
                let is_account_mirror =
                    self.sender().user().is_some_and(model::sites::is_site_user);
                let name = match settings.default_kms_key() {
                    Some(own) if !is_account_mirror && Some(own) != source_default.as_deref() => {
                        own
                    }
                    _ => name.as_str(),
                };
                let key_use =
                    KeyUse::encrypt(&container.account, &container.name, Some(&entry.name));
                let wrapping = Box::pin(self.newest_kms_version(name, key_use)).await?;
                return Ok(wrapping.seal(*key, self.env.random_bytes()).sealed().clone());
            }
        };
        let wrapping = match entry.cipher {
            Some(Cipher::MANAGED) => self.replica_key(container, &entry.name, is_kms).await?,
            _ => WrappingKey::new(
                KeyId::Legacy(KeyHolder::Cluster),
                *self.master_key().await?.reveal(),
            ),
        };
        Ok(wrapping.seal(key, self.env.random_bytes()).sealed().clone())
    }

    /// The wrapping key for a replica's new version: its default KMS key if one is wanted and set, else that of SSE-S3.
    #[boxed::boxed]
    pub async fn replica_key(
        &self,
        container: &Container,
        object: &ObjectName,
        wants_kms: bool,
    ) -> Result<WrappingKey, Error> {
        let Container { account, name, .. } = container;
        if wants_kms && let Some(key) = self.settings(container).await?.default_kms_key() {
            return Box::pin(
                self.newest_kms_version(key, KeyUse::encrypt(account, name, Some(object))),
            )
            .await;
        }
        let id = KeyId::Account(model::AccountNumber::of(account).get());
        Ok(WrappingKey::new(id, *self.master_key().await?.reveal()))
    }
}
