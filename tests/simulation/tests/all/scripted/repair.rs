//! The order, the limits and the pauses of repair.

use super::steps::{
    Chunks, HOUR, check_objects, chunks_on, data_leader, follow, limit_to, pause_for, problems,
    put, repair_one_at_a_time, repairs_queued, set_worker, wait_for, wait_for_verdict,
    wait_until_down, wait_until_healthy, wait_until_repaired,
};
use client::admin::Worker;
use futures::future::join_all;
use model::{BlobId, Method, Policy, VolumeId};
use operator::{ClientExt, Finding, Kind, Verdict};
use simulation::{observer::Observer, script::Setup};
use std::{collections::BTreeMap, time::Duration};

#[test]
fn metachunks_with_the_lowest_tolerance_are_repaired_first() {
    const OBJECTS: u64 = 10;
    fn configure(config: &mut meta::Config) {
        repair_one_at_a_time(config);
        let policy = Policy::new("COPIES4", Method::Copies { copies: 4 }).unwrap();
        config.default_policy = policy.name.clone();
        config.policies.push(policy);
        config.volume_grace = Duration::ZERO;
    }
    // The first host gets two or three of the four copies.
    Setup { metas: 1, volumes: &[6, 4], configure }.play(|cluster| async move {
        put(&cluster.client, 0..OBJECTS).await;
        set_worker(&cluster, Worker::Repair, pause_for(HOUR)).await;
        cluster.stop("chunk-0").await;
        wait_until_down(&cluster, 6).await;
        let health = wait_for_verdict(&cluster, Verdict::Reduced { survives: 0 }).await;
        assert!(health.policies[0].now.metachunks < OBJECTS, "{health:?}");

        let before = Chunks::from_iter(cluster.observer.referenced_chunks());
        set_worker(&cluster, Worker::Repair, pause_for(Duration::ZERO)).await;
        check_objects(&cluster.client, 0..OBJECTS).await;
        put(&cluster.client, OBJECTS..OBJECTS + 2).await;
        wait_until_repaired(&cluster).await;
        check_objects(&cluster.client, 0..OBJECTS + 2).await;

        // The write id of a rebuilt chunk contains the time at which its repair began.
        let mut times: BTreeMap<BlobId, Vec<u64>> =
            before.iter().map(|(_, chunk)| (chunk.blob, Vec::new())).collect();
        let after = Chunks::from_iter(cluster.observer.referenced_chunks());
        for (_, chunk) in after.difference(&before) {
            if let Some(times) = times.get_mut(&chunk.blob) {
                times.push(chunk.write.millis());
            }
        }
        // The time of each repair, and the metachunk's tolerance just before it.
        let mut repairs: Vec<(u64, usize)> = Vec::new();
        for mut times in times.into_values() {
            times.sort_unstable();
            let tolerances = 3 - times.len()..3;
            repairs.extend(times.into_iter().zip(tolerances));
        }
        repairs.sort_unstable();
        let mut tolerances: Vec<usize> = repairs.iter().map(|repair| repair.1).collect();
        tolerances.dedup();
        assert_eq!(tolerances, [0, 1, 2], "{repairs:?}");
    });
}

#[test]
fn rate_limit_does_not_delay_metachunks_with_zero_tolerance() {
    const OBJECTS: u64 = 6;
    let setup = Setup { metas: 1, volumes: &[1, 1, 2, 2], configure: repair_one_at_a_time };
    setup.play(|cluster| async move {
        // Without the two spare volumes, each object has a chunk on every host.
        let spares = ["chunk-2", "chunk-3"].map(|node| cluster.volumes_of(node)[0]);
        let admin = cluster.client.cluster();
        for volume in spares {
            admin.lock_volume(volume).await.unwrap();
        }
        put(&cluster.client, 0..OBJECTS).await;
        for volume in spares {
            admin.unlock_volume(volume).await.unwrap();
        }
        set_worker(&cluster, Worker::Repair, limit_to(Some(1))).await;

        cluster.stop("chunk-0").await;
        // Each spare volume takes one chunk before it has to wait.
        let is_limited = |queued: &u64| *queued == OBJECTS - 2;
        wait_for("waiting repairs", async || repairs_queued(&cluster).await, is_limited).await;
        cluster.stop("chunk-1").await;
        wait_until_down(&cluster, 2).await;
        wait_for_verdict(&cluster, Verdict::Reduced { survives: 1 }).await;
    });
}

/// A condition that holds once another chunk of a volume has been replaced.
fn next_repair_of(volume: VolumeId, observer: Observer) -> impl Fn() -> bool {
    let left = move || chunks_on(volume, &observer.referenced_chunks()).len();
    let before = left();
    assert!(before > 0, "volume {volume} has nothing to rebuild");
    move || left() < before
}

#[test]
fn rebuild_continues_after_crashes_of_any_daemon() {
    const OBJECTS: u64 = 8;
    fn configure(config: &mut meta::Config) {
        repair_one_at_a_time(config);
        // Only the operator starts the rebuild.
        config.volume_grace = HOUR;
    }
    Setup { metas: 3, volumes: &[2, 2, 1], configure }.play(|cluster| async move {
        put(&cluster.client, 0..OBJECTS).await;
        let volume = cluster.volumes_of("chunk-2")[0];
        cluster.lose(volume).await;
        wait_until_down(&cluster, 1).await;
        let leader = data_leader(&cluster).await;
        cluster.client.cluster().rebuild_volume(volume, false).await.unwrap();

        cluster.stop_when(&leader, next_repair_of(volume, cluster.observer.clone())).await;
        cluster.stop("chunk-1").await;
        cluster.start(&leader).await;
        cluster.start("chunk-1").await;

        let daemons = ["meta-0", "meta-1", "meta-2", "chunk-0", "chunk-1"];
        let crashes = daemons
            .map(|node| cluster.stop_when(node, next_repair_of(volume, cluster.observer.clone())));
        join_all(crashes).await;
        join_all(daemons.map(|node| cluster.start(node))).await;

        wait_until_healthy(&cluster).await;
        wait_until_repaired(&cluster).await;
        check_objects(&cluster.new_client(), 0..OBJECTS).await;
    });
}

#[test]
fn repair_pauses_while_many_volumes_are_down() {
    const OBJECTS: u64 = 2;
    const GRACE: Duration = Duration::from_secs(3);
    fn configure(config: &mut meta::Config) {
        // Long enough for both failures to be noticed. A single failed machine would be treated as lost.
        config.volume_grace = GRACE;
    }
    // The first host has a spare volume for each object.
    Setup { metas: 1, volumes: &[3, 1, 1], configure }.play(|cluster| async move {
        put(&cluster.client, 0..OBJECTS).await;
        let before = Chunks::from_iter(cluster.observer.files());
        let failing = ["chunk-1", "chunk-2"];
        join_all(failing.map(|node| cluster.stop(node))).await;
        let is_pause = |problem: &Finding| {
            problem.kind() == Kind::RepairsPaused
                && problem.text().contains("repair is paused because 2 of 5 volumes are down")
        };
        let has_pause = |problems: &Vec<Finding>| problems.iter().any(is_pause);
        wait_for("the pause", async || problems(&cluster).await, has_pause).await;
        cluster.advance(2 * GRACE).await;
        assert_eq!(Chunks::from_iter(cluster.observer.files()), before);

        // The machine that returns first would end the pause, and the chunks of the other would be rebuilt.
        let bring_back = async || {
            set_worker(&cluster, Worker::Repair, pause_for(HOUR)).await;
            join_all(failing.map(|node| cluster.start(node))).await;
            wait_until_down(&cluster, 0).await;
            set_worker(&cluster, Worker::Repair, pause_for(Duration::ZERO)).await;
        };
        follow(&cluster, "repairs_paused", "bring back", bring_back).await;
        wait_until_repaired(&cluster).await;
        assert_eq!(Chunks::from_iter(cluster.observer.files()), before);
        check_objects(&cluster.new_client(), 0..OBJECTS).await;
    });
}

#[test]
fn degraded_upload_is_repaired_when_the_volume_returns() {
    fn configure(config: &mut meta::Config) {
        // The volume never counts as lost, so only the upload can queue the repair.
        config.volume_grace = HOUR;
    }
    Setup { metas: 1, volumes: &[2, 1, 1], configure }.play(|cluster| async move {
        cluster.stop("chunk-2").await;
        wait_until_down(&cluster, 1).await;
        put(&cluster.client, 0..1).await;
        assert_eq!(cluster.observer.referenced_chunks().len(), 3);
        let is_waiting = |problem: &Finding| {
            problem.kind() == Kind::RepairsWaiting && problem.text().contains("wait for repair")
        };
        let listed = problems(&cluster).await;
        assert!(listed.iter().any(is_waiting), "{listed:?}");

        cluster.start("chunk-2").await;
        wait_until_healthy(&cluster).await;
        wait_until_repaired(&cluster).await;
        assert_eq!(cluster.observer.referenced_chunks().len(), 4);
        check_objects(&cluster.client, 0..1).await;
    });
}
