//! Random commands compared with the naive model. They include retries, stale incarnations, reused blobs and content
//! ids, conditions, conflicting jobs, and clock jumps.

mod choose;
mod compare;

use super::{
    harness::{DAY, MemoryView, TestPartition},
    level,
    naive::Naive,
};
use crate::{Entry, EntryBatch, apply, read};
use model::RequestId;
use proptest::{prelude::*, strategy::ValueTree, test_runner::TestRunner};
use std::collections::BTreeSet;

/// The choices for one command. They are resolved against the state at the time it runs.
#[derive(Debug, Clone)]
struct Step {
    /// Selects the command; see the ranges in `Run::command`.
    kind: u8,
    container: usize,
    object: usize,
    /// Random numbers that select among versions, blobs, conditions and settings.
    picks: [usize; 5],
    size: u64,
    /// The request id: 0 for none, 1 for a new one, otherwise a reused one.
    request: usize,
    /// 0 to 3: a few microseconds; 4: past the lifetime of replies; 5: past that of tombstones; 6: a day back; 7: half
    /// an hour.
    clock_jump: u8,
}

prop_compose! {
    fn steps()(
        kind in 0..69u8,
        container in 0..3usize,
        object in 0..3usize,
        picks in prop::array::uniform5(0..60usize),
        size in prop_oneof![Just(0u64), 1..4000u64],
        request in prop_oneof![2 => Just(0usize), 2 => Just(1), 1 => 2..20usize],
        wait in prop_oneof![20 => 0..4u8, 1 => Just(4), 1 => Just(5), 1 => Just(6), 1 => Just(7)],
    ) -> Step {
        Step { kind, container, object, picks, size, request, clock_jump: wait }
    }
}

const CONTAINERS: [(&str, &str); 3] = [("a", "c"), ("a", "d"), ("b", "c")];

struct Run {
    partition: TestPartition,
    naive: Naive,
    requests: Vec<RequestId>,
    blobs: u32,
    /// All entries so far.
    log: Vec<Entry>,
    /// Names of the commands that were accepted.
    accepted: BTreeSet<String>,
}

impl Run {
    fn new() -> Self {
        Self {
            partition: TestPartition::at(level::FIRST),
            naive: Naive::default(),
            requests: Vec::new(),
            blobs: 0,
            log: Vec::new(),
            accepted: BTreeSet::new(),
        }
    }

    fn step(&mut self, step: &Step) {
        match step.clock_jump {
            4 => self.partition.time += 11 * 60 * 1_000_000,
            5 => self.partition.time += 4 * DAY,
            6 => self.partition.time -= DAY,
            7 => self.partition.time += DAY / 48,
            short => self.partition.time += u64::from(short) * 7,
        }
        let request = self.request(step.request);
        let command = self.command(step);
        let (index, time) = (self.partition.index + 1, self.partition.time + 1);
        let expected = self.naive.run(index, time, request, &command);
        let reply = self.partition.try_run(request, command.clone()).unwrap();
        if reply.is_ok() {
            let name = format!("{command:?}");
            self.accepted.extend(name.split(['(', ' ']).next().map(str::to_owned));
        }
        assert_eq!(reply.map_err(|e| e.kind), expected, "{command:?}");
        self.log.push(Entry {
            index,
            time,
            ahead: 0,
            jump: None,
            expires: None,
            writer: None,
            request,
            command,
        });
    }

    fn request(&mut self, choice: usize) -> Option<RequestId> {
        match choice {
            0 => None,
            n if n == 1 || self.requests.is_empty() => {
                self.requests.push(RequestId([self.requests.len() as u8; 16]));
                self.requests.last().copied()
            }
            n => Some(self.requests[self.requests.len().saturating_sub(n) % self.requests.len()]),
        }
    }

    /// A replica that crashes between commands and replays the log, in batches of any size, ends with the same bytes.
    fn compare_replayed(&self, crashes: &[usize]) {
        let mut replayed = MemoryView::default();
        let mut rest = &self.log[..];
        for size in crashes.iter().cycle() {
            let (entries, later) = rest.split_at(rest.len().min(size + 1));
            let mut batch = EntryBatch::new(&replayed);
            for entry in entries {
                let _ = batch.apply(entry).unwrap();
            }
            let changes = batch.into_changes().unwrap();
            // Crash before the changes are written: the entries are applied again, with the same result.
            let mut one_by_one = replayed.clone();
            for entry in entries {
                let applied = apply(&one_by_one, entry).unwrap();
                one_by_one.write(applied.changes);
            }
            replayed.write(changes);
            assert!(replayed == one_by_one);
            rest = later;
            if rest.is_empty() {
                break;
            }
        }
        assert!(replayed == self.partition.memory);
        let hash = read::state_hash(&replayed).unwrap();
        assert_eq!(hash, read::compute_state_hash(&self.partition.memory).unwrap());
    }
}

#[test]
fn random_commands_of_every_kind_are_accepted() {
    let mut runner = TestRunner::deterministic();
    let strategy = prop::collection::vec(steps(), 150);
    let mut accepted = BTreeSet::new();
    for _ in 0..60 {
        let mut run = Run::new();
        for step in strategy.new_tree(&mut runner).unwrap().current() {
            run.step(&step);
        }
        accepted.append(&mut run.accepted);
    }
    let expected = [
        "Abort",
        "Commit",
        "CreateContainer",
        "CreateSnapshot",
        "DeleteContainer",
        "DeleteObject",
        "DiscardSnapshot",
        "Drain",
        "DropImported",
        "Expire",
        "Flush",
        "ImportVersion",
        "PublishSnapshot",
        "Purge",
        "RaiseFeatureLevel",
        "RaiseFence",
        "RefreshContainer",
        "SetFrozen",
        "StagePage",
        "Truncate",
        "UpdateContainer",
        "UpdateObject",
    ];
    assert_eq!(accepted.iter().map(String::as_str).collect::<Vec<_>>(), expected);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    #[test]
    fn random_commands_match_the_naive_model(
        steps in prop::collection::vec(steps(), 1..150),
        crashes in prop::collection::vec(0..20usize, 1..5),
    ) {
        let mut run = Run::new();
        for (number, step) in steps.iter().enumerate() {
            run.step(step);
            if number % 8 == 0 {
                run.compare();
            }
            if number % 40 == 39 {
                run.compare_accounts();
            }
        }
        run.compare();
        run.compare_accounts();
        run.compare_replayed(&crashes);
    }
}
