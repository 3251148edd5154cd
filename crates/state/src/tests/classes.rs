//! Classes of volumes and policies.

use super::{level, samples::partition_at};
use crate::{Command, OpenVolume, RegisterVolume, read};
use model::{Method, Policy, VolumeKind};

fn volume(number: u8) -> Box<OpenVolume> {
    let (identity, location) = (format!("{number:032}"), format!("s3.{number}").parse().unwrap());
    let volume = RegisterVolume {
        identity,
        address: "b:1".into(),
        location,
        capacity: 9,
        free: 9,
        take_over: true,
    };
    Box::new(OpenVolume { volume, starts: vec![1], drive: None })
}

fn cold_policy() -> Policy {
    Policy::new("COLD", Method::Copies { copies: 1 }).unwrap()
}

pub(super) fn register_volume(class: &str, remote: bool, number: u8) -> Command {
    Command::OpenKind {
        volume: volume(number),
        kind: VolumeKind { class: class.parse().ok(), remote },
    }
}

pub(super) fn set_policy_class(class: &str) -> Command {
    Command::SetPolicyClass {
        policy: cold_policy(),
        class: class.parse().ok(),
        make_default: false,
    }
}

#[test]
fn classes_survive_older_commands_and_never_mix_disks_with_remote_volumes() {
    let mut partition = partition_at(level::MEMBERS);
    assert!(
        partition
            .run(set_policy_class("cold"))
            .unwrap_err()
            .message
            .contains("no volume has the class cold")
    );
    assert!(partition.run(register_volume("none", true, 1)).is_err());
    for command in [
        register_volume("cold", true, 1),
        set_policy_class("cold"),
        Command::OpenVolume(volume(1)),
        Command::SetPolicy { policy: cold_policy(), make_default: false },
    ] {
        partition.run(command).unwrap();
    }
    assert!(
        partition
            .run(register_volume("cold", false, 2))
            .unwrap_err()
            .message
            .contains("is a bucket")
    );
    let map = read::cluster_map(&partition.memory).unwrap().unwrap();
    assert!(matches!(&map.pool_of(&cold_policy().name)[..], [only] if only.is_remote()));
    assert!(map.pool_of(&map.default_policy).iter().all(|volume| !volume.is_remote()));

    partition.run(set_policy_class("none")).unwrap();
    let after = read::cluster_map(&partition.memory).unwrap().unwrap();
    assert!(after.classes.is_empty() && after.epoch > map.epoch);
}

#[test]
fn the_default_policy_is_fitted_only_until_an_operator_chooses_one() {
    let fit = |partition: &mut super::harness::TestPartition, name: &str| {
        partition.apply_ok(Command::FitDefaultPolicy(name.parse().unwrap()));
        read::cluster_map(&partition.memory).unwrap().unwrap().default_policy.to_string()
    };
    let mut partition = partition_at(level::CHOSEN_DEFAULT);
    partition.apply_ok(Command::SetPolicy { policy: cold_policy(), make_default: false });
    assert_eq!(fit(&mut partition, "TWOCOPIES"), "TWOCOPIES");
    assert_eq!(fit(&mut partition, "COLD"), "COLD");
    // To choose the present default is a choice too.
    partition.apply_ok(Command::SetPolicy { policy: cold_policy(), make_default: true });
    assert_eq!(fit(&mut partition, "EC42"), "COLD");

    for (make_default, expected) in [(false, "EC42"), (true, "COLD")] {
        let mut older = partition_at(level::CHOSEN_DEFAULT - 1);
        older.apply_ok(Command::SetPolicy { policy: cold_policy(), make_default });
        older.apply_ok(Command::RaiseFeatureLevel { level: level::CHOSEN_DEFAULT });
        assert_eq!(fit(&mut older, "EC42"), expected);
    }
}
