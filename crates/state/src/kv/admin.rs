//! Records that administer the cluster: nodes, volumes, policies, workers, restores, identities and keys.

pub(crate) mod access_key;
pub(crate) mod class;
pub(crate) mod cluster;
pub(crate) mod console;
pub(crate) mod goal;
pub(crate) mod iam;
pub(crate) mod members;
pub(crate) mod recovery;
pub(crate) mod sets;
pub(crate) mod suspension;
pub(crate) mod user;
pub(crate) mod volume;
pub(crate) mod worker;
