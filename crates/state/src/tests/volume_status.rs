//! The status of volumes, and the records of workers.

use super::{harness::TestPartition, users};
use crate::{AdvanceWorker, Command, OpenVolume, RegisterVolume, VolumeMark, read};
use model::{Drive, ErrorKind, Liveness, Passes, Volume, VolumeId, Worker, level};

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
    let mut partition = TestPartition::new();
    partition.apply_ok(users::init_cluster());
    partition.apply_ok(Command::RaiseFeatureLevel { level: level::MAINTENANCE });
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
