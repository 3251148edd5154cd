//! Bytes between the browser and the store.

pub mod download;
pub mod form;
pub mod tar;
pub mod upload;
