//! The encryption that a request's headers select, and the headers that describe it.

use crate::{
    http::headers,
    objects::{
        encryption::{CustomerKey, ObjectKey, OpenKey},
        error::Error,
        kms::KeyUse,
        readable_data::decrypted,
        reader::ResolvedObject,
        write::VersionDraft,
    },
    s3::{bucket_lookup::S3Bucket, call::S3Call, error::Result},
};
use client::{
    KeyId,
    types::{Encryption, KeyHolder},
};
use http::HeaderMap;
use s3::{
    Code,
    object::encryption::{
        self, ALGORITHM, BUCKET_KEY_HEADER, CUSTOMER_KEY_HEADERS, KMS_ALGORITHM, KMS_KEY_HEADER,
        ManagedEncryption, SSE_S3_HEADER,
    },
};

fn parse_customer_key(call: &S3Call, header_names: [&str; 3]) -> Result<Option<CustomerKey>> {
    Ok(encryption::customer_key(&call.headers, header_names, call.is_secure())?.map(CustomerKey))
}

/// Whether the data key is sealed with a customer key (SSE-C).
pub fn uses_customer_key(sealed: Option<&Encryption>) -> bool {
    sealed.is_some_and(|sealed| sealed.by == KeyHolder::Customer)
}

/// The key for a new object, as the request or the bucket's default specifies. `None` if the object is not encrypted.
pub async fn choose(call: &S3Call, bucket: &S3Bucket) -> Result<Option<ObjectKey>> {
    let (gateway, settings) = (&call.gateway, &bucket.settings);
    let requested = ManagedEncryption::from_headers(&call.headers, bucket.account())?;
    if let Some(key) = parse_customer_key(call, CUSTOMER_KEY_HEADERS)? {
        if settings.blocks_customer_keys() {
            let text =
                "The bucket's encryption configuration blocks customer-provided keys (SSE-C).";
            return Err(Code::AccessDenied.because(text).into());
        }
        return Ok(Some(key.for_new_object()));
    }
    let kms_key = match requested {
        None if !settings.encrypts_by_default() => return Ok(None),
        None => settings.default_kms_key(),
        Some(ManagedEncryption::S3) => None,
        Some(ManagedEncryption::Kms(name)) => {
            Some(name.or(settings.default_kms_key()).ok_or_else(encryption::no_kms_key)?)
        }
    };
    let key_use = KeyUse::encrypt(bucket.account(), bucket.name(), call.route.key.as_ref());
    let key = Box::pin(gateway.managed_key(kms_key, key_use)).await?;
    if let Some(name) = kms_key {
        let record = Box::pin(gateway.kms_key(bucket.account(), name)).await?;
        encryption::check_bucket_key(&record, encryption::bucket_key(&call.headers)?)?;
    }
    Ok(Some(key))
}

/// Verifies the SSE-C headers with `header_names` against an object or upload. Returns its data key if it has SSE-C.
pub fn open_sse_c(
    call: &S3Call,
    sealed: Option<&Encryption>,
    header_names: [&str; 3],
) -> Result<Option<OpenKey>> {
    let sealed = sealed.filter(|sealed| sealed.by == KeyHolder::Customer);
    let text = match (sealed, parse_customer_key(call, header_names)?) {
        (None, None) => return Ok(None),
        (Some(sealed), Some(customer_key)) => match customer_key.open(sealed) {
            Some(key) => return Ok(Some(key)),
            None => "The customer-provided key is not the one that the object was encrypted with.",
        },
        (Some(_), None) => return Err(Error::NeedsKey.into()),
        (None, Some(_)) => {
            "The object is not encrypted with a customer-provided key. Remove the SSE-C headers."
        }
    };
    Err(Code::InvalidRequest.because(text).into())
}

/// Verifies the SSE-C headers, and makes `resolved` yield plaintext. The reader has already opened any other key.
pub fn decrypt_sse_c(
    call: &S3Call,
    resolved: &mut ResolvedObject,
    header_names: [&str; 3],
) -> Result<()> {
    let key = open_sse_c(call, resolved.object.encryption.as_ref(), header_names)?;
    if let (Some(key), Some(opened)) = (key, &resolved.opened) {
        resolved.data.source = Some(call.gateway.with_reservation(
            &resolved.full_name.account,
            &resolved.object.entry,
            decrypted(opened, key.data),
        ));
    }
    Ok(())
}

/// The response headers that describe an object's encryption. The request's SSE-C key must have been verified.
pub async fn response_headers(call: &S3Call, sealed: Option<&Encryption>) -> Result<HeaderMap> {
    describe(call, sealed.map(KeyId::of)).await
}

/// The response headers that describe a new version's encryption.
pub async fn draft_headers(call: &S3Call, draft: &VersionDraft) -> Result<HeaderMap> {
    describe(call, draft.key.as_ref().map(|key| key.wrapping.id())).await
}

async fn describe(call: &S3Call, id: Option<KeyId>) -> Result<HeaderMap> {
    let mut response = headers::for_object();
    match id {
        Some(KeyId::Customer | KeyId::Legacy(KeyHolder::Customer)) => {
            let [algorithm, _, md5] = CUSTOMER_KEY_HEADERS;
            headers::set(&mut response, algorithm, ALGORITHM);
            if let Some(sent) = call.headers.get(md5) {
                response.insert(md5, sent.clone());
            }
        }
        Some(id @ KeyId::Kms { .. }) => {
            headers::set(&mut response, SSE_S3_HEADER, KMS_ALGORITHM);
            if let Some(key) = Box::pin(call.gateway.kms_key_of(id)).await? {
                headers::set(&mut response, KMS_KEY_HEADER, &key.name);
                if key.vault.is_some() {
                    headers::set(&mut response, BUCKET_KEY_HEADER, "true");
                }
            }
        }
        Some(_) => headers::set(&mut response, SSE_S3_HEADER, ALGORITHM),
        None => {}
    }
    Ok(response)
}
