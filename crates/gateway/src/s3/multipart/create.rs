//! CreateMultipartUpload.

use crate::{
    http::headers,
    objects::write::VersionDraft,
    s3::{
        bucket_lookup::S3Bucket,
        call::S3Call,
        error::{Result, S3Result},
        multipart::upload_fields::set_abort_headers,
        object::{data_keys, draft, fields::set_checksum_type},
        response,
    },
};
use client::{Checksum, Description};
use s3::{
    Code, checksum,
    xml::{XmlWriter, lossy},
};

/// Creates a multipart upload.
pub async fn create(call: &mut S3Call, bucket: &S3Bucket) -> S3Result {
    let key = call.key()?;
    let access = call.authorize_put(bucket, key)?;
    let mut draft = draft::from_request(call, bucket).await?;
    let mut headers = data_keys::draft_headers(call, &draft).await?;
    draft.protection.encryption = draft.key.as_ref().map(|key| key.generate(&call.gateway.env));
    let VersionDraft { description, lock, protection, policy, context, .. } = draft;
    if !context.conditions.is_empty() {
        let text = "CreateMultipartUpload does not support preconditions. Send them with \
         CompleteMultipartUpload.";
        return Err(Code::NotImplemented.because(text).into());
    }
    let kind = requested_checksum(call)?;
    if let Some(kind) = &kind {
        headers::set(&mut headers, "x-amz-checksum-algorithm", checksum::name(kind.algorithm));
        set_checksum_type(&mut headers, kind);
    }
    set_abort_headers(&mut headers, bucket, key, call.gateway.env.now_micros());

    let mut create = access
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
    let mut xml = XmlWriter::new("InitiateMultipartUploadResult");
    xml.text("Bucket", bucket.name()).text("Key", lossy(key.as_str())).text("UploadId", id);
    Ok(response::with_headers(response::xml(xml.finish()), headers))
}

/// The checksum algorithm and type that the request selects, without a value.
fn requested_checksum(call: &S3Call) -> Result<Option<Checksum>> {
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
