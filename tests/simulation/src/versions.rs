//! Versions and locks: clients send S3's and Swift's requests to the gateways and native ones to the
//! store, all about the same few objects.
//!
//! `owner` chooses requests, `signed`, `swift` and `native` send them, the `ledger` keeps them with
//! their answers, and `rules` says which answers are right.

pub mod ledger;
mod multipart;
mod native;
pub mod owner;
pub mod request;
pub mod rules;
mod signed;
mod swift;

use crate::random::Rng;
use bytes::Bytes;
use model::Versioning;

/// The container whose versions Swift's clients enable and disable.
pub const TOGGLED: &str = "toggled";

/// The container that is set to keep its newest versions.
pub const NEWEST: &str = "newest";

/// The container that gets object lock.
pub const LOCKED: &str = "locked";

/// The containers as they are created, which every level allows: name, policy, versioning.
pub const CONTAINERS: [(&str, &str, Versioning); 3] = [
    (TOGGLED, "COPIES3", Versioning::Suspended),
    (NEWEST, "EC22", Versioning::Unlimited),
    (LOCKED, "COPIES3", Versioning::Unlimited),
];

/// The objects of each container. Neither name begins with the other.
pub const OBJECTS: [&str; 2] = ["busy", "calm"];

/// An object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Place {
    /// Its container.
    pub container: &'static str,
    /// Its name.
    pub object: &'static str,
}

impl std::fmt::Display for Place {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}", self.container, self.object)
    }
}

/// All objects, each with the versioning that it begins under.
pub fn places() -> impl Iterator<Item = (Place, Versioning)> {
    CONTAINERS.into_iter().flat_map(|(container, _, versioning)| {
        OBJECTS.map(|object| (Place { container, object }, versioning))
    })
}

/// The content with this size. No two PUTs have the same size, so listings tell contents apart.
fn content(size: u64) -> Bytes {
    let mut bytes = vec![0; size as usize];
    Rng::new(size).fill(&mut bytes);
    bytes.into()
}
