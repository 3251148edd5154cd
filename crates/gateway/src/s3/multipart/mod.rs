//! Multipart uploads.

pub mod abort;
pub mod complete;
pub mod create;
mod find;
pub mod list_parts;
pub mod list_uploads;
mod upload_fields;
pub mod upload_part;
