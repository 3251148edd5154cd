//! Salvages encrypted objects by the sealed keys at the start of their data.

use super::{
    ObjectPath,
    copy::{Copied, Target},
};
use bytes::Bytes;
use cipher::{DataKey, Decryptor, InvalidCiphertext, KeyId, StreamId, StreamRange, WrappingKey};
use client::{Client, Error, Source, admin::SealingKey};
use futures::{
    StreamExt, TryStreamExt,
    stream::{self, BoxStream},
};
use logging::printable;
use model::{
    AccountName, Encryption, KmsKey, KmsKeyRef, Protection, Sealed, UploadId, Version,
    iam::AccountNumber,
};
use std::collections::BTreeSet;
use tokio::sync::{Mutex, OnceCell};

/// The stored bytes of an object or of one of its parts.
pub struct StoredStream {
    /// The part number; 0 for an object without parts.
    pub part: u32,
    pub length: u64,
    /// The sealed key and the salt, unless the format has no header.
    pub header: Option<(Encryption, [u8; 12])>,
    pub bytes: BoxStream<'static, Result<Bytes, model::Error>>,
}

/// Copies encrypted objects.
pub struct EncryptedSalvage<'a> {
    client: &'a Client,
    secret: SealingKey,
    master_key: OnceCell<SealingKey>,
    /// The time of the restore, in microseconds since 1970.
    restored: u64,
    /// The keys that stand in for lost ones, as `ACCOUNT:NAME`. The lock keeps two copies from creating the same key.
    stand_in_keys: Mutex<BTreeSet<String>>,
}

/// What to do about the keys that stand in for lost ones.
pub fn stand_in_text(keys: &[String]) -> String {
    let mut text = String::new();
    for key in keys.iter().map(|key| printable(key)) {
        text += &format!(
            "the backup lacks a KMS key, so its objects are under the disabled key {key}: deny it to \
             the users who must not read them, then run `cairn kms enable {key}`\n"
        );
    }
    text
}

impl<'a> EncryptedSalvage<'a> {
    pub fn new(client: &'a Client, secret: SealingKey, restored: u64) -> Self {
        Self {
            client,
            secret,
            master_key: OnceCell::new(),
            restored,
            stand_in_keys: Mutex::default(),
        }
    }

    pub fn into_stand_in_keys(self) -> Vec<String> {
        self.stand_in_keys.into_inner().into_iter().collect()
    }

    pub async fn copy(&self, target: &Target, streams: Vec<StoredStream>) -> Result<Copied, Error> {
        let Some((sealed, _)) = streams.iter().find_map(|stream| stream.header.clone()) else {
            return Ok(Copied::KeyLost);
        };
        let whole = |stream: &StoredStream| {
            let (salt, size) = (stream.header.as_ref()?.1, cipher::clear_size(stream.length)?);
            Some(StreamRange { id: StreamId { part: stream.part, salt }, size, range: 0..size })
        };
        let Some(ranges) = streams.iter().map(whole).collect() else {
            return Ok(Copied::Damaged);
        };
        let id = KeyId::of(&sealed);
        if id != KeyId::Customer {
            let fetch = || async { self.client.access_keys().master_key(&self.secret).await };
            let master_key = *self.master_key.get_or_try_init(fetch).await?.reveal();
            if let Some(key) = WrappingKey::new(id, master_key).open(&sealed) {
                let kms_key = self.kms_key_for_copy(&target.path.account, id).await?;
                let kms_key = kms_key.map(|id| WrappingKey::new(id, master_key));
                return self.copy_plaintext(target, key, kms_key, ranges, streams).await;
            }
            if !self.is_in_vault(id).await? {
                return Ok(Copied::KeyLost);
            }
        }
        Ok(Copied::Sealed { version: self.copy_ciphertext(target, sealed, streams).await? })
    }

    /// The KMS key for the copy of data under the built-in key `id`, if that is a KMS key. The name, the state and the
    /// Denies of a key that the backup lacks are unknown, so a disabled key stands in for it.
    async fn kms_key_for_copy(
        &self,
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
        let mut stand_in_keys = self.stand_in_keys.lock().await;
        let stand_in = match iam.kms_key(account, &KmsKeyRef::Name(name.clone())).await? {
            Some(key) => key,
            None => {
                let mut key = KmsKey::new(account.clone(), &name);
                key.enabled = false;
                key.versions.push(Sealed(Vec::new()));
                self.client.create_account(account).await?;
                iam.put_kms_key(&key).await?
            }
        };
        stand_in_keys.insert(format!("{account}:{name}"));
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
        target: &Target,
        key: DataKey,
        kms_key: Option<WrappingKey>,
        ranges: Vec<StreamRange>,
        streams: Vec<StoredStream>,
    ) -> Result<Copied, Error> {
        type AnyError = Box<dyn std::error::Error + Send + Sync>;
        let size = ranges.iter().map(|stream| stream.size).sum();
        let mut decryptor = Decryptor::new(key, ranges);
        let segments = stream::iter(streams).flat_map(|stream| stream.bytes).map(move |stored| {
            let clear = stream::iter(decryptor.push(&stored?)?);
            Ok::<_, AnyError>(clear.map(|segment| Ok::<_, AnyError>(Bytes::from(segment))))
        });
        let source = Source::stream(segments.try_flatten()).sized(size);
        let put = target.put(self.client, source);
        let put = match kms_key {
            Some(kms_key) => put.encrypt_with(kms_key),
            None => put.encrypt(),
        };
        match put.await {
            Err(Error::Source(error))
                if error.get_ref().is_some_and(|cause| cause.is::<InvalidCiphertext>()) =>
            {
                Ok(Copied::Damaged)
            }
            stored => stored.map(|it| Copied::Readable { version: it.version, bytes: it.size }),
        }
    }

    async fn copy_ciphertext(
        &self,
        target: &Target,
        sealed: Encryption,
        mut streams: Vec<StoredStream>,
    ) -> Result<Version, Error> {
        let client = self.client;
        let protection = Protection { encryption: Some(sealed), ..Protection::default() };
        if let Some(StoredStream { bytes, length, .. }) = streams.pop_if(|stream| stream.part == 0)
        {
            let put = target.put(client, Source::stream(bytes).sized(length));
            return Ok(put.protection(protection).await?.version);
        }
        let ObjectPath { account, container, object } = &target.path;
        let id = client.create_upload(account, container, object).protection(protection).await?;
        let completed = self.copy_parts(target, id, streams).await;
        if completed.is_err() {
            // An upload that stays open only takes space, so the first error is the one to report.
            client.abort_upload(account, container, object, id).await.ok();
        }
        completed
    }

    async fn copy_parts(
        &self,
        target: &Target,
        id: UploadId,
        streams: Vec<StoredStream>,
    ) -> Result<Version, Error> {
        let client = self.client;
        let ObjectPath { account, container, object } = &target.path;
        let upload = client.list_parts(account, container, object, id, 0, 0).await?.upload;
        let mut parts = Vec::new();
        for StoredStream { part, length, header, bytes } in streams {
            let source = Source::stream(bytes).sized(length);
            let put = client.put_part(account, container, &upload, part, source);
            parts.push(put.salt(header.map(|(_, salt)| salt).unwrap_or_default()).await?);
        }
        let mut complete = client.complete_upload(account, container, object, id, &parts);
        if let Some(content) = target.content {
            complete = complete.content(content);
        }
        for condition in &target.conditions {
            complete = complete.condition(condition.clone());
        }
        Ok(complete.await?.version)
    }
}
