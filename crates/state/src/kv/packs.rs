//! Records of small objects: inline data, packs, and the index of the objects in each pack.

pub(crate) mod inline;
pub(crate) mod pack;
pub(crate) mod pack_index;
