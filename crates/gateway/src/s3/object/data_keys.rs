//! Creates, seals and unseals the data keys of encrypted objects.

use crate::{
    http::headers,
    objects::{
        encryption::{DataKey, DecryptionKey, PlaintextSource},
        reader::ResolvedObject,
    },
    s3::{bucket_lookup::S3Bucket, call::S3Call, error::Result},
};
use client::{Encryption, KeyHolder};
use http::HeaderMap;
use s3::{
    Code,
    object::encryption::{self, ALGORITHM, CUSTOMER_KEY_HEADERS, SSE_S3_HEADER},
};
use transport::SealingKey;

fn parse_customer_key(call: &S3Call, header_names: [&str; 3]) -> Result<Option<[u8; 32]>> {
    Ok(encryption::customer_key(&call.headers, header_names, call.is_secure())?)
}

/// Whether the data key is sealed with a customer key (SSE-C).
pub fn uses_customer_key(sealed: Option<&Encryption>) -> bool {
    sealed.is_some_and(|sealed| sealed.by == KeyHolder::Customer)
}

/// Creates a data key for a new object, and its sealed form. `None` if the object is not encrypted.
pub async fn create(call: &S3Call, bucket: &S3Bucket) -> Result<Option<(DataKey, Encryption)>> {
    let key = DataKey::random(&call.gateway.env);
    let Some(sealed) = seal(call, bucket, &key).await? else { return Ok(None) };
    Ok(Some((key.for_customer(parse_customer_key(call, CUSTOMER_KEY_HEADERS)?), sealed)))
}

/// Seals a new object's data key as the request or the bucket's default specifies. `None` if the object is
/// not encrypted.
pub async fn seal(call: &S3Call, bucket: &S3Bucket, key: &DataKey) -> Result<Option<Encryption>> {
    let by_cluster = encryption::requests_sse_s3(&call.headers)?;
    match parse_customer_key(call, CUSTOMER_KEY_HEADERS)? {
        Some(_) if bucket.settings.blocks_customer_keys() => {
            let text =
                "The bucket's encryption configuration blocks customer-provided keys (SSE-C).";
            Err(Code::AccessDenied.because(text).into())
        }
        Some(customer_key) => Ok(Some(key.seal(
            KeyHolder::Customer,
            &SealingKey::new(customer_key),
            &call.gateway.env,
        ))),
        None if by_cluster || bucket.settings.encrypts_by_default() => {
            Ok(Some(key.seal_with_master_key(&call.gateway).await?))
        }
        None => Ok(None),
    }
}

/// Unseals the data key of an object or upload. `header_names` are the headers that carry the SSE-C key.
pub async fn open(
    call: &S3Call,
    sealed: Option<&Encryption>,
    header_names: [&str; 3],
) -> Result<Option<DataKey>> {
    let reject = |text: &'static str| Err(Code::InvalidRequest.because(text).into());
    match (sealed, parse_customer_key(call, header_names)?) {
        (None, None) => Ok(None),
        (Some(sealed), None) => {
            Ok(Some(DataKey::open_with_master_key(&call.gateway, sealed).await?))
        }
        (Some(sealed), Some(customer_key)) if sealed.by == KeyHolder::Customer => {
            match DataKey::open(sealed, &SealingKey::new(customer_key)) {
                None => reject(
                    "The customer-provided key is not the one that the object was encrypted \
                 with.",
                ),
                Some(key) => Ok(Some(key.for_customer(Some(customer_key)))),
            }
        }
        (_, Some(_)) => reject(
            "The object is not encrypted with a customer-provided key. Remove the SSE-C \
         headers.",
        ),
    }
}

/// Unseals an object's data key, and makes `resolved` yield plaintext.
pub async fn enable_decryption(
    call: &S3Call,
    resolved: &mut ResolvedObject,
    header_names: [&str; 3],
) -> Result<Option<DataKey>> {
    let key = open(call, resolved.object.encryption.as_ref(), header_names).await?;
    if let (Some(key), Some(opened)) = (&key, &resolved.opened) {
        let plaintext = Box::new(PlaintextSource(opened.clone(), DecryptionKey::Open(key.clone())));
        resolved.data.source = Some(call.gateway.with_reservation(
            &resolved.full_name.account,
            &resolved.object.entry,
            plaintext,
        ));
    }
    Ok(key)
}

/// The response headers that describe an object's encryption. The request's key must have been verified.
pub fn response_headers(call: &S3Call, sealed: Option<&Encryption>) -> HeaderMap {
    let mut response = headers::for_object();
    match sealed.map(|sealed| sealed.by) {
        Some(KeyHolder::Cluster) => headers::set(&mut response, SSE_S3_HEADER, ALGORITHM),
        Some(KeyHolder::Customer) => {
            let [algorithm, _, md5] = CUSTOMER_KEY_HEADERS;
            headers::set(&mut response, algorithm, ALGORITHM);
            if let Some(sent) = call.headers.get(md5) {
                response.insert(md5, sent.clone());
            }
        }
        None => {}
    }
    response
}
