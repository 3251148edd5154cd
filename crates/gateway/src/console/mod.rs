//! The web console, rendered on the server. Its manual is `deploy/docs/use/console.md`.
//!
//! Calls to the cluster carry a token of the logged-in user. The console uses the gateway's rights only after
//! its own decision: see `bucket`.
//!
//! - `serve`: passes a request through `guard`, `session` and `route` to a handler; `request` defines that request.
//! - `caller`: the logged-in user. `bucket`: that user's rights in a bucket.
//! - `pages`: each page is a Rust file that queries the cluster, and a template of the same name.
//! - `transfer`: uploads, downloads and tar. `selection`: the names that a user has selected.
//! - `reply`, `failure`: responses. `assets`: the style sheet, the script and the icon.
//! - `markup`, `format`, `links`, `topology`: pure functions.
//! - `health_cache`: the cached cluster report that all operators share.

mod assets;
mod bucket;
mod caller;
mod failure;
mod format;
mod guard;
mod health_cache;
mod links;
mod markup;
mod pages;
mod public;
mod reply;
mod request;
mod route;
mod selection;
mod serve;
mod session;
mod topology;
mod transfer;

pub use {request::ConsoleState, serve::handle};
