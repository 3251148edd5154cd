//! Callers and their rights: users (`caller`), ACLs (`acl`), and temporary URLs (`tempurl`, with `signature`
//! and `grant`).

pub mod acl;
pub(crate) mod action;
pub mod caller;
pub mod grant;
pub mod signature;
pub mod tempurl;
