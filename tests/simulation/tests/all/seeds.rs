//! A handful of seeds violate nothing, and one seed is one history. Thousands are for
//! `tests/simulate`.

use parking_lot::Mutex;
use simulation::{
    replacement::{Step, Victim},
    run::{Options, run},
};
use std::collections::BTreeSet;

/// Seeds of every run of the tests.
const SEEDS: std::ops::Range<u64> = 0..20;

#[test]
fn a_handful_of_seeds_violates_nothing() {
    let seeds: Vec<u64> = SEEDS.collect();
    let done = &Mutex::new(BTreeSet::new());
    let threads = std::thread::available_parallelism().map_or(1, |n| n.get());
    std::thread::scope(|scope| {
        for share in seeds.chunks(seeds.len().div_ceil(threads)) {
            scope.spawn(move || {
                for seed in share {
                    let verdict = run(*seed, &Options::default());
                    let violations = &verdict.violations;
                    assert!(violations.is_empty(), "tests/simulate --seed {seed}: {violations:#?}");
                    // A simulation in which nothing works shows nothing.
                    let definite = verdict.operations.get("definite").copied().unwrap_or(0);
                    assert!(definite > 50, "seed {seed} did little: {:?}", verdict.operations);
                    let swift = &verdict.requests["Swift, in all"];
                    assert!(swift.contains_key("Done"), "seed {seed}: Swift got {swift:?}");
                    let succeeded =
                        verdict.requests.into_iter().filter(|(_, it)| it.contains_key("Done"));
                    done.lock().extend(succeeded.map(|(kind, _)| kind));
                }
            });
        }
    });
    for kind in ["S3 put", "S3 get", "S3 multipart upload", "S3 delete bucket", "Webhook"] {
        assert!(done.lock().contains(kind), "{kind} succeeded in no seed");
    }
}

/// In processes of their own, as it is told again: beside others in one process a history has
/// been seen to depend on them.
#[test]
fn one_seed_is_one_history() {
    let tell = |seed: &str| {
        let simulation = std::process::Command::new(env!("CARGO_BIN_EXE_simulation"));
        let told = { simulation }.arg("--seed").args(seed.split(' ')).output().expect("it runs");
        assert!(told.status.success(), "seed {seed} violates something");
        // Its verdict with the hash, and every line of the story.
        (String::from_utf8(told.stdout), String::from_utf8(told.stderr))
    };
    // The last one runs long enough for pools to close idle connections.
    for seed in ["1 --small", "3", "17", "167"] {
        assert!(tell(seed) == tell(seed), "seed {seed} told two stories");
    }
}

#[test]
fn different_seeds_are_different_histories() {
    let hash = |seed| run(seed, &Options::default()).hash;
    assert_ne!(hash(5), hash(6));
}

#[test]
fn months_of_dead_disks_and_garbage_need_no_operator() {
    let verdict = run(1, &Options { months: 2, ..Options::years() });
    assert!(verdict.violations.is_empty(), "{:#?}", verdict.violations);
    assert_eq!([verdict.totals["strays"], verdict.totals["volumes drained"]], [2, 1]);
}

#[test]
fn members_change_and_a_backup_is_restored_under_faults() {
    let verdict = run(0, &Options::members());
    assert!(verdict.violations.is_empty(), "{:#?}", verdict.violations);
    assert!(verdict.totals["chunks adopted"] > 0);
}

#[test]
fn a_replacement_survives_the_crash_of_any_node_at_each_step() {
    for (seed, victim) in (0..).zip(Victim::ALL) {
        let verdict = run(seed, &Options::steps());
        assert_eq!(verdict.violations, [], "tests/simulate --seed {seed} --steps");
        assert!(verdict.operations["definite"] > 50, "seed {seed}: {:?}", verdict.operations);
        for step in Step::ALL {
            let crash = format!("crash of {victim:?} at {step:?}");
            assert_eq!(verdict.totals.get(&crash), Some(&1), "{crash}");
        }
    }
}
