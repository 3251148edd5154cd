//! Looks up how data is encrypted. Only operators may read these records.

use super::session::is_operator;
use crate::output::printable;
use cipher::KeyId;
use client::{Client, Error};
use model::{AccountNumber, Container, DocumentKind, KmsKey, KmsKeyRef, Object};
use s3::settings::BucketSettings;
use serde::Serialize;

/// The KMS key of an object. After a snapshot or a link, it can belong to another account.
pub async fn kms_key_of(client: &Client, object: &Object) -> Result<Option<KmsKey>, Error> {
    let Some(KeyId::Kms { account, number, .. }) = object.encryption.as_ref().map(KeyId::of) else {
        return Ok(None);
    };
    if !is_operator(client) {
        return Ok(None);
    }
    let Some(account) = AccountNumber::new(account) else { return Ok(None) };
    let Some(account) = client.iam().account_of(account).await? else { return Ok(None) };
    client.iam().kms_key(&account, &KmsKeyRef::Number(number)).await
}

/// A bucket's default encryption, for `--json`.
#[derive(Serialize)]
pub struct DefaultEncryption {
    kind: &'static str,
    /// `ACCOUNT:NAME`.
    #[serde(skip_serializing_if = "Option::is_none")]
    kms_key: Option<String>,
}

impl DefaultEncryption {
    /// Returns `None` if the bucket has no default, or the caller cannot read it.
    pub async fn fetch(client: &Client, bucket: &Container) -> Option<Self> {
        let (kind, mut settings) = (DocumentKind::Encryption, BucketSettings::default());
        if !bucket.documents.contains_key(&kind) || !is_operator(client) {
            return None;
        }
        let (_, stored) = client.document(&bucket.account, &bucket.name, kind).await.ok()??;
        settings.load(kind, Some(&stored[..]));
        let kms_key = settings.default_kms_key().map(|name| format!("{}:{name}", bucket.account));
        let kind = if kms_key.is_some() { "SSE-KMS" } else { "SSE-S3" };
        (settings.encrypts_by_default() && settings.unreadable.is_empty())
            .then_some(Self { kind, kms_key })
    }

    /// The line in `cairn bucket show`.
    pub fn text(&self) -> String {
        let key = self.kms_key.as_ref().map(|key| format!(", key {}", printable(key)));
        format!("encryption  {}{}\n", self.kind, key.unwrap_or_default())
    }
}
