//! Random histories of a container, against a naive model of revisions. Each begins with the writes
//! of the first release and its gateway, rises through the feature levels with old and new commands
//! by both rules, and ends with a snapshot.

mod changes;
mod choose;
mod commands;
mod compare;
mod object;
mod sweeps;

use super::{
    harness::Machine,
    objects::{SECOND, container},
};
use crate::{Answer, Command};
use commands::Naive;
use model::{ErrorKind, Versioning};
use proptest::prelude::*;
use std::collections::BTreeSet;

/// The choices of one step, from one seed (SplitMix64). A history shrinks by losing steps.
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

    fn pick<T: Clone>(&mut self, all: &[T]) -> T {
        all[self.below(all.len() as u64) as usize].clone()
    }
}

struct Run {
    machine: Machine,
    naive: Naive,
    story: Vec<(Command, Result<Answer, ErrorKind>)>,
}

impl Run {
    fn of(old: &[u64], level: u32, new: &[u64]) -> Self {
        let (machine, _) = Machine::with_container(Versioning::Suspended);
        let mut run = Self { machine, naive: Naive::new(), story: Vec::new() };
        for seed in old {
            run.machine.time += SECOND / 8;
            run.apply(run.old_command(&mut Dice(*seed)));
        }
        run.apply(Command::RaiseFeatureLevel { level });
        for seed in new {
            let dice = &mut Dice(*seed);
            run.compare(&container(), dice);
            run.machine.time += dice.pick(&[0, 0, SECOND / 3, SECOND]);
            run.machine.ahead = if dice.one_in(8) { 3 * SECOND } else { 0 };
            let command = run.command(dice);
            if command.level() > run.naive.level {
                run.apply(Command::RaiseFeatureLevel { level: command.level() });
            }
            run.apply(command);
        }
        let dice = &mut Dice(new.last().copied().unwrap_or_default());
        run.compare(&container(), dice);
        run.compare_snapshot(dice);
        run.machine.check_hash();
        run
    }

    fn apply(&mut self, command: Command) {
        let time = self.machine.time + 1;
        let expected = self.naive.run(time, time - self.machine.ahead, &command);
        let reply = self.machine.run(command.clone()).map_err(|error| error.kind);
        self.story.push((command, reply.clone()));
        assert_eq!(reply, expected, "{}", self.told());
    }

    fn told(&self) -> String {
        self.story.iter().map(|(command, reply)| format!("\n{command:?}\n  {reply:?}")).collect()
    }
}

#[test]
fn histories_reach_every_command_and_its_refusals() {
    let (mut dice, mut seen) = (Dice(0), BTreeSet::new());
    for _ in 0..100 {
        let seeds: Vec<_> = (0..70).map(|_| dice.below(u64::MAX)).collect();
        for (command, reply) in Run::of(&seeds[..10], 2, &seeds[10..]).story {
            let name = format!("{command:?}").split(['(', ' ']).next().unwrap().to_owned();
            seen.insert(format!("{name} {:?}", reply.err()));
        }
    }
    use ErrorKind::*;
    let wanted: [(&str, &[ErrorKind]); 14] = [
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
    for (name, refusals) in wanted {
        for refusal in refusals.iter().map(Some).chain([None]) {
            assert!(seen.contains(&format!("{name} {refusal:?}")), "no {name} ends as {refusal:?}");
        }
    }
}

proptest! {
    #[test]
    fn histories_agree_with_the_naive_model(
        old in prop::collection::vec(any::<u64>().no_shrink(), 0..20),
        level in 2..=crate::FEATURE_LEVEL,
        new in prop::collection::vec(any::<u64>().no_shrink(), 0..60),
    ) {
        Run::of(&old, level, &new);
    }
}
