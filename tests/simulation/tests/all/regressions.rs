//! Histories in which a seed found a bug. Most are scripts, because a seed's history changes with every change to the
//! workload or to the code's timing.

use model::{Versioning, Which};
use simulation::{
    cluster::ClusterSize,
    faults::FaultSet,
    machine::EPOCH_SECONDS,
    run::{Options, run},
    versions::{
        owner::Script,
        request::{Protocol, Put, Request},
    },
};

/// Runs a script. Every request must succeed, with a reply that the model allows.
fn play(script: Script) {
    let quiet = Options {
        enabled_faults: FaultSet::NONE,
        operations: 0,
        requests: 0,
        ..Options::default()
    };
    let result = run(1, &Options { owners: 1, script, ..quiet });
    assert_eq!(result.violations, []);
    // The final read also covers an object that the script has not written.
    let is_final_read = |kind: &str| ["Swift get", "Swift, total"].contains(&kind);
    for (kind, statuses) in result.requests.iter().filter(|(kind, _)| !is_final_read(kind)) {
        assert!(statuses.keys().eq(["Done"]), "{kind}: {statuses:?}");
    }
}

fn put(size: u64) -> (Protocol, Request) {
    (Protocol::Native, Request::Put(Put { size, ..Put::default() }))
}

#[test]
fn setting_an_expiry_keeps_the_id_of_a_newer_null_version() {
    play(&[
        |_| (Protocol::Native, Request::Configure(Versioning::Unlimited)),
        |_| put(11),
        |_| (Protocol::Native, Request::Configure(Versioning::Paused)),
        |_| put(12),
        |_| (Protocol::Native, Request::Configure(Versioning::Unlimited)),
        |_| put(13),
        |numbers| (Protocol::Swift, Request::Restore(numbers[1], None)),
        |numbers| (Protocol::Native, Request::Delete(Which::Number(numbers[0]), false)),
        |_| (Protocol::Swift, Request::Post(1, Some(EPOCH_SECONDS + 86_400))),
        |_| (Protocol::Native, Request::List),
    ]);
}

/// A chunk server has crashed, and only followers receive the census request. The client must not mistake the leader's
/// previous census for the new one.
#[test]
fn a_census_missed_by_the_leader_does_not_count_on_a_crashed_server() {
    let size = Some(ClusterSize { metas: 3, volumes: vec![1; 4], gateways: 0 });
    let enabled_faults = FaultSet { crashes: true, ..FaultSet::NONE };
    let (options, mut compared) =
        (Options { size, enabled_faults, operations: 30, ..Options::health() }, 0);
    for seed in 0..6 {
        let result = run(seed, &options);
        assert_eq!(result.violations, [], "seed {seed}");
        compared += result.totals.get("health compared with a server off").unwrap_or(&0);
    }
    assert!(compared > 0, "no census finished while a chunk server was off");
}
