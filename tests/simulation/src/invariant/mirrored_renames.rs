//! 51. A replica has each renamed object under at least one name.
//!
//! Checked after every log entry of either site, for the objects that the replica had before they were renamed. So a
//! failover at any moment finds them. Each has another size, by which it is known.

use crate::sites::bucket::BucketState;

/// Describes an object that no name of a site shows.
pub fn check_present(sizes: &[u64], bucket: &BucketState) -> Option<String> {
    let size = sizes.iter().find(|size| bucket.names_of(**size).is_empty())?;
    let role = if bucket.replica.is_some() { "replica" } else { "source" };
    Some(format!("the {role} has the object of {size} bytes under no name"))
}

/// Describes an object that several names of a source show, which violates [invariant 50](super::atomic_renames).
pub fn check_single(sizes: &[u64], bucket: &BucketState) -> Option<String> {
    bucket.source.as_ref()?;
    let names = sizes.iter().map(|size| bucket.names_of(*size)).find(|names| names.len() > 1)?;
    Some(format!("the source has one object under the names {names:?}"))
}
