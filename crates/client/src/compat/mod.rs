//! Public calls that use the requests of release 0.1, and so work at every feature level.
//!
//! `remove_object` and `set_object_metadata` are their successors, with more options.

pub(crate) mod delete;
pub(crate) mod update;
