//! The headers and XML bodies of requests about objects and uploads.

pub mod completion;
pub mod condition;
pub mod copy;
pub mod deletion;
pub mod encryption;
mod header;
pub mod lock;
pub mod rename;
