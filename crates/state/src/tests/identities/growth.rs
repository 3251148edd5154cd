//! The index of users, and the limit on an account's bytes of IAM.

use super::{create_user, new, put};
use crate::{
    Command,
    kv::RecordKind,
    read,
    tests::{harness::TestPartition, level, users},
};
use model::{
    ErrorKind::{AlreadyExists, Exhausted},
    Identity,
    IdentityKind::{Policy, User},
    Role,
    iam::{MAX_POLICY_BYTES, MAX_POLICY_VERSIONS},
};

fn at_level_12() -> TestPartition {
    let mut partition = TestPartition::at(level::FIRST);
    partition.apply_ok(users::init_cluster());
    partition.apply_ok(Command::RaiseFeatureLevel { level: 12 });
    partition
}

#[test]
fn users_of_any_age_are_listed_and_found_regardless_of_case() {
    let mut partition = at_level_12();
    for name in ["a:carol", "a:Bob", "a:bob", "a:gone", "b:other"] {
        partition.apply_ok(users::create(name, Role::Writer));
    }
    assert_eq!(partition.count_records(&[RecordKind::UserIndex]), 0);
    partition.upgrade();
    partition.apply_ok(create_user(&new(User, "a:alice")));
    partition.apply_ok(Command::DeleteUser { name: "a:gone".parse().unwrap() });
    assert_eq!(partition.expect_error_kind(create_user(&new(User, "a:CAROL"))), AlreadyExists);
    let first = new(User, "a:a").name;
    let (names, next) = read::identity_names(&partition.memory, &first, "", 2).unwrap();
    let (more, end) = read::identity_names(&partition.memory, &next.unwrap(), "", 2).unwrap();
    let names: Vec<_> = names.iter().chain(&more).map(|name| name.name.as_str()).collect();
    assert_eq!((names, end), (vec!["alice", "Bob", "bob", "carol"], None));
}

fn largest_policy(name: &str) -> Identity {
    let mut policy = new(Policy, name);
    for _ in 0..MAX_POLICY_VERSIONS {
        policy.add_version("x".repeat(MAX_POLICY_BYTES), 1);
    }
    policy.versions.pop_first();
    policy.default_version = policy.last_version;
    policy
}

#[test]
fn an_account_above_its_limit_can_only_shrink_and_restrict_its_users() {
    let mut partition = at_level_12();
    // 655 of these policies fit into 64 MiB.
    for number in 0..657 {
        partition.run(put(&largest_policy(&format!("a:p{number}")))).unwrap();
    }
    partition.run(users::create("a:u", Role::Writer)).unwrap();
    partition.upgrade();
    let mut user = partition.identity(User, "a:u");
    user.inline_policies.insert("deny".into(), "x".repeat(5000));
    assert_eq!(partition.expect_error_kind(put(&user)), Exhausted);
    user.inline_policies.insert("deny".into(), "x".repeat(4000));
    partition.run(put(&user)).unwrap();
    let small = new(Policy, "a:small");
    assert_eq!(partition.expect_error_kind(put(&small)), Exhausted);
    partition.run(put(&largest_policy("b:p"))).unwrap();
    let name = new(Policy, "a:p0").name;
    let mut shrunk = read::find_identity(&partition.memory, &name).unwrap().unwrap();
    shrunk.versions.pop_first();
    partition.run(put(&shrunk)).unwrap();
    for name in ["a:p0", "a:p1"] {
        let name = new(Policy, name).name;
        partition.run(Command::DeleteIdentity { name, revision: None }).unwrap();
    }
    partition.run(put(&small)).unwrap();
    assert_eq!(partition.expect_error_kind(put(&largest_policy("a:more"))), Exhausted);
}
