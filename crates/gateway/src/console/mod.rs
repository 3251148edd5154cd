//! The console: pages for browsers, made by the server. `CONSOLE.md` is its manual.
//!
//! It has no rights of its own: calls to the store carry a token of the user who looks. Only the shared
//! survey, the documents of containers and the secret that signs a link are fetched as the gateway, after a
//! check of the user's role.
//!
//! - `serve`: one request, through `guard`, `session` and `route` to a handler; `call` is that request.
//! - `pages`: a page is two files of one name. The Rust file asks the store, the template shows the result.
//! - `transfer`: uploads, downloads and tar. `selection`: the names that a user has chosen.
//! - `reply`, `failure`: the answers. `assets`: the style sheet, the script and the icon.
//! - `names`, `words`, `links`, `picture`: pure functions.
//! - `watch`: the survey that all operators share.

mod assets;
mod call;
mod failure;
mod guard;
mod links;
mod names;
mod pages;
mod picture;
mod reply;
mod route;
mod selection;
mod serve;
mod session;
mod transfer;
mod watch;
mod words;

pub use {call::Memory, serve::answer};
