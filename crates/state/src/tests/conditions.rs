//! Conditions are checked when a command is applied, and so decide races.

use super::{harness::Machine, objects::*};
use crate::{DescribeObject, RemoveObject, StoreObject};
use model::{
    Condition::{self, *},
    ErrorKind, MAX_CONDITIONS, Precondition,
    Rules::{S3, Swift},
    Versioning, Which,
};

fn store_if(machine: &Machine, conditions: &[Condition]) -> StoreObject {
    StoreObject { conditions: conditions.to_vec(), ..machine.upload(S3, 9) }
}

fn remove_if(which: Which, condition: Condition) -> RemoveObject {
    RemoveObject { conditions: vec![condition], ..remove(S3, which) }
}

#[test]
fn each_condition_in_each_state_of_an_object() {
    let nothing = Machine::raised(Versioning::Unlimited);
    let mut live = nothing.clone();
    let version = live.stored(StoreObject { delete_at: Some(NOW + 5), ..live.upload(S3, 3) });
    let expired = Machine { time: (NOW + 5) * SECOND, ..live.clone() };
    let mut deleted = live.clone();
    deleted.ok(remove(S3, Which::Current));
    let marker = deleted.show(Which::Current).entry.version;
    let (tag, other) = (|| "07".repeat(32), || "other".to_owned());
    // A PUT over nothing, an expired version, a version and a marker; a DELETE over the marker and
    // of the version below it. `+`: applied, `n`: not found, `p`: precondition.
    let table = [
        (Absent, "++p++p"),
        (Present, "nn+n++"),
        (Version(version), "nn+np+"),
        (Version(marker), "nnp++p"),
        (Etag(tag()), "nn+np+"),
        (Etag(other()), "nnpnpp"),
        (NotEtag(tag()), "++p++p"),
        (NotEtag(other()), "++++++"),
        (Modified(NOW), "nn+np+"),
        (Modified(NOW + 1), "nnpnpp"),
        (Size(3), "nn+np+"),
        (Size(0), "nnpnpp"),
        (EndsAt(NOW + 5), "nn+np+"),
        (EndsAt(NOW + 6), "nnpnpp"),
        (Covered, "nnpnp+"),
        (Latest(Precondition::Absent), "++p+++"),
        (Latest(Precondition::Version(marker)), "ppp+++"),
    ];
    for (condition, expected) in table {
        let stores = [&nothing, &expired, &live, &deleted]
            .map(|it| it.refusal(store_if(it, std::slice::from_ref(&condition))));
        let removals = [Which::Current, Which::Number(version)]
            .map(|which| deleted.refusal(remove_if(which, condition.clone())));
        let outcomes = stores.iter().chain(&removals).map(|refusal| match refusal {
            None => '+',
            Some(ErrorKind::NotFound) => 'n',
            Some(ErrorKind::Precondition) => 'p',
            Some(other) => panic!("{other:?}"),
        });
        assert_eq!(outcomes.collect::<String>(), expected, "{condition:?}");
    }
}

#[test]
fn all_conditions_must_hold_and_their_number_is_bounded() {
    let mut machine = Machine::raised(Versioning::Suspended);
    machine.store(S3, 3);
    for (conditions, refusal) in [
        (vec![Present, Size(4)], Some(ErrorKind::Precondition)),
        (vec![Present; MAX_CONDITIONS], None),
        (vec![Present; MAX_CONDITIONS + 1], Some(ErrorKind::Invalid)),
    ] {
        assert_eq!(machine.refusal(store_if(&machine, &conditions)), refusal);
    }
}

#[test]
fn the_entity_tag_is_the_noted_one_else_md5_else_blake3() {
    let tags = ["noted".to_owned(), "0A".repeat(16), "07".repeat(32)];
    for first in 0..3 {
        let mut machine = Machine::raised(Versioning::Suspended);
        let mut store = machine.upload(S3, 1);
        store.description.notes.etag = (first == 0).then(|| "noted".into());
        store.md5 = (first <= 1).then_some([10; 16]);
        machine.ok(store);
        for (place, tag) in tags.iter().enumerate() {
            let refusal = machine.refusal(remove_if(Which::Current, Etag(tag.clone())));
            assert_eq!(refusal.is_none(), place == first, "{tag}");
        }
    }
}

#[test]
fn of_two_puts_in_a_paused_container_the_later_is_left() {
    for rules in [S3, Swift] {
        let mut machine = Machine::raised(Versioning::Unlimited);
        machine.store(rules, 1);
        let begun_while_enabled = machine.upload(rules, 3);
        machine.ok(set_versioning(Versioning::Paused));
        machine.store(rules, 2);
        machine.ok(begun_while_enabled);
        assert_eq!(machine.picture(), "[3n] 1");
    }
}

#[test]
fn of_two_puts_if_absent_the_second_is_refused() {
    let mut machine = Machine::raised(Versioning::Unlimited);
    for _ in 0..2 {
        machine.ok(store_if(&machine, &[Absent]));
        assert_eq!(machine.refused_as(store_if(&machine, &[Absent])), ErrorKind::Precondition);
        machine.ok(remove(S3, Which::Current));
    }
    assert_eq!(machine.picture(), "[x] 9 x 9");
}

#[test]
fn an_expiry_spares_the_put_that_overtook_it() {
    for (versioning, rules, left) in [
        (Versioning::Disabled, S3, "[2n]"),
        (Versioning::Suspended, Swift, "[2n]"),
        (Versioning::Unlimited, S3, "[2]"),
        (Versioning::Unlimited, Swift, "[2] 1"),
    ] {
        let mut machine = Machine::raised(versioning);
        machine.ok(StoreObject { delete_at: Some(NOW + 1), ..machine.upload(rules, 1) });
        machine.time += SECOND;
        let expiry = machine.expiry();
        machine.store(rules, 2);
        machine.ok(expiry);
        assert_eq!(machine.picture(), left);
    }
}

#[test]
fn a_version_that_is_current_again_is_not_covered() {
    let mut machine = Machine::raised(Versioning::Unlimited);
    let [older, newer] = [1, 2].map(|size| Which::Number(machine.store(S3, size)));
    assert_eq!(machine.refusal(remove_if(older, Covered)), None);
    machine.ok(remove(S3, newer));
    assert_eq!(machine.refused_as(remove_if(older, Covered)), ErrorKind::Precondition);
}

#[test]
fn a_version_is_made_current_and_deleted_in_either_order() {
    for (rules, left) in [(S3, "[3] 2"), (Swift, "3 2")] {
        let mut machine = Machine::raised(Versioning::Unlimited);
        let [first, ..] = [1, 2, 3].map(|size| machine.store(rules, size));
        let mut deleted_first = machine.clone();
        deleted_first.ok(remove(rules, Which::Number(first)));
        assert_eq!(deleted_first.refused_as(make_current(first, None)), ErrorKind::NotFound);
        machine.ok(make_current(first, None));
        machine.ok(remove(rules, Which::Number(first)));
        assert_eq!(machine.picture(), left);
    }
}

#[test]
fn a_delete_sees_the_expiry_that_a_post_has_just_set() {
    for versioning in [Versioning::Suspended, Versioning::Unlimited] {
        let mut machine = Machine::raised(versioning);
        machine.ok(StoreObject { delete_at: Some(NOW + 5), ..machine.upload(Swift, 1) });
        let delete = |at| RemoveObject { rules: Swift, ..remove_if(Which::Current, EndsAt(at)) };
        assert_eq!(machine.refusal(delete(NOW + 5)), None);
        let delete_at = Some(Some(NOW + 9));
        machine.ok(DescribeObject { delete_at, ..describe(Swift, Which::Current) });
        assert_eq!(machine.refused_as(delete(NOW + 5)), ErrorKind::Precondition);
        machine.ok(delete(NOW + 9));
    }
}

#[test]
fn an_upload_that_began_before_the_raise_follows_the_new_rules() {
    let (mut machine, c) = Machine::with_container(Versioning::Suspended);
    machine.ok(old_versions_enabled(false));
    machine.put(&c, "o", 1);
    let begun = machine.commit(&c, "o", 2);
    machine.raise();
    machine.ok(begun);
    assert_eq!(machine.picture(), "[2n]");
}

#[test]
fn nothing_expires_while_the_clock_is_behind_log_time() {
    for (rules, left) in [(S3, ""), (Swift, "1")] {
        let mut machine = Machine::raised(Versioning::Unlimited);
        machine.ok(StoreObject { delete_at: Some(NOW + 5), ..machine.upload(rules, 1) });
        machine.ahead = 96 * SECOND;
        machine.expire_at(NOW + 100);
        assert_eq!(machine.picture(), "[1]");
        assert_eq!(machine.refused_as(store_if(&machine, &[Absent])), ErrorKind::Precondition);
        machine.expire_at(NOW + 101);
        assert_eq!(machine.picture(), left);
    }
}
