//! The steps between opening a node and serving: bootstrapping or joining a cluster, admission by the peers, and
//! verification of the node's address.

pub(crate) mod address_check;
pub(crate) mod admission;
pub(crate) mod bootstrap;
pub(crate) mod joining;
