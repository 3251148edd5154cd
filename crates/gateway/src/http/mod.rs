//! Requests and answers of any protocol over HTTP: connections, bodies, ranges, conditions, times.

pub mod access_log;
pub mod ahead;
pub mod body;
pub mod condition;
pub mod form_data;
pub mod front;
pub mod headers;
pub mod linger;
pub mod media_type;
pub mod meters;
pub mod outbound;
pub mod path;
pub mod query;
pub mod range;
pub mod server;
pub mod time;
pub mod tls;
