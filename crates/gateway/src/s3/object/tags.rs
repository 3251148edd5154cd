//! The tags of an object.

use crate::s3::{bucket_lookup::S3Bucket, call::S3Call, error::S3Result, object::fields, response};
use client::{DescriptionChanges, Tags};
use http::StatusCode;
use s3::{access::AccessRequest, settings::tags};

/// GetObjectTagging.
pub async fn get(call: &mut S3Call, bucket: &S3Bucket) -> S3Result {
    let (_, object) = call.find_version(bucket, call.action(), call.key()?, call.which()?).await?;
    let mut response = response::xml(tags::to_xml(&object.description.tags));
    fields::set_version_id(response.headers_mut(), object.entry.id);
    Ok(response)
}

/// PutObjectTagging.
pub async fn put(call: &mut S3Call, bucket: &S3Bucket) -> S3Result {
    let tags = tags::from_xml(&call.read_xml().await?, tags::MAX_PER_OBJECT)?;
    replace(call, bucket, tags, StatusCode::OK).await
}

/// DeleteObjectTagging.
pub async fn delete(call: &mut S3Call, bucket: &S3Bucket) -> S3Result {
    replace(call, bucket, Tags::new(), StatusCode::NO_CONTENT).await
}

async fn replace(call: &S3Call, bucket: &S3Bucket, tags: Tags, status: StatusCode) -> S3Result {
    let key = call.key()?;
    let request = call.access_request(bucket, call.action(), Some(key), None);
    let request = AccessRequest { tags: Some(&tags), which: call.which()?, ..request };
    let (access, object) = call.find_version_for(bucket, key, request).await?;
    call.gateway.note_change(&s3::describe::tags(&tags));
    let changes = DescriptionChanges { tags: Some(tags), ..DescriptionChanges::default() };
    let describe =
        access.client().set_object_metadata(bucket.account(), bucket.name(), key, changes);
    // Only this version was authorized. If it has been deleted since, succeed as if it had been tagged before the
    // delete.
    match describe.version(object.entry.version).await {
        Ok(_) | Err(client::Error::NoSuchObject(_)) => {}
        Err(error) => return Err(error.into()),
    }
    let mut response = response::empty(status);
    fields::set_version_id(response.headers_mut(), object.entry.id);
    Ok(response)
}
