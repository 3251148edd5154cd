//! The status of volumes, and the records of workers.

use super::{harness::TestPartition, level, users};
use crate::{AdvanceWorker, BeginRecovery, Command, OpenVolume, RegisterVolume, VolumeMark, read};
use model::{Drive, ErrorKind, Liveness, Passes, Volume, VolumeId, Worker, volume_start};

pub(super) fn register_with_starts(starts: &[u64]) -> Command {
    let volume = RegisterVolume {
        identity: "one".into(),
        address: "h:1".into(),
        location: "r1.h1.d1".parse().unwrap(),
        capacity: 100,
        free: 90,
        take_over: false,
    };
    let [path, device, model, serial] = ["/disks/a", "8:0", "ST8000", "ZA1"].map(Into::into);
    let drive = Some(Drive { path, device, model, serial });
    Command::OpenVolume(Box::new(OpenVolume { volume, starts: starts.to_vec(), drive }))
}

pub(super) fn mark_down() -> Command {
    Command::SetLiveness { volume: VolumeId(1), liveness: Liveness::Down }
}

pub(super) fn volume(partition: &TestPartition) -> Volume {
    read::cluster_map(&partition.memory).unwrap().unwrap().volumes.remove(0)
}

fn new_partition() -> TestPartition {
    directory_at(level::HIGHEST)
}

fn directory_at(level: u32) -> TestPartition {
    let mut partition = TestPartition::at(level);
    partition.apply_ok(users::init_cluster());
    partition.apply_ok(register_with_starts(&[1]));
    partition
}

#[test]
fn a_disk_that_lacks_its_last_recorded_start_is_an_outdated_copy() {
    let mut partition = new_partition();
    // None of these is an outdated copy: the response to start 2 is lost, start 3 never registers, and a chunk server
    // of an older release reports no starts, after which any start is accepted.
    for starts in [&[1, 2][..], &[1, 2, 3, 4], &[], &[9]] {
        partition.apply_ok(register_with_starts(starts));
        assert_eq!(volume(&partition).standing.reverted, 0, "{starts:?}");
    }
    partition.apply_ok(register_with_starts(&[4, 5]));
    assert!(Passes::default().doubts(&volume(&partition)));
}

/// The last 16 start numbers of a volume that began with start 1. `registered` has the outcome of each earlier start.
fn starts_after(registered: &[bool]) -> Vec<u64> {
    let mut starts = vec![1];
    for (random, was_registered) in (2..).zip(registered) {
        starts.push(volume_start::next(*starts.last().unwrap(), *was_registered, random));
    }
    starts.split_off(starts.len().saturating_sub(16))
}

/// A directory that has forgotten the second start of its volume.
pub(super) fn after_rollback() -> TestPartition {
    let mut partition = new_partition();
    partition.apply_ok(register_with_starts(&starts_after(&[true, true])));
    partition
}

fn newer_volumes(partition: &TestPartition) -> Vec<VolumeId> {
    read::newer_volumes(&partition.memory).unwrap()
}

#[test]
fn only_a_forgotten_registration_shows_that_the_metadata_was_rolled_back() {
    for (registered, is_newer) in [
        (&[true][..], false),
        (&[false, false], false),
        (&[true, false, false], false),
        (&[true, true], true),
        (&[true, true, false], true),
        (&[true; 40], true),
    ] {
        let command = register_with_starts(&starts_after(registered));
        let mut partition = new_partition();
        partition.apply_ok(command.clone());
        assert_eq!(!newer_volumes(&partition).is_empty(), is_newer, "{registered:?}");

        let mut older_level = directory_at(level::NEWER_VOLUMES - 1);
        older_level.apply_ok(command);
        assert_eq!(newer_volumes(&older_level), []);
    }
}

#[test]
fn an_unknown_volume_is_newer_than_the_metadata_if_it_was_registered_before() {
    for (was_registered, expected) in [(false, Vec::new()), (true, vec![VolumeId(2)])] {
        let mut partition = new_partition();
        let command = register_with_starts(&starts_after(&[was_registered]));
        let Command::OpenVolume(mut other) = command else { unreachable!() };
        other.volume.identity = "other".into();
        partition.apply_ok(Command::OpenVolume(other));
        assert_eq!(newer_volumes(&partition), expected);
    }
}

#[test]
fn a_volume_stays_newer_until_its_garbage_is_allowed_or_a_recovery_begins() {
    let mut partition = after_rollback();
    partition.apply_ok(register_with_starts(&starts_after(&[true; 3])));
    assert_eq!(newer_volumes(&partition), [VolumeId(1)]);
    partition.apply_ok(Command::MarkVolume { volume: VolumeId(1), mark: VolumeMark::AllowGarbage });
    assert_eq!(newer_volumes(&partition), []);

    let mut restored = after_rollback();
    let node = model::Node { id: model::NodeId(9), address: "h:9".into() };
    restored.apply_ok(Command::BeginRecovery(BeginRecovery {
        generation: 5,
        backup_time: 4,
        node,
    }));
    restored.apply_ok(register_with_starts(&starts_after(&[true; 9])));
    assert_eq!(newer_volumes(&restored), []);
}

#[test]
fn a_volume_that_came_back_is_not_removed_and_a_removed_one_stays_out() {
    let mut partition = new_partition();
    let remove = |partition: &TestPartition| {
        let down_since = volume(partition).standing.down_since.unwrap();
        Command::MarkVolume { volume: VolumeId(1), mark: VolumeMark::Remove { down_since } }
    };
    partition.apply_ok(mark_down());
    let late = remove(&partition);
    partition.apply_ok(Command::SetLiveness { volume: VolumeId(1), liveness: Liveness::Up });
    partition.apply_ok(mark_down());
    assert_eq!(partition.expect_error_kind(late), ErrorKind::Conflict);
    partition.apply_ok(remove(&partition));
    assert!(!volume(&partition).exists());
    assert!(
        partition.expect_error(register_with_starts(&[1, 2])).message.contains("cairn volume wipe")
    );
}

#[test]
fn only_one_of_two_leaders_advances_a_worker() {
    let mut partition = new_partition();
    let passes =
        Passes { trashed_at: 1, ..read::passes(&partition.memory, Worker::Moves).unwrap() };
    let step = Command::AdvanceWorker(Box::new(AdvanceWorker { worker: Worker::Moves, passes }));
    partition.apply_ok(step.clone());
    assert_eq!(partition.expect_error_kind(step), ErrorKind::Conflict);
}
