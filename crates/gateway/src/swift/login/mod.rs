//! Logins: TempAuth, and Keystone v2.0 and v3 with their `catalog`. `endpoint` maps a URL to one of them.

pub mod catalog;
pub mod endpoint;
pub mod identity;
pub mod keystone;
pub mod keystone_v2;
pub mod keystone_v3;
pub mod tempauth;
