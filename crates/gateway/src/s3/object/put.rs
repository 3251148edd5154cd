//! PutObject, and the file of a form.

use crate::{
    http::headers,
    objects::write,
    s3::{
        body::IncomingData,
        bucket_lookup::S3Bucket,
        call::S3Call,
        error::S3Result,
        object::{
            conditions, data_keys, draft,
            fields::{self, LifecycleSubject},
            input::{MAX_BYTES, UploadInput},
        },
        response,
    },
};
use client::Which;
use http::StatusCode;

/// Stores the body as an object.
pub async fn put(call: &mut S3Call, bucket: &S3Bucket) -> S3Result {
    let incoming = call.body.stream(&call.headers, MAX_BYTES, None)?;
    store(call, bucket, incoming).await
}

/// Stores data as an object, with the call's key and headers.
pub async fn store(call: &S3Call, bucket: &S3Bucket, incoming: IncomingData) -> S3Result {
    let key = call.key()?;
    let access = call.authorize_put(bucket, key)?;
    let draft = draft::from_request(call, bucket).await?;
    let UploadInput { source, length, verify, checksums } = UploadInput::of_body(incoming);
    let address = bucket.address(key, Which::Current);
    if !conditions::can_wait_for_commit(call, bucket, &draft.context, length) {
        conditions::check_early(&access, address, &draft.context).await?;
    }

    let mut headers = data_keys::draft_headers(call, &draft).await?;
    let tags = &draft.description.tags.clone();
    let stored =
        write::write(&access, &bucket.container, address, draft, (source, length), verify).await?;

    headers::set(&mut headers, "etag", &fields::quoted(&stored.etag()));
    response::set_version(&mut headers, fields::VERSION, stored.id);
    if let Some(checksums) = checksums.get() {
        fields::set_checksum(&mut headers, &checksums.stored, None);
        fields::set_checksum_type(&mut headers, &checksums.stored);
    }
    let current = LifecycleSubject { key, size: stored.size, tags, modified: stored.time };
    current.set_expiration(&mut headers, bucket);
    Ok(response::with_headers(response::empty(StatusCode::OK), headers))
}
