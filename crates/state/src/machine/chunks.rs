//! Commands and helpers for chunk maps: validating and staging them, repairing their chunks, and deleting them.

pub(crate) mod blob;
pub(crate) mod deletion;
pub(crate) mod extents;
pub(crate) mod rebuild;
pub(crate) mod remove;
pub(crate) mod repair;
pub(crate) mod replace;
pub(crate) mod scan;
pub(crate) mod staging;
pub(crate) mod transitions;
