//! Code that exists only for clients of earlier releases.

pub(crate) mod part_links;
pub(crate) mod rejected_requests;
