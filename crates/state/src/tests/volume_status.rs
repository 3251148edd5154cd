//! The standing of volumes, and the records of workers.

use super::{harness::Machine, users};
use crate::{AdvanceWorker, Command, Mark, OpenVolume, RegisterVolume, UPKEEP_LEVEL, read};
use model::{Drive, ErrorKind, Liveness, Passes, Volume, VolumeId, Worker};

pub(super) fn open(starts: &[u64]) -> Command {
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

pub(super) fn down() -> Command {
    Command::SetLiveness { volume: VolumeId(1), liveness: Liveness::Down }
}

pub(super) fn volume(machine: &Machine) -> Volume {
    read::cluster_map(&machine.memory).unwrap().unwrap().volumes.remove(0)
}

fn machine() -> Machine {
    let mut machine = Machine::new();
    machine.ok(users::init_cluster());
    machine.ok(Command::RaiseFeatureLevel { level: UPKEEP_LEVEL });
    machine.ok(open(&[1]));
    machine
}

#[test]
fn only_a_disk_without_the_last_start_is_an_older_copy() {
    let mut machine = machine();
    // The answer to start 2 is lost, start 3 never registers, and an older release tells no starts.
    for starts in [&[1, 2][..], &[1, 2, 3, 4], &[], &[9]] {
        machine.ok(open(starts));
        assert_eq!(volume(&machine).standing.reverted, 0, "{starts:?}");
    }
    machine.ok(open(&[4, 5]));
    assert!(Passes::default().doubts(&volume(&machine)));
}

#[test]
fn a_volume_that_answered_meanwhile_is_not_removed_and_a_removed_one_stays_out() {
    let mut machine = machine();
    let remove = |machine: &Machine| {
        let down_since = volume(machine).standing.down_since.unwrap();
        Command::MarkVolume { volume: VolumeId(1), mark: Mark::Remove { down_since } }
    };
    machine.ok(down());
    let late = remove(&machine);
    machine.ok(Command::SetLiveness { volume: VolumeId(1), liveness: Liveness::Up });
    machine.ok(down());
    assert_eq!(machine.refused_as(late), ErrorKind::Conflict);
    machine.ok(remove(&machine));
    assert!(!volume(&machine).exists());
    assert!(machine.refused(open(&[1, 2])).message.contains("cairn volume wipe"));
}

#[test]
fn of_two_leaders_one_advances_a_worker() {
    let mut machine = machine();
    let passes = Passes { trashed_at: 1, ..read::passes(&machine.memory, Worker::Moves).unwrap() };
    let step = Command::AdvanceWorker(Box::new(AdvanceWorker { worker: Worker::Moves, passes }));
    machine.ok(step.clone());
    assert_eq!(machine.refused_as(step), ErrorKind::Conflict);
}
