//! The handlers of the Swift API. The manual describes it in `deploy/docs/use/swift.md`, and lists its features and
//! differences in `deploy/docs/reference/swift-compatibility.md`.
//!
//! - `route` parses a request into a `call`, using `path` and `access`; `dispatch` selects its handler.
//! - `authorize` and `rate_limit` admit the request, and `audit_lines` reports its outcome.
//! - `account`, `container`, `object`, `copy`, `large`, `bulk` and `info` are the handlers.
//! - `metadata`, `object_headers`, `expiry`, `quota`, `versions`, `versions_location`, `listing`, `limits` and `upload`
//!   are steps that handlers share.
//! - `response`, `error` and `error_mapping` build responses.
//! - `login` issues tokens, and `web` serves browsers.

pub(crate) mod access;
pub(crate) mod account;
pub(crate) mod audit_lines;
pub mod authorize;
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
pub mod rate_limit;
pub(crate) mod response;

pub(crate) mod error;
pub(crate) mod error_mapping;
pub(crate) mod metadata;
pub(crate) mod object;
pub(crate) mod object_headers;
pub(crate) mod path;
pub mod quota;
pub(crate) mod route;
pub(crate) mod upload;
pub(crate) mod versions;
pub(crate) mod versions_location;
pub(crate) mod web;

pub use crate::http::media_type;
