//! S3's protocol as pure functions: they take values, the time included, and return values. The
//! gateway does the I/O.
#![forbid(unsafe_code)]

pub mod access;
pub mod body;
pub mod checksum;
pub mod cors;
mod error;
pub mod form;
pub mod lifecycle;
pub mod listing;
pub mod notification;
pub mod object;
pub mod operation;
pub mod query;
pub mod route;
mod rule_id;
pub mod settings;
pub mod signature;
pub mod time;
pub mod version;
pub mod website;
pub mod xml;

pub use error::{Code, Error, Result};
