use super::{reserve_repair_space, sleep::SleepStates, slow::SlowVolumes};
use model::{
    Administrative, ClusterId, ClusterMap, Liveness, PartitionTable, Policy, Vitals, Volume,
    VolumeId,
};
use std::{sync::Arc, time::Duration};

/// Volumes of 1000 bytes, each with its free bytes and its latency in milliseconds.
fn volumes(specs: &[(u64, u64)]) -> Vec<Volume> {
    let volume = |(id, &(free, millis)): (u32, &(u64, u64))| Volume {
        id: VolumeId(id),
        identity: String::new(),
        address: String::new(),
        location: "h.d".parse().unwrap(),
        capacity: 1000,
        free,
        score: 50,
        liveness: Liveness::Up,
        administrative: Administrative::In,
        trouble: None,
        standing: Default::default(),
        vitals: Vitals { latency_micros: millis * 1000, ..Vitals::default() },
    };
    (1..).zip(specs).map(volume).collect()
}

fn map_of(volumes: Vec<Volume>) -> ClusterMap {
    ClusterMap {
        classes: Default::default(),
        epoch: 1,
        cluster: ClusterId([1; 16]),
        nodes: Vec::new(),
        volumes,
        policies: Policy::built_in(),
        default_policy: "TWOCOPIES".parse().unwrap(),
        partitions: Vec::new(),
        slots: PartitionTable::even(1),
    }
}

fn scores(volumes: &[Volume]) -> Vec<u8> {
    volumes.iter().map(|volume| volume.score).collect()
}

#[test]
fn space_is_reserved_for_repairs_only_with_more_volumes_than_the_policy_needs() {
    let scores_with_reserve = |free: &[u64], percent| {
        let map = map_of(volumes(&free.iter().map(|free| (*free, 0)).collect::<Vec<_>>()));
        scores(&reserve_repair_space(Arc::new(map), percent).volumes)
    };
    assert_eq!(scores_with_reserve(&[49, 50, 900], 5), [0, 50, 50]);
    assert_eq!(scores_with_reserve(&[49, 50, 900], 0), [50, 50, 50]);
    assert_eq!(scores_with_reserve(&[49, 49], 5), [50, 50]);
    assert_eq!(scores_with_reserve(&[49, 49, 49], 5), [0, 0, 0]);
}

#[test]
fn a_new_disk_closes_no_volume() {
    let nearly_full = (40, 0);
    let empty = (1000, 0);
    let scores_with_reserve = |map| scores(&reserve_repair_space(Arc::new(map), 5).volumes);
    assert_eq!(scores_with_reserve(map_of(volumes(&[nearly_full, nearly_full, empty]))), [50; 3]);

    let mut replaced = map_of(volumes(&[nearly_full; 3]));
    replaced.volumes[0].administrative = Administrative::Out;
    assert_eq!(scores_with_reserve(replaced), [50; 3]);

    let mut with_class = map_of(volumes(&[empty, empty, empty, nearly_full]));
    with_class.volumes[3].standing.kind.class = "cold".parse().ok();
    assert_eq!(scores_with_reserve(with_class), [50; 4]);
}

#[tokio::test(start_paused = true)]
async fn a_volume_that_lags_for_ten_minutes_gets_hardly_any_chunks() {
    let mut slow = SlowVolumes::default();
    let mut scores_after = async |minutes: u64, millis: [u64; 4]| {
        tokio::time::advance(Duration::from_secs(60 * minutes)).await;
        let mut volumes = volumes(&millis.map(|millis| (500, millis)));
        slow.mark(&mut volumes);
        assert!(volumes.iter().all(|volume| volume.vitals.slow == (volume.score == 1)));
        scores(&volumes)
    };
    assert_eq!(scores_after(0, [8, 9, 80, 200]).await, [50; 4]);
    assert_eq!(scores_after(9, [8, 9, 80, 200]).await, [50; 4]);
    assert_eq!(scores_after(1, [8, 9, 80, 200]).await, [50, 50, 50, 1]);
    assert_eq!(scores_after(0, [1, 1, 1, 40]).await, [50; 4], "a spinning disk among flash disks");
    assert_eq!(
        scores_after(1, [8, 9, 80, 200]).await,
        [50; 4],
        "the volume has to lag for ten minutes again"
    );
}

#[tokio::test(start_paused = true)]
async fn proofs_wait_for_a_sleeping_volume_and_then_do_without_it() {
    let map = map_of(volumes(&[(900, 0); 2]));
    let [healthy, stuck] = [1, 2].map(VolumeId);
    let sleep = SleepStates::default();
    assert!(!sleep.record(healthy, true, true) && !sleep.delays_proofs(&map));
    sleep.wake_all(&map);
    assert!(sleep.record(healthy, true, true) && !sleep.record(healthy, true, false));
    assert!(sleep.delays_proofs(&map), "the other volume has sent no heartbeat");
    assert!(sleep.record(stuck, true, true) && sleep.overdue(&map).is_empty());
    tokio::time::advance(Duration::from_secs(300)).await;
    assert!(!sleep.delays_proofs(&map));
    assert_eq!(sleep.overdue(&map), [stuck]);
    assert!(!sleep.record(stuck, true, false) && sleep.overdue(&map).is_empty());
}
