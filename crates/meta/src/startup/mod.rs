//! The steps between opening a node and serving: bootstrapping or joining a cluster, admission by the peers,
//! verification of the node's address, and the conversion of an older store.

pub(crate) mod address_check;
pub(crate) mod admission;
pub(crate) mod bootstrap;
pub(crate) mod conversion;
pub(crate) mod joining;
