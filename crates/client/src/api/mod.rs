//! The public calls on accounts, containers and objects.
//!
//! Each module adds its methods to [`Client`](crate::Client), and defines their builders and results.

pub(crate) mod account;
pub(crate) mod bucket;
pub(crate) mod container;
pub(crate) mod delete;
pub(crate) mod drain;
pub(crate) mod get;
pub(crate) mod head;
pub(crate) mod link;
pub(crate) mod list;
pub(crate) mod locate;
pub(crate) mod lock;
pub(crate) mod multipart;
pub(crate) mod object;
pub(crate) mod policy;
pub(crate) mod purge;
pub(crate) mod put;
pub(crate) mod refresh;
pub(crate) mod remove;
pub(crate) mod repair;
pub(crate) mod replica;
pub(crate) mod resolve;
pub(crate) mod revision;
pub(crate) mod share;
pub(crate) mod snapshot;
pub(crate) mod transfer;
pub(crate) mod truncate;
pub(crate) mod update;
pub(crate) mod usage;
