//! Accounts, and the container states that are reported to them.

use super::harness::{TestPartition, properties};
use crate::{Command, CommandResponse, ContainerCounters, ContainerState, PropertyChanges, read};
use model::{AccountName, ErrorKind, ListQuery, PartitionId, Subject};

fn name(name: &str) -> AccountName {
    name.parse().unwrap()
}

fn create(account: &str) -> Command {
    Command::CreateAccount { account: name(account), properties: properties(&[("k", "v")]) }
}

fn state(index: u64, container: &str, counters: Option<(u64, u64)>) -> ContainerState {
    let counters = counters.map(|(objects, bytes)| ContainerCounters {
        objects,
        bytes,
        live_objects: live_counter(objects),
        live_bytes: live_counter(bytes),
        modified: index,
    });
    ContainerState { index, account: name("a"), container: container.parse().unwrap(), counters }
}

/// The live counters that the tests report along with the totals.
fn live_counter(total: u64) -> u64 {
    10 * total
}

fn report(source: u32, states: Vec<ContainerState>) -> Command {
    Command::ApplyContainerStates { source: PartitionId(source), states }
}

fn totals(partition: &TestPartition) -> (u64, u64, u64) {
    let account = read::show_account(&partition.memory, &name("a")).unwrap();
    let (objects, bytes) = (account.objects, account.bytes);
    assert_eq!(
        (account.live_objects, account.live_bytes),
        (live_counter(objects), live_counter(bytes))
    );
    (account.containers, objects, bytes)
}

#[test]
fn an_account_is_created_updated_and_deleted() {
    let mut partition = TestPartition::new();
    let show = |partition: &TestPartition| read::show_account(&partition.memory, &name("a"));
    assert!(show(&partition).is_err());
    assert_eq!(partition.apply_ok(create("a")), CommandResponse::Created { created: true });
    assert_eq!(partition.apply_ok(create("a")), CommandResponse::Created { created: false });
    let account = show(&partition).unwrap();
    assert_eq!(
        (account.created, account.properties),
        (partition.time - 1, properties(&[("k", "v")]))
    );
    let update = |account: &str| Command::UpdateAccount {
        account: name(account),
        properties: PropertyChanges {
            remove: vec!["k".into()],
            set: properties(&[("l", "w")]),
            ..Default::default()
        },
    };
    let error = partition.expect_error(update("b"));
    assert_eq!((error.kind, error.subject), (ErrorKind::NotFound, Subject::Account));
    partition.apply_ok(update("a"));
    assert_eq!(show(&partition).unwrap().properties, properties(&[("l", "w")]));
    let delete = Command::DeleteAccount { account: name("a") };
    partition.apply_ok(report(1, vec![state(1, "c", Some((0, 0)))]));
    assert_eq!(partition.expect_error_kind(delete.clone()), ErrorKind::Conflict);
    partition.apply_ok(report(1, vec![state(2, "c", None)]));
    partition.apply_ok(delete.clone());
    assert!(show(&partition).is_err());
    assert_eq!(partition.expect_error_kind(delete), ErrorKind::NotFound);
}

#[test]
fn reports_are_absolute_and_in_order() {
    let mut partition = TestPartition::new();
    // The first report creates the account.
    partition.apply_ok(report(1, vec![state(5, "c", Some((2, 20))), state(7, "d", Some((1, 5)))]));
    assert_eq!(totals(&partition), (2, 3, 25));
    let key = crate::kv::accounts::inbound::key(PartitionId(1));
    let mark: Option<crate::kv::accounts::inbound::AppliedIndex> =
        crate::kv::get(&partition.memory, key.as_bytes()).unwrap();
    assert_eq!(mark.unwrap().0, 7);
    // A duplicate report and a stale one change nothing.
    partition.apply_ok(report(1, vec![state(5, "c", Some((9, 90))), state(6, "e", Some((1, 1)))]));
    partition.apply_ok(report(1, vec![state(7, "d", Some((9, 90)))]));
    assert_eq!(totals(&partition), (2, 3, 25));
    // Another partition has its own log indexes.
    partition.apply_ok(report(2, vec![state(3, "f", Some((1, 100)))]));
    assert_eq!(totals(&partition), (3, 4, 125));
    partition.apply_ok(report(1, vec![state(9, "c", Some((1, 10))), state(10, "d", None)]));
    assert_eq!(totals(&partition), (2, 2, 110));
    // Deleting a container that is already deleted, or was never reported, changes nothing.
    partition.apply_ok(report(1, vec![state(11, "d", None), state(12, "never", None)]));
    assert_eq!(totals(&partition), (2, 2, 110));
    let query = ListQuery { limit: 10, ..Default::default() };
    let page = read::list_containers(&partition.memory, &name("a"), &query).unwrap();
    let listed = page.items.into_iter().map(|item| match item {
        model::ListedName::Entry(e) => {
            assert_eq!(
                (e.live_objects, e.live_bytes),
                (live_counter(e.objects), live_counter(e.bytes))
            );
            (e.name.to_string(), e.objects, e.bytes, e.modified)
        }
        other => panic!("{other:?}"),
    });
    let listed: Vec<_> = listed.collect();
    assert_eq!(listed, [("c".to_owned(), 1, 10, 9), ("f".to_owned(), 1, 100, 3)]);
}

#[test]
fn accounts_are_listed_in_order_by_pages() {
    let mut partition = TestPartition::new();
    for account in ["b", "a", "a\0", "ab", "c"] {
        partition.apply_ok(create(account));
    }
    let list = |marker: &str, limit| {
        let (names, more) = read::list_accounts(&partition.memory, marker, limit).unwrap();
        (names.iter().map(ToString::to_string).collect::<Vec<_>>(), more)
    };
    assert_eq!(list("", 2), (vec!["a".into(), "a\0".into()], true));
    assert_eq!(list("a\0", 2), (vec!["ab".into(), "b".into()], true));
    assert_eq!(list("b", 2), (vec!["c".into()], false));
    assert_eq!(list("aa", 9).0.len(), 3);
    assert_eq!(list("z", 9), (vec![], false));
}
