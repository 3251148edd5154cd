//! The commands that manage access: users, access keys, IAM, the cluster's secret and console logins.

pub mod console;
pub mod iam;
pub mod key;
pub mod secret;
pub mod user;
