//! File transfers between the browser and the cluster: downloads, tar archives, and uploads with and without
//! JavaScript.

pub mod download;
pub mod form;
pub mod tar;
pub mod upload;
