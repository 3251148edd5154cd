//! Compares the bytes, the metadata and the tags of a current version with the target's.

use super::{
    bucket::TargetBucket,
    head::{TargetObject, headers_for},
    upload::{decrypted, upload},
};
use crate::bucket::target::{SendError, Source};
use client::{ByteRange, ObjectEntry, OpenObject};
use futures::TryStreamExt;
use http::Method;
use provider::api::ApiResponse;
use s3::{replication::PrefixRule, settings::tags};

/// Whether the target's object equals a version. If its bytes differ, they are sent again here, because the queue would
/// see the right size and ETag, and send nothing.
pub async fn is_equal(
    source: &Source,
    bucket: &TargetBucket,
    rule: &PrefixRule,
    entry: &ObjectEntry,
) -> Result<bool, SendError> {
    let get = source.client.get_object(&source.account, &source.container, &entry.name);
    let opened = match Box::pin(get.version(entry.version).open()).await {
        Err(client::Error::NoSuchObject(_) | client::Error::Drained(_)) => return Ok(true),
        opened => opened?,
    };
    let headers =
        headers_for(source, bucket.options, opened.object(), rule.storage_class.as_deref());
    let ours = hash_of_version(&decrypted(source, opened.clone()).await?).await?;
    let request = bucket.request(Method::GET, &entry.name);
    let (target, theirs) = match bucket.send(request).await {
        Ok(response) => (TargetObject::Present(response.headers.clone()), hash_of(response).await),
        Err(error) if error.status == 500 || error.is_not_found() => (TargetObject::Missing, None),
        Err(error) => return Err(error.into()),
    };
    if theirs != Some(ours) {
        if !target.has_other_source(source) {
            Box::pin(upload(source, bucket, opened, headers)).await?;
        }
        return Ok(false);
    }
    Ok(target.has_metadata(&headers) && has_tags(bucket, &opened).await?)
}

async fn hash_of_version(opened: &OpenObject) -> Result<blake3::Hash, client::Error> {
    let mut download = Box::pin(opened.clone().without_short_reads().read(None::<ByteRange>)?);
    let mut hasher = Box::<blake3::Hasher>::default();
    while let Some(bytes) = download.try_next().await? {
        hasher.update(&bytes);
    }
    Ok(hasher.finalize())
}

/// `None` if the body breaks off.
async fn hash_of(mut response: ApiResponse) -> Option<blake3::Hash> {
    let mut hasher = Box::<blake3::Hasher>::default();
    while let Some(bytes) = response.next().await.ok()? {
        hasher.update(&bytes);
    }
    Some(hasher.finalize())
}

async fn has_tags(bucket: &TargetBucket, opened: &OpenObject) -> Result<bool, SendError> {
    if !bucket.options.tags {
        return Ok(true);
    }
    let object = opened.object();
    let request = bucket.request(Method::GET, &object.entry.name).query("tagging", "");
    let theirs = match bucket.send(request).await {
        Ok(response) => tags::from_xml(&response.xml().await?, tags::MAX_PER_OBJECT).ok(),
        Err(error) if error.status == 501 || error.is_not_found() => Some(Default::default()),
        Err(error) => return Err(error.into()),
    };
    Ok(theirs.as_ref() == Some(&object.description.tags))
}
