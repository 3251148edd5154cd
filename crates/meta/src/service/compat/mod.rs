//! Code that exists only for clients of release 0.1.

pub(crate) mod rejected_requests;
