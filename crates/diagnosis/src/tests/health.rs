//! Health and plans of made-up counts.

use super::{map, volume};
use crate::{Finding, Obstacle, Room, Survey, Tally, Topic, Verdict, advice};
use model::{
    BlobId, ClusterMap, Drive, Extent, Liveness, Metachunk, Method, PartitionReport, Upkeep,
    Volume, VolumeId, WriteId,
};
use std::{collections::BTreeMap, sync::Arc};

/// Eight volumes on four hosts.
fn hosts() -> ClusterMap {
    let on_host = |id: u32| Volume {
        location: format!("host{}.v{id}", id.div_ceil(2)).parse().unwrap(),
        ..volume(id)
    };
    ClusterMap { volumes: (1..=8).map(on_host).collect(), ..map() }
}

fn with_down(mask: u32) -> ClusterMap {
    let mut map = hosts();
    map.volumes
        .iter_mut()
        .filter(|it| mask >> (it.id.0 - 1) & 1 == 1)
        .for_each(|it| it.liveness = Liveness::Down);
    map
}

/// Rows of EC42, counted with one map, as they are judged with another.
fn survey(counted: &ClusterMap, now: &ClusterMap) -> Survey {
    let off =
        |map: &ClusterMap| map.volumes.iter().filter(|it| it.is_off(0)).map(|it| it.id).collect();
    let row = |ids: [u32; 6]| Metachunk {
        length: 4 << 30,
        write: WriteId(1),
        volumes: ids.map(|id| Some(VolumeId(id))).into(),
        rewritten: Vec::new(),
    };
    let extent = Extent {
        blob: BlobId::NONE,
        origin: BlobId::NONE,
        policy: "EC42".parse().unwrap(),
        method: Method::Erasure { data: 4, parity: 2 },
        chunk_blocks: 1,
        metachunks: [[1, 2, 3, 4, 5, 7], [1, 3, 5, 6, 7, 8], [2, 3, 4, 6, 7, 8]].map(row).into(),
    };
    let report = |partition: &model::Partition| {
        let mut tally = Tally::new(&counted.volumes, off(counted));
        tally.add(&extent, &BTreeMap::new());
        let (census, current) = (Some(tally.finish(0, 0).0), counted == now);
        PartitionReport {
            partition: partition.id,
            census,
            current,
            off: off(now),
            ..Default::default()
        }
    };
    let partitions = now.partitions.iter().map(report).collect();
    Survey::new(Arc::new(now.clone()), vec![Upkeep { partitions, ..Default::default() }])
}

#[test]
fn an_earlier_count_never_claims_more_than_a_new_one() {
    for (before, after) in [0, 1, 0b11, 0b1000_0100]
        .into_iter()
        .flat_map(|before| (0..256).map(move |after| (before, after)))
    {
        let now = with_down(after);
        let (bound, exact) =
            (survey(&with_down(before), &now).health(), survey(&now, &now).health());
        assert_eq!(bound.exact, before == after);
        assert!(
            bound.policies[0].now.losses <= exact.policies[0].now.losses,
            "{before:b} {after:b}"
        );
        for (bound, exact) in bound.domains.iter().zip(&exact.domains) {
            assert!(bound.survives <= exact.survives, "{before:b} {after:b}: {bound:?}");
        }
    }
}

#[test]
fn the_loss_of_a_host_is_answered_before_a_new_count() {
    let health = survey(&hosts(), &with_down(0b11)).health();
    assert_eq!(health.verdict, Verdict::Reduced { survives: 0 });
    assert!(advice(Topic::Health(&health)).verdict.contains("lower bound"));
}

#[test]
fn a_partition_without_a_count_proves_nothing() {
    let mut survey = survey(&hosts(), &hosts());
    assert!(survey.health().tolerates(2));
    survey.partitions.values_mut().for_each(|report| report.counting = true);
    assert!(survey.health().is_readable() && !survey.health().tolerates_without("host1", 0));
    survey.partitions.pop_first();
    assert!(!survey.health().is_readable());
    assert_eq!(survey.health().proved().count(), 0);
    assert_eq!(survey.drain_plan(&[VolumeId(1)]).obstacle, Some(Obstacle::Uncounted));
}

#[test]
fn missing_chunks_are_proved_by_one_partition() {
    let mut survey = survey(&with_down(1), &with_down(1));
    survey.partitions.pop_first();
    assert_eq!(survey.health().proved().map(|row| row.now.losses).collect::<Vec<_>>(), [1]);
}

#[test]
fn an_empty_volume_is_kept_while_a_metachunk_is_lost() {
    let can_spare = |down| survey(&with_down(down), &with_down(down)).can_spare(VolumeId(9));
    assert!(can_spare(0b11) && !can_spare(0b111));
}

#[test]
fn steps_name_the_disk_and_findings_the_clock_and_the_slow_volume() {
    let mut map = with_down(1);
    let [path, device, model, serial] = ["/disks/a", "8:0", "ST8000", "ZA1"].map(Into::into);
    map.volumes[0].standing.drive = Some(Drive { path, device, model, serial });
    map.volumes[2].vitals.clock_ahead_seconds = -70;
    map.volumes[3].vitals.slow = true;
    let health = survey(&map, &map).health();
    assert_eq!(
        health.findings.iter().map(Finding::kind).collect::<Vec<_>>(),
        ["volume_down", "slow_volume", "clock_off"]
    );
    let step = advice(Topic::Health(&health)).notes.remove(0).step.unwrap();
    assert!(step.contains("the disk ST8000 with serial number ZA1 (/disks/a on host1)"), "{step}");
}

#[test]
fn full_volumes_can_neither_take_a_drain_nor_repair_a_host() {
    let mut map = hosts();
    assert_eq!(survey(&map, &map).health().room, Room::Enough { hosts: true });
    map.volumes.iter_mut().for_each(|volume| volume.free = 1 << 20);
    let survey = survey(&map, &map);
    assert!(matches!(survey.health().room, Room::Bytes { .. }));
    assert!(matches!(survey.drain_plan(&[VolumeId(1)]).obstacle, Some(Obstacle::Bytes { .. })));
}

#[test]
fn a_rebuild_warns_of_a_living_volume_and_of_missing_ones() {
    let warnings = |down| {
        let map = with_down(down);
        let plan = survey(&map, &map).rebuild_plan(&map.volumes[0]);
        assert!(plan.load.is_some_and(|load| load.chunks > 0));
        advice(Topic::Rebuild(&plan)).notes.into_iter().map(|note| note.text).collect::<Vec<_>>()
    };
    assert!(warnings(0b11).is_empty());
    assert!(warnings(0)[0].starts_with("volume 1 answers"));
    assert_eq!(warnings(0b111), ["EC42 needs 6 volumes, and 5 would be left: its repairs wait"]);
}
