//! Rules of the console's logouts and share links, and of the tokens that end with a revocation.

use super::{harness::TestPartition, identities, tenants::suspend_user, users};
use crate::{Command, PutMasterKey, PutUser, read};
use model::{
    ErrorKind, Hash, IdentityName, Role, Sealed, TokenKind,
    iam::{ConsoleLogin, ShareLink},
};

const FUTURE: u64 = 1 << 40;

fn principal(user: &str) -> IdentityName {
    IdentityName::of_user(&user.parse().unwrap())
}

fn login(number: u64) -> ConsoleLogin {
    let id = Hash(blake3::hash(&number.to_be_bytes()).into());
    ConsoleLogin { principal: principal("a:s"), id, expires: FUTURE + number }
}

fn log_out(number: u64) -> Command {
    Command::EndLogin(Box::new(login(number)))
}

fn put_link(user: &str, id: &str, expires: u64) -> Command {
    Command::PutShareLink(Box::new(ShareLink {
        principal: principal(user),
        id: id.parse().unwrap(),
        creator: user.parse().unwrap(),
        account: "a".parse().unwrap(),
        container: "c".parse().unwrap(),
        object: "o".parse().unwrap(),
        expires,
        key: None,
    }))
}

fn delete_link(id: &str) -> Command {
    Command::DeleteShareLink { principal: principal("a:s"), id: id.parse().unwrap() }
}

pub(super) fn samples() -> Vec<Command> {
    vec![log_out(1), put_link("a:s", "LINK", FUTURE), delete_link("LINK")]
}

fn new_partition() -> TestPartition {
    let mut partition = TestPartition::new();
    partition.apply_ok(users::init_cluster());
    for user in ["a:s", "a:t"] {
        partition.apply_ok(users::create(user, Role::Writer));
    }
    for user in ["root", "second"] {
        partition.apply_ok(users::create(user, Role::Operator));
    }
    partition
}

fn links(partition: &TestPartition) -> Vec<String> {
    let links = read::share_links(&partition.memory, &principal("a:s"), None).unwrap();
    links.iter().map(|link| link.id.to_string()).collect()
}

fn revoke_sessions(partition: &TestPartition, user: &str) -> Command {
    let mut identity = read::find_identity(&partition.memory, &principal(user)).unwrap().unwrap();
    identity.session_generation += 1;
    identities::put(&identity)
}

#[test]
fn too_many_logouts_end_the_oldest_logins_and_revive_none() {
    let mut partition = new_partition();
    let has_ended = |partition: &TestPartition, number| {
        read::is_logged_out(&partition.memory, &login(number)).unwrap()
    };
    partition.apply_ok(log_out(2));
    assert_eq!([1, 2, 3].map(|number| has_ended(&partition, number)), [false, true, false]);
    for number in (4..1100).step_by(2) {
        partition.apply_ok(log_out(number));
    }
    assert!((2..1100).step_by(2).all(|number| has_ended(&partition, number)));
    assert_eq!([1, 1001].map(|number| has_ended(&partition, number)), [true, false]);
}

#[test]
fn a_logout_stays_although_the_clock_is_past_its_expiry() {
    let mut partition = new_partition();
    let expired = ConsoleLogin { expires: 1, ..login(1) };
    partition.apply_ok(Command::EndLogin(Box::new(expired.clone())));
    partition.apply_ok(log_out(2));
    assert!(read::is_logged_out(&partition.memory, &expired).unwrap());
}

#[test]
fn a_link_leaves_when_it_is_ended_has_expired_or_is_revoked() {
    let mut partition = new_partition();
    for (id, expires) in [("EXPIRED", 0), ("ENDED", FUTURE), ("KEPT", FUTURE)] {
        partition.apply_ok(put_link("a:s", id, expires));
    }
    partition.apply_ok(delete_link("ENDED"));
    assert_eq!(links(&partition), ["KEPT"]);
    partition.apply_ok(revoke_sessions(&partition, "a:s"));
    assert!(links(&partition).is_empty());
    partition.apply_ok(put_link("a:s", "LATER", FUTURE));
    partition.apply_ok(Command::DeleteUser { name: "a:s".parse().unwrap() });
    assert!(links(&partition).is_empty());
    assert_eq!(partition.expect_error_kind(put_link("a:s", "NONE", FUTURE)), ErrorKind::NotFound);
}

#[test]
fn one_user_cannot_take_all_links_of_an_account() {
    let mut partition = new_partition();
    for number in 0..1000 {
        partition.apply_ok(put_link("a:s", &format!("LINK{number}"), FUTURE));
    }
    assert_eq!(partition.expect_error_kind(put_link("a:s", "MORE", FUTURE)), ErrorKind::Conflict);
    partition.apply_ok(put_link("a:t", "OTHER", FUTURE));
    // An ended link makes room, and so does an expired one.
    partition.apply_ok(delete_link("LINK0"));
    partition.apply_ok(put_link("a:s", "EXPIRED", 0));
    partition.apply_ok(put_link("a:s", "MORE", FUTURE));
    assert_eq!(partition.expect_error_kind(put_link("a:s", "LAST", FUTURE)), ErrorKind::Conflict);
}

#[test]
fn a_join_token_ends_with_an_operator_or_the_cluster_secret() {
    type Revoke = fn(&TestPartition) -> Command;
    fn change_role(user: &str, role: Role) -> Command {
        let name = user.parse().unwrap();
        Command::PutUser(PutUser { name, role: Some(role), key: None, create: false })
    }
    fn seals(count: u8) -> Vec<Sealed> {
        (0..count).map(|byte| Sealed(vec![byte; 60])).collect()
    }
    let cases: [(Revoke, bool); 7] = [
        (|_| change_role("second", Role::Reseller), true),
        (|_| suspend_user("second", true), true),
        (|_| Command::DeleteUser { name: "second".parse().unwrap() }, true),
        (|partition| revoke_sessions(partition, "second"), true),
        (|_| Command::PutMasterKey(PutMasterKey { expected: seals(1), seals: seals(2) }), true),
        (|_| change_role("a:s", Role::Reader), false),
        (|_| suspend_user("a:s", true), false),
    ];
    for (number, (revoke, ends)) in cases.into_iter().enumerate() {
        let mut partition = new_partition();
        let hash = Hash([1; 32]);
        partition.apply_ok(Command::PutToken { hash, kind: TokenKind::Machine, seconds: 3600 });
        partition
            .apply_ok(Command::PutMasterKey(PutMasterKey { expected: seals(0), seals: seals(1) }));
        partition.apply_ok(revoke(&partition));
        assert_eq!(partition.run(Command::UseToken { hash }).is_err(), ends, "case {number}");
    }
}
