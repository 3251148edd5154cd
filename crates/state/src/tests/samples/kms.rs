//! The command of feature level 13 for KMS keys.

use crate::{Command, tests::harness::TestPartition};
use model::{KmsKey, Sealed};

pub(super) fn prepare(partition: &mut TestPartition) {
    let mut key = KmsKey::new("a".parse().unwrap(), "unused");
    key.vault = Some("v/k".into());
    key.versions.push(Sealed(Vec::new()));
    partition.apply_ok(Command::PutKmsKey(Box::new(key), None));
}

pub(super) fn commands() -> Vec<Command> {
    vec![Command::DeleteKmsKey { account: "a".parse().unwrap(), name: "unused".into() }]
}
