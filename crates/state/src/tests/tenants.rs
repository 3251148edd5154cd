//! Rules of suspensions, of the expiry and the IDs of access keys, and of the index of container names.

use super::{
    access_keys::{key_ref, new_key},
    harness::{TestPartition, container_id, create_container},
    level, users,
};
use crate::{Command, PutAccessKey, PutExpiringKey, SetSuspended, SuspensionTarget, read};
use model::{ErrorKind, IdentityName, Principal, Role, Sealed, Suspension, Versioning};

pub(super) fn suspend_user(user: &str, suspended: bool) -> Command {
    let target = SuspensionTarget::User(user.parse().unwrap());
    Command::SetSuspended(SetSuspended { target, suspended })
}

pub(super) fn suspend_account(account: &str, suspended: bool) -> Command {
    let target = SuspensionTarget::Account(account.parse().unwrap());
    Command::SetSuspended(SetSuspended { target, suspended })
}

/// A user creates a key of its own.
pub(super) fn create_key(id: &str, user: &str, expires: Option<u64>) -> Command {
    let put = PutAccessKey::Own {
        id: id.parse().unwrap(),
        user: user.parse().unwrap(),
        secret: Sealed(vec![1]),
        policy: None,
    };
    Command::PutExpiringKey(PutExpiringKey { put, expires })
}

pub(super) fn set_expiry(id: &str, acting_user: Option<&str>, expires: Option<u64>) -> Command {
    let put = PutAccessKey::Existing { key: key_ref(id, acting_user), enabled: None, policy: None };
    Command::PutExpiringKey(PutExpiringKey { put, expires })
}

fn delete_user(user: &str) -> Command {
    Command::DeleteUser { name: user.parse().unwrap() }
}

fn new_partition() -> TestPartition {
    let mut partition = TestPartition::new();
    partition.apply_ok(users::init_cluster());
    for user in ["a:u", "b:u"] {
        partition.apply_ok(users::create(user, Role::Writer));
    }
    partition
}

fn principal(partition: &TestPartition, user: &str) -> Principal {
    let name = IdentityName::of_user(&user.parse().unwrap());
    read::resolve_principal(&partition.memory, &name).unwrap().unwrap()
}

#[test]
fn a_lifted_suspension_revives_no_token_or_session() {
    type Suspend = fn(&str, bool) -> Command;
    let cases: [(Suspend, _, _); 2] =
        [(suspend_user, "a:u", Suspension::User), (suspend_account, "a", Suspension::Account)];
    for (suspend, name, expected) in cases {
        let mut partition = new_partition();
        let before = principal(&partition, "a:u");
        let other = principal(&partition, "b:u");
        partition.apply_ok(suspend(name, true));
        assert_eq!(principal(&partition, "a:u").identity.suspension, Some(expected));
        assert_eq!(principal(&partition, "b:u"), other);
        partition.apply_ok(suspend(name, false));
        let after = principal(&partition, "a:u");
        assert_eq!(after.identity.suspension, None);
        assert!(after.credential_generation > before.credential_generation);
        assert!(after.identity.session_generation > before.identity.session_generation);
    }
}

#[test]
fn only_an_operator_deletes_a_suspended_user() {
    let mut partition = new_partition();
    partition.apply_ok(suspend_user("a:u", true));
    let name = IdentityName::of_user(&"a:u".parse().unwrap());
    let through_iam = Command::DeleteIdentity { name, revision: None };
    assert_eq!(partition.expect_error_kind(through_iam), ErrorKind::Conflict);
    partition.apply_ok(delete_user("a:u"));
    partition.apply_ok(users::create("a:u", Role::Writer));
    assert_eq!(principal(&partition, "a:u").identity.suspension, None);
}

#[test]
fn one_operator_always_remains_who_can_log_in() {
    let mut partition = new_partition();
    for operator in ["one", "two"] {
        partition.apply_ok(users::create(operator, Role::Operator));
    }
    partition.apply_ok(suspend_user("one", true));
    for command in [suspend_user("two", true), delete_user("two")] {
        assert_eq!(partition.expect_error_kind(command), ErrorKind::Conflict);
    }
    partition.apply_ok(delete_user("one"));
}

#[test]
fn an_admin_key_needs_its_level_and_stays_one_until_it_is_deleted() {
    let mut partition = new_partition();
    let (id, user) = ("KEY".parse().unwrap(), "a:u".parse().unwrap());
    let put = PutAccessKey::Admin { id, user, secret: Sealed(vec![1]), is_own: false };
    let expiring = Command::PutExpiringKey(PutExpiringKey { put: put.clone(), expires: Some(50) });
    assert_eq!(
        [&Command::PutAccessKey(put), &expiring].map(Command::level),
        [model::level::ADMIN_KEYS; 2]
    );
    let by_user = Command::DeleteAccessKey(key_ref("KEY", Some("a:u")));
    let steps = [
        (vec![expiring, set_expiry("KEY", None, None)], true),
        (vec![by_user, create_key("KEY", "a:u", None)], false),
    ];
    for (commands, is_admin) in steps {
        for command in commands {
            partition.apply_ok(command);
        }
        let found = read::find_access_key(&partition.memory, &"KEY".parse().unwrap()).unwrap();
        assert_eq!(found.unwrap().0.is_admin, is_admin);
    }
}

#[test]
fn a_user_only_shortens_the_expiry_of_an_operator() {
    let mut partition = new_partition();
    let user = Some("a:u");
    partition.apply_ok(create_key("KEY", "a:u", Some(50)));
    partition.apply_ok(set_expiry("KEY", user, None));
    partition.apply_ok(set_expiry("KEY", None, Some(100)));
    partition.apply_ok(set_expiry("KEY", user, Some(90)));
    for command in [
        set_expiry("KEY", user, Some(91)),
        set_expiry("KEY", user, None),
        Command::DeleteAccessKey(key_ref("KEY", user)),
    ] {
        assert_eq!(partition.expect_error_kind(command), ErrorKind::Denied);
    }
    let (key, _) =
        read::find_access_key(&partition.memory, &"KEY".parse().unwrap()).unwrap().unwrap();
    assert_eq!((key.expires, key.is_created_by_user), (Some(90), true));
    partition.apply_ok(set_expiry("KEY", None, None));
    partition.apply_ok(Command::DeleteAccessKey(key_ref("KEY", user)));
}

#[test]
fn the_last_deleted_ids_of_each_account_are_kept_from_users() {
    let mut partition = new_partition();
    let is_reserved = |partition: &mut TestPartition, id, user| {
        partition.expect_error_kind(create_key(id, user, None)) == ErrorKind::AlreadyExists
    };
    partition.apply_ok(new_key("LEAKED", "a:u"));
    partition.apply_ok(Command::DeleteAccessKey(key_ref("LEAKED", None)));
    assert!(is_reserved(&mut partition, "LEAKED", "a:u"));
    for number in 0..=1000 {
        let id = format!("KEY{number}");
        partition.apply_ok(create_key(&id, "b:u", None));
        partition.apply_ok(Command::DeleteAccessKey(key_ref(&id, Some("b:u"))));
    }
    assert!(is_reserved(&mut partition, "LEAKED", "b:u"));
    assert!(is_reserved(&mut partition, "KEY1", "a:u"));
    partition.apply_ok(create_key("KEY0", "a:u", None));
    partition.apply_ok(create_key("KEY1", "b:u", None));
    partition.apply_ok(new_key("LEAKED", "b:u"));
    partition.apply_ok(delete_user("b:u"));
    assert!(is_reserved(&mut partition, "LEAKED", "a:u"));
}

#[test]
fn the_upgrade_indexes_the_containers_of_earlier_releases() {
    let mut partition = TestPartition::at(level::FIRST);
    let oldest = |partition: &TestPartition| {
        let claim = read::oldest_container(&partition.memory, &"photos".parse().unwrap()).unwrap();
        claim.map(|claim| claim.account.to_string())
    };
    partition.apply_ok(Command::RaiseFeatureLevel { level: level::BUCKET_NAMES - 1 });
    for account in [model::SYSTEM_ACCOUNT, "old"] {
        partition.apply_ok(create_container(account, "photos", Versioning::OFF));
    }
    assert_eq!(oldest(&partition), None);
    partition.apply_ok(Command::RaiseFeatureLevel { level: level::BUCKET_NAMES });
    partition.apply_ok(create_container("young", "photos", Versioning::OFF));
    for account in ["old", "young"] {
        assert_eq!(oldest(&partition).as_deref(), Some(account));
        partition.apply_ok(Command::DeleteContainer { container: container_id(account, "photos") });
    }
    assert_eq!(oldest(&partition), None);
}

#[test]
fn an_account_that_has_lost_its_users_before_the_upgrade_counts_as_deleted() {
    let mut partition = TestPartition::at(level::FIRST);
    partition.apply_ok(users::init_cluster());
    partition.apply_ok(Command::RaiseFeatureLevel { level: level::IAM });
    for user in ["gone:u", "stays:u"] {
        partition.apply_ok(users::create(user, Role::Writer));
    }
    partition.apply_ok(delete_user("gone:u"));
    partition.apply_ok(Command::RaiseFeatureLevel { level: level::SUSPENSIONS });
    let is_marked =
        |name: &str| read::are_grants_suspended(&partition.memory, &name.parse().unwrap()).unwrap();
    assert_eq!(["gone", "stays", "new"].map(is_marked), [true, false, false]);
}

fn record_use(partition: &mut TestPartition) {
    partition.apply_ok(Command::RecordKeyUses(vec!["KEY".parse().unwrap()]));
}

fn last_used(partition: &TestPartition) -> Option<u64> {
    let found = read::find_access_key(&partition.memory, &"KEY".parse().unwrap()).unwrap();
    found.unwrap().0.last_used
}

#[test]
fn the_use_of_a_key_is_recorded_at_most_hourly() {
    let mut partition = new_partition();
    partition.apply_ok(new_key("KEY", "a:u"));
    let start = partition.time / 1_000_000 + 1;
    for (elapsed, recorded) in [(0, 0), (3599, 0), (3600, 3600)] {
        partition.time = (start + elapsed) * 1_000_000;
        record_use(&mut partition);
        assert_eq!(last_used(&partition), Some(start + recorded));
    }
}

#[test]
fn a_use_changes_no_record_of_a_key_or_user() {
    let mut partition = new_partition();
    partition.apply_ok(new_key("KEY", "a:u"));
    let mut before = partition.memory.0.clone();
    before.retain(|key, _| key[0] > crate::kv::RecordKind::Digest as u8);
    record_use(&mut partition);
    assert!(before.iter().all(|(key, value)| partition.memory.0.get(key) == Some(value)));
}

#[test]
fn a_new_key_does_not_inherit_the_use_of_a_deleted_one() {
    for deletion in [Command::DeleteAccessKey(key_ref("KEY", None)), delete_user("a:u")] {
        let mut partition = new_partition();
        partition.apply_ok(new_key("KEY", "a:u"));
        record_use(&mut partition);
        partition.apply_ok(deletion);
        record_use(&mut partition);
        partition.apply_ok(new_key("KEY", "b:u"));
        assert_eq!(last_used(&partition), None);
    }
}
