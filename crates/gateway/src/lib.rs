//! The HTTP front: the APIs of S3 and OpenStack Swift, and the console, over the client library.
//!
//! A [`Gateway`] keeps nothing: users, settings and contents are in the store, and tokens are
//! signed. It may lose its memory of recent look-ups (`objects::cache`) at any time. So any number
//! of gateways serve a cluster. They know the client library and no protocol between daemons.
//!
//! # Modules
//!
//! - `serve`: which protocol a listener speaks.
//! - `seams`: clock and randomness, which come from outside as the listener and the store do.
//! - `http`: the parts that any protocol over HTTP needs. It knows neither store nor protocol.
//! - `objects`: reading, writing and deleting objects and versions, whatever the protocol.
//! - `console`: the pages for browsers.
//! - `s3`: the handlers of S3's API. The crate `s3` has the protocol's pure functions.
//! - `swift`: Swift's API. `route` finds the handler of a request, `call` is one request below `/v1`,
//!   `statuses` the one table from errors to statuses; `access`, `login`, `large`, `bulk` and `web`
//!   say themselves what they hold.
#![forbid(unsafe_code)]

mod config;
mod console;
mod http;
mod objects;
mod s3;
mod seams;
mod serve;
pub mod swift;

pub use crate::http::{
    media_type,
    outbound::Outbound,
    server::Connection,
    tls::{Tls, TlsError},
};
pub use crate::s3::jobs::run as run_jobs;
pub use config::{Cdn, Config, Console, Rates, S3, Webhook};
pub use objects::{gateway::Gateway, kept, level::NotReady, whole};
pub use seams::{Clock, Random, Seams};
pub use serve::{Face, serve, serve_tcp};
