//! Identities, account numbers, KMS keys and the reach of bucket policies.

mod growth;

use super::{harness::TestPartition, level, users};
use crate::{AccessKeyRef, Command, PutAccessKey, PutIdentity, kv::RecordKind, read};
use model::{
    AccountNumber,
    ErrorKind::{AlreadyExists, Conflict, Denied, Exhausted, Invalid, NotFound, Precondition},
    Identity,
    IdentityKind::{self, Group, Policy, User},
    IdentityName, KmsKey, KmsKeyRef, Limits, PoliciesBind, RequestId, Role, Sealed,
    iam::MAX_IDENTITIES,
};

/// An empty identity. A policy gets one version.
pub(super) fn new(kind: IdentityKind, name: &str) -> Identity {
    let mut identity = Identity::new(IdentityName::parse(kind, name).unwrap());
    if kind == Policy {
        identity.add_version("first".into(), 1);
    }
    identity
}

fn command(identity: &Identity, creates_user: bool) -> Command {
    let new_user = creates_user.then(|| vec![1].try_into().unwrap());
    let put = PutIdentity { identity: identity.clone(), new_user, reserved: None };
    Command::PutIdentity(Box::new(put))
}

pub(super) fn put(identity: &Identity) -> Command {
    command(identity, false)
}

pub(super) fn create_user(identity: &Identity) -> Command {
    command(identity, true)
}

fn delete(kind: IdentityKind, name: &str) -> Command {
    Command::DeleteIdentity { name: new(kind, name).name, revision: None }
}

/// A directory that was upgraded from `level` with the user `a:u`.
fn upgraded_from(level: u32) -> TestPartition {
    let mut partition = TestPartition::at(level::FIRST);
    partition.apply_ok(users::init_cluster());
    partition.apply_ok(Command::RaiseFeatureLevel { level });
    partition.apply_ok(users::create("a:u", Role::Writer));
    partition.upgrade();
    partition
}

impl TestPartition {
    fn identity(&self, kind: IdentityKind, name: &str) -> Identity {
        read::find_identity(&self.memory, &new(kind, name).name).unwrap().unwrap()
    }

    fn edit(&mut self, kind: IdentityKind, name: &str, change: fn(&mut Identity)) {
        let mut identity = self.identity(kind, name);
        change(&mut identity);
        self.apply_ok(put(&identity));
    }
}

#[test]
fn a_principal_has_the_policies_of_its_groups_and_no_reference_dangles() {
    let mut partition = upgraded_from(11);
    let mut user = partition.identity(User, "a:u");
    (user.groups, user.policies) = (["g".into()].into(), ["readonly".into()].into());
    user.inline_policies.insert("own".into(), "inline".into());
    let mut group = new(Group, "a:g");
    group.policies.insert("p".into());
    partition.apply_ok(put(&new(Policy, "other:p")));
    assert_eq!(
        [put(&user), put(&group)].map(|put| partition.expect_error_kind(put)),
        [NotFound; 2]
    );
    for identity in [&new(Policy, "a:p"), &group, &user] {
        partition.apply_ok(put(identity));
    }
    partition
        .edit(Policy, "a:p", |policy| policy.default_version = policy.add_version("2".into(), 2));

    let principal = read::resolve_principal(&partition.memory, &user.name).unwrap().unwrap();
    assert_eq!((principal.base_role, principal.identity.id), (Role::Writer, user.id));
    let policies = principal.policies.iter().map(|p| (&*p.name, p.group.as_deref(), &*p.document));
    let built_in = model::iam::built_in_policy("readonly").unwrap();
    assert_eq!(
        Vec::from_iter(policies),
        [("own", None, "inline"), ("readonly", None, built_in), ("p", Some("g"), "2")]
    );
    assert_eq!(read::resolve_principal(&partition.memory, &group.name).unwrap(), None);
    assert_eq!(read::holders(&partition.memory, &group.name).unwrap(), [user.name]);

    assert_eq!(partition.expect_error_kind(delete(Policy, "a:p")), Conflict);
    partition.edit(Group, "a:g", |group| group.policies.clear());
    partition.apply_ok(delete(Policy, "a:p"));
    assert_eq!(partition.expect_error_kind(delete(Group, "a:g")), Conflict);
    partition.apply_ok(Command::DeleteUser { name: "a:u".parse().unwrap() });
    partition.apply_ok(delete(Group, "a:g"));
    partition.apply_ok(delete(Policy, "other:p"));
    assert_eq!(partition.count_records(&[RecordKind::Identity, RecordKind::IdentityLink]), 0);
}

#[test]
fn a_stale_write_is_rejected_but_a_retry_gets_its_first_reply() {
    let mut partition = upgraded_from(11);
    let stale = partition.identity(User, "a:u");
    let mut send = || partition.try_run(Some(RequestId([1; 16])), put(&stale)).unwrap().unwrap();
    assert_eq!(send(), send());
    assert_eq!(partition.expect_error_kind(put(&stale)), Precondition);
    let stale_delete = Command::DeleteIdentity { name: stale.name.clone(), revision: Some(0) };
    assert_eq!(partition.expect_error_kind(stale_delete), Precondition);

    partition.edit(User, "a:u", |user| user.session_generation = 1);
    let mut revived = partition.identity(User, "a:u");
    revived.session_generation = 0;
    assert_eq!(partition.expect_error_kind(put(&revived)), Precondition);

    partition.apply_ok(delete(User, "a:u"));
    assert_eq!(partition.expect_error_kind(put(&stale)), NotFound);
    partition.apply_ok(users::create("a:u", Role::Writer));
    assert_eq!(partition.expect_error_kind(put(&stale)), Precondition, "another user of that name");
}

#[test]
fn new_names_conflict_regardless_of_case() {
    let mut partition = upgraded_from(11);
    partition.apply_ok(put(&new(Group, "a:team")));
    for taken in [
        put(&new(Group, "a:Team")),
        put(&new(Policy, "a:ReadOnly")),
        create_user(&new(User, "a:U")),
    ] {
        assert_eq!(partition.expect_error_kind(taken), AlreadyExists);
    }
    // `PutUser` has always accepted such names, and each user has rights of its own.
    partition.apply_ok(users::create("a:U", Role::Reader));
    partition.edit(User, "a:U", |user| user.policies = ["readwrite".into()].into());
    partition.edit(User, "a:u", |user| assert!(user.policies.is_empty()));
}

#[test]
fn a_full_account_can_still_restrict_its_users() {
    let mut partition = upgraded_from(11);
    for number in 0..MAX_IDENTITIES {
        partition.run(put(&new(Group, &format!("a:{number}")))).unwrap();
    }
    let another = create_user(&new(User, "a:v"));
    assert!(another.grows() && !put(&partition.identity(User, "a:u")).grows());
    assert_eq!(partition.expect_error_kind(another.clone()), Exhausted);
    partition.apply_ok(delete(Group, "a:0"));
    partition.apply_ok(another);
    partition.edit(User, "a:u", |user| user.session_generation += 1);
}

#[test]
fn no_account_takes_the_number_of_another() {
    let mut partition = upgraded_from(11);
    partition.apply_ok(users::create("b:u", Role::Admin));
    partition.apply_ok(delete(User, "b:u"));
    for account in ["a", "b"].map(|name| name.parse().unwrap()) {
        let number = AccountNumber::of(&account);
        let (name, key) =
            (format!("{number}:x"), KmsKey::new(number.to_string().parse().unwrap(), "k"));
        for command in [users::create(&name, Role::Admin), put(&new(Group, &name)), put_key(&key)] {
            assert_eq!(partition.expect_error_kind(command), Conflict);
        }
        assert_eq!(read::account_of(&partition.memory, number).unwrap(), Some(account));
    }
}

#[test]
fn only_an_operator_deletes_a_key_with_limits() {
    let mut partition = upgraded_from(11);
    let (id, user) = (|| "KEY".parse().unwrap(), || "a:u".parse().unwrap());
    let key = PutAccessKey::New { id: id(), user: user(), secret: Sealed(vec![1]), policy: None };
    partition.apply_ok(Command::PutAccessKey(key));
    partition.edit(User, "a:u", |user| {
        user.key_limits.insert("KEY".parse().unwrap(), Limits::default());
    });
    let delete = |acting_user| Command::DeleteAccessKey(AccessKeyRef { id: id(), acting_user });
    assert_eq!(partition.expect_error_kind(delete(Some(user()))), Denied);
    partition.apply_ok(delete(None));
    assert!(partition.identity(User, "a:u").key_limits.is_empty());
}

#[test]
fn the_upgrade_makes_policies_bind_every_api() {
    let bind = |partition: &TestPartition| read::policies_bind(&partition.memory).unwrap();
    for level in [0, 1, 6, 7, 11] {
        assert_eq!(bind(&upgraded_from(level)), PoliciesBind::All, "from level {level}");
    }
}

#[test]
fn the_policies_of_a_new_cluster_bind_every_api() {
    let mut partition = TestPartition::new();
    partition.apply_ok(users::init_cluster());
    assert_eq!(read::policies_bind(&partition.memory).unwrap(), PoliciesBind::All);
}

fn put_key(key: &KmsKey) -> Command {
    Command::PutKmsKey(Box::new(key.clone()), None)
}

#[test]
fn a_kms_key_never_loses_a_version() {
    let mut partition = upgraded_from(11);
    for (number, name, vault) in [(1, "built-in", None), (2, "remote", Some("v/k".to_owned()))] {
        let mut key = KmsKey::new("a".parse().unwrap(), name);
        (key.vault, key.versions) = (vault, vec![Sealed(vec![1])]);
        partition.apply_ok(put_key(&key));
        assert_eq!(partition.expect_error_kind(put_key(&key)), AlreadyExists);
        let found = read::find_kms_key(&partition.memory, &key.account, &KmsKeyRef::Number(number));
        let key = found.unwrap().unwrap();
        let error_of = |change: fn(&mut KmsKey)| {
            let mut key = key.clone();
            change(&mut key);
            partition.dry_run_error(put_key(&key))
        };
        assert_eq!(error_of(|key| key.versions.push(Sealed(Vec::new()))), None);
        assert_eq!(
            error_of(|key| key.versions[0].0.push(2)),
            key.vault.is_none().then_some(Invalid)
        );
        assert_eq!(error_of(|key| key.versions[0].0.clear()), Some(Invalid));
        assert_eq!(error_of(|key| key.versions.clear()), Some(Invalid));
        assert_eq!(error_of(|key| key.vault = Some("v/other".into())), Some(Invalid));
        assert_eq!(error_of(|key| key.revision -= 1), Some(Precondition));
    }
    for vault in ["v", "v/", "v/..", "v/k/k", "v/k?x"] {
        let mut key = KmsKey::new("a".parse().unwrap(), "k");
        key.vault = Some(vault.into());
        assert_eq!(partition.expect_error_kind(put_key(&key)), Invalid, "{vault}");
    }
}
