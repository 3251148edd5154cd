//! Reservations of bucket names, each in the slot of its name, and the index of a partition's containers by name.

use crate::kv::{Record, RecordKey, RecordKind};
use model::{Claim, ContainerName};

impl Record for Claim {}

pub(crate) fn key(bucket: &ContainerName) -> RecordKey {
    RecordKey::new(RecordKind::Bucket).name(bucket.as_str())
}

/// The key prefix of the containers with a name, the oldest first.
pub(crate) fn containers_named(name: &ContainerName) -> RecordKey {
    RecordKey::new(RecordKind::NamedContainer).name(name.as_str())
}

/// The key in the index. The value is `claim`: the container's account and its time of creation.
pub(crate) fn index_key(name: &ContainerName, claim: &Claim) -> RecordKey {
    containers_named(name).u64(claim.time).name(claim.account.as_str())
}
