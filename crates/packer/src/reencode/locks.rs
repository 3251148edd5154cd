//! The data that re-encoding must not weaken: locked versions, and for a transition below the minimum parity, all.

use meta::packs::{ExtentSource, PartitionHandle, ReencodeTarget, SmallObjectInfo, VersionKey};
use model::{BlobId, Error, PolicyName};

/// Whether an extent must keep its code, for its version's request or else for its goal.
pub(super) fn keeps_extent(
    partition: &PartitionHandle,
    source: &ExtentSource,
    target: &ReencodeTarget,
) -> Result<bool, Error> {
    let is_restricted = match source.request {
        Some(_) => partition.restricts_transition(&source.at, &target.policy)?,
        None => partition.is_locked(&source.at)?,
    };
    Ok(is_restricted && target.weakens(&source.extent))
}

/// Whether a small object must keep its policy in spite of its request.
pub(super) fn keeps_small(
    partition: &PartitionHandle,
    object: &SmallObjectInfo,
    target: &ReencodeTarget,
) -> Result<bool, Error> {
    Ok(partition.restricts_transition(&object.at.key(), &target.policy)?
        && partition.weakens_small(object, &target.policy)?)
}

/// The version's own policy, if one of its extents must keep its code. The request then ends with that policy, which
/// also brings back the extents that were converted before the lock.
pub(super) async fn fallback(
    partition: &PartitionHandle,
    at: &VersionKey,
    blobs: &[BlobId],
    target: &ReencodeTarget,
) -> Result<Option<PolicyName>, Error> {
    if !partition.restricts_transition(at, &target.policy)? {
        return Ok(None);
    }
    for blob in blobs {
        if partition.extent_source(blob)?.is_some_and(|source| target.weakens(&source.extent)) {
            return partition.policy_of(at);
        }
        tokio::task::yield_now().await;
    }
    Ok(None)
}
