//! DeleteObject.

use crate::{
    http::headers,
    objects::{self, archive::Archive, authority::Authority, place::Place, request::requested},
    s3::{
        buckets::Bucket,
        call::Call,
        object::{lock, request, shown},
        refusal::{Outcome, Refusal, Result},
        reply,
    },
};
use client::{Condition, Removal, Revision};
use http::StatusCode;
use s3::{Code, object::condition};

/// Deletes an object, or removes one of its revisions.
pub async fn delete(call: &mut Call, bucket: &Bucket) -> Outcome {
    let place = bucket.place(call.key()?, call.which()?);
    let authority = call.permit(bucket, call.action(), Some(place.object), None)?;
    let conditions = condition::of_deletion(&call.headers)?;
    let removal = remove(call, &authority, bucket, place, conditions).await?;
    let mut response = reply::empty(StatusCode::NO_CONTENT);
    let told = response.headers_mut();
    if let Some(marker) = marker(&removal) {
        headers::set(told, "x-amz-delete-marker", "true");
        shown::set_id(told, marker.id);
    }
    if let Some(named) = call.query.get("versionId") {
        headers::set(told, shown::VERSION, named);
    }
    Ok(response)
}

/// The delete marker that was added or removed.
pub fn marker(removal: &Removal) -> Option<Revision> {
    removal.marker.or(removal.removed.filter(|removed| removed.marker))
}

/// Deleting a missing object succeeds, whatever its conditions.
pub fn missing_is_deleted(outcome: Result<Removal, impl Into<Refusal>>) -> Result<Removal> {
    match outcome.map_err(Into::into) {
        Err(Refusal(error)) if error.code == Code::NoSuchKey => Ok(Removal::default()),
        outcome => outcome,
    }
}

/// Removes one revision. An archive that Swift has given the bucket is kept as Swift keeps it.
pub async fn remove(
    call: &Call,
    authority: &Authority,
    bucket: &Bucket,
    place: Place<'_>,
    conditions: Vec<Condition>,
) -> Result<Removal> {
    if Archive::of(&bucket.container).is_some() && place.which.number().is_none() {
        if !conditions.is_empty() {
            let feature = "conditional deletion in a container that has an archive of Swift";
            return Err(s3::Error::not_implemented(feature).into());
        }
        let deleted = objects::delete::delete(authority, &bucket.container, place, None).await;
        return missing_is_deleted(deleted);
    }
    let remove = authority.client().remove_object(place.account, place.container, place.object);
    let mut remove = remove.which(place.which).mark_missing();
    if lock::bypasses(call, bucket, place.object) {
        remove = remove.bypass_governance();
    }
    missing_is_deleted(requested!(remove, request::of(call, bucket, conditions)).await)
}
