//! A single node that is switched off again and again, and whose clock nobody confirms.

use super::{dates::with_retention, harness::TestPartition, level, objects::*};
use crate::{Command, codec, kv::RecordKind, read};
use model::{
    ObjectEntry, Rules, Which,
    clock::{ClockJump, ClockStep, ClockSteps},
};

const HOUR: u64 = 3600 * SECOND;
const NIGHTS: u64 = 40;

/// Skips some hours. The entry that reports the jump is rejected, which must not undo the record of the step.
fn stay_off(partition: &mut TestPartition, hours: u64) {
    let jump = ClockJump { from: partition.time, to: partition.time + hours * HOUR };
    partition.set_clock(jump.to);
    partition.jump = Some(jump);
    partition.run(Command::DeleteAccount { account: "missing".parse().unwrap() }).unwrap_err();
}

/// A partition that was off for 100 days, and then ran for an hour before each night. In each of these hours a version
/// was locked for a day.
pub(super) fn after_nights(level: u32) -> (TestPartition, Vec<ObjectEntry>) {
    let mut partition = with_retention(level);
    stay_off(&mut partition, 100 * 24);
    let mut versions = Vec::new();
    for _ in 0..NIGHTS {
        partition.set_clock(partition.time + HOUR / 2);
        versions.push(partition.store_dated());
        partition.set_clock(partition.time + HOUR / 2);
        stay_off(&mut partition, 23);
    }
    (partition, versions)
}

fn count_unlocked(partition: &TestPartition, versions: &[ObjectEntry]) -> usize {
    let is_unlocked = |entry: &&ObjectEntry| {
        partition.clone().run(remove(Rules::S3, Which::Number(entry.version))).is_ok()
    };
    versions.iter().filter(is_unlocked).count()
}

fn has_earlier_steps(partition: &TestPartition) -> bool {
    partition.memory.0.keys().any(|key| key[0] == RecordKind::EarlierSteps as u8)
}

#[test]
fn a_retention_counts_exactly_the_hours_since_its_start_in_which_the_node_ran() {
    let (mut partition, versions) = after_nights(level::SEPARATE_DOWNTIMES);
    assert_eq!(count_unlocked(&partition, &versions[..16]), 16);
    assert_eq!(count_unlocked(&partition, &versions[16..]), 0);

    partition.apply_ok(Command::ConfirmClock);
    assert!(!has_earlier_steps(&partition));
    assert_eq!(count_unlocked(&partition, &versions), versions.len() - 1);
}

#[test]
fn level_13_keeps_eight_steps_and_an_upgrade_ends_no_retention() {
    let (mut partition, versions) = after_nights(level::DATES);
    assert!(!has_earlier_steps(&partition));
    assert_eq!(read::clock_steps(&partition.memory).unwrap().0.len(), 8);
    assert_eq!(count_unlocked(&partition, &versions), 0);

    partition.upgrade();
    stay_off(&mut partition, 23);
    assert_eq!(read::clock_steps(&partition.memory).unwrap().0.len(), 9);
    assert_eq!(count_unlocked(&partition, &versions), 0);
}

#[test]
fn the_steps_are_bounded_and_none_of_their_time_is_forgotten() {
    let mut partition = with_retention(level::SEPARATE_DOWNTIMES);
    let mut steps = ClockSteps::default();
    for night in 0..ClockSteps::MAX as u64 {
        steps.0.push(ClockStep {
            before: 2 * night * HOUR,
            after: (2 * night + 1) * HOUR,
            micros: HOUR as i64,
        });
    }
    let record = codec::in_format(1, &(steps, None::<crate::Reserved>)).unwrap();
    partition.memory.0.insert(vec![RecordKind::EarlierSteps as u8], record);
    for _ in 0..10 {
        stay_off(&mut partition, 1);
    }
    let steps = read::clock_steps(&partition.memory).unwrap();
    assert_eq!(steps.0.len(), ClockSteps::MAX);
    assert_eq!(steps.longest_delay(), (ClockSteps::MAX as u64 + 10) * HOUR);
}
