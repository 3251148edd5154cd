//! Redundancy goals and former default policies.

use super::*;
use crate::tests::{classes::register_volume, level, samples::partition_at};
use model::SmallObjects;

#[test]
fn replaced_names_stay_aliases_through_later_goals() {
    let mut partition = partition_at(level::REENCODING);
    partition.apply_ok(partition.build_goal("EC63", &["EC63", "SINGLE"]));
    for replaces in [&["EC63"][..], &[]] {
        let command = partition.build_goal("STANDARD", replaces);
        partition.apply_ok(command.clone());
        let map = read::cluster_map(&partition.memory).unwrap().unwrap();
        assert!(map.epoch > command.epoch && map.policies.contains(&command.policy));
        let expected = model::Goal {
            policy: map.default_policy,
            failures: command.failures,
            replaces: ["EC63", "SINGLE"].map(name).into(),
            epoch: map.epoch,
        };
        assert_eq!(read::goals(&partition.memory).unwrap().goals, [expected]);
    }
}

#[test]
fn bad_goals_and_other_definitions_change_nothing() {
    let mut partition = partition_at(level::REENCODING);
    partition.apply_ok(register_volume("cloud", true, 1));
    let outdated = partition.build_goal("STANDARD", &["EC63"]);
    partition.apply_ok(outdated.clone());
    let (goal, cloud) =
        (partition.build_goal("STANDARD", &[]), "cloud".parse::<model::Class>().ok());
    let define = |policy, method| Command::SetPolicy {
        policy: Policy::new(policy, method).unwrap(),
        make_default: true,
    };
    let (policy, remedy) = (goal.policy.clone(), "redundancy set --policy STANDARD");
    let table: Vec<(Command, _)> = vec![
        (outdated.into(), "map changed"),
        (SetGoal { class: cloud.clone(), ..goal.clone() }.into(), "provider"),
        (SetGoal { class: "ssd".parse().ok(), ..goal.clone() }.into(), "no volume"),
        (SetGoal { failures: Failures { hosts: 2, disks: 1 }, ..goal }.into(), "more parity"),
        (partition.build_goal("STANDARD", &["TYPO"]).into(), "no policy TYPO"),
        (partition.build_goal("EC63", &[]).into(), remedy),
        (partition.build_goal("COLD", &["EC63"]).into(), remedy),
        (define("STANDARD", EC31), remedy),
        (define("EC63", EC31), remedy),
        (Command::SetPolicyClass { policy, class: cloud, make_default: false }, remedy),
    ];
    for (command, text) in table {
        let error = partition.expect_error(command);
        assert!(error.message.contains(text), "{error}");
    }
    partition.apply_ok(define("STANDARD", EC22));
}

#[test]
fn former_defaults_include_their_policies_for_small_objects() {
    let mut partition = partition_at(level::REENCODING);
    let mut expected = std::collections::BTreeMap::new();
    for (policy, small, former) in [
        ("EC42", "TWOCOPIES", &["EC63"][..]),
        ("EC42", "THREECOPIES", &["TWOCOPIES"]),
        ("EC63", "THREECOPIES", &["EC42"]),
        ("EC22", "SINGLE", &["EC63", "THREECOPIES"]),
    ] {
        let small = Some(SmallObjects { bytes: 9, policy: name(small) });
        let policy = Policy { small, ..Policy::new(policy, EC22).unwrap() };
        partition.apply_ok(Command::SetPolicy { policy, make_default: true });
        expected.extend(former.iter().map(|policy| (name(policy), partition.time)));
        assert_eq!(read::goals(&partition.memory).unwrap().former_defaults, expected);
    }
}

#[test]
fn older_commands_write_no_new_records_below_the_level() {
    let mut partition = partition_at(level::REENCODING - 1);
    let policy = Policy::new("NEW", EC22).unwrap();
    partition.apply_ok(Command::SetPolicy { policy, make_default: true });
    partition
        .apply_ok(Commit { policy: name("NEW"), ..partition.build_commit(&container(), "p", 5) });
    assert_eq!(partition.count_records(&[RecordKind::FormerDefault, RecordKind::Transition]), 0);
}

#[test]
fn only_a_goal_from_the_backup_precedes_the_restore() {
    let mut backup = partition_at(level::REENCODING);
    backup.apply_ok(backup.build_goal("STANDARD", &[]));
    let mut restored = adoptions::restore(backup);
    for precedes in [true, false] {
        let goals = read::goals(&restored.memory).unwrap();
        assert_eq!(goals.goals[0].epoch < goals.restored_epoch, precedes);
        restored.apply_ok(restored.build_goal("STANDARD", &[]));
    }
}
