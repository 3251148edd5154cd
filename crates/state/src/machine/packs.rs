//! Commands for small objects, whose data is first stored inline in the metadata and later moved into a pack.

pub(crate) mod inline;
pub(crate) mod pack;
