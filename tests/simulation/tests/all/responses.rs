//! Answers about versions and locks that the rules allow, and answers that they exclude.

use model::{Lock, LockMode, Retention, Version, Versioning, Which};
use simulation::{
    invariant::answers,
    versions::{
        Place,
        ledger::Ledger,
        request::{Answer, Facts, Put, Request, Status, Via},
    },
};

/// A call, with the second at which it is made.
type Call = (u64, Via, Request, Answer);

/// Whether calls can follow each other in a container that keeps versions.
fn fits<const N: usize>(calls: [Call; N]) -> bool {
    let mut ledger = Ledger::default();
    for (second, via, request, answer) in calls {
        let number = ledger.send(Place { container: "c", object: "o" }, via, request);
        ledger.answer(number, answer, (second, second));
    }
    answers::check(ledger.of("c", "o"), Versioning::Unlimited).is_none()
}

/// Stores a version whose size is its number.
fn put(via: Via, size: u64, put: Put) -> Call {
    let stored = Answer::naming(Status::Done, Some(Some(Version(size))));
    (0, via, Request::Put(Put { size, ..put }), stored)
}

/// Lists version 1 as current or not, or nothing.
fn list(second: u64, current: Option<bool>) -> Call {
    let row = |current| (Some(Version(1)), Facts { size: 1, current, ..Facts::default() });
    let revisions = Vec::from_iter(current.map(row));
    (second, Via::Swift, Request::List, Answer { status: Status::Done, revisions })
}

#[test]
fn only_a_native_deletion_uncovers_the_older_version() {
    for (via, uncovers) in [(Via::Native, true), (Via::Swift, false)] {
        let shows = |current| {
            let [one, two] = [1, 2].map(|size| put(via, size, Put::default()));
            let delete = Request::Delete(Which::Number(Version(2)), false);
            fits([one, two, (0, via, delete, Status::Done.into()), list(0, Some(current))])
        };
        assert!(shows(uncovers) && !shows(!uncovers), "{via:?}");
    }
}

#[test]
fn nothing_ends_early_and_swift_keeps_the_version() {
    let shows = |via, second, listed| {
        fits([put(via, 1, Put { ends: Some(5), ..Put::default() }), list(second, listed)])
    };
    assert!(shows(Via::Native, 5, None) && !shows(Via::Native, 4, None));
    assert!(shows(Via::Swift, 5, Some(false)) && !shows(Via::Swift, 4, Some(false)));
    assert!(!shows(Via::Swift, 5, None));
}

#[test]
fn a_retention_refuses_until_it_ends_or_governance_is_bypassed() {
    for (mode, bypass, second, locked) in [
        (LockMode::Governance, false, 4, true),
        (LockMode::Governance, true, 4, false),
        (LockMode::Compliance, true, 4, true),
        (LockMode::Compliance, false, 5, false),
    ] {
        let lock = Lock { retention: Some(Retention { mode, until: 5 }), hold: false };
        let delete = Request::Delete(Which::Number(Version(1)), bypass);
        let answers = [Status::Locked, Status::Done].map(|status| {
            let stored = put(Via::Native, 1, Put { lock, ..Put::default() });
            fits([stored, (second, Via::Native, delete, status.into())])
        });
        assert_eq!(answers, [locked, !locked], "{mode} {bypass} {second}");
    }
}
