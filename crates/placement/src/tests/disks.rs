//! Tests of volumes that share disks.

use super::volume;
use crate::{
    FailureDomains, MoveDecision, VolumeBalance, better_default, disk_losses_after_placing, place,
    plan_move, replacements,
};
use model::{
    Administrative, ClusterId, ClusterMap, Goals, Liveness, Metachunk, Method, PartitionTable,
    Policy, Volume, VolumeId, WriteId,
};
use proptest::prelude::*;
use std::collections::BTreeMap;

/// The volumes of one server, with a letter for the disk of each.
fn server(disks: &str) -> Vec<Volume> {
    let on_disk = |(id, disk): (u32, char)| {
        let mut volume = volume(id, &format!("host.v{id}"), 1 << 40, 100);
        volume.vitals.disk = Some(disk.to_string());
        volume
    };
    (1..).zip(disks.chars()).map(on_disk).collect()
}

fn disk_losses(volumes: &[Volume], method: Method, chosen: &[VolumeId]) -> i32 {
    FailureDomains::new(volumes).disk_losses(method.parity() as i32, chosen)
}

proptest! {
    #[test]
    fn placements_and_repairs_survive_the_promised_disks(
        disks in "[a-f]{6,14}",
        hosts in 1..4u8,
        data in 1..5u8,
        parity in 1..3u8,
        seed: u64,
    ) {
        let (mut volumes, method) = (server(&disks), Method::Erasure { data, parity });
        for (volume, disk) in volumes.iter_mut().zip(disks.bytes()) {
            volume.address = format!("h{}:1", disk % hosts);
            volume.location = format!("h{}.v{}", disk % hosts, volume.id).parse().unwrap();
            volume.capacity >>= (seed >> volume.id.0) & 7;
        }
        let promised = disk_losses_after_placing(&Vec::from_iter(&volumes), method);
        let mut chosen = place(&volumes, method, &[], 0, seed).unwrap().volumes;
        prop_assert!(disk_losses(&volumes, method, &chosen) >= promised);
        chosen.pop();
        let targets = replacements(&volumes, method, &chosen, &[], 1, seed);
        chosen.extend(targets);
        prop_assert_eq!(chosen.len(), method.width());
        prop_assert!(disk_losses(&volumes, method, &chosen) >= promised);
    }
}

#[test]
fn copies_go_to_different_disks_and_all_volumes_are_used() {
    let (volumes, mut counts) = (server("aaabbb"), BTreeMap::<_, u32>::new());
    for seed in 0..600 {
        let placement = place(&volumes, Method::Copies { copies: 2 }, &[], 2, seed).unwrap();
        assert_eq!(placement.volumes.iter().filter(|id| id.0 <= 3).count(), 1);
        assert_eq!(placement.spares.len(), 2);
        placement.volumes.iter().for_each(|id| *counts.entry(*id).or_default() += 1);
    }
    assert!(counts.len() == 6 && counts.values().all(|count| *count > 150), "{counts:?}");
}

#[test]
fn chunks_leave_a_crowded_disk() {
    let (volumes, method) = (server("aaaaaabcdef"), Method::Erasure { data: 4, parity: 2 });
    let domains = FailureDomains::new(&volumes);
    let locations = (1..=6).map(|id| Some(VolumeId(id))).collect();
    let mut metachunk = Metachunk {
        length: 1,
        write: WriteId(1),
        volumes: locations,
        rewritten: Vec::new(),
        compression: None,
    };
    let mut balance = VolumeBalance::new(&volumes, &BTreeMap::new()).offering_none();
    for seed in 0..5 {
        assert!(domains.is_crowded(method, &metachunk.volumes));
        let next = plan_move((&volumes, &domains), method, &metachunk, Some(&mut balance), seed);
        let MoveDecision::Move(position, to) = next else { panic!("{next:?}") };
        metachunk.volumes[usize::from(position)] = Some(to);
    }
    assert!(!domains.is_crowded(method, &metachunk.volumes));
    let chosen: Vec<_> = metachunk.volumes.into_iter().flatten().collect();
    assert_eq!(disk_losses(&volumes, method, &chosen), 2);
}

fn next_default(current: &str, volumes: Vec<Volume>) -> String {
    let map = ClusterMap {
        epoch: 1,
        cluster: ClusterId([1; 16]),
        nodes: Vec::new(),
        volumes,
        policies: Policy::built_in(),
        classes: BTreeMap::new(),
        default_policy: current.parse().unwrap(),
        partitions: Vec::new(),
        slots: PartitionTable::even(1),
    };
    better_default(&map, &Goals::default()).map_or(current, |it| it.name.as_str()).to_owned()
}

#[test]
fn the_default_rises_with_the_disks() {
    for (current, disks, expected) in [
        ("EC42", "aaaaaa", "EC42"),
        ("SINGLE", "aaaaaa", "SINGLE"),
        ("SINGLE", "ab", "TWOCOPIES"),
        ("SINGLE", "abcdef", "EC42"),
        ("TWOCOPIES", "abc", "THREECOPIES"),
        ("THREECOPIES", "abcd", "THREECOPIES"),
        ("THREECOPIES", "abcde", "EC22"),
        ("EC22", "abcdefg", "EC42"),
        ("EC42", "aaabbb", "TWOCOPIES"),
        ("EC42", "aabbcc", "THREECOPIES"),
        ("EC42", "abc", "EC42"),
        ("EC63", "aaaaabbbbb", "EC63"),
    ] {
        assert_eq!(next_default(current, server(disks)), expected, "{current} on {disks}");
        assert_eq!(next_default(expected, server(disks)), expected, "{expected} on {disks}");
    }
}

#[test]
fn a_missing_disk_never_changes_the_default() {
    let changes: [fn(&mut Volume); 4] = [
        |volume| volume.liveness = Liveness::Down,
        |volume| volume.administrative = Administrative::Out,
        |volume| volume.administrative = Administrative::Draining,
        |volume| volume.vitals.disk = None,
    ];
    for change in changes {
        for (current, disks) in [("EC42", "abcdef"), ("EC42", "aabbccddeeff"), ("SINGLE", "ab")] {
            let mut volumes = server(disks);
            volumes.iter_mut().filter(|volume| volume.disk() == Some("a")).for_each(change);
            assert_eq!(next_default(current, volumes), current, "{disks}");
        }
    }
}
