//! Versioning and object lock: clients send S3 and Swift requests to the gateways, and native requests to the cluster,
//! all for the same few objects. A *revision* is an object version or a delete marker.
//!
//! `owner` chooses requests; `s3_client`, `swift` and `native` send them; `ledger` records them with their replies; and
//! `rules` defines the correct replies.

pub mod ledger;
mod multipart;
mod native;
pub mod owner;
pub mod request;
pub mod rules;
mod s3_client;
pub(crate) mod swift;

use crate::random::Rng;
use bytes::Bytes;
use model::Versioning;

/// The container whose versioning is repeatedly enabled and disabled.
pub const TOGGLED: &str = "toggled";

/// The container that keeps only its newest versions.
pub const NEWEST: &str = "newest";

/// The container that gets object lock.
pub const LOCKED: &str = "locked";

/// The name, policy and initial versioning of each container. `Suspended` means that versioning is off; S3's
/// Suspended is `Paused`.
pub const CONTAINERS: [(&str, &str, Versioning); 3] = [
    (TOGGLED, "COPIES3", Versioning::Suspended),
    (NEWEST, "EC22", Versioning::Unlimited),
    (LOCKED, "COPIES3", Versioning::Unlimited),
];

/// The objects of each container. Neither name is a prefix of the other.
pub const OBJECTS: [&str; 2] = ["busy", "calm"];

/// An object's container and name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ObjectPath {
    /// The container's name.
    pub container: &'static str,
    /// The object's name.
    pub object: &'static str,
}

impl std::fmt::Display for ObjectPath {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}", self.container, self.object)
    }
}

/// All objects, each with its container's initial versioning.
pub fn object_paths() -> impl Iterator<Item = (ObjectPath, Versioning)> {
    CONTAINERS.into_iter().flat_map(|(container, _, versioning)| {
        OBJECTS.map(|object| (ObjectPath { container, object }, versioning))
    })
}

/// The data of the object with this size. No two PUTs have the same size, so the size in a listing identifies the data.
fn data_of_size(size: u64) -> Bytes {
    let mut bytes = vec![0; size as usize];
    Rng::new(size).fill(&mut bytes);
    bytes.into()
}
