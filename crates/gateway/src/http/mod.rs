//! Protocol-independent HTTP: connections, bodies, ranges, conditional requests and dates.

pub mod access_log;
pub mod body;
pub mod condition;
pub mod form_data;
pub(crate) mod forwarded;
pub mod headers;
pub mod linger;
pub mod media_type;
pub(crate) mod outbound;
pub(crate) mod pace;
pub mod path;
pub(crate) mod presence;
pub mod query;
pub mod range;
pub(crate) mod read_ahead;
pub mod request_info;
pub(crate) mod request_metrics;
pub(crate) mod security;
pub(crate) mod server;
pub mod time;
pub(crate) mod tls;
