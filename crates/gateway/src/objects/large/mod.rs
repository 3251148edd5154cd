//! Objects whose data is in other objects: Swift's static (`slo`) and dynamic (`dlo`) large objects, which consist of
//! `segments`, and symlinks.

pub mod dlo;
pub mod segments;
pub mod slo;
pub mod symlink;
