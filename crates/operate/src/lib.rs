//! The tasks of administration. They print nothing, so that every front end can run them.

pub mod apply;
pub mod failure;
pub mod identity;
