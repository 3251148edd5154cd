//! Expiry of versions.

use super::harness::{START, TestPartition};
use crate::{
    Command, CommandResponse, Date, Expire, LogTime, PropertyChanges, SetFrozen, UpdateObject,
    kv::RecordKind, read,
};
use model::{ContainerId, ErrorKind, Frozen, JobId, Precondition, Version, Versioning};

const NOW: u64 = START / 1_000_000;

fn put(
    partition: &mut TestPartition,
    container: &ContainerId,
    object: &str,
    delete_at: Option<u64>,
) -> Version {
    let mut commit = partition.build_commit(container, object, 10);
    commit.delete_at = delete_at;
    partition.put_commit(commit)
}

fn expire(container: ContainerId, versions: &[(&str, Version)]) -> Command {
    let versions = versions.iter().map(|(name, version)| (name.parse().unwrap(), *version));
    let versions = versions.collect();
    Command::Expire(Expire { container, versions, delete_grace: 0 })
}

/// Applies an `Expire` for these versions, and returns how many it removed.
fn apply_expire(
    partition: &mut TestPartition,
    container: ContainerId,
    versions: &[(&str, Version)],
) -> u32 {
    match partition.apply_ok(expire(container, versions)) {
        CommandResponse::Expired { versions, .. } => versions,
        other => panic!("{other:?}"),
    }
}

/// The versions that are due, in order.
fn due_versions(partition: &TestPartition) -> Vec<Version> {
    let page = read::expired(
        &partition.memory,
        None,
        Date::from_micros(partition.time),
        LogTime::from_micros(partition.time),
        100,
    )
    .unwrap();
    page.versions.into_iter().map(|(_, _, version)| version).collect()
}

fn set_expiry(container: ContainerId, delete_at: Option<u64>) -> Command {
    Command::UpdateObject(UpdateObject {
        container,
        object: "o".parse().unwrap(),
        version: None,
        precondition: Precondition::None,
        properties: PropertyChanges::default(),
        mime_type: None,
        delete_at: Some(delete_at),
    })
}

#[test]
fn a_version_expires_at_its_time_and_not_before() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Suspended);
    let version = put(&mut partition, &c, "o", Some(NOW + 100));
    put(&mut partition, &c, "stays", None);
    let o = ("o", version);
    assert_eq!((due_versions(&partition), apply_expire(&mut partition, c, &[o])), (vec![], 0));
    partition.time = (NOW + 100) * 1_000_000;
    assert_eq!(due_versions(&partition), [version]);
    // A stale command does not remove a version whose expiry was postponed.
    partition.apply_ok(set_expiry(c, Some(NOW + 200)));
    assert_eq!((due_versions(&partition), apply_expire(&mut partition, c, &[o])), (vec![], 0));
    partition.apply_ok(set_expiry(c, None));
    partition.time = (NOW + 300) * 1_000_000;
    assert_eq!((due_versions(&partition), apply_expire(&mut partition, c, &[o])), (vec![], 0));
    partition.apply_ok(set_expiry(c, Some(NOW)));
    assert_eq!(due_versions(&partition), [version]);
    assert_eq!(apply_expire(&mut partition, c, &[o, o]), 1);
    assert_eq!((partition.versions(&c, "o").len(), partition.deletions().len()), (0, 1));
    let container = read::show_container(&partition.memory, &c).unwrap();
    assert_eq!((container.objects, container.bytes), (1, 10));
    assert_eq!(partition.outbox().last().unwrap().counters.unwrap().objects, 1);
    assert_eq!(partition.count_records(&[RecordKind::Expiry]), 0);
    assert_eq!(apply_expire(&mut partition, c, &[o]), 0);
    let many = vec![o; crate::MAX_EXPIRED + 1];
    assert_eq!(partition.expect_error_kind(expire(c, &many)), ErrorKind::Invalid);
}

#[test]
fn expiry_does_not_expose_an_older_version() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Unlimited);
    let first = put(&mut partition, &c, "o", None);
    let middle = put(&mut partition, &c, "o", Some(NOW));
    let last = put(&mut partition, &c, "o", Some(NOW));
    assert_eq!(due_versions(&partition), [last, middle]);
    assert_eq!(apply_expire(&mut partition, c, &[("o", last), ("o", middle)]), 2);
    let listed = partition.versions(&c, "o");
    assert!(listed[0].1 && listed[0].0 > last, "{listed:?}");
    assert_eq!(listed[1..], [(first, false)]);
    // The marker records when the version expired, and does not expire itself.
    let query = model::ListQuery { versions: true, limit: 1, ..Default::default() };
    let page = read::list_objects(&partition.memory, &c, &query).unwrap();
    let model::ListedName::Entry(marker) = &page.items[0] else { panic!("{page:?}") };
    assert_eq!((marker.marker, marker.delete_at), (true, Some(NOW)));
    assert_eq!(
        (due_versions(&partition), apply_expire(&mut partition, c, &[("o", listed[0].0)])),
        (vec![], 0)
    );
    // An expired version leaves no delete marker if it was not current.
    let covered = put(&mut partition, &c, "p", Some(NOW));
    let newest = put(&mut partition, &c, "p", None);
    assert_eq!(due_versions(&partition), [covered]);
    assert_eq!(apply_expire(&mut partition, c, &[("p", covered)]), 1);
    assert_eq!(partition.versions(&c, "p"), [(newest, false)]);
}

#[test]
fn nothing_expires_in_a_frozen_container() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Suspended);
    let version = put(&mut partition, &c, "o", Some(NOW));
    let until = partition.time + 1_000_000;
    let lease = Frozen::Lease { job: JobId([1; 16]), until };
    for (frozen, rejection) in
        [(Frozen::Forever, ErrorKind::Conflict), (lease, ErrorKind::Unavailable)]
    {
        for frozen in [Frozen::No, frozen] {
            partition.apply_ok(Command::SetFrozen(SetFrozen { container: c, frozen, job: None }));
        }
        assert_eq!(due_versions(&partition), []);
        assert_eq!(partition.expect_error_kind(expire(c, &[("o", version)])), rejection);
    }
    partition.time = until;
    assert_eq!(due_versions(&partition), [version]);
    assert_eq!(apply_expire(&mut partition, c, &[("o", version)]), 1);
}
