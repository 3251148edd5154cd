//! Deleting objects and versions.

use crate::objects::{
    address::VersionAddress,
    archive::{VersionArchive, deletion},
    cluster_access::ClusterAccess,
    error::Error,
};
use boxed::boxed;
use client::{Condition, Container, ObjectName, Removal, Which};

/// Deletes an object or one version; with `expected_expiry`, only if it expires at that time. If the object does not
/// exist, [`Removal::found`] is false, and a versioned container still gets a delete marker.
///
/// # Errors
/// The version is locked, or expires at another time.
#[boxed]
pub async fn delete(
    access: &ClusterAccess,
    container: &Container,
    address: VersionAddress<'_>,
    expected_expiry: Option<u64>,
) -> Result<Removal, Error> {
    if let Some(archive) =
        VersionArchive::of(container).filter(|_| address.which.number().is_none())
    {
        Box::pin(deletion::delete(access, container, &archive, address, expected_expiry)).await?;
        return Ok(Removal { found: true, ..Removal::default() });
    }
    let remove = access.client().remove_object(address.account, address.container, address.object);
    let mut remove = remove.which(address.which).mark_missing();
    if let Some(at) = expected_expiry {
        remove = remove.condition(Condition::EndsAt(at));
    }
    match remove.await {
        Err(client::Error::Precondition(_)) => Err(Error::ExpiryMismatch),
        removal => Ok(removal?),
    }
}

/// Deletes objects as [`delete`] does, in batches of a thousand unless the container has an archive. The results are in
/// the order of the objects.
#[boxed]
pub async fn delete_many(
    access: &ClusterAccess,
    container: &Container,
    objects: Vec<(ObjectName, Which)>,
) -> Result<Vec<Result<Removal, Error>>, Error> {
    let Container { account, name, .. } = container;
    if VersionArchive::of(container).is_none() {
        let outcomes =
            access.client().remove_objects(account, name, objects).mark_missing().await?;
        return Ok(outcomes.into_iter().map(|outcome| Ok(outcome?)).collect());
    }
    let mut outcomes = Vec::with_capacity(objects.len());
    for (object, which) in objects {
        let address = VersionAddress { account, container: name, object: &object, which };
        outcomes.push(delete(access, container, address, None).await);
    }
    Ok(outcomes)
}
