//! Reservations of bucket names, and bucket configurations.

use crate::{
    Failure,
    kv::{
        self,
        accounts::bucket_name,
        containers::{configuration::ConfigurationRecord, container},
    },
};
use kvstore::Read;
use model::{Claim, ContainerId, ContainerName, DocumentKind};

/// The reservation of a bucket name.
pub fn claim(view: &dyn Read, name: &ContainerName) -> Result<Option<Claim>, Failure> {
    Ok(kv::get(view, bucket_name::key(name).as_bytes())?)
}

/// The account of this partition's oldest container with a name, and a time that orders such containers.
pub fn oldest_container(view: &dyn Read, name: &ContainerName) -> Result<Option<Claim>, Failure> {
    let mut oldest_first = kv::scan(view, &bucket_name::containers_named(name));
    let Some(pair) = oldest_first.next() else { return Ok(None) };
    let (key, value) = pair?;
    Ok(Some(kv::decode(&key, &value)?))
}

/// The revision number and the bytes of a bucket configuration. A missing container is *not found*.
pub fn bucket_configuration(
    view: &dyn Read,
    id: &ContainerId,
    kind: DocumentKind,
) -> Result<Option<(u64, Vec<u8>)>, Failure> {
    let revision = container::existing(view, id)?.configurations.get(&kind).copied();
    let record: Option<ConfigurationRecord> =
        kv::get(view, kv::containers::configuration::key(id, kind).as_bytes())?;
    match (revision, record) {
        (Some(revision), Some(ConfigurationRecord(bytes))) => Ok(Some((revision, bytes))),
        _ => Ok(None),
    }
}
