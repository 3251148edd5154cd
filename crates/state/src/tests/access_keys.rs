//! Rules of access keys and of the master key.

use super::{harness::TestPartition, level, users};
use crate::{AccessKeyRef, Command, PutAccessKey, PutMasterKey, read};
use model::{ErrorKind, MAX_ACCESS_KEYS, Role, Sealed};

pub(super) fn new_key(id: &str, user: &str) -> Command {
    let (id, user) = (id.parse().unwrap(), user.parse().unwrap());
    Command::PutAccessKey(PutAccessKey::New { id, user, secret: Sealed(vec![1, 2]), policy: None })
}

pub(super) fn key_ref(id: &str, acting_user: Option<&str>) -> AccessKeyRef {
    AccessKeyRef {
        id: id.parse().unwrap(),
        acting_user: acting_user.map(|user| user.parse().unwrap()),
    }
}

const USERS: [&str; 3] = ["a:u", "a:uu", "b:u"];

fn new_partition() -> TestPartition {
    let mut partition = TestPartition::new();
    partition.apply_ok(users::init_cluster());
    for user in USERS {
        partition.apply_ok(users::create(user, Role::Writer));
    }
    partition
}

#[test]
fn a_key_belongs_to_one_user_and_is_deleted_with_the_user() {
    let mut partition = new_partition();
    partition.apply_ok(new_key("ONE", "a:u"));
    partition.apply_ok(new_key("TWO", "a:uu"));
    assert_eq!(partition.expect_error_kind(new_key("ONE", "b:u")), ErrorKind::AlreadyExists);
    assert_eq!(partition.expect_error_kind(new_key("NEW", "b:nobody")), ErrorKind::NotFound);
    let foreign = Command::DeleteAccessKey(key_ref("ONE", Some("b:u")));
    assert_eq!(partition.expect_error_kind(foreign), ErrorKind::NotFound);
    let (key, policy) = (key_ref("ONE", None), Some(Some("x".repeat(20 * 1024 + 1))));
    let long_policy = Command::PutAccessKey(PutAccessKey::Existing { key, enabled: None, policy });
    assert_eq!(partition.expect_error_kind(long_policy), ErrorKind::Invalid);

    partition.apply_ok(Command::DeleteUser { name: "a:u".parse().unwrap() });
    partition.apply_ok(new_key("ONE", "b:u"));
    let (keys, _) = read::list_access_keys(&partition.memory, None, None).unwrap();
    assert_eq!(keys.iter().map(|key| key.id.as_str()).collect::<Vec<_>>(), ["TWO", "ONE"]);
}

#[test]
fn a_new_secret_changes_nothing_else_and_needs_the_right_user() {
    let mut partition = new_partition();
    partition.apply_ok(new_key("ONE", "a:u"));
    let (key, enabled, policy) = (key_ref("ONE", None), Some(false), Some(Some("{}".into())));
    let id = key.id.clone();
    partition.apply_ok(Command::PutAccessKey(PutAccessKey::Existing { key, enabled, policy }));
    let (before, _) = read::find_access_key(&partition.memory, &id).unwrap().unwrap();
    let replace = |user: &str| {
        let (id, user) = (id.clone(), user.parse().unwrap());
        Command::PutAccessKey(PutAccessKey::Secret { id, user, secret: Sealed(vec![9]) })
    };
    assert_eq!(partition.expect_error_kind(replace("b:u")), ErrorKind::NotFound);
    partition.apply_ok(replace("a:u"));
    let after = read::find_access_key(&partition.memory, &id).unwrap();
    assert_eq!(after, Some((before, Sealed(vec![9]))));
}

#[test]
fn from_level_12_a_user_lifts_only_its_own_restrictions() {
    let set = |acting_user, enabled, policy: Option<Option<&str>>| {
        let policy = policy.map(|policy| policy.map(str::to_owned));
        Command::PutAccessKey(PutAccessKey::Existing {
            key: key_ref("KEY", acting_user),
            enabled,
            policy,
        })
    };
    let (user, denied) = (Some("a:u"), Some(ErrorKind::Denied));
    let try_lifting = |partition: &TestPartition| {
        let delete = Command::DeleteAccessKey(key_ref("KEY", user));
        [set(user, Some(true), None), set(user, None, Some(None)), delete]
            .map(|command| partition.dry_run_error(command))
    };
    let mut partition = TestPartition::at(level::FIRST);
    partition.apply_ok(users::init_cluster());
    partition.apply_ok(Command::RaiseFeatureLevel { level: level::MEMBERS });
    partition.apply_ok(users::create("a:u", Role::Writer));
    partition.apply_ok(new_key("KEY", "a:u"));
    partition.apply_ok(set(None, Some(false), Some(Some("{}"))));
    assert_eq!(try_lifting(&partition), [None; 3]);
    partition.upgrade();
    // A user who repeats an operator's restriction still cannot lift it.
    partition.apply_ok(set(user, Some(false), Some(Some("{}"))));
    assert_eq!(try_lifting(&partition), [denied; 3]);
    partition.apply_ok(set(None, Some(true), Some(None)));
    partition.apply_ok(set(user, Some(false), Some(Some("{}"))));
    assert_eq!(try_lifting(&partition), [None; 3]);
    partition.apply_ok(set(None, Some(false), None));
    assert_eq!(try_lifting(&partition), [denied, None, denied]);
}

#[test]
fn keys_are_bounded_and_listed_in_pages() {
    let mut partition = new_partition();
    for user in USERS {
        for number in 0..MAX_ACCESS_KEYS {
            partition.run(new_key(&format!("{user}-{number}"), user)).unwrap();
        }
    }
    assert_eq!(partition.expect_error_kind(new_key("MORE", "a:u")), ErrorKind::Exhausted);
    let list = |user, after| read::list_access_keys(&partition.memory, user, after).unwrap();
    let (first, more) = list(None, None);
    let (rest, yet_more) = list(None, first.last());
    assert_eq!((first.len() + rest.len(), more, yet_more), (3 * MAX_ACCESS_KEYS, true, false));
    let (own, _) = list(Some(&rest[0].user), Some(&first[0]));
    assert!(own.iter().all(|own| own.user == rest[0].user), "regardless of the cursor's user");
}

#[test]
fn the_master_key_is_replaced_by_compare_and_set() {
    let mut partition = new_partition();
    let seals = |bytes: &[u8]| bytes.iter().map(|byte| Sealed(vec![*byte; 60])).collect();
    let put = |expected: &[u8], new: &[u8]| {
        Command::PutMasterKey(PutMasterKey { expected: seals(expected), seals: seals(new) })
    };
    partition.apply_ok(put(&[], &[1]));
    assert_eq!(partition.expect_error_kind(put(&[], &[2])), ErrorKind::Conflict);
    assert_eq!(partition.expect_error_kind(put(&[1], &[])), ErrorKind::Invalid);
    assert_eq!(partition.expect_error_kind(put(&[1], &[1, 2, 3])), ErrorKind::Invalid);
    partition.apply_ok(put(&[1], &[1, 2]));
    assert_eq!(read::master_key(&partition.memory).unwrap(), seals(&[1, 2]));
}
