//! Healing replaces a version's chunks, and nothing else.

use crate::{
    Command, Commit, CommitMode, HealData, LockObject, VersionKey,
    kv::objects::version,
    tests::{
        harness::{TestPartition, blob, extent},
        level,
        objects::*,
    },
};
use model::{ErrorKind, Hash, Method, Rules, Version, Versioning, Which};

const HASH: Hash = Hash([7; 32]);

impl TestPartition {
    pub(in crate::tests) fn build_heal(&self, version: Version, size: u64, hash: Hash) -> Command {
        let blob = blob(&container(), 9000 + self.index as u32);
        Command::HealData(Box::new(HealData {
            at: VersionKey { container: container(), object: object(), version },
            part: None,
            hash,
            modified: 0,
            extent: extent(blob, size, 1, self.time).into(),
            delete_grace: 1000,
        }))
    }
}

fn with_held_version() -> (TestPartition, Version) {
    let mut partition = TestPartition::at_highest_level(Versioning::Unlimited);
    partition.apply_ok(lock_container(None));
    let version = partition.store(Rules::S3, 100);
    partition.apply_ok(LockObject { hold: Some(true), ..lock_object(Which::Current) });
    (partition, version)
}

#[test]
fn a_locked_version_gets_new_chunks_and_keeps_its_entry() {
    let (mut partition, version) = with_held_version();
    let before = partition.head_object(Which::Current);
    let stored_blob = |partition: &TestPartition| {
        let record = version::exact(&partition.memory, &container(), &object(), version);
        record.unwrap().unwrap().extents()[0].blob
    };
    let old_blob = stored_blob(&partition);
    partition.apply_ok(partition.build_heal(version, 100, HASH));
    let after = partition.head_object(Which::Current);
    assert_eq!(after.entry, before.entry);
    assert_ne!(stored_blob(&partition), old_blob);
}

#[test]
fn other_bytes_and_a_missing_version_are_rejected_but_less_parity_is_not() {
    let (mut partition, version) = with_held_version();
    let other_hash = partition.build_heal(version, 100, Hash([8; 32]));
    assert_eq!(partition.expect_error(other_hash).kind, ErrorKind::Conflict);
    partition.expect_error(partition.build_heal(version, 99, HASH));
    let missing = partition.build_heal(Version(version.0 + 1), 100, HASH);
    assert_eq!(partition.expect_error(missing).kind, ErrorKind::NotFound);
    let Command::HealData(mut weaker) = partition.build_heal(version, 100, HASH) else {
        unreachable!()
    };
    weaker.extent.method = Method::Erasure { data: 3, parity: 1 };
    partition.apply_ok(Command::HealData(weaker));
}

impl TestPartition {
    fn append(&mut self, size: u64) {
        let commit = self.build_commit(&container(), "o", size);
        self.apply_ok(Commit { mode: CommitMode::Append, ..commit });
    }

    fn build_mirror_hash(&self, hash: Hash) -> Command {
        let entry = self.head_object(Which::Current).entry;
        let at = VersionKey { container: container(), object: object(), version: entry.version };
        Command::RecordMirrorHash { at, hash, modified: entry.modified }
    }
}

fn with_appended_version() -> (TestPartition, Version) {
    let mut partition = TestPartition::at_highest_level(Versioning::Unlimited);
    partition.apply_ok(lock_container(None));
    partition.append(60);
    partition.append(40);
    let version = partition.head_object(Which::Current).entry.version;
    (partition, version)
}

#[test]
fn a_locked_version_without_a_hash_takes_only_bytes_that_have_its_first_mirror_hash() {
    let (mut partition, version) = with_appended_version();
    partition.apply_ok(LockObject { hold: Some(true), ..lock_object(Which::Current) });
    let before = partition.head_object(Which::Current).entry;
    let Command::HealData(mut unchecked) = partition.build_heal(version, 100, HASH) else {
        unreachable!()
    };
    unchecked.modified = before.modified;
    assert_eq!(partition.expect_error(Command::HealData(unchecked)).kind, ErrorKind::Denied);

    let other = Hash([8; 32]);
    partition.apply_ok(partition.build_mirror_hash(HASH));
    partition.apply_ok(partition.build_mirror_hash(other));
    let error = partition.expect_error(partition.build_heal(version, 100, other));
    assert_eq!(error.kind, ErrorKind::Conflict);
    partition.apply_ok(partition.build_heal(version, 100, HASH));
    assert_eq!(partition.head_object(Which::Current).entry, before);
}

#[test]
fn an_append_drops_the_mirror_hash_and_a_late_command_does_not_restore_it() {
    let (mut partition, version) = with_appended_version();
    let has_hash = |partition: &TestPartition| {
        crate::read::has_mirror_hash(&partition.memory, &container(), &object(), version).unwrap()
    };
    let record = partition.build_mirror_hash(HASH);
    partition.apply_ok(record.clone());
    assert!(has_hash(&partition));
    partition.append(1);
    assert!(!has_hash(&partition));
    partition.apply_ok(record);
    assert!(!has_hash(&partition));
}

#[test]
fn a_version_that_release_0_1_has_appended_to_gets_a_mirror_hash() {
    let (mut partition, _) = TestPartition::with_container_at(level::FIRST, Versioning::Unlimited);
    partition.append(60);
    partition.append(40);
    partition.apply_ok(Command::RaiseFeatureLevel { level: level::HIGHEST });
    let before = partition.head_object(Which::Current).entry;
    partition.apply_ok(partition.build_mirror_hash(HASH));
    partition.apply_ok(partition.build_heal(before.version, 100, HASH));
    assert_eq!(partition.head_object(Which::Current).entry, before);
}
