//! Handlers for the cluster itself: the map, goals, membership, peer calls, activity and lost objects.

pub(crate) mod activity;
mod bound_buckets;
pub(crate) mod clock;
pub(crate) mod directory;
pub(crate) mod goal;
pub(crate) mod lost;
pub(crate) mod members;
mod pauses;
pub(crate) mod peer;
mod sets;
