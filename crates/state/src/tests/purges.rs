//! Operations that need many commands: purging, emptying (`Flush`) and refreshing accounts. Also frozen containers and
//! content ids.

use super::{
    harness::{TestPartition, container_id, create_container, delete},
    level,
};
use crate::{
    Command, CommandResponse, CommitMode, ContainerCounters, ContainerState, Date, Flush, LogTime,
    MakeCurrent, Purge, SetFrozen, codec,
    kv::accounts::account::{AccountRecord, AccountTotals},
    read,
};
use model::{
    ContainerId, ContentId, ErrorKind, Frozen, JobId, ObjectName, PartitionId, Version, Versioning,
};
use proptest::prelude::*;

/// Purges page by page, `limit` versions at a time. Returns the numbers of removed versions and markers.
fn purge_all(partition: &mut TestPartition, purge: &Purge) -> (u32, u32) {
    let mut purge = purge.clone();
    let mut removed = (0, 0);
    loop {
        match partition.apply_ok(Command::Purge(purge.clone())) {
            CommandResponse::Purged { versions, markers, next } => {
                assert!(versions + markers <= purge.limit);
                removed = (removed.0 + versions, removed.1 + markers);
                if next.is_none() {
                    return removed;
                }
                purge.after = next;
            }
            other => panic!("{other:?}"),
        }
    }
}

fn versions(partition: &TestPartition, c: &ContainerId) -> Vec<(String, Vec<(Version, bool)>)> {
    let names = ["a", "b", "c"].into_iter();
    names.map(|name| (name.to_owned(), partition.versions(c, name))).collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]

    #[test]
    fn a_purge_in_pages_keeps_the_newest_of_each(
        shape in prop::collection::vec((0..3usize, any::<bool>()), 0..40),
        keep in 0..4u32, limit in 1..6u32, expired: bool,
    ) {
        let (mut partition, c) = TestPartition::with_container(Versioning::Unlimited);
        for (name, marker) in shape {
            let name = ["a", "b", "c"][name];
            if marker && !partition.versions(&c, name).is_empty() {
                partition.apply_ok(delete(&c, name, None));
            } else {
                partition.put(&c, name, 1);
            }
        }
        let before = versions(&partition, &c);
        let markers_before = expired.then_some(partition.time + 1);
        let purge = Purge {
            container: c, object: None, keep, markers_before, after: None, limit, delete_grace: 1,
        };
        let removed = purge_all(&mut partition, &purge);
        let mut expected = (0, 0);
        for ((name, before), (_, after)) in before.iter().zip(versions(&partition, &c)) {
            let mut kept = 0;
            let removes_object = expired && before.first().is_some_and(|(_, marker)| *marker);
            let want: Vec<_> = before.iter().copied().filter(|(_, marker)| {
                kept += u32::from(!marker);
                let stays = !removes_object && (*marker || kept <= keep.max(1));
                *if *marker { &mut expected.1 } else { &mut expected.0 } += u32::from(!stays);
                stays
            }).collect();
            prop_assert_eq!(after, want, "{}", name);
        }
        prop_assert_eq!(removed, expected);
        prop_assert_eq!(purge_all(&mut partition, &purge), (0, 0));
    }
}

#[test]
fn a_purge_keeps_the_current_version() {
    let (mut partition, c) = TestPartition::with_container_at(level::FIRST, Versioning::Unlimited);
    for size in 1..=4 {
        partition.put(&c, "o", size);
    }
    partition.apply_ok(delete(&c, "o", None));
    partition.apply_ok(Command::RaiseFeatureLevel { level: 2 });
    let before = partition.versions(&c, "o");
    let object: ObjectName = "o".parse().unwrap();
    let current = before[3].0;
    partition.apply_ok(Command::MakeCurrent(MakeCurrent {
        container: c,
        object: object.clone(),
        version: current,
        until: None,
        conditions: Vec::new(),
    }));
    // The delete marker is old enough for a purge of the whole object, but an older version was made current again.
    let markers_before = Some(partition.time + 1);
    let purge = Purge {
        container: c,
        object: None,
        keep: 1,
        markers_before,
        after: None,
        limit: 10,
        delete_grace: 1,
    };
    assert_eq!(purge_all(&mut partition, &purge), (2, 0));
    assert_eq!(partition.versions(&c, "o"), [before[0], before[1], before[3]]);
    let read = read::locate(&partition.memory, &c, &object, None).unwrap().entry;
    assert_eq!((read.version, read.size), (current, 2));
}

#[test]
fn emptying_removes_the_expiry_entry_of_a_version_that_made_another_current() {
    let (mut partition, c) = TestPartition::with_container_at(level::FIRST, Versioning::Unlimited);
    partition.apply_ok(Command::RaiseFeatureLevel { level: 2 });
    let version = partition.put(&c, "o", 1);
    let seconds = partition.time / 1_000_000;
    let mut commit = partition.build_commit(&c, "o", 2);
    commit.delete_at = Some(seconds + 20);
    partition.put_commit(commit);
    partition.apply_ok(Command::MakeCurrent(MakeCurrent {
        container: c,
        object: "o".parse().unwrap(),
        version,
        until: Some(seconds + 10),
        conditions: Vec::new(),
    }));
    let incarnation = partition.incarnation(&c);
    partition.apply_ok(Command::Flush(Flush {
        container: c,
        incarnation,
        limit: 10,
        delete_grace: 1,
    }));
    let later = partition.time + 60 * 1_000_000;
    let page = read::expired(
        &partition.memory,
        None,
        Date::from_micros(later),
        LogTime::from_micros(later),
        10,
    )
    .unwrap();
    assert_eq!(page.upto, None);
}

#[test]
fn emptying_never_exposes_an_older_version() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Unlimited);
    let names: Vec<ObjectName> = ["a", "b"].map(|name| name.parse().unwrap()).to_vec();
    for name in &names {
        for _ in 0..5 {
            partition.put(&c, name.as_str(), 3);
        }
    }
    partition.apply_ok(delete(&c, "b", None));
    let newest = partition.versions(&c, "a")[0].0;
    let incarnation = partition.incarnation(&c);
    let flush = |limit| Command::Flush(Flush { container: c, incarnation, limit, delete_grace: 1 });
    let stale = Flush { container: c, incarnation: incarnation + 1, limit: 1, delete_grace: 1 };
    assert_eq!(partition.expect_error_kind(Command::Flush(stale)), ErrorKind::Conflict);
    for left in (0..11).rev() {
        let latest = |name| read::locate(&partition.memory, &c, name, None).ok();
        assert!(latest(&names[1]).is_none());
        assert_eq!(latest(&names[0]).map(|o| o.entry.version), Some(newest));
        match partition.apply_ok(flush(1)) {
            CommandResponse::Flushed { versions, markers, complete } => {
                assert_eq!((versions + markers, complete), (1, left == 0));
            }
            other => panic!("{other:?}"),
        }
    }
    let container = read::show_container(&partition.memory, &c).unwrap();
    assert_eq!((container.objects, container.bytes), (0, 0));
    let nothing = CommandResponse::Flushed { versions: 0, markers: 0, complete: true };
    assert_eq!(partition.apply_ok(flush(1000)), nothing);
    let unknown_container =
        Flush { container: container_id("a", "x"), incarnation, limit: 1, delete_grace: 1 };
    assert_eq!(partition.expect_error_kind(Command::Flush(unknown_container)), ErrorKind::NotFound);
}

#[test]
fn a_frozen_container_rejects_writes() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Unlimited);
    partition.put(&c, "o", 5);
    let job = JobId([1; 16]);
    let freeze = |frozen, job| Command::SetFrozen(SetFrozen { container: c, frozen, job });
    let lease = |partition: &TestPartition, micros| {
        freeze(Frozen::Lease { job, until: partition.time + micros }, None)
    };
    let hour = 3600 * 1_000_000;
    let too_long = lease(&partition, hour + 10);
    assert_eq!(partition.expect_error_kind(too_long), ErrorKind::Invalid);
    partition.apply_ok(lease(&partition.clone(), hour));
    let put = partition.build_commit(&c, "p", 5);
    let mut append = partition.build_commit(&c, "o", 5);
    append.mode = CommitMode::Append;
    append.blob = super::harness::blob(&c, 5000);
    append.extents[0].blob = append.blob;
    let writes = [
        Command::Commit(Box::new(put)),
        Command::Commit(Box::new(append)),
        delete(&c, "o", None),
        Command::DeleteContainer { container: c },
        Command::Flush(Flush { container: c, incarnation: 1, limit: 1, delete_grace: 1 }),
    ];
    for write in &writes {
        let error = partition.expect_error(write.clone());
        assert_eq!(
            (error.kind, error.subject),
            (ErrorKind::Unavailable, model::Subject::Container)
        );
    }
    // Another job must wait. The first job renews its lease, then releases it.
    let other = JobId([2; 16]);
    let other_lease = freeze(Frozen::Lease { job: other, until: partition.time + 9 }, None);
    assert_eq!(partition.expect_error_kind(other_lease), ErrorKind::Unavailable);
    assert_eq!(
        partition.expect_error_kind(freeze(Frozen::No, Some(other))),
        ErrorKind::Unavailable
    );
    partition.apply_ok(lease(&partition.clone(), hour));
    partition.apply_ok(freeze(Frozen::No, Some(job)));
    partition.apply_ok(writes[1].clone());
    // A lease that is not renewed expires.
    partition.apply_ok(lease(&partition.clone(), 20));
    partition.time += 20;
    partition.apply_ok(writes[0].clone());
    // A permanent freeze lasts until an operator thaws the container.
    partition.apply_ok(freeze(Frozen::Forever, None));
    assert_eq!(partition.expect_error_kind(writes[2].clone()), ErrorKind::Conflict);
    assert_eq!(partition.expect_error_kind(freeze(Frozen::No, Some(job))), ErrorKind::Conflict);
    let lease = lease(&partition, 20);
    assert_eq!(partition.expect_error_kind(lease), ErrorKind::Conflict);
    partition.apply_ok(freeze(Frozen::No, None));
    partition.apply_ok(writes[2].clone());
}

#[test]
fn a_content_id_is_unique_in_its_container() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Suspended);
    let chosen = ContentId([6; 16]);
    let put = |partition: &TestPartition, name| {
        let mut commit = partition.build_commit(&c, name, 5);
        commit.content = Some(chosen);
        Command::Commit(Box::new(commit))
    };
    let first = put(&partition, "o");
    partition.apply_ok(first);
    let name: ObjectName = "o".parse().unwrap();
    let resolved = read::resolve_content(&partition.memory, &c, &chosen).unwrap();
    assert_eq!(resolved.0, name);
    for name in ["o", "p"] {
        let again = put(&partition, name);
        assert_eq!(partition.expect_error_kind(again), ErrorKind::Conflict, "{name}");
    }
    // An overwrite gets a new id, which frees the old one.
    let second = partition.put(&c, "o", 5);
    assert!(read::resolve_content(&partition.memory, &c, &chosen).is_err());
    let object = read::locate(&partition.memory, &c, &name, None).unwrap();
    let resolved = read::resolve_content(&partition.memory, &c, &object.entry.content).unwrap();
    assert_eq!(resolved, (name, second));
    let reuse = put(&partition, "p");
    partition.apply_ok(reuse);
    // Another container can use the same id.
    partition.apply_ok(create_container("a", "d", Versioning::Suspended));
    let mut commit = partition.build_commit(&container_id("a", "d"), "o", 5);
    commit.content = Some(chosen);
    partition.apply_ok(Command::Commit(Box::new(commit)));
}

fn report(index: u64, name: &str, objects: Option<u64>) -> ContainerState {
    let counters = objects.map(|objects| ContainerCounters {
        objects,
        bytes: 2 * objects,
        live_objects: objects,
        live_bytes: 2 * objects,
        modified: index,
    });
    let (account, container) = ("a".parse().unwrap(), name.parse().unwrap());
    ContainerState { index, account, container, counters }
}

fn totals(partition: &TestPartition) -> (u64, u64, u64) {
    let account = read::show_account(&partition.memory, &"a".parse().unwrap()).unwrap();
    assert_eq!((account.live_objects, account.live_bytes), (account.objects, account.bytes));
    (account.containers, account.objects, account.bytes)
}

#[test]
fn account_totals_are_recomputed_while_containers_change() {
    let mut partition = TestPartition::new();
    let account = || "a".parse().unwrap();
    let deliver = |states| Command::ApplyContainerStates { source: PartitionId(1), states };
    let states = (0..2500).map(|n| report(n + 1, &format!("c{n:04}"), Some(1))).collect();
    partition.run(deliver(states)).unwrap();
    assert_eq!(totals(&partition), (2500, 2500, 5000));
    // Corrupt the counters.
    partition.underflows = Some(Vec::new());
    let key = crate::kv::accounts::account::key(&account()).into_bytes();
    let mut record: AccountRecord = crate::kv::get(&partition.memory, &key).unwrap().unwrap();
    record.totals =
        AccountTotals { containers: 9, objects: 7, live_objects: 8, ..Default::default() };
    let value = codec::in_format(1, &record).unwrap();
    partition.memory.0.insert(key, value);
    let refresh = || Command::RefreshAccount { account: account() };
    let response = |complete| CommandResponse::AccountRefreshed { complete };
    assert_eq!(partition.run(refresh()).unwrap(), response(false));
    // Containers before, at and after the cursor grow, shrink and disappear.
    let changes = [("c0000", Some(5)), ("c0999", None), ("c1500", Some(9)), ("c2499", None)];
    let changes =
        (3001..).zip(changes).map(|(index, (name, objects))| report(index, name, objects));
    partition.run(deliver(changes.collect())).unwrap();
    assert_eq!(partition.run(refresh()).unwrap(), response(false));
    partition
        .run(deliver(vec![report(4000, "b", Some(3)), report(4001, "c1999", Some(2))]))
        .unwrap();
    assert_eq!(partition.run(refresh()).unwrap(), response(true));
    let objects = 2500 + 4 - 1 + 8 - 1 + 3 + 1;
    assert_eq!(totals(&partition), (2499, objects, 2 * objects));
}

#[test]
fn a_flushed_account_fills_again_when_containers_are_refreshed() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Suspended);
    partition.put(&c, "o", 7);
    let account = || "a".parse().unwrap();
    let deliver = |partition: &mut TestPartition| {
        let states = partition.drain_outbox();
        partition.apply_ok(Command::ApplyContainerStates { source: PartitionId(1), states });
    };
    deliver(&mut partition);
    let phantoms = (0..1500).map(|n| report(n + 1, &format!("p{n}"), Some(1))).collect();
    partition.apply_ok(Command::ApplyContainerStates { source: PartitionId(2), states: phantoms });
    assert_eq!(totals(&partition), (1501, 1501, 3007));
    let flush = || Command::FlushAccount { account: account() };
    assert_eq!(partition.apply_ok(flush()), CommandResponse::AccountFlushed { complete: false });
    assert_eq!(totals(&partition).0, 501);
    assert_eq!(partition.apply_ok(flush()), CommandResponse::AccountFlushed { complete: true });
    assert_eq!(totals(&partition), (0, 0, 0));
    let find = |account: Option<&str>| {
        let account = account.map(|account| account.parse().unwrap());
        read::find_containers(&partition.memory, account.as_ref(), None).unwrap()
    };
    let resolved = (vec![(account(), "c".parse().unwrap())], None);
    assert_eq!((find(Some("a")), find(None)), (resolved.clone(), resolved));
    assert_eq!(find(Some("b")), (vec![], None));
    let refresh = |name: &str| Command::RefreshContainer {
        account: account(),
        container: name.parse().unwrap(),
    };
    assert_eq!(
        partition.apply_ok(refresh("c")),
        CommandResponse::ContainerRefreshed { exists: true }
    );
    deliver(&mut partition);
    assert_eq!(totals(&partition), (1, 1, 7));
    // The entry of a deleted container is removed too.
    let phantom = vec![report(9000, "gone", Some(4))];
    partition.apply_ok(Command::ApplyContainerStates { source: PartitionId(2), states: phantom });
    assert_eq!(totals(&partition), (2, 5, 15));
    assert_eq!(
        partition.apply_ok(refresh("gone")),
        CommandResponse::ContainerRefreshed { exists: false }
    );
    deliver(&mut partition);
    assert_eq!(totals(&partition), (1, 1, 7));
}
