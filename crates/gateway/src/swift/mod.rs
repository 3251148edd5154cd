#![doc = include_str!("../../SWIFT.md")]

pub(crate) mod access;
pub(crate) mod account;
pub(crate) mod answer;
pub(crate) mod bulk;
pub(crate) mod call;
pub(crate) mod container;
pub(crate) mod copy;
pub(crate) mod dispatch;
pub(crate) mod expiry;
pub(crate) mod info;
pub(crate) mod large;
pub(crate) mod limits;
pub(crate) mod listing;
pub(crate) mod login;

pub(crate) mod metadata;
pub(crate) mod object;
pub(crate) mod object_headers;
pub(crate) mod path;
pub(crate) mod quota;
pub(crate) mod refusal;
pub(crate) mod route;
pub(crate) mod rows;
pub(crate) mod statuses;
pub(crate) mod store;
pub(crate) mod versions;
pub(crate) mod versions_location;
pub(crate) mod web;

pub use crate::http::media_type;
