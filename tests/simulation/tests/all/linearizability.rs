//! Tests of the linearizability checker: which histories it accepts.

use simulation::{
    contents::{ContentId, ContentStore, Observation},
    history::{Action, Operation, Outcome},
    invariant::{
        atomic_renames::{self, Effect, Request},
        linearizable,
    },
};

fn check(history: &[Operation]) -> Option<String> {
    linearizable::check(history, &mut ContentStore::default())
}

/// Builds an operation with the given start and end.
fn operation(action: Action, outcome: Outcome, invoked: u64, returned: u64) -> Operation {
    let (client, object) = ("c".to_owned(), "o".to_owned());
    let (at, version) = ((invoked, returned), None);
    Operation {
        client,
        object,
        action,
        invoked,
        returned,
        outcome,
        version,
        at,
        is_final_read: false,
    }
}

const ONE: ContentId = ContentId(1);
const TWO: ContentId = ContentId(2);

#[test]
fn only_overlapping_operations_may_be_reordered() {
    let overlapping = |seen| {
        [
            operation(Action::Put(ONE), Outcome::Done, 1, 4),
            operation(Action::Put(TWO), Outcome::Done, 2, 5),
            operation(Action::Read, Outcome::Found(seen), 6, 7),
        ]
    };
    assert_eq!(check(&overlapping(ONE)), None);
    assert_eq!(check(&overlapping(TWO)), None);
    let mut ordered = overlapping(ONE);
    ordered[0].returned = 2;
    ordered[1].invoked = 3;
    assert!(check(&ordered).is_some());
}

#[test]
fn an_unknown_outcome_explains_one_change_and_not_two() {
    let history = |second| {
        [
            operation(Action::Put(ONE), Outcome::Unknown, 1, u64::MAX),
            operation(Action::Read, Outcome::Missing, 2, 3),
            operation(Action::Read, Outcome::Found(ONE), 4, 5),
            operation(Action::Delete(false), Outcome::Done, 6, 7),
            operation(Action::Read, second, 8, 9),
        ]
    };
    assert_eq!(check(&history(Outcome::Missing)), None);
    assert!(check(&history(Outcome::Found(ONE))).is_some(), "the put was applied twice");
}

#[test]
fn a_rejected_put_must_not_be_visible() {
    let history = [
        operation(Action::Put(ONE), Outcome::Rejected, 1, 2),
        operation(Action::Read, Outcome::Found(ONE), 3, 4),
    ];
    assert!(check(&history).is_some());
}

#[test]
fn appends_and_truncations_are_checked_by_their_bytes() {
    let mut contents = ContentStore::default();
    let (one, two) = (contents.register("ab".into()), contents.register("cd".into()));
    let history = |size, seen: &'static str| {
        [
            operation(Action::Put(one), Outcome::Done, 1, 2),
            operation(Action::Append(two), Outcome::Unknown, 3, u64::MAX),
            operation(Action::Truncate(3), Outcome::Done, 4, 5),
            operation(Action::Truncate(4), Outcome::TooShort, 6, 7),
            operation(
                Action::Read,
                Outcome::Observed(Observation::part(size, 1..3, seen.as_bytes())),
                8,
                9,
            ),
        ]
    };
    assert_eq!(linearizable::check(&history(3, "bc"), &mut contents), None);
    assert!(linearizable::check(&history(3, "cd"), &mut contents).is_some(), "the bytes differ");
    assert!(linearizable::check(&history(4, "bc"), &mut contents).is_some(), "the size differs");
}

#[test]
fn a_drained_object_stays_drained_until_overwritten() {
    let history = |last| {
        [
            operation(Action::Put(ONE), Outcome::Done, 1, 2),
            operation(Action::Drain, Outcome::Done, 3, 4),
            operation(Action::Append(TWO), Outcome::Drained, 5, 6),
            operation(Action::Read, last, 7, 8),
        ]
    };
    assert_eq!(check(&history(Outcome::Drained)), None);
    assert!(check(&history(Outcome::Found(ONE))).is_some());
}

#[test]
fn removing_a_version_exposes_the_previous_one() {
    let versioned = |mut operation: Operation, version| {
        operation.object = "kept/o".to_owned();
        operation.version = version;
        operation
    };
    let (first, second) = (model::Version(10), model::Version(20));
    let history = |removal, last| {
        [
            versioned(operation(Action::Put(ONE), Outcome::Done, 1, 2), Some(first)),
            versioned(operation(Action::Put(TWO), Outcome::Done, 3, 4), Some(second)),
            versioned(operation(removal, Outcome::Done, 5, 6), None),
            versioned(operation(Action::Read, last, 7, 8), None),
        ]
    };
    assert_eq!(check(&history(Action::Remove(second), Outcome::Found(ONE))), None);
    assert!(check(&history(Action::Remove(first), Outcome::Found(ONE))).is_some());
    assert_eq!(check(&history(Action::Purge(1), Outcome::Found(TWO))), None);
    let mut late = history(Action::Purge(1), Outcome::Missing);
    late[3].action = Action::ReadVersion(first);
    assert_eq!(check(&late), None);
    late[3].action = Action::ReadVersion(second);
    assert!(check(&late).is_some(), "a purge keeps the newest version");
}

#[test]
fn deleting_a_missing_object_adds_a_marker_only_if_versioned_and_requested() {
    let history = |object: &str, marks_missing, outcome| {
        let mut delete = operation(Action::Delete(marks_missing), outcome, 1, 2);
        delete.object = object.to_owned();
        [delete]
    };
    let possible_outcomes = |object: &str, marks_missing| {
        let is_possible = |outcome| check(&history(object, marks_missing, outcome)).is_none();
        (is_possible(Outcome::Done), is_possible(Outcome::Missing))
    };
    assert_eq!(possible_outcomes("kept/o", true), (true, false));
    assert_eq!(possible_outcomes("kept/o", false), (false, true));
    assert_eq!(possible_outcomes("plain/o", true), (false, true));
}

#[test]
fn a_listing_during_a_rename_shows_exactly_one_of_its_names() {
    let is_possible = |end, listed| {
        let rename = Effect::Rename { from: 0, to: 1, overwrites: false };
        let history = [
            Request { span: (1, 2), effect: Effect::Store(0, Some(7)) },
            Request { span: (3, end), effect: rename },
            Request { span: (4, 5), effect: Effect::List(listed) },
        ];
        atomic_renames::check(&history).is_none()
    };
    for end in [6, u64::MAX] {
        assert!(is_possible(end, [Some(7), None, None]) && is_possible(end, [None, Some(7), None]));
        assert!(!is_possible(end, [Some(7), Some(7), None]) && !is_possible(end, [None; 3]));
    }
}
