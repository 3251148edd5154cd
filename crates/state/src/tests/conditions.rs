//! Conditions are checked when a command is applied, so they decide races.

use super::{harness::TestPartition, level, objects::*};
use crate::{DescribeObject, RemoveObject, StoreObject};
use model::{
    Condition::{self, *},
    ErrorKind, MAX_CONDITIONS, Precondition,
    Rules::{S3, Swift},
    Versioning, Which,
};

fn store_if(partition: &TestPartition, conditions: &[Condition]) -> StoreObject {
    StoreObject { conditions: conditions.to_vec(), ..partition.build_store(S3, 9) }
}

fn remove_if(which: Which, condition: Condition) -> RemoveObject {
    RemoveObject { conditions: vec![condition], ..remove(S3, which) }
}

#[test]
fn each_condition_in_each_state_of_an_object() {
    let empty = TestPartition::at_highest_level(Versioning::Unlimited);
    let mut live = empty.clone();
    let version =
        live.apply_store(StoreObject { delete_at: Some(NOW + 5), ..live.build_store(S3, 3) });
    let expired = TestPartition { time: (NOW + 5) * SECOND, ..live.clone() };
    let mut deleted = live.clone();
    deleted.apply_ok(remove(S3, Which::Current));
    let marker = deleted.head_object(Which::Current).entry.version;
    let (etag, other) = (|| "07".repeat(32), || "other".to_owned());
    // One character for each of six requests: a PUT over nothing, over an expired version, over a version and over a
    // delete marker; then a DELETE of the marker, and of the version below it.
    // `+` means applied, `n` not found, and `p` precondition failed.
    let table = [
        (Absent, "++p++p"),
        (Present, "nn+n++"),
        (Version(version), "nn+np+"),
        (Version(marker), "nnp++p"),
        (Etag(etag()), "nn+np+"),
        (Etag(other()), "nnpnpp"),
        (NotEtag(etag()), "++p++p"),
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
        let stores = [&empty, &expired, &live, &deleted]
            .map(|target| target.dry_run_error(store_if(target, std::slice::from_ref(&condition))));
        let removals = [Which::Current, Which::Number(version)]
            .map(|which| deleted.dry_run_error(remove_if(which, condition.clone())));
        let outcomes = stores.iter().chain(&removals).map(|rejection| match rejection {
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
    let mut partition = TestPartition::at_highest_level(Versioning::Suspended);
    partition.store(S3, 3);
    for (conditions, rejection) in [
        (vec![Present, Size(4)], Some(ErrorKind::Precondition)),
        (vec![Present; MAX_CONDITIONS], None),
        (vec![Present; MAX_CONDITIONS + 1], Some(ErrorKind::Invalid)),
    ] {
        assert_eq!(partition.dry_run_error(store_if(&partition, &conditions)), rejection);
    }
}

#[test]
fn the_etag_is_the_stored_one_else_md5_else_blake3() {
    let etags = ["noted".to_owned(), "0A".repeat(16), "07".repeat(32)];
    for first in 0..3 {
        let mut partition = TestPartition::at_highest_level(Versioning::Suspended);
        let mut store = partition.build_store(S3, 1);
        store.description.notes.etag = (first == 0).then(|| "noted".into());
        store.md5 = (first <= 1).then_some([10; 16]);
        partition.apply_ok(store);
        for (index, etag) in etags.iter().enumerate() {
            let rejection = partition.dry_run_error(remove_if(Which::Current, Etag(etag.clone())));
            assert_eq!(rejection.is_none(), index == first, "{etag}");
        }
    }
}

#[test]
fn the_later_of_two_puts_in_a_paused_container_wins() {
    for rules in [S3, Swift] {
        let mut partition = TestPartition::at_highest_level(Versioning::Unlimited);
        partition.store(rules, 1);
        let begun_while_enabled = partition.build_store(rules, 3);
        partition.apply_ok(set_versioning(Versioning::Paused));
        partition.store(rules, 2);
        partition.apply_ok(begun_while_enabled);
        assert_eq!(partition.version_summary(), "[3n] 1");
    }
}

#[test]
fn the_second_put_if_absent_is_rejected() {
    let mut partition = TestPartition::at_highest_level(Versioning::Unlimited);
    for _ in 0..2 {
        partition.apply_ok(store_if(&partition, &[Absent]));
        assert_eq!(
            partition.expect_error_kind(store_if(&partition, &[Absent])),
            ErrorKind::Precondition
        );
        partition.apply_ok(remove(S3, Which::Current));
    }
    assert_eq!(partition.version_summary(), "[x] 9 x 9");
}

#[test]
fn a_delayed_expire_does_not_remove_a_newer_put() {
    for (versioning, rules, left) in [
        (Versioning::Disabled, S3, "[2n]"),
        (Versioning::Suspended, Swift, "[2n]"),
        (Versioning::Unlimited, S3, "[2]"),
        (Versioning::Unlimited, Swift, "[2] 1"),
    ] {
        let mut partition = TestPartition::at_highest_level(versioning);
        partition
            .apply_ok(StoreObject { delete_at: Some(NOW + 1), ..partition.build_store(rules, 1) });
        partition.time += SECOND;
        let expiry = partition.build_expire();
        partition.store(rules, 2);
        partition.apply_ok(expiry);
        assert_eq!(partition.version_summary(), left);
    }
}

#[test]
fn a_version_that_is_current_again_is_not_covered() {
    let mut partition = TestPartition::at_highest_level(Versioning::Unlimited);
    let [older, newer] = [1, 2].map(|size| Which::Number(partition.store(S3, size)));
    assert_eq!(partition.dry_run_error(remove_if(older, Covered)), None);
    partition.apply_ok(remove(S3, newer));
    assert_eq!(partition.expect_error_kind(remove_if(older, Covered)), ErrorKind::Precondition);
}

#[test]
fn a_version_that_was_current_meanwhile_is_not_still_covered() {
    let mut partition = TestPartition::at_highest_level(Versioning::Unlimited);
    let [older, _] = [1, 2].map(|size| partition.store(S3, size));
    let remove_older = |last_return| remove_if(Which::Number(older), StillCovered { last_return });
    assert_eq!(partition.dry_run_error(remove_older(0)), None);
    partition.apply_ok(make_current(older, None));
    let returned = partition.time;
    assert_eq!(partition.expect_error_kind(remove_older(returned)), ErrorKind::Precondition);
    partition.store(S3, 3);
    assert_eq!(partition.expect_error_kind(remove_older(0)), ErrorKind::Precondition);
    assert_eq!(partition.dry_run_error(remove_older(returned)), None);
}

#[test]
fn a_change_in_place_loses_against_one_that_came_between() {
    let mut partition = TestPartition::at_highest_level(Versioning::Unlimited);
    partition.store(S3, 1);
    let tag = |value: &str, listed| {
        let mut command = update_metadata(S3, Which::Current);
        command.changes.tags = Some([("key".to_owned(), value.to_owned())].into());
        DescribeObject { conditions: vec![UnchangedSince(listed)], ..command }
    };
    let listed = partition.time;
    partition.time += 1_000;
    partition.apply_ok(tag("a", listed));
    assert_eq!(partition.expect_error_kind(tag("b", listed)), ErrorKind::Precondition);
    assert_eq!(partition.dry_run_error(tag("b", partition.time)), None);
}

#[test]
fn a_version_is_made_current_and_deleted_in_either_order() {
    for (rules, left) in [(S3, "[3] 2"), (Swift, "3 2")] {
        let mut partition = TestPartition::at_highest_level(Versioning::Unlimited);
        let [first, ..] = [1, 2, 3].map(|size| partition.store(rules, size));
        let mut deleted_first = partition.clone();
        deleted_first.apply_ok(remove(rules, Which::Number(first)));
        assert_eq!(deleted_first.expect_error_kind(make_current(first, None)), ErrorKind::NotFound);
        partition.apply_ok(make_current(first, None));
        partition.apply_ok(remove(rules, Which::Number(first)));
        assert_eq!(partition.version_summary(), left);
    }
}

#[test]
fn a_delete_sees_the_expiry_that_a_post_has_just_set() {
    for versioning in [Versioning::Suspended, Versioning::Unlimited] {
        let mut partition = TestPartition::at_highest_level(versioning);
        partition
            .apply_ok(StoreObject { delete_at: Some(NOW + 5), ..partition.build_store(Swift, 1) });
        let delete = |at| RemoveObject { rules: Swift, ..remove_if(Which::Current, EndsAt(at)) };
        assert_eq!(partition.dry_run_error(delete(NOW + 5)), None);
        let delete_at = Some(Some(NOW + 9));
        partition.apply_ok(DescribeObject { delete_at, ..update_metadata(Swift, Which::Current) });
        assert_eq!(partition.expect_error_kind(delete(NOW + 5)), ErrorKind::Precondition);
        partition.apply_ok(delete(NOW + 9));
    }
}

#[test]
fn an_upload_that_began_before_the_upgrade_follows_the_new_rules() {
    let (mut partition, c) = TestPartition::with_container_at(level::FIRST, Versioning::Suspended);
    partition.apply_ok(legacy_versions_enabled(false));
    partition.put(&c, "o", 1);
    let early_commit = partition.build_commit(&c, "o", 2);
    partition.upgrade();
    partition.apply_ok(early_commit);
    assert_eq!(partition.version_summary(), "[2n]");
}

#[test]
fn nothing_expires_while_the_clock_is_behind_log_time() {
    for (rules, left) in [(S3, ""), (Swift, "1")] {
        let mut partition = TestPartition::at_highest_level(Versioning::Unlimited);
        partition
            .apply_ok(StoreObject { delete_at: Some(NOW + 5), ..partition.build_store(rules, 1) });
        partition.ahead = 96 * SECOND;
        partition.expire_at(NOW + 100);
        assert_eq!(partition.version_summary(), "[1]");
        assert_eq!(
            partition.expect_error_kind(store_if(&partition, &[Absent])),
            ErrorKind::Precondition
        );
        partition.expire_at(NOW + 101);
        assert_eq!(partition.version_summary(), left);
    }
}
