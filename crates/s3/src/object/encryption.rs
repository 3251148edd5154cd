//! The headers that ask for encryption, and that bring the keys of customers.

use super::header::{invalid, text};
use crate::{Code, Error, Result};
use base64::{Engine, prelude::BASE64_STANDARD};
use http::HeaderMap;
use md5::{Digest, Md5};

/// The header that names encryption with the cluster's key.
pub const BY_CLUSTER: &str = "x-amz-server-side-encryption";

/// The only algorithm that clients can name.
pub const ALGORITHM: &str = "AES256";

/// The headers with a customer's key: algorithm, key, and its MD5.
pub const KEY: [&str; 3] = [
    "x-amz-server-side-encryption-customer-algorithm",
    "x-amz-server-side-encryption-customer-key",
    "x-amz-server-side-encryption-customer-key-md5",
];

/// The same for the source of a copy.
pub const SOURCE_KEY: [&str; 3] = [
    "x-amz-copy-source-server-side-encryption-customer-algorithm",
    "x-amz-copy-source-server-side-encryption-customer-key",
    "x-amz-copy-source-server-side-encryption-customer-key-md5",
];

/// Headers that have a meaning only with KMS.
const OF_KMS: [&str; 2] =
    ["x-amz-server-side-encryption-aws-kms-key-id", "x-amz-server-side-encryption-context"];

/// The customer's key in the headers [`KEY`] or [`SOURCE_KEY`]. It must come by a `secure` way.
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
        let text = "Requests with a customer's key must be made over a secure connection.";
        return Err(Code::InvalidArgument.because(text));
    }
    if sent.0.ok_or_else(|| invalid(algorithm, ALGORITHM))? != ALGORITHM {
        let text = "The algorithm of a customer's key must be AES256.";
        return Err(Code::InvalidEncryptionAlgorithmError.because(text));
    }
    let bytes = sent.1.and_then(|text| BASE64_STANDARD.decode(text).ok()?.try_into().ok());
    let bytes: [u8; 32] = bytes.ok_or_else(|| invalid(key, "32 bytes in base64"))?;
    if sent.2 != Some(BASE64_STANDARD.encode(Md5::digest(bytes)).as_str()) {
        return Err(invalid(md5, "the MD5 of the key in base64"));
    }
    Ok(Some(bytes))
}

/// Whether a request asks for encryption with the cluster's key.
pub fn by_cluster(headers: &HeaderMap) -> Result<bool> {
    let has_any = |names: &[&str]| names.iter().any(|name| headers.contains_key(*name));
    match text(headers, BY_CLUSTER)? {
        Some(_) if has_any(&KEY) => Err(invalid(BY_CLUSTER, "left out with a customer's key")),
        Some("aws:kms" | "aws:kms:dsse") => Err(Error::not_implemented("encryption with KMS")),
        _ if has_any(&OF_KMS) => Err(invalid(BY_CLUSTER, "aws:kms with the headers of KMS")),
        Some(ALGORITHM) => Ok(true),
        Some(_) => Err(invalid(BY_CLUSTER, ALGORITHM)),
        None => Ok(false),
    }
}
