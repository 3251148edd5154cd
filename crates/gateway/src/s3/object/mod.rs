//! Operations on objects, and the steps that uploads share with them.

pub mod attributes;
pub mod conditions;
pub mod copy;
pub mod delete;
pub mod delete_many;
pub mod draft;
pub mod get;
pub mod intake;
pub mod keys;
pub mod lock;
pub mod metadata;
pub mod patient;
pub mod put;
pub mod request;
pub mod shown;
pub mod source;
pub mod tags;
