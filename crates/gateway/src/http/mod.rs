//! Protocol-independent HTTP: connections, bodies, ranges, conditional requests and dates.

pub mod access_log;
pub mod body;
pub mod condition;
pub mod form_data;
pub mod forwarded;
pub mod headers;
pub mod linger;
pub mod media_type;
pub mod outbound;
pub mod pace;
pub mod path;
pub mod presence;
pub mod query;
pub mod range;
pub mod read_ahead;
pub mod request_info;
pub mod request_metrics;
pub mod security;
pub mod server;
pub mod time;
pub mod tls;
