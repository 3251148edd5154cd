//! Operations on objects, and the steps that uploads share with them.

pub mod attributes;
pub mod class;
pub mod conditions;
pub mod copy;
pub mod copy_source;
pub mod data_keys;
pub mod delete;
pub mod delete_many;
pub mod draft;
pub mod fields;
pub mod get;
pub mod input;
pub mod keep_alive;
pub mod lock;
pub mod metadata;
pub mod put;
pub mod rename;
pub mod restore;
pub mod tags;
pub mod write_context;
