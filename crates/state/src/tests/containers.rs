//! Rules of containers.

use super::harness::{TestPartition, container_id, create_container, delete, properties};
use crate::{
    Command, CommandResponse, ContainerCounters, ContainerState, CorrectCounters, CreateContainer,
    PropertyChanges, UpdateContainer, kv::RecordKind, read,
};
use model::{ContainerId, ErrorKind, Subject, Versioning};
use std::collections::BTreeSet;

#[test]
fn a_container_is_created_once() {
    let mut partition = TestPartition::new();
    let create = |quota| {
        Command::CreateContainer(CreateContainer {
            account: "a".parse().unwrap(),
            container: "c".parse().unwrap(),
            policy: Some("EC63".parse().unwrap()),
            versioning: Versioning::Keep(3),
            quota,
            properties: properties(&[("k", "v")]),
        })
    };
    assert_eq!(partition.apply_ok(create(Some(5))), CommandResponse::Created { created: true });
    let created = partition.time;
    assert_eq!(partition.apply_ok(create(None)), CommandResponse::Created { created: false });
    let container = read::show_container(&partition.memory, &container_id("a", "c")).unwrap();
    assert_eq!((container.incarnation, container.created), (1, created));
    assert_eq!((container.quota, container.versioning), (Some(5), Versioning::Keep(3)));
    assert_eq!(container.properties, properties(&[("k", "v")]));
    let summary =
        read::find_container(&partition.memory, &container_id("a", "c")).unwrap().unwrap();
    assert!(summary.properties.is_empty());
    assert_eq!(partition.outbox().len(), 1);
    for keep in [0, 1] {
        let command = create_container("a", "d", Versioning::Keep(keep));
        assert_eq!(partition.expect_error_kind(command), ErrorKind::Invalid);
    }
}

#[test]
fn an_update_changes_only_the_given_fields() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Suspended);
    let no_change = || UpdateContainer {
        container: c,
        properties: PropertyChanges::default(),
        policy: None,
        versioning: None,
        quota: None,
    };
    let unknown_container = UpdateContainer { container: container_id("a", "x"), ..no_change() };
    let error = partition.expect_error(Command::UpdateContainer(unknown_container));
    assert_eq!((error.kind, error.subject), (ErrorKind::NotFound, Subject::Container));
    let change = UpdateContainer {
        properties: PropertyChanges { set: properties(&[("k", "v")]), ..Default::default() },
        policy: Some(Some("EC42".parse().unwrap())),
        versioning: Some(Versioning::Unlimited),
        quota: Some(Some(7)),
        ..no_change()
    };
    partition.apply_ok(Command::UpdateContainer(change));
    partition.drain_outbox();
    partition.apply_ok(Command::UpdateContainer(no_change()));
    // An update without changes is a touch: it reports the container's state to the account again.
    assert_eq!(partition.outbox().len(), 1);
    let container = read::show_container(&partition.memory, &c).unwrap();
    assert_eq!(container.policy, Some("EC42".parse().unwrap()));
    assert_eq!((container.versioning, container.quota), (Versioning::Unlimited, Some(7)));
    assert_eq!(container.modified, partition.time);
    let reset = UpdateContainer {
        properties: PropertyChanges { clear: true, ..Default::default() },
        policy: Some(None),
        quota: Some(None),
        ..no_change()
    };
    partition.apply_ok(Command::UpdateContainer(reset));
    let container = read::show_container(&partition.memory, &c).unwrap();
    assert_eq!((container.policy, container.quota), (None, None));
    assert!(container.properties.is_empty());
}

#[test]
fn a_container_with_versions_is_not_deleted_and_markers_do_not_count() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Unlimited);
    let remove = Command::DeleteContainer { container: c };
    let version = partition.put(&c, "o", 0);
    partition.apply_ok(delete(&c, "o", None));
    let error = partition.expect_error(remove.clone());
    assert_eq!((error.kind, error.subject), (ErrorKind::Conflict, Subject::Container));
    partition.apply_ok(delete(&c, "o", Some(version)));
    assert_eq!(
        partition.apply_ok(remove.clone()),
        CommandResponse::ContainerDeleted { complete: true }
    );
    assert_eq!(partition.expect_error_kind(remove), ErrorKind::NotFound);
    assert!(
        !partition
            .memory
            .0
            .keys()
            .any(|k| (RecordKind::Container as u8..=RecordKind::Owner as u8).contains(&k[0]))
    );
    partition.apply_ok(create_container("a", "c", Versioning::Unlimited));
    assert!(partition.versions(&c, "o").is_empty());
}

#[test]
fn many_markers_take_several_commands() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Unlimited);
    let version = partition.put(&c, "o", 1);
    for _ in 0..1500 {
        partition.run(delete(&c, "o", None)).unwrap();
    }
    partition.apply_ok(delete(&c, "o", Some(version)));
    let remove = Command::DeleteContainer { container: c };
    assert_eq!(
        partition.apply_ok(remove.clone()),
        CommandResponse::ContainerDeleted { complete: false }
    );
    assert!(read::show_container(&partition.memory, &c).is_ok());
    assert_eq!(partition.apply_ok(remove), CommandResponse::ContainerDeleted { complete: true });
    assert_eq!(partition.count_records(&[RecordKind::Head]), 0);
}

#[test]
fn the_outbox_holds_the_last_state_of_each_container() {
    let mut partition = TestPartition::new();
    partition.apply_ok(create_container("a", "c", Versioning::Suspended));
    partition.apply_ok(create_container("a", "d", Versioning::Suspended));
    let (c, d) = (container_id("a", "c"), container_id("a", "d"));
    partition.put(&c, "o", 10);
    let state = |index, container: &str, counters: Option<(u64, u64)>, modified| ContainerState {
        index,
        account: "a".parse().unwrap(),
        container: container.parse().unwrap(),
        counters: counters.map(|(objects, bytes)| ContainerCounters {
            objects,
            bytes,
            live_objects: objects,
            live_bytes: bytes,
            modified,
        }),
    };
    let start = super::harness::START;
    let states = partition.outbox();
    assert_eq!(
        states,
        [state(2, "d", Some((0, 0)), start + 2), state(3, "c", Some((1, 10)), start + 3)]
    );
    assert_eq!(read::undelivered(&partition.memory, &c).unwrap(), Some(3));
    // A state that changed after it was read stays in the outbox.
    partition.put(&d, "o", 20);
    partition.apply_ok(Command::OutboxDelivered { indexes: vec![2, 3, 77] });
    assert_eq!(partition.outbox(), [state(4, "d", Some((1, 20)), start + 4)]);
    assert_eq!(read::undelivered(&partition.memory, &c).unwrap(), None);
    partition.drain_outbox();
    partition.apply_ok(delete(&c, "o", None));
    partition.apply_ok(Command::DeleteContainer { container: c });
    assert_eq!(partition.outbox(), [state(8, "c", None, 0)]);
    partition.drain_outbox();
    assert_eq!(partition.count_records(&[RecordKind::Outbox, RecordKind::OutboxPointer]), 0);
}

#[test]
fn an_outbox_batch_resumes_after_the_previous_one() {
    let mut partition = TestPartition::new();
    for n in 0..40 {
        partition.apply_ok(create_container(&format!("a{n}"), "c", Versioning::Suspended));
    }
    let (mut collected, mut after) = (Vec::new(), 0);
    loop {
        let batch = read::outbox(&partition.memory, after, 3).unwrap();
        assert!(batch.states.len() <= 3);
        assert!(batch.states.iter().all(|s| s.state.index > after && s.state.index <= batch.upto));
        collected.extend(batch.states.into_iter().map(|dated| dated.state));
        after = batch.upto;
        if !batch.more {
            break;
        }
    }
    assert_eq!(collected, partition.outbox());
}

/// Recounts a container, and returns the correction for its counters.
fn recount_container(partition: &TestPartition, id: &ContainerId) -> Option<CorrectCounters> {
    let mut recount = read::ContainerRecount::default();
    while !recount.step(&partition.memory, id).unwrap() {}
    recount.correction(&partition.memory, id).unwrap()
}

#[test]
fn wrong_counters_are_corrected_despite_concurrent_writes() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Unlimited);
    let counters = |partition: &TestPartition| {
        let container = read::show_container(&partition.memory, &c).unwrap();
        [container.objects, container.bytes, container.live_objects, container.live_bytes]
    };
    for (object, size) in [("a", 10), ("a", 20), ("b", 5), ("o", 7), ("o/p", 1)] {
        let commit = partition.build_commit(&c, object, size);
        partition.put_commit(commit);
    }
    partition.apply_ok(delete(&c, "b", None));
    let correct = [5, 43, 3, 28];
    assert_eq!((counters(&partition), recount_container(&partition, &c)), (correct, None));
    let wrong = CorrectCounters {
        container: c,
        incarnation: read::show_container(&partition.memory, &c).unwrap().incarnation,
        corrections: 0,
        objects: 2,
        bytes: -3,
        live_objects: -100,
        live_bytes: 1 << 40,
    };
    partition.apply_ok(Command::CorrectCounters(wrong.clone()));
    assert_eq!(counters(&partition), [7, 40, 0, 28 + (1 << 40)]);
    let correction = recount_container(&partition, &c).unwrap();
    let (totals, live) = ((correction.objects, correction.bytes), correction.live_objects);
    assert_eq!((totals, live, correction.live_bytes), ((-2, 3), 3, -(1 << 40)));
    // A write precedes the correction, and the correction is applied twice.
    let commit = partition.build_commit(&c, "z", 100);
    partition.put_commit(commit);
    for _ in 0..2 {
        partition.apply_ok(Command::CorrectCounters(correction.clone()));
        assert_eq!(counters(&partition), [6, 143, 4, 128]);
    }
    assert_eq!(recount_container(&partition, &c), None);
    assert_eq!(partition.outbox().last().unwrap().counters.unwrap().objects, 6);
    // A correction for an earlier incarnation changes nothing.
    let other = CorrectCounters { incarnation: 999, corrections: 2, ..wrong };
    partition.apply_ok(Command::CorrectCounters(other));
    assert_eq!(counters(&partition), [6, 143, 4, 128]);
    assert_eq!(recount_container(&partition, &container_id("a", "none")), None);
}

#[test]
fn a_counter_that_is_too_low_stops_at_zero_and_is_reported() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Unlimited);
    let commit = partition.build_commit(&c, "a", 10);
    partition.put_commit(commit);
    partition.apply_ok(Command::CorrectCounters(CorrectCounters {
        container: c,
        incarnation: read::show_container(&partition.memory, &c).unwrap().incarnation,
        corrections: 0,
        objects: 0,
        bytes: 0,
        live_objects: 0,
        live_bytes: -3,
    }));
    partition.underflows = Some(Vec::new());
    partition.apply_ok(delete(&c, "a", None));
    let underflow = crate::Underflow { counter: "container.live_bytes", missing: 3 };
    assert_eq!(partition.underflows, Some(vec![underflow]));
    assert_eq!(read::show_container(&partition.memory, &c).unwrap().live_bytes, 0);
}

#[test]
fn policies_in_use_are_those_of_writable_containers() {
    let mut partition = TestPartition::new();
    for (name, policy) in
        [("a", Some("EC63")), ("b", None), ("c", Some("EC84")), ("d", Some("EC63"))]
    {
        let create = create_container("a", name, Versioning::Suspended);
        let Command::CreateContainer(create) = create else { unreachable!() };
        let policy = policy.map(|policy| policy.parse().unwrap());
        partition.apply_ok(Command::CreateContainer(CreateContainer { policy, ..create }));
    }
    let (collected, next) = read::policies_in_use(&partition.memory, None, 5).unwrap();
    let texts =
        collected.iter().map(|(policy, account, name)| format!("{policy} {account}/{name}"));
    assert_eq!(Vec::from_iter(BTreeSet::from_iter(texts)), ["EC63 a/a", "EC63 a/d", "EC84 a/c"]);
    assert_eq!(next, None);
    let (mut paged_policies, mut after, mut pages) = (Vec::new(), None, 0);
    loop {
        let (page, next) = read::policies_in_use(&partition.memory, after.as_ref(), 2).unwrap();
        paged_policies.extend(page);
        pages += 1;
        after = next;
        if after.is_none() {
            break;
        }
    }
    assert_eq!((paged_policies, pages), (collected, 3), "the last page is empty");
}
