//! Salvages encrypted objects by the sealed keys at the start of their data.

use bytes::Bytes;
use cipher::{DataKey, Decryptor, InvalidCiphertext, KeyId, StreamId, StreamRange, WrappingKey};
use client::{Client, Error, SealingKey, Source};
use futures::{
    StreamExt, TryStreamExt,
    stream::{self, BoxStream},
};
use model::{
    AccountName, ContainerName, Encryption, KmsKey, KmsKeyRef, ObjectName, Protection, Sealed,
    iam::AccountNumber,
};
use std::collections::BTreeSet;
use tokio::sync::OnceCell;

/// The stored bytes of an object or of one of its parts.
pub struct StoredStream {
    /// The part number; 0 for an object without parts.
    pub part: u32,
    pub length: u64,
    /// The sealed key and the salt, unless the format has no header.
    pub header: Option<(Encryption, [u8; 12])>,
    pub bytes: BoxStream<'static, Result<Bytes, model::Error>>,
}

impl StoredStream {
    pub fn has_kms_key(&self) -> bool {
        self.header
            .as_ref()
            .is_some_and(|(sealed, _)| matches!(KeyId::of(sealed), KeyId::Kms { .. }))
    }
}

/// What became of an encrypted object.
pub enum Salvaged {
    /// This much plaintext was verified, and stored under its KMS key, or else with SSE-S3.
    Decrypted(u64),
    /// The ciphertext was stored with its sealed key, which a customer or Vault can open.
    Sealed,
    /// The data is cut short or modified.
    Incomplete,
    /// The key is lost.
    Lost,
}

/// Copies encrypted objects into a container.
pub struct EncryptedSalvage<'a> {
    pub client: &'a Client,
    pub container: &'a ContainerName,
    pub secret: SealingKey,
    pub master_key: OnceCell<SealingKey>,
    /// The time of the restore, in microseconds since 1970.
    pub restored: u64,
    /// The keys that stand in for lost ones, as `ACCOUNT:NAME`.
    pub stand_in_keys: BTreeSet<String>,
}

impl EncryptedSalvage<'_> {
    pub async fn copy(
        &mut self,
        account: &AccountName,
        name: &ObjectName,
        streams: Vec<StoredStream>,
    ) -> Result<Salvaged, Error> {
        let Some((sealed, _)) = streams.iter().find_map(|stream| stream.header.clone()) else {
            return Ok(Salvaged::Lost);
        };
        let whole = |stream: &StoredStream| {
            let (salt, size) = (stream.header.as_ref()?.1, cipher::clear_size(stream.length)?);
            Some(StreamRange { id: StreamId { part: stream.part, salt }, size, range: 0..size })
        };
        let Some(ranges) = streams.iter().map(whole).collect() else {
            return Ok(Salvaged::Incomplete);
        };
        let id = KeyId::of(&sealed);
        if id != KeyId::Customer {
            let fetch = || async { self.client.access_keys().master_key(&self.secret).await };
            let master_key = *self.master_key.get_or_try_init(fetch).await?.reveal();
            if let Some(key) = WrappingKey::new(id, master_key).open(&sealed) {
                let kms_key = self.kms_key_for_copy(account, id).await?;
                let kms_key = kms_key.map(|id| WrappingKey::new(id, master_key));
                return self.copy_plaintext(account, name, key, kms_key, ranges, streams).await;
            }
            if !self.is_in_vault(id).await? {
                return Ok(Salvaged::Lost);
            }
        }
        self.copy_ciphertext(account, name, sealed, streams).await.map(|()| Salvaged::Sealed)
    }

    /// The KMS key for the copy of data under the built-in key `id`, if that is a KMS key. The name, the state and the
    /// Denies of a key that the backup lacks are unknown, so a disabled key stands in for it.
    async fn kms_key_for_copy(
        &mut self,
        account: &AccountName,
        id: KeyId,
    ) -> Result<Option<KeyId>, Error> {
        let KeyId::Kms { account: key_account, number, .. } = id else { return Ok(None) };
        let iam = self.client.iam();
        let account_number = AccountNumber::of(account).get();
        let stored = iam.kms_key(account, &KmsKeyRef::Number(number)).await?;
        // A key that was created since the restore only has the same number.
        let is_original =
            stored.is_some_and(|key| key.vault.is_none() && key.created < self.restored);
        if is_original && key_account == account_number {
            return Ok(Some(id));
        }
        let name = format!("recovered-{}-{number}", self.restored / 1_000_000);
        let stand_in = match iam.kms_key(account, &KmsKeyRef::Name(name.clone())).await? {
            Some(key) => key,
            None => {
                let mut key = KmsKey::new(account.clone(), &name);
                key.enabled = false;
                key.versions.push(Sealed(Vec::new()));
                iam.put_kms_key(&key).await?
            }
        };
        self.stand_in_keys.insert(format!("{account}:{name}"));
        Ok(Some(KeyId::Kms { account: account_number, number: stand_in.number, version: 1 }))
    }

    /// Whether the backup has this version of a key that Vault protects.
    async fn is_in_vault(&self, id: KeyId) -> Result<bool, Error> {
        let KeyId::Kms { account, number, version } = id else { return Ok(false) };
        let Some(account) = AccountNumber::new(account) else { return Ok(false) };
        let iam = self.client.iam();
        let Some(account) = iam.account_of(account).await? else { return Ok(false) };
        let key = iam.kms_key(&account, &KmsKeyRef::Number(number)).await?;
        Ok(key.is_some_and(|key| key.version(version).is_some_and(|sealed| !sealed.0.is_empty())))
    }

    async fn copy_plaintext(
        &self,
        account: &AccountName,
        name: &ObjectName,
        key: DataKey,
        kms_key: Option<WrappingKey>,
        ranges: Vec<StreamRange>,
        streams: Vec<StoredStream>,
    ) -> Result<Salvaged, Error> {
        type AnyError = Box<dyn std::error::Error + Send + Sync>;
        let size = ranges.iter().map(|stream| stream.size).sum();
        let mut decryptor = Decryptor::new(key, ranges);
        let segments = stream::iter(streams).flat_map(|stream| stream.bytes).map(move |stored| {
            let clear = stream::iter(decryptor.push(&stored?)?);
            Ok::<_, AnyError>(clear.map(|segment| Ok::<_, AnyError>(Bytes::from(segment))))
        });
        let source = Source::stream(segments.try_flatten()).sized(size);
        let put = self.client.put_object(account, self.container, name, source);
        let put = match kms_key {
            Some(kms_key) => put.encrypt_with(kms_key),
            None => put.encrypt(),
        };
        match put.await {
            Err(Error::Source(error))
                if error.get_ref().is_some_and(|cause| cause.is::<InvalidCiphertext>()) =>
            {
                Ok(Salvaged::Incomplete)
            }
            stored => Ok(Salvaged::Decrypted(stored?.size)),
        }
    }

    async fn copy_ciphertext(
        &self,
        account: &AccountName,
        name: &ObjectName,
        sealed: Encryption,
        mut streams: Vec<StoredStream>,
    ) -> Result<(), Error> {
        let Self { client, container, .. } = *self;
        let protection = Protection { encryption: Some(sealed), ..Protection::default() };
        if let Some(StoredStream { bytes, length, .. }) = streams.pop_if(|stream| stream.part == 0)
        {
            let put =
                client.put_object(account, container, name, Source::stream(bytes).sized(length));
            return put.protection(protection).await.map(drop);
        }
        let id = client.create_upload(account, container, name).protection(protection).await?;
        let upload = client.list_parts(account, container, name, id, 0, 0).await?.upload;
        let mut parts = Vec::new();
        for StoredStream { part, length, header, bytes } in streams {
            let put = client.put_part(
                account,
                container,
                &upload,
                part,
                Source::stream(bytes).sized(length),
            );
            parts.push(put.salt(header.map(|(_, salt)| salt).unwrap_or_default()).await?);
        }
        client.complete_upload(account, container, name, id, &parts).await.map(drop)
    }
}
