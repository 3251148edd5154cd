//! Requests for another policy, from their queuing to their end.

use super::*;
use crate::{LockObject, MAX_EXTENTS, StorePack};
use model::{Condition, Version};

#[test]
fn the_policy_changes_once_all_data_has_moved() {
    let mut partition = TestPartition::with_extent(3);
    let at = partition.current_key();
    assert!(partition.has_changed(request(&at, "COLD")));
    let queued = read::transition(&partition.memory, &at).unwrap();
    assert!(!partition.has_changed(request(&at, "COLD")));
    partition.apply_step(partition.build_step(0, 0));
    partition.apply_ok(partition.build_appended_extent());
    assert!(!partition.has_changed(finish(&at, "COLD", &[])));
    assert_eq!(read::transition(&partition.memory, &at).unwrap(), queued);
    assert_eq!(partition.current_policy(), name("EC22"));

    let before = partition.user_view();
    assert!(partition.has_changed(finish(&at, "COLD", &partition.current_blobs()[1..])));
    assert_eq!((partition.current_policy(), partition.user_view()), (name("COLD"), before));
    assert_eq!(partition.requested_policies(), []);

    partition.apply_ok(partition.build_appended_extent());
    assert_eq!(partition.requested_policies(), [name("COLD")]);
    partition.empty_without_leftovers();
}

#[test]
fn work_for_an_earlier_request_never_undoes_a_later_one() {
    let mut partition = TestPartition::with_extent(1);
    let (at, blobs) = (partition.current_key(), partition.current_blobs());
    partition.apply_ok(request(&at, "COLD"));
    let step = partition.build_step(0, 0);
    for later in [Command::from(request(&at, "EC22")), finish(&at, "EC22", &[]).into()] {
        assert!(partition.has_changed(later));
        assert_eq!(partition.expect_error_kind(step.clone()), ErrorKind::Conflict);
        partition.apply_ok(finish(&at, "COLD", &blobs));
        assert_eq!(partition.current_source(0).extent.policy, name("EC22"));
        assert_eq!(partition.current_policy(), name("EC22"));
    }
}

#[test]
fn many_parts_are_renamed_in_bounded_steps() {
    let mut partition = TestPartition::with_parts(&[1; MAX_EXTENTS + 1]);
    let (at, blobs) = (partition.current_key(), partition.current_blobs());
    partition.apply_ok(request(&at, "COLD"));
    assert!(!partition.has_changed(finish(&at, "COLD", &blobs)));
    assert!(partition.has_changed(finish(&at, "COLD", &blobs[MAX_EXTENTS..])));
    assert_eq!((partition.current_policy(), partition.current_blobs()), (name("COLD"), blobs));
}

#[test]
fn copies_of_half_converted_versions_request_their_own_policy() {
    let mut partition = TestPartition::at_highest_level(Versioning::Unlimited);
    partition
        .apply_ok(Commit { policy: name("EC42"), ..partition.build_commit(&container(), "p", 5) });
    assert_eq!(partition.requested_policies(), [name("EC42")]);
    partition.apply_ok(uploads::create_snapshot());
    for creation in [uploads::create(), uploads::create_in_snapshot()] {
        let upload = partition.begin_upload(creation.clone());
        let mut part = partition.build_part_for(creation, upload, 1, 5);
        part.extent.as_mut().unwrap().policy = name("COLD");
        partition.apply_ok(part.clone());
        let complete = uploads::complete(upload, &[(1, part.blob)]).into();
        partition.apply_ok(if part.job.is_some() { uploads::import(&part) } else { complete });
    }
    let all = read::transitions(&partition.memory, None, 9).unwrap();
    assert_eq!(all.len(), 3);
    assert_eq!(read::transitions(&partition.memory, Some(&all[0].at), 1).unwrap(), all[1..2]);
}

#[test]
fn inline_data_gets_a_new_number_and_an_empty_object_just_the_name() {
    for size in [0, 5] {
        let mut partition = TestPartition::at_highest_level(Versioning::Suspended);
        partition.apply_ok(partition.build_small_store("o", size));
        let (at, stale) = (partition.current_key(), partition.build_pack(1));
        partition.apply_ok(request(&at, "COLD"));
        assert!(partition.has_changed(finish(&at, "COLD", &[])));
        assert_eq!(partition.current_policy(), name("COLD"));
        assert_eq!(partition.expect_error_kind(stale), ErrorKind::Conflict);
    }
}

#[test]
fn packed_objects_get_the_policy_of_their_new_pack() {
    let mut partition = TestPartition::at_highest_level(Versioning::Suspended);
    for (object, policy) in [("o", "COLD"), ("p", "OTHER")] {
        let version = partition.apply_store(partition.build_small_store(object, 5));
        let at = VersionKey { container: container(), object: object.parse().unwrap(), version };
        partition.apply_ok(request(&at, policy));
    }
    partition.apply_ok(partition.build_pack(1));
    assert!(!partition.has_changed(finish(&partition.current_key(), "COLD", &[])));
    for (number, listed, target, expected) in
        [(2, "COLD", "COLD", ["COLD", "EC22"]), (3, "EC22", "STANDARD", ["COLD", "STANDARD"])]
    {
        let mut pack = partition.build_pack(number);
        pack.extent.policy = name(target);
        assert_eq!(partition.expect_error_kind(pack.clone()), ErrorKind::Invalid);
        partition.run_audited(StorePack { relabel: vec![name(listed)], ..pack }).unwrap();
        let policies = partition.small_objects().into_iter().map(|object| object.policy);
        assert_eq!(Vec::from_iter(policies), expected.map(name));
        assert_eq!(partition.requested_policies(), [name("OTHER")]);
    }
    partition.empty_without_leftovers();
}

#[test]
fn bad_requests_change_nothing() {
    let mut partition = TestPartition::at_highest_level(Versioning::Unlimited);
    let mut key_after = |command: Command| {
        partition.store(Rules::S3, 5);
        partition.apply_ok(command);
        partition.current_key()
    };
    let plain = key_after(lock_container(None));
    let locked = key_after(LockObject { hold: Some(true), ..lock_object(Which::Current) }.into());
    let drained = key_after(discard_data(None).into());
    let marker = key_after(remove(Rules::S3, Which::Current).into());
    let weaken = |at| QueueTransition { weakens: true, ..request(at, "SINGLE") };
    let conditions = vec![Condition::Size(6)];
    for (command, kind) in [
        (
            request(&VersionKey { version: Version(1), ..plain.clone() }, "COLD"),
            ErrorKind::NotFound,
        ),
        (request(&marker, "COLD"), ErrorKind::NotFound),
        (request(&drained, "COLD"), ErrorKind::Drained),
        (QueueTransition { conditions, ..request(&plain, "COLD") }, ErrorKind::Precondition),
        (weaken(&locked), ErrorKind::Denied),
    ] {
        assert_eq!(partition.expect_error_kind(command), kind);
    }
    assert!(
        partition.has_changed(weaken(&plain)) && partition.has_changed(request(&locked, "EC22"))
    );
    partition.apply_ok(freeze());
    assert!(Frozen::refused(&partition.expect_error(request(&plain, "COLD"))));
    assert!(partition.has_changed(finish(&locked, "EC22", &[])));
}
