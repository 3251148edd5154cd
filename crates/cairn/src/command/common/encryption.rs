//! Looks up how data is encrypted. Only operators may read these records.

use cipher::KeyId;
use client::{Client, Error};
use model::{AccountNumber, KmsKey, KmsKeyRef, Object};

/// The KMS key of an object. After a snapshot or a link, it can belong to another account.
pub async fn kms_key_of(client: &Client, object: &Object) -> Result<Option<KmsKey>, Error> {
    let Some(KeyId::Kms { account, number, .. }) = object.encryption.as_ref().map(KeyId::of) else {
        return Ok(None);
    };
    let Some(account) = AccountNumber::new(account) else { return Ok(None) };
    let Some(account) = client.iam().account_of(account).await? else { return Ok(None) };
    client.iam().kms_key(&account, &KmsKeyRef::Number(number)).await
}
