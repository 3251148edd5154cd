//! CreateMultipartUpload.

use crate::{
    http::headers,
    objects::write::Draft,
    s3::{
        buckets::Bucket,
        call::Call,
        object::{draft, keys, shown::set_checksum_type},
        refusal::{Outcome, Result},
        reply,
        upload::shown::set_abort,
    },
};
use client::{Checksum, Description};
use s3::{Code, checksum, xml::Writer};

/// Begins an upload.
pub async fn create(call: &mut Call, bucket: &Bucket) -> Outcome {
    let key = call.key()?;
    let authority = call.permit_put(bucket, key)?;
    let Draft { description, lock, protection, policy, request, .. } =
        draft::of(call, bucket).await?;
    if !request.conditions.is_empty() {
        let text = "An upload keeps no conditions. Send them with CompleteMultipartUpload.";
        return Err(Code::NotImplemented.because(text).into());
    }
    let kind = kind_of_checksum(call)?;
    let mut told = keys::shown(call, protection.encryption.as_ref());
    if let Some(kind) = &kind {
        headers::set(&mut told, "x-amz-checksum-algorithm", checksum::name(kind.algorithm));
        set_checksum_type(&mut told, kind);
    }
    set_abort(&mut told, bucket, key, call.gateway.seams.now_micros());

    let mut create = authority
        .client()
        .create_upload(bucket.account(), bucket.name(), key)
        .description(Description { checksum: kind, ..description })
        .protection(protection)
        .lock(lock);
    if let Some(policy) = policy {
        create = create.policy(policy);
    }
    if let Some(user) = call.caller.user() {
        create = create.initiator(user.clone());
    }
    let id = create.await?;
    let mut xml = Writer::new("InitiateMultipartUploadResult");
    xml.text("Bucket", bucket.name()).text("Key", key).text("UploadId", id);
    Ok(reply::with(reply::xml(xml.finish()), told))
}

/// The checksum that the request chooses, without a value.
fn kind_of_checksum(call: &Call) -> Result<Option<Checksum>> {
    match (draft::checksum_algorithm(call)?, call.header("x-amz-checksum-type")?) {
        (Some(algorithm), kind) => {
            let composite = checksum::is_composite(algorithm, kind)?;
            Ok(Some(Checksum { algorithm, composite, value: Vec::new() }))
        }
        (None, None) => Ok(None),
        (None, Some(_)) => {
            let text = "x-amz-checksum-type needs x-amz-checksum-algorithm.";
            Err(Code::InvalidRequest.because(text).into())
        }
    }
}
