//! Rules of access keys and of the master key.

use super::{harness::Machine, users};
use crate::{Command, NamedKey, PutAccessKey, PutMasterKey, read};
use model::{ErrorKind, MAX_ACCESS_KEYS, Role, Sealed};

pub(super) fn new_key(id: &str, user: &str) -> Command {
    let (id, user) = (id.parse().unwrap(), user.parse().unwrap());
    Command::PutAccessKey(PutAccessKey::New { id, user, secret: Sealed(vec![1, 2]), policy: None })
}

pub(super) fn named(id: &str, of: Option<&str>) -> NamedKey {
    NamedKey { id: id.parse().unwrap(), of: of.map(|user| user.parse().unwrap()) }
}

const USERS: [&str; 3] = ["a:u", "a:uu", "b:u"];

fn machine() -> Machine {
    let mut machine = Machine::new();
    machine.ok(users::init_cluster());
    machine.raise();
    for user in USERS {
        machine.ok(users::create(user, Role::Writer));
    }
    machine
}

#[test]
fn a_key_belongs_to_one_user_and_goes_with_it() {
    let mut machine = machine();
    machine.ok(new_key("ONE", "a:u"));
    machine.ok(new_key("TWO", "a:uu"));
    assert_eq!(machine.refused_as(new_key("ONE", "b:u")), ErrorKind::AlreadyExists);
    assert_eq!(machine.refused_as(new_key("NEW", "b:nobody")), ErrorKind::NotFound);
    let foreign = Command::DeleteAccessKey(named("ONE", Some("b:u")));
    assert_eq!(machine.refused_as(foreign), ErrorKind::NotFound);
    let (key, policy) = (named("ONE", None), Some(Some("x".repeat(20 * 1024 + 1))));
    let long = Command::PutAccessKey(PutAccessKey::Existing { key, enabled: None, policy });
    assert_eq!(machine.refused_as(long), ErrorKind::Invalid);

    machine.ok(Command::DeleteUser { name: "a:u".parse().unwrap() });
    machine.ok(new_key("ONE", "b:u"));
    let (keys, _) = read::list_access_keys(&machine.memory, None, None).unwrap();
    assert_eq!(keys.iter().map(|key| key.id.as_str()).collect::<Vec<_>>(), ["TWO", "ONE"]);
}

#[test]
fn keys_are_bounded_and_listed_in_pages() {
    let mut machine = machine();
    for user in USERS {
        for number in 0..MAX_ACCESS_KEYS {
            machine.run(new_key(&format!("{user}-{number}"), user)).unwrap();
        }
    }
    assert_eq!(machine.refused_as(new_key("MORE", "a:u")), ErrorKind::Exhausted);
    let list = |user, after| read::list_access_keys(&machine.memory, user, after).unwrap();
    let (first, more) = list(None, None);
    let (rest, yet_more) = list(None, first.last());
    assert_eq!((first.len() + rest.len(), more, yet_more), (3 * MAX_ACCESS_KEYS, true, false));
    let (own, _) = list(Some(&rest[0].user), first.first());
    assert!(own.iter().all(|key| key.user == rest[0].user), "whatever the cursor names");
}

#[test]
fn the_master_key_is_replaced_only_as_it_was_read() {
    let mut machine = machine();
    let seals = |bytes: &[u8]| bytes.iter().map(|byte| Sealed(vec![*byte; 60])).collect();
    let put = |expected: &[u8], new: &[u8]| {
        Command::PutMasterKey(PutMasterKey { expected: seals(expected), seals: seals(new) })
    };
    machine.ok(put(&[], &[1]));
    assert_eq!(machine.refused_as(put(&[], &[2])), ErrorKind::Conflict);
    assert_eq!(machine.refused_as(put(&[1], &[])), ErrorKind::Invalid);
    assert_eq!(machine.refused_as(put(&[1], &[1, 2, 3])), ErrorKind::Invalid);
    machine.ok(put(&[1], &[1, 2]));
    assert_eq!(read::master_key(&machine.memory).unwrap(), seals(&[1, 2]));
}
