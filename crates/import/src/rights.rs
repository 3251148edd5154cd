//! Keeps rights unchanged: translates policies, and compares what they decide at the source and in Cairn.

pub mod anonymous;
pub mod bucket;
pub mod bucket_arns;
mod bucket_policy;
mod calls;
pub mod compare;
pub mod exemption;
pub mod minio;
pub mod names;
pub mod pattern;
pub mod policy;
pub mod request;
mod samples;
pub mod version_actions;
