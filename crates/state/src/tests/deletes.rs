//! Rules of deletes and property changes.

use super::harness::{TestPartition, delete, properties};
use crate::{
    Command, CommandResponse, DeleteObject, PropertyChanges, UpdateObject, kv::RecordKind, read,
};
use model::{Body, ContainerId, ErrorKind, Precondition, Subject, Version, Versioning};

fn unwrap_deleted(response: CommandResponse) -> (Version, bool) {
    match response {
        CommandResponse::ObjectDeleted { version, marker } => (version, marker),
        other => panic!("{other:?}"),
    }
}

#[test]
fn with_versioning_a_delete_writes_a_marker() {
    for versioning in [Versioning::Unlimited, Versioning::Keep(3)] {
        let (mut partition, c) = TestPartition::with_container(versioning);
        let name = "o".parse().unwrap();
        let error = partition.expect_error(delete(&c, "o", None));
        assert_eq!((error.kind, error.subject), (ErrorKind::NotFound, Subject::Object));
        let first = partition.put(&c, "o", 10);
        let (marker, wrote_marker) = unwrap_deleted(partition.apply_ok(delete(&c, "o", None)));
        assert!(wrote_marker && marker > first);
        assert!(read::locate(&partition.memory, &c, &name, None).is_err());
        let located = read::locate(&partition.memory, &c, &name, Some(marker)).unwrap();
        assert!(located.body == Body::Marker && located.entry.marker && located.entry.latest);
        let located = read::locate(&partition.memory, &c, &name, Some(first)).unwrap();
        assert!(!located.entry.latest);
        // Markers are not counted, and the covered data stays.
        let container = read::show_container(&partition.memory, &c).unwrap();
        assert_eq!((container.objects, container.bytes), (1, 10));
        assert!(partition.deletions().is_empty());
        // A second delete adds another marker. It never undeletes.
        let (second, wrote_marker) = unwrap_deleted(partition.apply_ok(delete(&c, "o", None)));
        assert!(wrote_marker && second > marker);
        assert_eq!(partition.versions(&c, "o"), [(second, true), (marker, true), (first, false)]);
    }
}

fn delete_or_mark(container: &ContainerId, version: Option<Version>) -> Command {
    let Command::DeleteObject(command) = delete(container, "o", version) else { unreachable!() };
    Command::DeleteObject(DeleteObject {
        marker_policy_if_missing: Some("EC63".parse().unwrap()),
        ..command
    })
}

#[test]
fn with_versioning_deleting_a_missing_object_can_write_a_marker() {
    for versioning in [Versioning::Unlimited, Versioning::Keep(3)] {
        let (mut partition, c) = TestPartition::with_container(versioning);
        let name = "o".parse().unwrap();
        let before = partition.put(&c, "other", 10);
        let (marker, wrote_marker) = unwrap_deleted(partition.apply_ok(delete_or_mark(&c, None)));
        assert!(wrote_marker && marker > before);
        let error = partition.expect_error(delete_or_mark(&c, Some(before)));
        assert_eq!((error.kind, error.subject), (ErrorKind::NotFound, Subject::Object));
        assert_eq!(partition.versions(&c, "o"), [(marker, true)]);
        let located = read::locate(&partition.memory, &c, &name, Some(marker)).unwrap();
        assert!(located.body == Body::Marker && located.entry.latest);
        assert_eq!(located.entry.policy.as_str(), "EC63");
        let container = read::show_container(&partition.memory, &c).unwrap();
        assert_eq!((container.objects, container.live_objects), (1, 1));
        // An existing object is covered as usual.
        let (second, _) = unwrap_deleted(partition.apply_ok(delete_or_mark(&c, None)));
        let put = partition.put(&c, "o", 10);
        let (third, _) = unwrap_deleted(partition.apply_ok(delete_or_mark(&c, None)));
        let expected = [(third, true), (put, false), (second, true), (marker, true)];
        assert_eq!(partition.versions(&c, "o")[..3], expected[..3]);
    }
    for versioning in [Versioning::Disabled, Versioning::Suspended] {
        let (mut partition, c) = TestPartition::with_container(versioning);
        assert_eq!(partition.expect_error_kind(delete_or_mark(&c, None)), ErrorKind::NotFound);
    }
}

#[test]
fn a_version_is_removed_by_its_number() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Unlimited);
    let name = "o".parse().unwrap();
    let first = partition.put(&c, "o", 10);
    let second = partition.put(&c, "o", 20);
    let (marker, _) = unwrap_deleted(partition.apply_ok(delete(&c, "o", None)));
    assert_eq!(partition.expect_error_kind(delete(&c, "o", Some(Version(1)))), ErrorKind::NotFound);
    // Removing the marker makes the version before it the latest.
    assert_eq!(unwrap_deleted(partition.apply_ok(delete(&c, "o", Some(marker)))), (marker, false));
    assert_eq!(read::locate(&partition.memory, &c, &name, None).unwrap().entry.version, second);
    assert_eq!(unwrap_deleted(partition.apply_ok(delete(&c, "o", Some(second)))), (second, false));
    assert_eq!(read::locate(&partition.memory, &c, &name, None).unwrap().entry.version, first);
    assert_eq!(partition.deletions().len(), 1);
    let container = read::show_container(&partition.memory, &c).unwrap();
    assert_eq!((container.objects, container.bytes), (1, 10));
}

#[test]
fn without_versioning_a_delete_removes_the_version() {
    for versioning in [Versioning::Disabled, Versioning::Suspended] {
        let (mut partition, c) = TestPartition::with_container(versioning);
        let mut commit = partition.build_commit(&c, "o", 10);
        commit.properties = properties(&[("k", "v")]);
        let version = partition.put_commit(commit);
        assert_eq!(unwrap_deleted(partition.apply_ok(delete(&c, "o", None))), (version, false));
        assert_eq!(partition.expect_error_kind(delete(&c, "o", None)), ErrorKind::NotFound);
        let container = read::show_container(&partition.memory, &c).unwrap();
        assert_eq!((container.objects, container.bytes), (0, 0));
        assert_eq!(partition.deletions().len(), 1);
        // No record of the version remains: not its version record, its properties or its owner.
        assert_eq!(
            partition.count_records(&[
                RecordKind::Head,
                RecordKind::ObjectProperties,
                RecordKind::Owner
            ]),
            0
        );
    }
}

#[test]
fn earlier_versions_are_kept_and_never_exposed() {
    for deletes in [true, false] {
        let (mut partition, c) = TestPartition::with_container(Versioning::Unlimited);
        for _ in 0..3 {
            partition.put(&c, "o", 10);
        }
        partition.apply_ok(Command::UpdateContainer(crate::UpdateContainer {
            container: c,
            properties: PropertyChanges::default(),
            policy: None,
            versioning: Some(Versioning::Suspended),
            quota: None,
        }));
        let before = partition.versions(&c, "o");
        for _ in 0..3 {
            if deletes {
                assert!(unwrap_deleted(partition.apply_ok(delete(&c, "o", None))).1);
                assert!(read::locate(&partition.memory, &c, &"o".parse().unwrap(), None).is_err());
            } else {
                partition.put(&c, "o", 10);
            }
            let after = partition.versions(&c, "o");
            assert_eq!((after.len(), &after[1..]), (3, &before[1..]));
        }
        assert_eq!(partition.deletions().len(), if deletes { 1 } else { 3 });
        if deletes {
            partition.put(&c, "o", 10);
            assert_eq!(partition.versions(&c, "o")[1..], before[1..], "the marker is overwritten");
        }
    }
}

#[test]
fn deletes_have_preconditions() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Suspended);
    let version = partition.put(&c, "o", 10);
    let delete_if = |precondition| {
        Command::DeleteObject(DeleteObject {
            container: c,
            object: "o".parse().unwrap(),
            version: None,
            is_expiry: false,
            marker_policy_if_missing: None,
            precondition,
            delete_grace: 0,
        })
    };
    let other = Precondition::Version(Version(version.0 - 10));
    assert_eq!(partition.expect_error_kind(delete_if(other)), ErrorKind::Precondition);
    partition.apply_ok(delete_if(Precondition::Version(version)));
}

#[test]
fn properties_change_in_place() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Unlimited);
    let name: model::ObjectName = "o".parse().unwrap();
    let update = |version, properties| {
        Command::UpdateObject(UpdateObject {
            container: c,
            object: "o".parse().unwrap(),
            version,
            precondition: Precondition::None,
            properties,
            mime_type: None,
            delete_at: None,
        })
    };
    let set =
        |pairs: &[(&str, &str)]| PropertyChanges { set: properties(pairs), ..Default::default() };
    assert_eq!(partition.expect_error_kind(update(None, set(&[]))), ErrorKind::NotFound);
    let first = partition.put(&c, "o", 10);
    partition.apply_ok(update(None, set(&[("a", "1"), ("b", "2"), ("c", "3")])));
    let changes = PropertyChanges {
        clear: false,
        remove: vec!["a".into(), "absent".into()],
        set: properties(&[("b", "9")]),
    };
    partition.apply_ok(update(Some(first), changes));
    let object = read::locate(&partition.memory, &c, &name, None).unwrap();
    assert_eq!(object.properties, properties(&[("b", "9"), ("c", "3")]));
    assert_eq!(object.entry.modified, partition.time);
    assert_eq!(object.entry.created, partition.time - 2);
    let clear = PropertyChanges { clear: true, ..set(&[("d", "4")]) };
    partition.apply_ok(update(None, clear));
    let stored_properties =
        read::show_object(&partition.memory, &c, &name, None).unwrap().properties;
    assert_eq!(stored_properties, properties(&[("d", "4")]));
    // Setting the same values is not a modification, but an empty change is: it touches the version.
    let modified = |partition: &TestPartition| {
        read::show_object(&partition.memory, &c, &name, None).unwrap().entry.modified
    };
    let before = modified(&partition);
    let no_change = PropertyChanges { remove: vec!["absent".into()], ..set(&[("d", "4")]) };
    partition.apply_ok(update(None, no_change));
    assert_eq!(modified(&partition), before);
    partition.apply_ok(update(None, PropertyChanges::default()));
    assert_eq!(modified(&partition), partition.time);
    let huge = "x".repeat(65_536);
    assert_eq!(partition.expect_error_kind(update(None, set(&[("k", &huge)]))), ErrorKind::Invalid);
    // A marker has no properties.
    let (marker, _) = unwrap_deleted(partition.apply_ok(delete(&c, "o", None)));
    assert_eq!(partition.expect_error_kind(update(None, set(&[]))), ErrorKind::NotFound);
    assert_eq!(partition.expect_error_kind(update(Some(marker), set(&[]))), ErrorKind::NotFound);
    partition.apply_ok(update(Some(first), set(&[("e", "5")])));
}
