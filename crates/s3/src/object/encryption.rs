//! The SSE-S3, SSE-KMS and SSE-C request headers.

use super::header::{invalid, parse_header, text};
use crate::{Code, Error, Result, access::arn};
use base64::{Engine, prelude::BASE64_STANDARD};
use http::HeaderMap;
use md5::{Digest, Md5};
use model::{AccountName, KmsKey};
use serde_json::{Map, Value};

/// The header that requests SSE-S3 or SSE-KMS.
pub const SSE_S3_HEADER: &str = "x-amz-server-side-encryption";

/// The algorithm of SSE-S3 and SSE-C.
pub const ALGORITHM: &str = "AES256";

/// The headers with a customer's key: algorithm, key, and its MD5.
pub const CUSTOMER_KEY_HEADERS: [&str; 3] = [
    "x-amz-server-side-encryption-customer-algorithm",
    "x-amz-server-side-encryption-customer-key",
    "x-amz-server-side-encryption-customer-key-md5",
];

/// The headers with the customer's key for the source of a copy.
pub const SOURCE_KEY_HEADERS: [&str; 3] = [
    "x-amz-copy-source-server-side-encryption-customer-algorithm",
    "x-amz-copy-source-server-side-encryption-customer-key",
    "x-amz-copy-source-server-side-encryption-customer-key-md5",
];

/// The algorithm of SSE-KMS.
pub const KMS_ALGORITHM: &str = "aws:kms";

/// The header that names a KMS key.
pub const KMS_KEY_HEADER: &str = "x-amz-server-side-encryption-aws-kms-key-id";

/// The header that says whether one key from the KMS may seal the data keys of many objects.
pub const BUCKET_KEY_HEADER: &str = "x-amz-server-side-encryption-bucket-key-enabled";

const CONTEXT_HEADER: &str = "x-amz-server-side-encryption-context";

/// The SSE-C key in [`CUSTOMER_KEY_HEADERS`] or [`SOURCE_KEY_HEADERS`]. It requires a `secure` connection.
pub fn customer_key(
    headers: &HeaderMap,
    [algorithm, key, md5]: [&str; 3],
    secure: bool,
) -> Result<Option<[u8; 32]>> {
    let sent = (text(headers, algorithm)?, text(headers, key)?, text(headers, md5)?);
    if sent == (None, None, None) {
        return Ok(None);
    }
    if !secure {
        let text = "Requests with a customer-provided key (SSE-C) must be made over a secure \
         connection.";
        return Err(Code::InvalidArgument.because(text));
    }
    if sent.0.ok_or_else(|| invalid(algorithm, ALGORITHM))? != ALGORITHM {
        let text = "The algorithm of a customer-provided key (SSE-C) must be AES256.";
        return Err(Code::InvalidEncryptionAlgorithmError.because(text));
    }
    let bytes = sent.1.and_then(|text| BASE64_STANDARD.decode(text).ok()?.try_into().ok());
    let bytes: [u8; 32] = bytes.ok_or_else(|| invalid(key, "32 bytes in base64"))?;
    if sent.2 != Some(BASE64_STANDARD.encode(Md5::digest(bytes)).as_str()) {
        return Err(invalid(md5, "the MD5 of the key in base64"));
    }
    Ok(Some(bytes))
}

/// A request for encryption with a key that the client does not hold.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ManagedEncryption<'a> {
    /// SSE-S3.
    S3,
    /// SSE-KMS, with the key of this name or else the bucket's default key.
    Kms(Option<&'a str>),
}

impl<'a> ManagedEncryption<'a> {
    /// Parses the headers of a write to a bucket of `account`.
    pub fn from_headers(headers: &'a HeaderMap, account: &AccountName) -> Result<Option<Self>> {
        let has_any = |names: &[&str]| names.iter().any(|name| headers.contains_key(*name));
        match text(headers, SSE_S3_HEADER)? {
            Some(_) if has_any(&CUSTOMER_KEY_HEADERS) => {
                Err(invalid(SSE_S3_HEADER, "omitted when SSE-C is used"))
            }
            Some(KMS_ALGORITHM) => {
                check_no_context(headers)?;
                let name = text(headers, KMS_KEY_HEADER)?.map(|id| kms_key_name(id, account));
                Ok(Some(Self::Kms(name.transpose()?)))
            }
            Some("aws:kms:dsse") => Err(no_dual_layer()),
            _ if has_any(&[KMS_KEY_HEADER, CONTEXT_HEADER]) => {
                Err(invalid(SSE_S3_HEADER, "aws:kms when KMS headers are sent"))
            }
            Some(ALGORITHM) => Ok(Some(Self::S3)),
            Some(_) => Err(invalid(SSE_S3_HEADER, "AES256 or aws:kms")),
            None => Ok(None),
        }
    }
}

/// A context would be neither bound to the data key nor shown to the KMS, so only an empty one is accepted. Clients in
/// Go encode that as `{}` or `null`.
fn check_no_context(headers: &HeaderMap) -> Result<()> {
    let pairs = parse_header(headers, CONTEXT_HEADER, "a JSON object in base64", |text| {
        let json = BASE64_STANDARD.decode(text).ok()?;
        serde_json::from_slice::<Option<Map<String, Value>>>(&json).ok()
    })?;
    if pairs.flatten().is_some_and(|pairs| !pairs.is_empty()) {
        return Err(Error::not_implemented(&format!(
            "encryption contexts: omit {CONTEXT_HEADER}, and use a KMS key for each purpose"
        )));
    }
    Ok(())
}

/// Rejects KMS headers in a later request of a multipart upload, unless they agree with the headers that describe the
/// `upload`.
pub fn check_same_kms_key(
    request: &HeaderMap,
    upload: &HeaderMap,
    account: &AccountName,
) -> Result<()> {
    let stored = text(upload, KMS_KEY_HEADER)?;
    let agrees = match ManagedEncryption::from_headers(request, account)? {
        None => true,
        Some(ManagedEncryption::S3) => stored.is_none(),
        Some(ManagedEncryption::Kms(name)) => stored.is_some() && name.or(stored) == stored,
    };
    let text = "The upload was created with another encryption. Choose the key in \
                CreateMultipartUpload.";
    if agrees { Ok(()) } else { Err(Code::InvalidRequest.because(text)) }
}

/// The account, as written, and the name in a KMS key ID: `NAME`, `alias/NAME`, the ARN of a key or an alias in any
/// region, or MinIO's `arn:aws:kms:NAME`.
pub fn split_kms_key_id(id: &str) -> (Option<&str>, &str) {
    let arn = id.strip_prefix("arn:aws:kms:");
    match arn.and_then(|rest| rest.split_once(':')?.1.split_once(':')) {
        Some((account, resource)) => {
            let name = resource.strip_prefix("key/").or(resource.strip_prefix("alias/"));
            (Some(account), name.unwrap_or(resource))
        }
        None => (None, arn.or(id.strip_prefix("alias/")).unwrap_or(id)),
    }
}

/// The name in the ID of a KMS key, which must be a key of `account`.
pub fn kms_key_name<'a>(id: &'a str, account: &AccountName) -> Result<&'a str> {
    let (owner, name) = split_kms_key_id(id);
    if owner.is_some_and(|owner| !arn::is_account(owner, Some(account))) {
        let text = "The KMS key must belong to the bucket's account.";
        return Err(Code::InvalidArgument.because(text));
    }
    match KmsKey::new(account.clone(), name).check() {
        Ok(()) => Ok(name),
        Err(_) => Err(Code::InvalidArgument.because("A KMS key ID must be a key's name or ARN.")),
    }
}

/// The value of [`BUCKET_KEY_HEADER`].
pub fn bucket_key(headers: &HeaderMap) -> Result<Option<bool>> {
    parse_header(headers, BUCKET_KEY_HEADER, "true or false", |text| {
        text.to_ascii_lowercase().parse().ok()
    })
}

/// Rejects turning bucket keys off for a key in Vault. A built-in key has no KMS that would see the difference.
pub fn check_bucket_key(key: &KmsKey, enabled: Option<bool>) -> Result<()> {
    if key.vault.is_some() && enabled == Some(false) {
        let feature = "a call to Vault for each object: set BucketKeyEnabled to true, or omit it";
        return Err(Error::not_implemented(feature));
    }
    Ok(())
}

/// The error for `aws:kms` without a key.
pub fn no_kms_key() -> Error {
    Code::InvalidArgument.because(
        "aws:kms needs the ID of a key, which the operator creates with `cairn kms create ACCOUNT:NAME`. To \
         encrypt with the cluster's key, use AES256.",
    )
}

pub(crate) fn no_dual_layer() -> Error {
    Error::not_implemented("dual-layer encryption (DSSE-KMS): use aws:kms")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_spelling_of_a_key_id_gives_the_name() {
        let account: AccountName = "acme".parse().unwrap();
        let by_number = format!("arn:aws:kms:eu-1:{}:key/a/b", arn::account_id(Some(&account)));
        let alias = "arn:aws:kms::acme:alias/a/b";
        for id in ["a/b", "alias/a/b", "arn:aws:kms:a/b", alias, by_number.as_str()] {
            assert_eq!(kms_key_name(id, &account), Ok("a/b"), "{id}");
        }
        for id in ["", "a b", "acme:a", "alias/", "arn:aws:kms::other:key/a", "arn:aws:kms:x:a"] {
            assert_eq!(kms_key_name(id, &account).unwrap_err().code, Code::InvalidArgument, "{id}");
        }
    }

    #[test]
    fn only_an_empty_context_is_accepted() {
        let codes = ["{}", "null", r#"{"a":"b"}"#, "[1]", "{"].map(|json| {
            let mut headers = HeaderMap::new();
            headers.insert(CONTEXT_HEADER, BASE64_STANDARD.encode(json).parse().unwrap());
            check_no_context(&headers).err().map(|error| error.code)
        });
        let invalid = Some(Code::InvalidArgument);
        assert_eq!(codes, [None, None, Some(Code::NotImplemented), invalid, invalid]);
    }
}
