//! Classes of volumes and policies.

use super::samples::partition_at;
use crate::{Command, MEMBERS_LEVEL, OpenVolume, RegisterVolume, read};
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

fn cold() -> Policy {
    Policy::new("COLD", Method::Copies { copies: 1 }).unwrap()
}

pub(super) fn open(class: &str, remote: bool, number: u8) -> Command {
    Command::OpenKind {
        volume: volume(number),
        kind: VolumeKind { class: class.parse().ok(), remote },
    }
}

pub(super) fn policy(class: &str) -> Command {
    Command::SetPolicyClass { policy: cold(), class: class.parse().ok(), make_default: false }
}

#[test]
fn classes_outlast_older_commands_and_never_mix_disks_with_buckets() {
    let mut machine = partition_at(MEMBERS_LEVEL);
    assert!(
        machine.run(policy("cold")).unwrap_err().message.contains("no volume has the class cold")
    );
    assert!(machine.run(open("none", true, 1)).is_err());
    for command in [
        open("cold", true, 1),
        policy("cold"),
        Command::OpenVolume(volume(1)),
        Command::SetPolicy { policy: cold(), make_default: false },
    ] {
        machine.run(command).unwrap();
    }
    assert!(machine.run(open("cold", false, 2)).unwrap_err().message.contains("is a bucket"));
    let map = read::cluster_map(&machine.memory).unwrap().unwrap();
    assert!(matches!(&map.pool_of(&cold().name)[..], [only] if only.is_remote()));
    assert!(map.pool_of(&map.default_policy).iter().all(|it| !it.is_remote()));

    machine.run(policy("none")).unwrap();
    let after = read::cluster_map(&machine.memory).unwrap().unwrap();
    assert!(after.classes.is_empty() && after.epoch > map.epoch);
}
