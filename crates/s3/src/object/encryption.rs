//! The SSE-S3 and SSE-C request headers.

use super::header::{invalid, text};
use crate::{Code, Error, Result};
use base64::{Engine, prelude::BASE64_STANDARD};
use http::HeaderMap;
use md5::{Digest, Md5};

/// The SSE-S3 header, which requests encryption with the cluster's key.
pub const SSE_S3_HEADER: &str = "x-amz-server-side-encryption";

/// The only algorithm that clients can specify.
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

/// Headers that have a meaning only with KMS.
const KMS_HEADERS: [&str; 2] =
    ["x-amz-server-side-encryption-aws-kms-key-id", "x-amz-server-side-encryption-context"];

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

/// Whether a request asks for encryption with the cluster's key.
pub fn requests_sse_s3(headers: &HeaderMap) -> Result<bool> {
    let has_any = |names: &[&str]| names.iter().any(|name| headers.contains_key(*name));
    match text(headers, SSE_S3_HEADER)? {
        Some(_) if has_any(&CUSTOMER_KEY_HEADERS) => {
            Err(invalid(SSE_S3_HEADER, "omitted when SSE-C is used"))
        }
        Some("aws:kms" | "aws:kms:dsse") => Err(Error::not_implemented("encryption with KMS")),
        _ if has_any(&KMS_HEADERS) => {
            Err(invalid(SSE_S3_HEADER, "aws:kms when KMS headers are sent"))
        }
        Some(ALGORITHM) => Ok(true),
        Some(_) => Err(invalid(SSE_S3_HEADER, ALGORITHM)),
        None => Ok(false),
    }
}
