//! Public calls that use the requests of release 0.1, and so work at every feature level.
//!
//! `remove_object` and `describe_object` are their successors, with more options.

pub(crate) mod delete;
pub(crate) mod update;
