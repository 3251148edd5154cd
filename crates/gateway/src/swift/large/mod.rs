//! Requests about large objects and symbolic links.

pub mod dlo;
pub mod manifest;
pub mod slo;
pub mod slo_deletion;
pub mod symlink;
