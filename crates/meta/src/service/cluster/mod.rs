//! Handlers for the cluster itself: the map, goals, membership, peer calls, activity and lost objects.

mod activity;
mod bound_buckets;
pub(crate) mod directory;
mod goal;
pub(crate) mod lost;
pub(crate) mod members;
mod pauses;
pub(crate) mod peer;
mod sets;
