//! Attributes of stored objects: values derived from an `entry`, and the gateway's internal attributes in
//! `properties` and in the parameters of the media type (`media_params`).

pub mod entry;
pub mod media_params;
pub mod properties;
pub mod s3_headers;
