//! Handlers for dynamic (`dlo`) and static (`slo`, `slo_deletion`, `manifest`) large objects, and for symlinks.

pub mod dlo;
mod json_list;
pub mod manifest;
pub mod retention;
pub mod slo;
pub mod slo_deletion;
pub mod symlink;
