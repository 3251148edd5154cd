//! Commands that administer the cluster: nodes, volumes, policies, workers, restores, identities and keys.

pub(crate) mod access_key;
mod account_number;
pub(crate) mod class;
pub(crate) mod cluster;
pub(crate) mod console;
mod deleted_key;
pub(crate) mod goal;
pub(crate) mod iam_usage;
pub(crate) mod identity;
pub(crate) mod kms_key;
pub(crate) mod members;
pub(crate) mod recovery;
pub(crate) mod redundancy;
pub(crate) mod sets;
pub(crate) mod suspension;
pub(crate) mod user;
pub(crate) mod volume;
pub(crate) mod worker;

use super::ApplyContext;
use crate::{
    Fatal,
    kv::{self, key::RecordKey},
};

/// Who creates, changes or deletes an access key.
#[derive(Clone, Copy, PartialEq, Eq)]
enum KeyActor {
    Operator,
    /// The user to whom the key belongs.
    User,
}

/// Whether the key of any record begins with `prefix`.
fn has_records(cx: &ApplyContext, prefix: &RecordKey) -> Result<bool, Fatal> {
    match kv::scan(&cx.txn, prefix).next() {
        Some(Ok(_)) => Ok(true),
        Some(Err(error)) => Err(error.into()),
        None => Ok(false),
    }
}
