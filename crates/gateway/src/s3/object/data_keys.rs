//! The data keys of encrypted objects, as requests choose and open them.

use crate::{
    http::headers,
    objects::{
        encryption::{ClearText, DataKey, Key},
        reader::Found,
    },
    s3::{buckets::Bucket, call::Call, refusal::Result},
};
use client::{Encryption, KeyHolder};
use http::HeaderMap;
use s3::{
    Code,
    object::encryption::{self, ALGORITHM, BY_CLUSTER, KEY},
};
use transport::SealingKey;

fn of_customer(call: &Call, names: [&str; 3]) -> Result<Option<SealingKey>> {
    Ok(encryption::customer_key(&call.headers, names, call.is_secure())?.map(SealingKey::new))
}

/// Seals the data key of a new object as the request or the bucket's default asks. None: the object is
/// stored in the clear.
pub async fn seal(call: &Call, bucket: &Bucket, key: &DataKey) -> Result<Option<Encryption>> {
    let by_cluster = encryption::by_cluster(&call.headers)?;
    match of_customer(call, KEY)? {
        Some(_) if bucket.settings.blocks_customer_keys() => {
            let text = "The bucket's encryption setting blocks the keys of customers (SSE-C).";
            Err(Code::AccessDenied.because(text).into())
        }
        Some(under) => Ok(Some(key.seal(KeyHolder::Customer, &under, &call.gateway.seams))),
        None if by_cluster || bucket.settings.encrypts_by_default() => {
            Ok(Some(key.seal_for_cluster(&call.gateway).await?))
        }
        None => Ok(None),
    }
}

/// Opens the data key of an object or an upload. A customer's key is in the headers with these `names`.
pub async fn open(
    call: &Call,
    sealed: Option<&Encryption>,
    names: [&str; 3],
) -> Result<Option<DataKey>> {
    let refuse = |text: &'static str| Err(Code::InvalidRequest.because(text).into());
    match (sealed, of_customer(call, names)?) {
        (None, None) => Ok(None),
        (Some(sealed), None) => Ok(Some(DataKey::of_cluster(&call.gateway, sealed).await?)),
        (Some(sealed), Some(under)) if sealed.by == KeyHolder::Customer => {
            match DataKey::open(sealed, &under) {
                None => refuse("The customer's key is not the one that the object is stored with."),
                key => Ok(key),
            }
        }
        (_, Some(_)) => refuse("The object is not encrypted with a customer's key. Send none."),
    }
}

/// Opens the data key of an object that was found, and makes its content the clear text.
pub async fn unlock(call: &Call, found: &mut Found, names: [&str; 3]) -> Result<Option<DataKey>> {
    let key = open(call, found.object.encryption.as_ref(), names).await?;
    if let (Some(key), Some(opened)) = (&key, &found.opened) {
        found.content.origin = Some(Box::new(ClearText(opened.clone(), Key::Open(key.clone()))));
    }
    Ok(key)
}

/// The headers that tell how an object is encrypted. The request's key must have been verified.
pub fn shown(call: &Call, sealed: Option<&Encryption>) -> HeaderMap {
    let mut shown = headers::for_object();
    match sealed.map(|sealed| sealed.by) {
        Some(KeyHolder::Cluster) => headers::set(&mut shown, BY_CLUSTER, ALGORITHM),
        Some(KeyHolder::Customer) => {
            let [algorithm, _, md5] = KEY;
            headers::set(&mut shown, algorithm, ALGORITHM);
            if let Some(sent) = call.headers.get(md5) {
                shown.insert(md5, sent.clone());
            }
        }
        None => {}
    }
    shown
}
