//! Chooses and opens the keys of encrypted objects. The client library runs the ciphers.
//!
//! Each object has a random data key, which is stored with it, sealed under a wrapping key. That key comes from the
//! customer (SSE-C), from the master key (SSE-S3) or from a KMS key (SSE-KMS).

use crate::{
    env::GatewayEnv,
    objects::{error::Error, gateway::Gateway, kms::KeyUse},
};
use client::{
    Container, KeyId, ObjectName, WrappingKey,
    types::{DataKey, Encryption, KeyHolder},
};
use model::iam::AccountNumber;
use sha2::{Digest, Sha256};

/// Domain separation for ETags derived from a customer's key.
const ETAG_CONTEXT: &[u8] = b"cairn etag";

/// The key of SSE-C.
#[derive(Clone, Copy)]
pub struct CustomerKey(pub [u8; 32]);

impl CustomerKey {
    /// The value stored in place of the plaintext's MD5, so that only the key's holder can compare the ETag with a guess.
    /// It cannot depend on the data key: each attempt of a retried request has its own, but must store the same value.
    pub fn stored_md5(self, md5: [u8; 16]) -> [u8; 16] {
        // The input has a fixed length and the output is truncated, so no HMAC is needed.
        let hash = Sha256::digest([ETAG_CONTEXT, &self.0, &md5].concat());
        std::array::from_fn(|index| hash[index])
    }

    /// The key for a new object.
    pub fn for_new_object(self) -> ObjectKey {
        ObjectKey { wrapping: WrappingKey::new(KeyId::Customer, self.0), customer: Some(self) }
    }

    /// Unseals a data key; `None` if it is sealed under another key.
    pub fn open(self, sealed: &Encryption) -> Option<OpenKey> {
        let data = WrappingKey::new(KeyId::of(sealed), self.0).open(sealed)?;
        Some(OpenKey { data, customer: Some(self) })
    }
}

/// The key under which a new object is encrypted.
#[derive(Clone)]
pub struct ObjectKey {
    /// Seals the object's data key.
    pub wrapping: WrappingKey,
    /// Set for SSE-C.
    pub customer: Option<CustomerKey>,
}

impl ObjectKey {
    /// A new, sealed data key for a multipart upload.
    pub fn generate(&self, env: &GatewayEnv) -> Encryption {
        self.wrapping.generate(env.random_bytes()).sealed().clone()
    }
}

impl From<WrappingKey> for ObjectKey {
    fn from(wrapping: WrappingKey) -> Self {
        Self { wrapping, customer: None }
    }
}

/// The unsealed data key of an object or a multipart upload.
#[derive(Clone)]
pub struct OpenKey {
    pub data: DataKey,
    /// Set for SSE-C.
    pub customer: Option<CustomerKey>,
}

/// Whether a copy under `key` may share the stored data of its source. Under another wrapping key it may not: the
/// source's key would still open the copy.
pub fn can_link(source: Option<&Encryption>, key: Option<&ObjectKey>) -> bool {
    match (source, key) {
        (Some(sealed), Some(key)) => key.wrapping.open(sealed).is_some(),
        (source, key) => source.is_none() && key.is_none(),
    }
}

impl Gateway {
    /// The key for a new object: the named KMS key, or else that of SSE-S3.
    pub(crate) async fn managed_key(
        &self,
        kms_key: Option<&str>,
        key_use: KeyUse<'_>,
    ) -> Result<ObjectKey, Error> {
        if let Some(name) = kms_key {
            return Ok(Box::pin(self.newest_kms_version(name, key_use)).await?.into());
        }
        let id = KeyId::Account(AccountNumber::of(key_use.account).get());
        Ok(WrappingKey::new(id, *self.master_key().await?.reveal()).into())
    }

    /// The key for a new object by the container's default encryption.
    pub async fn default_key(
        &self,
        container: &Container,
        object: Option<&ObjectName>,
    ) -> Result<Option<ObjectKey>, Error> {
        let settings = self.settings(container).await?;
        if !settings.encrypts_by_default() {
            return Ok(None);
        }
        let key_use = KeyUse::encrypt(&container.account, &container.name, object);
        Box::pin(self.managed_key(settings.default_kms_key(), key_use)).await.map(Some)
    }

    /// The key for a copy whose request cannot name one. Without a default, the copy of an encrypted object stays
    /// encrypted, and within an account keeps its KMS key.
    pub(crate) async fn key_for_copy(
        &self,
        source: Option<&Encryption>,
        destination: &Container,
        object: Option<&ObjectName>,
    ) -> Result<Option<ObjectKey>, Error> {
        let default = self.default_key(destination, object).await?;
        let Some(sealed) = source.filter(|_| default.is_none()) else { return Ok(default) };
        let account = &destination.account;
        let key = self.kms_key_of(KeyId::of(sealed)).await?.filter(|key| key.account == *account);
        let key_use = KeyUse::encrypt(account, &destination.name, object);
        self.managed_key(key.as_ref().map(|key| key.name.as_str()), key_use).await.map(Some)
    }

    /// Unseals a data key of SSE-S3 or SSE-KMS for the request's sender.
    pub async fn open_data_key(
        &self,
        sealed: &Encryption,
        key_use: KeyUse<'_>,
    ) -> Result<OpenKey, Error> {
        let wrapping = match KeyId::of(sealed) {
            _ if sealed.by == KeyHolder::Customer => return Err(Error::NeedsKey),
            id @ KeyId::Kms { version, .. } => {
                Box::pin(self.stored_kms_version(id, version, key_use)).await?
            }
            id => WrappingKey::new(id, *self.master_key().await?.reveal()),
        };
        Ok(OpenKey { data: wrapping.open(sealed).ok_or(Error::WrongMasterKey)?, customer: None })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_is_a_link_only_under_the_same_wrapping_key() {
        let kms = |number, version| KeyId::Kms { account: 1, number, version };
        let ids = [
            KeyId::Legacy(KeyHolder::Cluster),
            KeyId::Legacy(KeyHolder::Customer),
            KeyId::Customer,
            KeyId::Account(1),
            KeyId::Account(2),
            kms(1, 1),
            kms(1, 2),
            kms(2, 1),
        ];
        let mut keys = vec![None];
        for id in ids {
            keys.extend([1, 2].map(|byte| Some(ObjectKey::from(WrappingKey::new(id, [byte; 32])))));
        }
        for (from, source) in keys.iter().enumerate() {
            let sealed = source.as_ref().map(|key| key.generate(&GatewayEnv::system()));
            for (to, key) in keys.iter().enumerate() {
                assert_eq!(can_link(sealed.as_ref(), key.as_ref()), from == to, "{from} to {to}");
            }
        }
    }
}
