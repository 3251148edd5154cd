//! Commands that administer the cluster: nodes, volumes, policies, workers, restores, identities and keys.

pub(crate) mod access_key;
mod account_number;
pub(crate) mod class;
pub(crate) mod cluster;
mod deleted_key;
pub(crate) mod goal;
pub(crate) mod iam_usage;
pub(crate) mod identity;
pub(crate) mod kms_key;
pub(crate) mod members;
pub(crate) mod recovery;
pub(crate) mod redundancy;
pub(crate) mod suspension;
pub(crate) mod user;
pub(crate) mod volume;
pub(crate) mod worker;
