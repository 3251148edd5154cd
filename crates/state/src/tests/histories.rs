//! Random histories of a container, compared with a naive model of revisions. Each starts with the writes of release
//! 0.1 and its gateway, goes on at a later feature level with old and new commands under both protocols' rules, and
//! ends with a snapshot.

mod changes;
mod choose;
mod commands;
mod compare;
mod mirror;
mod object;
mod sweeps;

use super::{
    harness::TestPartition,
    level,
    objects::{SECOND, container},
};
use crate::{Command, CommandResponse};
use commands::Naive;
use model::{ErrorKind, Versioning};
use proptest::prelude::*;
use std::collections::BTreeSet;

/// The random choices of one step, from one seed (SplitMix64). Proptest shrinks a history by removing steps.
struct Dice(u64);

impl Dice {
    fn below(&mut self, end: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)) % end
    }

    fn one_in(&mut self, count: u64) -> bool {
        self.below(count) == 0
    }

    fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len() as u64) as usize].clone()
    }
}

struct Run {
    partition: TestPartition,
    naive: Naive,
    history: Vec<(Command, Result<CommandResponse, ErrorKind>)>,
}

impl Run {
    /// The writes of release 0.1, and an upgrade.
    fn upgraded(legacy_seeds: &[u64], level: u32) -> Self {
        let (partition, _) = TestPartition::with_container_at(level::FIRST, Versioning::Suspended);
        let mut run = Self { partition, naive: Naive::new(), history: Vec::new() };
        for seed in legacy_seeds {
            run.partition.time += SECOND / 8;
            run.apply(run.legacy_command(&mut Dice(*seed)));
        }
        run.apply(Command::RaiseFeatureLevel { level });
        run
    }

    fn from_seeds(legacy_seeds: &[u64], level: u32, seeds: &[u64]) -> Self {
        let mut run = Self::upgraded(legacy_seeds, level);
        for seed in seeds {
            let dice = &mut Dice(*seed);
            run.compare(&container(), dice);
            run.partition.time += dice.pick(&[0, 0, SECOND / 3, SECOND]);
            run.partition.ahead = if dice.one_in(8) { 3 * SECOND } else { 0 };
            let command = run.command(dice);
            run.apply(command);
        }
        let dice = &mut Dice(seeds.last().copied().unwrap_or_default());
        run.compare(&container(), dice);
        run.compare_snapshot(dice);
        run.partition.check_hash();
        run
    }

    fn apply(&mut self, command: Command) {
        let time = self.partition.time + 1;
        let expected = self.naive.run(time, time - self.partition.ahead, &command);
        let reply = self.partition.run(command.clone()).map_err(|error| error.kind);
        self.history.push((command, reply.clone()));
        assert_eq!(reply, expected, "{}", self.transcript());
    }

    fn transcript(&self) -> String {
        self.history.iter().map(|(command, reply)| format!("\n{command:?}\n  {reply:?}")).collect()
    }
}

#[test]
fn histories_cover_every_command_and_its_rejections() {
    let (mut dice, mut seen) = (Dice(0), BTreeSet::new());
    for _ in 0..100 {
        let seeds: Vec<_> = (0..70).map(|_| dice.below(u64::MAX)).collect();
        for (command, reply) in Run::from_seeds(&seeds[..10], level::HIGHEST, &seeds[10..]).history
        {
            let name = format!("{command:?}").split(['(', ' ']).next().unwrap().to_owned();
            seen.insert(format!("{name} {:?}", reply.err()));
        }
    }
    use ErrorKind::*;
    let expected: [(&str, &[ErrorKind]); 14] = [
        ("Commit", &[Denied, Precondition]),
        ("DeleteObject", &[Denied, NotFound, Precondition]),
        ("DescribeObject", &[Denied, Invalid, NotFound, Precondition]),
        ("Drain", &[Denied, NotFound]),
        ("Expire", &[]),
        ("Flush", &[]),
        ("LockContainer", &[Conflict]),
        ("LockObject", &[Denied, Invalid, NotFound]),
        ("MakeCurrent", &[NotFound, Precondition]),
        ("Purge", &[]),
        ("RemoveObject", &[Denied, NotFound, Precondition]),
        ("StoreObject", &[AlreadyExists, Conflict, Invalid, NotFound, Precondition]),
        ("UpdateContainer", &[Conflict]),
        ("UpdateObject", &[Denied, NotFound]),
    ];
    for (name, rejections) in expected {
        for rejection in rejections.iter().map(Some).chain([None]) {
            assert!(
                seen.contains(&format!("{name} {rejection:?}")),
                "no {name} had the outcome {rejection:?}"
            );
        }
    }
}

proptest! {
    #[test]
    fn histories_agree_with_the_naive_model(
        legacy_seeds in prop::collection::vec(any::<u64>().no_shrink(), 0..20),
        level in 2..=level::HIGHEST,
        seeds in prop::collection::vec(any::<u64>().no_shrink(), 0..60),
    ) {
        Run::from_seeds(&legacy_seeds, level, &seeds);
    }
}
