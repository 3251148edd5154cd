//! Tests of the versioning model: which replies it allows, and which it rules out.

use model::{Lock, LockMode, Retention, Version, Versioning, Which};
use simulation::{
    invariant::responses,
    versions::{
        ObjectPath,
        ledger::Ledger,
        request::{Protocol, Put, Reply, Request, RevisionFacts, Status},
    },
};

/// A call, with the second at which it is made.
type Call = (u64, Protocol, Request, Reply);

/// Whether this sequence of calls is valid in a versioned container.
fn is_valid<const N: usize>(calls: [Call; N]) -> bool {
    let mut ledger = Ledger::default();
    for (second, protocol, request, reply) in calls {
        let number = ledger.send(ObjectPath { container: "c", object: "o" }, protocol, request);
        ledger.reply(number, reply, (second, second));
    }
    responses::check(ledger.calls_for("c", "o"), Versioning::Unlimited).is_none()
}

/// Stores a version whose size is its number.
fn put(protocol: Protocol, size: u64, put: Put) -> Call {
    let stored = Reply::with_id(Status::Done, Some(Some(Version(size))));
    (0, protocol, Request::Put(Put { size, ..put }), stored)
}

/// A listing that shows version 1 as current or noncurrent, or is empty.
fn list(second: u64, current: Option<bool>) -> Call {
    let entry = |current| {
        (Some(Version(1)), RevisionFacts { size: 1, current, ..RevisionFacts::default() })
    };
    let revisions = Vec::from_iter(current.map(entry));
    (second, Protocol::Swift, Request::List, Reply { status: Status::Done, revisions })
}

#[test]
fn only_a_native_delete_makes_the_older_version_current() {
    for (protocol, uncovers) in [(Protocol::Native, true), (Protocol::Swift, false)] {
        let is_allowed = |current| {
            let [one, two] = [1, 2].map(|size| put(protocol, size, Put::default()));
            let delete = Request::Delete(Which::Number(Version(2)), false);
            is_valid([one, two, (0, protocol, delete, Status::Done.into()), list(0, Some(current))])
        };
        assert!(is_allowed(uncovers) && !is_allowed(!uncovers), "{protocol:?}");
    }
}

#[test]
fn nothing_expires_early_and_swift_keeps_the_version() {
    let is_allowed = |protocol, second, listed| {
        is_valid([
            put(protocol, 1, Put { expires_at: Some(5), ..Put::default() }),
            list(second, listed),
        ])
    };
    assert!(is_allowed(Protocol::Native, 5, None) && !is_allowed(Protocol::Native, 4, None));
    assert!(
        is_allowed(Protocol::Swift, 5, Some(false)) && !is_allowed(Protocol::Swift, 4, Some(false))
    );
    assert!(!is_allowed(Protocol::Swift, 5, None));
}

#[test]
fn retention_blocks_deletes_until_it_expires_or_is_bypassed() {
    for (mode, bypass, second, locked) in [
        (LockMode::Governance, false, 4, true),
        (LockMode::Governance, true, 4, false),
        (LockMode::Compliance, true, 4, true),
        (LockMode::Compliance, false, 5, false),
    ] {
        let lock = Lock { retention: Some(Retention { mode, until: 5 }), hold: false };
        let delete = Request::Delete(Which::Number(Version(1)), bypass);
        let allowed = [Status::Locked, Status::Done].map(|status| {
            let stored = put(Protocol::Native, 1, Put { lock, ..Put::default() });
            is_valid([stored, (second, Protocol::Native, delete, status.into())])
        });
        assert_eq!(allowed, [locked, !locked], "{mode} {bypass} {second}");
    }
}
