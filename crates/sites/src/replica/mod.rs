//! The buckets of a mirrored account at one site.
//!
//! `roles` brings them in line with the site's role, `replicas` follows the source's list of buckets, `grants` and
//! `held_settings` keep them from being too open, and `unsent` saves what a former source had not sent.

pub mod grants;
pub mod held_settings;
pub mod replicas;
pub mod roles;
pub mod unsent;
