//! DeleteObject.

use crate::{
    http::headers,
    objects::{
        self, address::VersionAddress, archive::VersionArchive, cluster_access::ClusterAccess,
        write_context::requested,
    },
    s3::{
        bucket_lookup::S3Bucket,
        call::S3Call,
        error::{Result, S3Error, S3Result},
        object::{fields, lock, write_context},
        response,
    },
};
use client::{Condition, Removal, Which, types::Revision};
use http::StatusCode;
use s3::{Code, object::condition};

/// Deletes an object, or one of its versions or delete markers.
pub async fn delete(call: &mut S3Call, bucket: &S3Bucket) -> S3Result {
    let address = bucket.address(call.key()?, call.which()?);
    let mut conditions = condition::for_delete(&call.headers)?;
    let request = call.access_request(bucket, call.action(), Some(address.object), None);
    let access = call.authorize_delete(bucket, request, &conditions)?;
    exclude_marker(&access, bucket, address, &mut conditions).await?;
    let bypass = lock::bypasses_governance(call, bucket, request);
    if bypass {
        call.gateway.note_change(s3::describe::BYPASS);
    }
    let removal = remove(call, &access, bucket, address, conditions, bypass).await?;
    let mut response = response::empty(StatusCode::NO_CONTENT);
    let headers = response.headers_mut();
    if let Some(marker) = affected_marker(&removal) {
        headers::set(headers, "x-amz-delete-marker", "true");
        fields::set_version_id(headers, marker.id);
    }
    if let Some(version_id) = call.query.get("versionId") {
        headers::set(headers, fields::VERSION, version_id);
    }
    Ok(response)
}

/// Makes `If-Match: *` fail if the current version is a delete marker, as on AWS. The metadata nodes count a marker as
/// present, so the condition is replaced by one on the current version.
pub async fn exclude_marker(
    access: &ClusterAccess,
    bucket: &S3Bucket,
    address: VersionAddress<'_>,
    conditions: &mut [Condition],
) -> Result<()> {
    if address.which == Which::Current
        && bucket.container.versioning.has_ids()
        && let Some(star) =
            conditions.iter_mut().find(|condition| **condition == Condition::Present)
    {
        *star = match Box::pin(access.reader.head_if_exists(address)).await? {
            Some(object) => Condition::Version(object.entry.version),
            // This condition never holds. The delete is still sent: the metadata nodes remember the result for a
            // retry, and distinguish a delete marker from a missing object.
            None => Condition::Size(u64::MAX),
        };
    }
    Ok(())
}

/// The delete marker that was added or removed.
pub fn affected_marker(removal: &Removal) -> Option<Revision> {
    removal.marker.or(removal.removed.filter(|removed| removed.marker))
}

/// Deleting a missing object succeeds, whatever its conditions.
pub fn ignore_missing(outcome: Result<Removal, impl Into<S3Error>>) -> Result<Removal> {
    match outcome.map_err(Into::into) {
        Err(S3Error(error)) if error.code == Code::NoSuchKey => Ok(Removal::default()),
        outcome => outcome,
    }
}

/// Deletes one version or delete marker. If the bucket has a Swift version archive, Swift's rules apply.
pub async fn remove(
    call: &S3Call,
    access: &ClusterAccess,
    bucket: &S3Bucket,
    address: VersionAddress<'_>,
    conditions: Vec<Condition>,
    bypasses_governance: bool,
) -> Result<Removal> {
    if VersionArchive::of(&bucket.container).is_some() && address.which.number().is_none() {
        if !conditions.is_empty() {
            let feature = "conditional deletes in a bucket with Swift's legacy versioning";
            return Err(s3::Error::not_implemented(feature).into());
        }
        let deleted = objects::delete::delete(access, &bucket.container, address, None).await;
        return ignore_missing(deleted);
    }
    let remove = access.client().remove_object(address.account, address.container, address.object);
    let mut remove = remove.which(address.which).mark_missing();
    if bypasses_governance {
        remove = remove.bypass_governance();
    }
    ignore_missing(requested!(remove, write_context::from_request(call, bucket, conditions)).await)
}
