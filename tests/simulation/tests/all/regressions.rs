//! Histories in which a seed found a fault. They are scripts, because a seed tells another story
//! after every change of the workload or of the code's timing.

use model::{Versioning, Which};
use simulation::{
    faults::Menu,
    machine::EPOCH_SECONDS,
    run::{Options, run},
    versions::{
        owner::Script,
        request::{Put, Request, Via},
    },
};

/// Every request of a script must succeed, with an answer that fits the rules.
fn play(script: Script) {
    let quiet = Options { menu: Menu::NONE, operations: 0, requests: 0, ..Options::default() };
    let verdict = run(1, &Options { owners: 1, script, ..quiet });
    assert_eq!(verdict.violations, []);
    // The last look also reads an object that the script has not written.
    let is_look = |kind: &str| ["Swift get", "Swift, in all"].contains(&kind);
    for (kind, statuses) in verdict.requests.iter().filter(|(kind, _)| !is_look(kind)) {
        assert!(statuses.keys().eq(["Done"]), "{kind}: {statuses:?}");
    }
}

fn put(size: u64) -> (Via, Request) {
    (Via::Native, Request::Put(Put { size, ..Put::default() }))
}

#[test]
fn an_expiry_of_the_current_version_leaves_a_newer_null_version_its_id() {
    play(&[
        |_| (Via::Native, Request::Configure(Versioning::Unlimited)),
        |_| put(11),
        |_| (Via::Native, Request::Configure(Versioning::Paused)),
        |_| put(12),
        |_| (Via::Native, Request::Configure(Versioning::Unlimited)),
        |_| put(13),
        |numbers| (Via::Swift, Request::Restore(numbers[1], None)),
        |numbers| (Via::Native, Request::Delete(Which::Number(numbers[0]), false)),
        |_| (Via::Swift, Request::Post(1, Some(EPOCH_SECONDS + 86_400))),
        |_| (Via::Native, Request::List),
    ]);
}
