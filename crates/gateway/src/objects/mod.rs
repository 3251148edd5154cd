//! Protocol-independent operations on objects and versions.
//!
//! A handler first authorizes the caller and receives an [`ClusterAccess`], the only way to read, list or change objects:
//! the gateway's client is private to this module. Only the look-ups, which authorization needs, work
//! without one.
//!
//! The metadata nodes implement versioning. Each change is one command, unless the container has an archive.
//!
//! - State: `gateway`, `shared`, and `reserve` for the memory budget.
//! - Authorization: `principals`, `cluster_access`, `rights` and `audit_trail`.
//! - Reading: `reader`, `readable_data`, `large`, `md5` and `listing`.
//! - Changing: `write`, `write_context`, `delete`, `archive`, `bucket` and `new_bucket`.
//! - Common to both: `address`, `attributes`, `encryption`, `kms` and `error`.
//! - For replication: `remote` and `transfer_key`.
//! - For the command line: `resolve` and `internal_metadata`.
//!
//! [`ClusterAccess`]: cluster_access::ClusterAccess

pub mod address;
pub mod archive;
pub mod attributes;
pub mod audit_trail;
pub mod bucket;
pub mod bucket_lookup;
pub mod cluster_access;
pub mod delete;
pub(crate) mod encryption;
pub mod error;
pub(crate) mod gateway;
pub mod internal_metadata;
pub mod kms;
pub(crate) mod large;
pub(crate) mod listing;
pub(crate) mod lookup;
pub(crate) mod md5;
mod new_bucket;
pub(crate) mod principals;
pub mod readable_data;
pub mod reader;
pub mod remote;
mod reserve;
pub mod resolve;
pub(crate) mod rights;
pub mod shared;
mod suspension;
mod transfer_key;
pub mod write;
pub mod write_context;
