//! The commands that manage access: users, access keys, the cluster's secret and console logins.

pub mod console;
pub mod key;
pub mod secret;
pub mod user;
