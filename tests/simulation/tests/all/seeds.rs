//! Runs a few seeds of each scenario, and checks that seeds are deterministic. `tests/simulate` runs thousands.

use parking_lot::Mutex;
use simulation::{
    replacement::{Step, Victim},
    run::{Options, run},
};
use std::collections::BTreeSet;

/// The seeds of the default scenario.
const SEEDS: std::ops::Range<u64> = 0..20;

#[test]
fn default_seeds_violate_no_invariant() {
    let seeds: Vec<u64> = SEEDS.collect();
    let done = &Mutex::new(BTreeSet::new());
    let threads = std::thread::available_parallelism().map_or(1, |n| n.get());
    std::thread::scope(|scope| {
        for share in seeds.chunks(seeds.len().div_ceil(threads)) {
            scope.spawn(move || {
                for seed in share {
                    let result = run(*seed, &Options::default());
                    let violations = &result.violations;
                    assert!(violations.is_empty(), "tests/simulate --seed {seed}: {violations:#?}");
                    // A run in which no operation succeeds proves nothing.
                    let definite = result.operations.get("definite").copied().unwrap_or(0);
                    assert!(
                        definite > 50,
                        "seed {seed} completed too few operations: {:?}",
                        result.operations
                    );
                    let swift = &result.requests["Swift, total"];
                    assert!(swift.contains_key("Done"), "seed {seed}: Swift got {swift:?}");
                    let succeeded = result
                        .requests
                        .into_iter()
                        .filter(|(_, statuses)| statuses.contains_key("Done"));
                    done.lock().extend(succeeded.map(|(kind, _)| kind));
                }
            });
        }
    });
    for kind in ["S3 put", "S3 get", "S3 multipart upload", "S3 delete bucket", "Webhook"] {
        assert!(done.lock().contains(kind), "{kind} succeeded in no seed");
    }
}

/// Each run gets its own process, as with `--seed`. Within a shared process, a history can depend on the other runs.
#[test]
fn a_seed_is_deterministic() {
    let trace = |seed: &str| {
        let simulation = std::process::Command::new(env!("CARGO_BIN_EXE_simulation"));
        let output =
            { simulation }.arg("--seed").args(seed.split(' ')).output().expect("the binary starts");
        assert!(output.status.success(), "seed {seed} violates an invariant");
        // The result with its hash, and the full trace.
        (String::from_utf8(output.stdout), String::from_utf8(output.stderr))
    };
    // The last seed runs long enough for pools to close idle connections.
    for seed in [
        "1 --small",
        "1 --health",
        "1 --reencode",
        "3 --replication",
        "1 --network",
        "1 --sets",
        "3",
        "17",
        "167",
    ] {
        assert!(trace(seed) == trace(seed), "two runs of seed {seed} differ");
    }
}

#[test]
fn different_seeds_produce_different_histories() {
    let hash = |seed| run(seed, &Options::default()).hash;
    assert_ne!(hash(5), hash(6));
}

#[test]
fn health_never_overstates_the_tolerance_after_a_loss() {
    let mut compared = 0;
    for seed in 0..12 {
        let result = run(seed, &Options::health());
        assert_eq!(result.violations, [], "tests/simulate --seed {seed} --health");
        compared += result.totals.get("health compared after an observed loss").unwrap_or(&0);
    }
    assert!(compared > 12, "health was compared only {compared} times after a loss");
}

#[test]
fn months_of_dead_disks_and_garbage_need_no_operator() {
    let result = run(1, &Options { months: 2, ..Options::years() });
    assert!(result.violations.is_empty(), "{:#?}", result.violations);
    assert_eq!([result.totals["stray files"], result.totals["volumes drained"]], [2, 1]);
}

#[test]
fn members_change_and_a_backup_is_restored_under_faults() {
    let result = run(0, &Options::members());
    assert!(result.violations.is_empty(), "{:#?}", result.violations);
    assert!(result.totals["chunks adopted"] > 0);
    assert!(result.totals["stage BlobAdopted"] > 0);
}

#[test]
fn a_replacement_survives_the_crash_of_any_node_at_each_step() {
    for (seed, victim) in (0..).zip(Victim::ALL) {
        let result = run(seed, &Options::steps());
        assert_eq!(result.violations, [], "tests/simulate --seed {seed} --steps");
        assert!(result.operations["definite"] > 50, "seed {seed}: {:?}", result.operations);
        for step in Step::ALL {
            let crash = format!("crash of {victim:?} at {step:?}");
            assert_eq!(result.totals.get(&crash), Some(&1), "{crash}");
        }
    }
}
