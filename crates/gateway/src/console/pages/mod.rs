//! The pages: a handler module and a template for each. `components` has the parts that they share.

pub mod access;
pub mod activity;
pub mod cluster;
pub mod components;
pub mod confirm;
pub mod delete;
pub mod error;
pub mod files;
pub mod folder;
pub mod health;
pub mod host;
pub mod iam;
pub mod login;
pub mod object;
pub mod redundancy;
pub mod replication;
pub mod rewind;
pub mod scope;
pub mod settings;
pub mod share;
pub mod sign_on;
pub mod table;
pub mod user;
pub mod volume;
pub mod volumes;
pub mod work;
