//! The buckets of a mirrored account at one site.
//!
//! `roles` brings them in line with the site's role, `replicas` follows the source's list of buckets, `grants` and
//! `held_settings` keep them from being too open. `unsent` saves what a former source had not sent, and `kept` what a
//! replica loses before its copy has arrived, each in a `store`.

pub mod grants;
pub mod held_settings;
pub mod kept;
pub mod replicas;
pub mod roles;
mod store;
pub mod unsent;
