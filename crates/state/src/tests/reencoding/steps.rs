//! The replacement of an extent, and all that can happen while its new blob is written.

use super::*;
use crate::{AnnouncedChunk, LockObject, MAX_EXTENTS, SwapChunk, Truncate};
use model::{KeyHolder, WriteId};

/// Which of a step and another command is rejected if it comes second.
#[derive(Clone, Copy, PartialEq)]
enum Loser {
    Neither,
    Step,
    Other,
    Second,
}

/// Commands that were all built before the step was applied.
fn races(partition: &mut TestPartition, step: &ReplaceExtent) -> Vec<(Command, Loser)> {
    let read::ExtentSource { at, extent: old, .. } = partition.current_source(0);
    let (volume, chunk) = old.chunks().last().unwrap();
    let owner = read::blob_owner(&partition.memory, &old.blob).unwrap().unwrap();
    let (write, append) = (WriteId(chunk.write.0 + 1), partition.build_appended_extent());
    let rebuilds =
        vec![AnnouncedChunk { chunk: ChunkName { write, ..chunk }, volume: VolumeId(9) }];
    partition.apply_ok(Command::BeginRebuilds { rebuilds });
    partition.time += SECOND;
    let swap = SwapChunk {
        container: container(),
        object: object(),
        version: at.version,
        blob: old.blob,
        metachunk: chunk.metachunk,
        position: chunk.position,
        old: Some((volume, chunk.write)),
        volume: VolumeId(9),
        write,
        delete_grace: 1000,
    };
    let truncate = Truncate {
        container: container(),
        incarnation: 1,
        object: object(),
        version: None,
        expected_size: old.length(),
        expected_blobs: vec![old.blob],
        keep_extents: 1,
        keep_metachunks: 2,
        tail: None,
        size: 20,
        delete_grace: 1000,
    };
    let mut rival = partition.build_step(0, step.keep);
    rival.extent.metachunks[0].volumes[0] = Some(VolumeId(15));
    vec![
        (remove(Rules::S3, Which::Current).into(), Loser::Step),
        (partition.build_store(Rules::S3, 1).into(), Loser::Step),
        (discard_data(None).into(), Loser::Step),
        (append.into(), Loser::Neither),
        (truncate.into(), Loser::Second),
        (Command::QueueRepair { damages: vec![owner.damage(volume, &chunk)] }, Loser::Neither),
        (Command::Swap(swap), Loser::Other),
        (Command::SetLost { volumes: vec![VolumeId(11)] }, Loser::Step),
        (Command::RaiseFence { millis: partition.time / 1000 }, Loser::Step),
        (Command::Abort { blob: step.extent.blob }, Loser::Second),
        (rival.into(), Loser::Second),
        (request(&at, "OTHER").into(), Loser::Step),
    ]
}

/// Runs the step before, between and after any two other commands.
fn run_in_every_order(mut initial: TestPartition, keep: u32) {
    let step = initial.build_step(0, keep);
    let races = races(&mut initial, &step);
    let pairs = races.iter().flat_map(|a| races.iter().map(move |b| [a, b]));
    for (pair, position) in pairs.flat_map(|pair| (0..=2).map(move |at| (pair, at))) {
        let (mut partition, mut wins) = (initial.clone(), true);
        for (command, loser) in &pair[..position] {
            let is_accepted = partition.run_audited(command.clone()).is_ok();
            wins &= !(is_accepted && matches!(loser, Loser::Step | Loser::Second));
        }
        if wins {
            partition.apply_step(step.clone());
        }
        assert_eq!(partition.expect_error_kind(step.clone()), ErrorKind::Conflict);
        for (command, loser) in &pair[position..] {
            let loses = wins && matches!(loser, Loser::Other | Loser::Second);
            assert!(partition.run_audited(command.clone()).is_err() || !loses, "{command:?}");
        }
        partition.empty_without_leftovers();
    }
}

#[test]
fn a_whole_extent_survives_every_order_of_events() {
    run_in_every_order(TestPartition::with_extent(3), 0);
}

#[test]
fn a_segment_survives_every_order_of_events() {
    run_in_every_order(TestPartition::with_extent(3), 1);
}

#[test]
fn a_part_survives_every_order_of_events() {
    run_in_every_order(TestPartition::with_parts(&[30]), 0);
}

#[test]
fn a_paged_extent_is_converted_from_its_end_and_again() {
    let mut partition = TestPartition::with_extent(258);
    assert!(partition.current_source(0).hash.is_some());
    for (index, keep) in [(0, 256), (0, 5), (0, 0), (1, 0)] {
        partition.apply_step(partition.build_step(index, keep));
        assert_eq!(partition.current_source(0).hash, None);
    }
    assert_eq!(partition.current_source(0).version_extents, 3);
    assert_eq!(partition.current_policy(), name("COLD"));
    partition.empty_without_leftovers();
}

#[test]
fn each_step_renews_the_tombstone() {
    let mut partition = TestPartition::with_extent(3);
    for keep in [2, 1, 0] {
        partition.apply_step(partition.build_step(0, keep));
        partition.time += 2 * DAY;
    }
}

#[test]
fn a_locked_and_encrypted_version_is_converted_in_a_frozen_container() {
    let mut partition = TestPartition::at_highest_level(Versioning::Unlimited);
    let mut store = partition.build_store(Rules::S3, 5);
    store.extras.protection = uploads::acl_and_encryption(KeyHolder::Customer);
    let hold = LockObject { hold: Some(true), ..lock_object(Which::Current) };
    for command in [lock_container(None), store.into(), hold.into(), freeze()] {
        partition.apply_ok(command);
    }
    assert!(partition.current_source(0).encrypted);
    let mut step = partition.build_step(0, 0);
    step.extent.method = EC22;
    partition.apply_step(step);
}

#[test]
fn a_completion_can_be_repeated_after_its_parts_were_converted() {
    let mut partition = TestPartition::at_highest_level(Versioning::Suspended);
    let (upload, parts) = partition.open_upload(&[0, 5, 6, 7]);
    assert_eq!(read::extent_source(&partition.memory, &parts[1].1).unwrap(), None);
    let first = partition.apply_ok(uploads::complete(upload, &parts[..3]));
    assert_eq!(read::extent_source(&partition.memory, &parts[3].1).unwrap(), None);
    for (index, method) in [(1, EC22), (0, EC31), (0, EC31)] {
        partition.apply_step(partition.build_step(index, 0));
        assert_eq!(partition.head_object(Which::Current).method, Some(method));
    }
    assert_eq!(partition.apply_ok(uploads::complete(upload, &parts[..3])), first);
    partition.empty_without_leftovers();
}

#[test]
fn a_scan_for_a_lost_volume_misses_no_chunk_across_a_step() {
    let mut initial = TestPartition::with_extent(3);
    initial.apply_ok(initial.build_appended_extent());
    for (limit, keep) in (1..=3).flat_map(|limit| (0..3).map(move |keep| (limit, keep))) {
        let (mut partition, lost) = (initial.clone(), VolumeId(1));
        let first = read::scan_volumes(&partition.memory, &[lost], None, limit).unwrap();
        partition.apply_step(partition.build_step(0, keep));
        let rest = read::scan_volumes(&partition.memory, &[lost], first.next.as_ref(), 9).unwrap();
        for chunk in read::scan_volumes(&partition.memory, &[lost], None, 9).unwrap().found {
            assert!(first.found.contains(&chunk) || rest.found.contains(&chunk));
        }
    }
}

#[test]
fn bad_steps_change_nothing() {
    use ErrorKind::*;
    let mut partition = TestPartition::with_extent(3);
    let mut check = |kind, damage: fn(&mut ReplaceExtent)| {
        let mut step = partition.build_step(0, 1);
        damage(&mut step);
        assert_eq!(partition.expect_error_kind(step.clone()), kind, "{step:?}");
    };
    check(Invalid, |step| step.keep = 2);
    check(Invalid, |step| step.keep = u32::MAX);
    check(Invalid, |step| step.extent.metachunks[0].length -= 1);
    check(Invalid, |step| step.extent.metachunks[0].length = u64::MAX);
    check(Invalid, |step| step.extent.metachunks.clear());
    check(Invalid, |step| step.extent.origin = step.old);
    check(Invalid, |step| (step.extent.blob.0[9], step.extent.origin.0[9]) = (77, 77));
    check(Conflict, |step| step.adopt = true);
    check(Conflict, |step| step.old_policy = name("OTHER"));
    check(Conflict, |step| {
        (step.extent.method, step.extent.metachunks[0].volumes[0]) = (EC22, None)
    });
    check(Exhausted, |step| step.extent.metachunks = vec![step.extent.metachunks[0].clone(); 257]);

    let upload = partition.begin_upload(uploads::create());
    let mut part = partition.build_part(upload, 1, 20);
    part.extent = Some(extent(part.blob, 20, 2, partition.time).into());
    partition.apply_ok(part.clone());
    partition.apply_ok(uploads::complete(upload, &[(1, part.blob)]));
    assert_eq!(partition.expect_error_kind(partition.build_step(0, 1)), Invalid);
}

#[test]
fn a_step_keeps_the_limits_on_extents_and_metachunks() {
    use crate::kv::{Record, objects::version};
    for (extents, metachunk_count) in [(MAX_EXTENTS - 1, 1), (1, crate::MAX_METACHUNKS - 2)] {
        let mut partition = TestPartition::with_extent(2);
        let (whole, mut tail) = (partition.build_step(0, 0), partition.build_step(0, 1));
        tail.extent = extent(tail.extent.blob, 10, 2, partition.time);
        // Real appends of this size would take seconds.
        let key = version::key(&container(), "o", partition.current_key().version);
        let mut record: version::VersionRecord =
            crate::kv::required(&partition.memory, &key).unwrap();
        let version::VersionBody::Extents(all) = &mut record.body else { unreachable!() };
        let filler =
            version::ExtentRecord { blob: BlobId::NONE, metachunk_count, ..all[0].clone() };
        all.resize(1 + extents, filler);
        partition.memory.0.insert(key.into_bytes(), record.encode().unwrap());
        assert_eq!(partition.run(tail).unwrap_err().kind, ErrorKind::Exhausted);
        partition.run(whole).unwrap();
    }
}
