//! The S3 protocol as pure functions; even the current time is a parameter. The gateway does the I/O.
#![forbid(unsafe_code)]

pub mod access;
pub mod archive;
pub mod body;
pub mod checksum;
mod confusables;
pub mod cors;
pub mod describe;
mod error;
pub mod form;
pub mod iam;
pub mod lifecycle;
pub mod listing;
mod lock_headers;
pub mod notification;
pub mod object;
pub mod operation;
pub mod query;
pub mod replication;
pub mod route;
mod rule_id;
pub mod settings;
pub mod signature;
pub mod storage_class;
pub mod sts;
pub mod time;
pub mod version;
pub mod website;
pub mod xml;

pub use error::{Code, Error, ErrorCause, Result};
