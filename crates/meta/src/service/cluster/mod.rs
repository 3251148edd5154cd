//! Handlers for the cluster itself: the map, goals, membership, peer calls, workers, lost objects and recovery.

mod activity;
mod bound_buckets;
pub(crate) mod directory;
mod goal;
pub(crate) mod lost;
pub(crate) mod members;
pub(crate) mod peer;
pub(crate) mod recovery;
mod sets;
mod space;
pub(crate) mod workers;
