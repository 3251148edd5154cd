//! The commands of feature level 13 for suspensions, and for the expiry and the use of access keys.

use crate::{
    Command,
    tests::{
        access_keys,
        harness::TestPartition,
        tenants::{create_key, set_expiry, suspend_account, suspend_user},
        users,
    },
};

pub(super) fn commands() -> Vec<Command> {
    vec![
        suspend_user("a:t", true),
        suspend_account("a", true),
        create_key("EXPIRING", "a:t", Some(7)),
        set_expiry("EXPIRING", None, None),
        Command::RecordKeyUses(vec!["EXPIRING".parse().unwrap()]),
    ]
}

/// Adds the user of the samples, and a deleted key.
pub(super) fn prepare(partition: &mut TestPartition) {
    partition.apply_ok(users::create("a:t", model::Role::Writer));
    partition.apply_ok(access_keys::new_key("DELETED", "a:t"));
    partition.apply_ok(Command::DeleteAccessKey(access_keys::key_ref("DELETED", None)));
}
