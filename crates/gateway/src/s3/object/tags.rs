//! The tags of an object.

use crate::s3::{buckets::Bucket, call::Call, object::shown, refusal::Outcome, reply};
use client::{DescriptionChanges, Tags};
use http::StatusCode;
use s3::{access::Request, settings::tags};

/// GetObjectTagging.
pub async fn get(call: &mut Call, bucket: &Bucket) -> Outcome {
    let (_, object) = call.locate_head(bucket, call.action(), call.key()?, call.which()?).await?;
    let mut response = reply::xml(tags::to_xml(&object.description.tags));
    shown::set_id(response.headers_mut(), object.entry.id);
    Ok(response)
}

/// PutObjectTagging.
pub async fn put(call: &mut Call, bucket: &Bucket) -> Outcome {
    let tags = tags::from_xml(&call.xml().await?, tags::MOST_OF_OBJECT)?;
    replace(call, bucket, tags, StatusCode::OK).await
}

/// DeleteObjectTagging.
pub async fn delete(call: &mut Call, bucket: &Bucket) -> Outcome {
    replace(call, bucket, Tags::new(), StatusCode::NO_CONTENT).await
}

async fn replace(call: &Call, bucket: &Bucket, tags: Tags, status: StatusCode) -> Outcome {
    let key = call.key()?;
    let request = call.asking(bucket, call.action(), Some(key), None);
    let request = Request { tags: Some(&tags), which: call.which()?, ..request };
    let (authority, object) = call.locate_for(bucket, key, request).await?;
    let changes = DescriptionChanges { tags: Some(tags), ..DescriptionChanges::default() };
    let describe =
        authority.client().describe_object(bucket.account(), bucket.name(), key, changes);
    // The right was checked for this version. If it is gone by now, it counts as tagged before that.
    match describe.version(object.entry.version).await {
        Ok(_) | Err(client::Error::NoSuchObject(_)) => {}
        Err(error) => return Err(error.into()),
    }
    let mut response = reply::empty(status);
    shown::set_id(response.headers_mut(), object.entry.id);
    Ok(response)
}
