//! The encryption of a user's new data: what the bucket requires, and what policy conditions see.

use cipher::KeyId;
use http::{HeaderMap, HeaderValue};
use kvstore::Read;
use model::{
    AccountName, AccountNumber, Encryption, Error, ErrorKind, KeyHolder, KmsKey, KmsKeyRef,
    Subject, rejection,
};
use s3::{
    object::encryption::{ALGORITHM, KMS_ALGORITHM, KMS_KEY_HEADER, SSE_S3_HEADER},
    settings::BucketSettings,
};
use state::{Failure, read};

/// Rejects new data that the bucket's settings rule out.
///
/// An earlier attempt of the same write may have been committed before the bucket got the setting, so the client must
/// not delete its chunks. Both errors therefore have the subject *policy*: clients of every release take such an error
/// to say nothing about earlier attempts, and keep the chunks.
pub(super) fn check_settings(
    bucket: &str,
    settings: &BucketSettings,
    encryption: Option<&Encryption>,
) -> Result<(), Error> {
    // Any encryption is enough, even in the legacy format.
    if settings.encrypts_by_default() && encryption.is_none() {
        return Err(rejection::needs_encryption(bucket));
    }
    let has_customer_key =
        encryption.is_some_and(|encryption| encryption.by == KeyHolder::Customer);
    if settings.blocks_customer_keys() && has_customer_key {
        let message = format!("bucket {bucket} blocks encryption with customer keys");
        return Err(Error::new(ErrorKind::Invalid, Subject::Policy, message));
    }
    Ok(())
}

/// Rejects the sealed key of another account. Otherwise a user could have data from a stolen disk decrypted.
pub(super) fn check_owner(encryption: &Encryption, account: &AccountName) -> Result<(), Error> {
    let key_owner = KeyId::of(encryption).account();
    if key_owner.is_none_or(|owner| owner == AccountNumber::of(account).get()) {
        return Ok(());
    }
    let message = "the user may not do this: the data is encrypted with a key of another account: \
        first copy the source object onto itself through S3, with `--sse AES256`";
    Err(Error::new(ErrorKind::Denied, Subject::Request, message))
}

/// Rejects a KMS key that the bucket's account cannot use, as in an operator's link or snapshot into that account.
pub(super) fn check_readable(encryption: &Encryption, account: &AccountName) -> Result<(), Error> {
    // The system account keeps the changes that a site had not sent, until an operator links them back.
    if account.as_str() == model::SYSTEM_ACCOUNT {
        return Ok(());
    }
    match KeyId::of(encryption) {
        KeyId::Kms { account: owner, .. } if owner != AccountNumber::of(account).get() => {
            Err(Error::invalid(format!(
                "the data is encrypted with a KMS key of another account, so account {account} \
                 could not read it: download it and upload it again"
            )))
        }
        _ => Ok(()),
    }
}

/// The KMS key with the numbers of a [`KeyId`].
pub(super) fn numbered_key(
    directory: &dyn Read,
    account: u64,
    number: u32,
) -> Result<Option<KmsKey>, Failure> {
    let Some(account) = AccountNumber::new(account) else { return Ok(None) };
    let Some(account) = read::account_of(directory, account)? else { return Ok(None) };
    read::find_kms_key(directory, &account, &KmsKeyRef::Number(number))
}

/// Adds the headers with which an S3 request would ask for this encryption.
pub(super) fn add_headers(
    headers: &mut HeaderMap,
    directory: &dyn Read,
    account: &AccountName,
    encryption: &Encryption,
) -> Result<(), Failure> {
    let (header, algorithm) = match (KeyId::of(encryption), encryption.by) {
        (_, KeyHolder::Customer) => ("x-amz-server-side-encryption-customer-algorithm", ALGORITHM),
        (KeyId::Kms { number, .. }, _) => {
            if check_owner(encryption, account).is_ok()
                && let Some(key) =
                    read::find_kms_key(directory, account, &KmsKeyRef::Number(number))?
                && let Ok(name) = HeaderValue::try_from(key.name)
            {
                headers.insert(KMS_KEY_HEADER, name);
            }
            (SSE_S3_HEADER, KMS_ALGORITHM)
        }
        _ => (SSE_S3_HEADER, ALGORITHM),
    };
    headers.insert(header, HeaderValue::from_static(algorithm));
    Ok(())
}
