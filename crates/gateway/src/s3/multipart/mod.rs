//! Uploads made of parts.

pub mod abort;
pub mod complete;
pub mod create;
mod find;
pub mod part;
pub mod parts;
mod shown;
pub mod uploads;
