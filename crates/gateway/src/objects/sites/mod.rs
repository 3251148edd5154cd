//! What a gateway does for a second site, apart from sending objects.
//!
//! `remote` finds and connects to remotes. `roles` brings the buckets of a mirrored account in line with the site's role,
//! `replicas` follows the source's list of buckets, `grants` keeps them from being too open, and `unsent` saves what a
//! former source had not sent.

pub mod grants;
pub mod remote;
pub mod replicas;
pub mod roles;
pub mod unsent;
