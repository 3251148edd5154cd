//! Classes of volumes and policies.

use super::samples::partition_at;
use crate::{Command, OpenVolume, RegisterVolume, read};
use model::{Method, Policy, VolumeKind, level};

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
