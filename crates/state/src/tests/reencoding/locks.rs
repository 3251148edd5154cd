//! No conversion lowers the redundancy of a locked version, and the default policy keeps the minimum parity.

use super::*;
use crate::{
    Conversion, LockObject, RatedConversion, StorePack,
    tests::{level, users},
};

fn lockable(level: u32) -> TestPartition {
    let (mut partition, _) = TestPartition::with_container_at(level::FIRST, Versioning::Unlimited);
    partition.apply_ok(Command::RaiseFeatureLevel { level });
    partition.apply_ok(lock_container(None));
    partition
}

fn hold(hold: bool) -> LockObject {
    LockObject { hold: Some(hold), ..lock_object(Which::Current) }
}

fn rated(conversion: Conversion, weakened: &[BlobId]) -> Command {
    let weakened = weakened.iter().copied().collect();
    Command::RatedConversion(RatedConversion { conversion, weakened })
}

#[test]
fn a_lock_that_follows_the_request_stops_the_swap() {
    for level in [level::REENCODING, level::KEPT_REDUNDANCY] {
        let mut partition = lockable(level);
        partition.store(Rules::S3, 50);
        partition.apply_ok(request(&partition.current_key(), "COLD"));
        let step = partition.build_step(0, 0);
        partition.apply_ok(hold(true));
        if level == level::KEPT_REDUNDANCY {
            assert_eq!(partition.expect_error_kind(step.clone()), ErrorKind::Denied);
            partition.apply_ok(hold(false));
        }
        partition.apply_step(step);
    }
}

#[test]
fn the_proposers_rating_replaces_the_parity() {
    let mut partition = lockable(level::HIGHEST);
    partition.store(Rules::S3, 50);
    partition.apply_ok(hold(true));
    let step = partition.build_step(0, 0);
    let old = step.old;
    let conversion = Conversion::ReplaceExtent(Box::new(step));
    assert_eq!(partition.expect_error_kind(rated(conversion.clone(), &[old])), ErrorKind::Denied);
    partition.apply_ok(rated(conversion, &[]));
}

#[test]
fn a_locked_small_object_stays_while_its_neighbours_move() {
    let mut partition = lockable(level::HIGHEST);
    for name in ["o", "p"] {
        partition.apply_ok(partition.build_small_store(name, 5));
    }
    partition.apply_ok(hold(true));
    let at = partition.current_key();
    partition.apply_ok(request(&at, "COLD"));
    let rename = rated(Conversion::FinishTransition(finish(&at, "COLD", &[])), &[BlobId::NONE]);
    assert_eq!(partition.expect_error_kind(rename), ErrorKind::Denied);

    let one_moved = CommandResponse::Moved { contents: 1, bytes: 5 };
    let first = Conversion::StorePack(Box::new(partition.build_pack(1)));
    assert_eq!(partition.apply_ok(rated(first, &[BlobId::NONE])), one_moved);
    partition.apply_ok(partition.build_pack(2));

    let mut weaker: StorePack = partition.build_pack(3);
    weaker.extent.method = EC31;
    assert_eq!(partition.apply_ok(weaker), one_moved);
    let locked = partition.small_objects().into_iter().find(|small| small.at.object == object());
    let mut unpack = partition.build_unpack(4, &locked.unwrap());
    unpack.extent.method = EC31;
    assert_eq!(partition.expect_error_kind(unpack), ErrorKind::Denied);
    partition.audit_chunks();
}

#[test]
fn the_default_policy_and_all_goals_keep_the_minimum_parity() {
    let mut partition = lockable(level::HIGHEST);
    partition.apply_ok(users::init_cluster());
    let define = |name, make_default| Command::SetPolicy {
        policy: Policy::new(name, EC31).unwrap(),
        make_default,
    };
    partition.apply_ok(partition.build_goal("STANDARD", &[]));
    assert_eq!(partition.expect_error_kind(Command::SetMinParity(3)), ErrorKind::Conflict);
    partition.apply_ok(Command::SetMinParity(2));
    partition.apply_ok(define("THIN", false));
    assert_eq!(partition.expect_error_kind(define("THIN", true)), ErrorKind::Conflict);
    let goal = SetGoal {
        policy: Policy::new("THIN", EC31).unwrap(),
        failures: Failures::default(),
        make_default: false,
        ..partition.build_goal("THIN", &[])
    };
    assert_eq!(partition.expect_error_kind(goal.clone()), ErrorKind::Conflict);
    partition.apply_ok(Command::SetMinParity(1));
    partition.apply_ok(SetGoal { epoch: goal.epoch + 1, ..goal });
    assert_eq!(partition.expect_error_kind(Command::SetMinParity(2)), ErrorKind::Conflict);
}
