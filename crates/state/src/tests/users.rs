//! Rules of users.

use super::harness::TestPartition;
use crate::{Command, CommandResponse, InitCluster, PutUser, read};
use model::{ClusterId, ErrorKind, KeyHash, Node, NodeId, Policy, Role, UserName};

pub(super) fn init_cluster() -> Command {
    Command::InitCluster(InitCluster {
        cluster: ClusterId([1; 16]),
        nodes: vec![Node { id: NodeId(1), address: "h:1".into() }],
        partitions: 1,
        // Recorded digests depend on these policies.
        policies: Policy::built_in().into_iter().filter(|p| p.name.as_str() != "EC32").collect(),
        default_policy: "EC63".parse().unwrap(),
    })
}

fn new_partition() -> TestPartition {
    let mut partition = TestPartition::new();
    partition.apply_ok(init_cluster());
    partition
}

fn name(text: &str) -> UserName {
    text.parse().unwrap()
}

fn hash(byte: u8) -> KeyHash {
    KeyHash::try_from(vec![byte]).unwrap()
}

pub(super) fn create(user: &str, role: Role) -> Command {
    let (role, key) = (Some(role), Some(hash(1)));
    Command::PutUser(PutUser { name: name(user), role, key, create: true })
}

fn change(user: &str, role: Option<Role>, key: Option<KeyHash>) -> Command {
    Command::PutUser(PutUser { name: name(user), role, key, create: false })
}

fn delete(user: &str) -> Command {
    Command::DeleteUser { name: name(user) }
}

fn users(partition: &TestPartition) -> Vec<String> {
    let (users, more) = read::list_users(&partition.memory, None, None, 100).unwrap();
    assert!(!more);
    users.into_iter().map(|u| format!("{} {}", u.name, u.role)).collect()
}

#[test]
fn users_are_created_changed_and_deleted() {
    let mut partition = new_partition();
    assert_eq!(partition.apply_ok(create("acme:alice", Role::Writer)), CommandResponse::Done);
    assert_eq!(
        partition.expect_error_kind(create("acme:alice", Role::Admin)),
        ErrorKind::AlreadyExists
    );
    let (original, key) = read::find_user(&partition.memory, &name("acme:alice")).unwrap().unwrap();
    assert_eq!((original.role, key, original.created), (Role::Writer, hash(1), original.changed));

    partition.apply_ok(change("acme:alice", Some(Role::Writer), Some(hash(1))));
    let same = read::find_user(&partition.memory, &name("acme:alice")).unwrap().unwrap().0;
    assert_eq!(same, original, "a change to the same values changes nothing");
    partition.apply_ok(change("acme:alice", None, Some(hash(2))));
    let (rekeyed, key) = read::find_user(&partition.memory, &name("acme:alice")).unwrap().unwrap();
    assert_eq!((rekeyed.role, key, rekeyed.created), (Role::Writer, hash(2), original.created));
    assert!(rekeyed.revision > original.revision && rekeyed.changed >= original.changed);
    partition.apply_ok(change("acme:alice", Some(Role::Admin), None));
    assert_eq!(users(&partition), ["acme:alice admin"]);

    for invalid in [create("root", Role::Writer), create("acme:root", Role::Operator)] {
        assert_eq!(partition.expect_error_kind(invalid), ErrorKind::Invalid);
    }
    let to_operator = change("acme:alice", Some(Role::Operator), None);
    assert_eq!(partition.expect_error_kind(to_operator), ErrorKind::Invalid);
    for command in [change("acme:bob", None, None), delete("acme:bob"), delete("alice")] {
        assert_eq!(partition.expect_error_kind(command), ErrorKind::NotFound);
    }
    partition.apply_ok(delete("acme:alice"));
    assert!(users(&partition).is_empty());
    assert_eq!(
        TestPartition::new().expect_error_kind(create("r", Role::Operator)),
        ErrorKind::Unavailable
    );
}

#[test]
fn the_last_operator_cannot_be_deleted_or_demoted() {
    let mut partition = new_partition();
    partition.apply_ok(create("one", Role::Operator));
    partition.apply_ok(create("shop", Role::Reseller));
    partition.apply_ok(create("acme:alice", Role::Admin));
    let demote = |user| change(user, Some(Role::Reseller), None);
    assert_eq!(partition.expect_error_kind(delete("one")), ErrorKind::Conflict);
    assert_eq!(partition.expect_error_kind(demote("one")), ErrorKind::Conflict);
    partition.apply_ok(change("one", None, Some(hash(9))));
    partition.apply_ok(create("two", Role::Operator));
    partition.apply_ok(delete("one"));
    assert_eq!(partition.expect_error_kind(demote("two")), ErrorKind::Conflict);
    partition.apply_ok(delete("shop"));
    assert_eq!(users(&partition), ["two operator", "acme:alice admin"]);
}

#[test]
fn users_are_listed_by_account_and_in_pages() {
    let mut partition = new_partition();
    let all = ["root", "a:x", "a:y", "ab:x", "b:x"];
    partition.apply_ok(create("root", Role::Operator));
    for user in ["b:x", "ab:x", "a:y", "a:x"] {
        partition.apply_ok(create(user, Role::Reader));
    }
    let list = |account: Option<&str>, after: Option<&str>, limit| {
        let account = account.map(|a| a.parse().unwrap());
        let after = after.map(name);
        let (users, more) =
            read::list_users(&partition.memory, account.as_ref(), after.as_ref(), limit).unwrap();
        (users.into_iter().map(|u| u.name.to_string()).collect::<Vec<_>>(), more)
    };
    assert_eq!(list(None, None, 100), (all.map(Into::into).to_vec(), false));
    assert_eq!(list(Some("a"), None, 100).0, ["a:x", "a:y"]);
    assert_eq!(list(Some("c"), None, 100).0, [""; 0]);
    assert_eq!(
        list(Some("a"), Some("b:x"), 100).0,
        [""; 0],
        "the cursor is after the account's users"
    );
    assert_eq!(
        list(Some("b"), Some("a:x"), 100).0,
        ["b:x"],
        "the cursor is before the account's users"
    );
    let (mut seen, mut after) = (Vec::new(), None);
    loop {
        let (page, more) = list(None, after.as_deref(), 2);
        after = page.last().cloned();
        seen.extend(page);
        if !more {
            break;
        }
    }
    assert_eq!(seen, all);
}
