//! Callers and their rights: users (`caller`), ACLs (`acl`), and temporary URLs (`tempurl`, with `signature`
//! and `grant`).

pub(crate) mod action;
pub mod caller;
pub mod grant;
pub mod signature;
pub mod tempurl;

pub use s3::access::swift::acl;
