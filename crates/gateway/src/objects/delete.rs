//! Deleting objects and versions.

use crate::objects::{
    archive::{Archive, deletion},
    authority::Authority,
    error::Error,
    place::Place,
};
use client::{Condition, Container, ObjectName, Removal, Which};

/// Deletes an object or one of its revisions; with `ends_at`, only if it is to end then. An object
/// that is not there is not [found](Removal::found), and gets a delete marker where versions are kept.
///
/// # Errors
/// The version is locked, or ends at another time.
pub async fn delete(
    authority: &Authority,
    container: &Container,
    place: Place<'_>,
    ends_at: Option<u64>,
) -> Result<Removal, Error> {
    if let Some(archive) = Archive::of(container).filter(|_| place.which.number().is_none()) {
        Box::pin(deletion::delete(authority, container, &archive, place, ends_at)).await?;
        return Ok(Removal { found: true, ..Removal::default() });
    }
    let remove = authority.client().remove_object(place.account, place.container, place.object);
    let mut remove = remove.which(place.which).mark_missing();
    if let Some(at) = ends_at {
        remove = remove.condition(Condition::EndsAt(at));
    }
    match remove.await {
        Err(client::Error::Precondition(_)) => Err(Error::ExpiresOtherwise),
        removal => Ok(removal?),
    }
}

/// Deletes objects as [`delete`] does, a thousand in one call unless the container has an archive.
/// The outcomes are in the order of the objects.
pub async fn delete_many(
    authority: &Authority,
    container: &Container,
    objects: Vec<(ObjectName, Which)>,
) -> Result<Vec<Result<Removal, Error>>, Error> {
    let Container { account, name, .. } = container;
    if Archive::of(container).is_none() {
        let outcomes =
            authority.client().remove_objects(account, name, objects).mark_missing().await?;
        return Ok(outcomes.into_iter().map(|outcome| Ok(outcome?)).collect());
    }
    let mut outcomes = Vec::with_capacity(objects.len());
    for (object, which) in objects {
        let place = Place { account, container: name, object: &object, which };
        outcomes.push(delete(authority, container, place, None).await);
    }
    Ok(outcomes)
}
