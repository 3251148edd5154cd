//! The web console, rendered on the server. The manual introduces it in `deploy/docs/start.md`.
//!
//! Calls to the cluster carry a token of the logged-in user. The console uses the gateway's rights only after
//! its own decision: see `bucket`.
//!
//! - `serve`: passes a request through `guard`, `session` and `route` to a handler; `request` defines that request.
//! - `caller`: the logged-in user. `bucket`: that user's rights in a bucket.
//! - `pages`: each page is a Rust file that queries the cluster, and a template of the same name.
//! - `transfer`: uploads, downloads and tar. `search`, `selection`: the names that a user asks for or has selected.
//! - `forms`: shows the error of any refused form on its page, and keeps the input.
//! - `notice`: shows the result of a form on the next page. `seal`: protects the state that the browser carries.
//! - `reply`, `failure`: responses. `assets`: the style sheet, the script and the icon.
//! - `view`: renders what the tasks of `operate` show.
//! - `markup`, `format`, `links`, `navigation`, `sign`, `topology`: pure functions.
//! - `health_cache`: the cached cluster report that all operators share.
#![forbid(unsafe_code)]

mod assets;
mod bucket;
mod caller;
mod failure;
mod format;
mod forms;
mod guard;
mod health_cache;
mod links;
mod markup;
mod memory;
mod navigation;
mod notice;
mod pages;
mod reply;
mod request;
mod route;
mod seal;
mod search;
mod selection;
mod serve;
mod session;
mod sign;
mod topology;
mod transfer;
mod view;

pub use serve::handler;
