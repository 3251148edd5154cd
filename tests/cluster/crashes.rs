//! Daemons are killed while clients write.

use crate::harness::{
    CHUNKED_BYTES, DaemonId, Scene, TestCluster, WriteLoad, caught_up, eventually, leader_of,
    names, seeded_bytes,
};
use client::Source;
use model::Liveness;
use operator::ClientExt;
use std::time::{Duration, Instant};

const TIMEOUT: Duration = Duration::from_secs(60);

/// How long a writer retries one call while all daemons are down.
const DEADLINE: Duration = Duration::from_secs(8);

#[test]
fn leader_crash_loses_no_write_and_writes_continue() {
    let scene = Scene::new();
    let mut cluster = TestCluster::start(&scene, 3, &[3]);
    let client = cluster.store.client(TIMEOUT);
    let started = Instant::now();
    let load = WriteLoad::start(&scene, &client, 4, "THREECOPIES", 1);
    eventually("writes are acknowledged", TIMEOUT, || {
        (load.fewest_acknowledged(started) >= 5).then_some(())
    });
    let address = eventually("there is a leader", TIMEOUT, || leader_of(&scene, &client, "load0"));
    let leader = cluster.meta_at(&address);
    cluster.kill(DaemonId::Meta(leader));
    let killed_at = Instant::now();
    eventually("writes continue in every container", TIMEOUT, || {
        (load.fewest_acknowledged(killed_at) >= 5).then_some(())
    });
    let next_leader =
        eventually("a new leader is elected", TIMEOUT, || leader_of(&scene, &client, "load0"));
    assert_ne!(next_leader, address);

    // The old leader restarts under load.
    cluster.restart(&[DaemonId::Meta(leader)]);
    let restarted_at = Instant::now();
    eventually("writes continue", TIMEOUT, || {
        (load.fewest_acknowledged(restarted_at) >= 3).then_some(())
    });
    let history = load.finish(&scene);
    eventually("the node catches up", TIMEOUT, || caught_up(&scene, &client, &address));
    history.check(&scene, &client);

    // With another node down, the majority depends on the restarted node, which must have every write.
    let other = (0..3).find(|&meta| meta != leader).unwrap();
    cluster.kill(DaemonId::Meta(other));
    let fresh_client = cluster.store.client(Duration::from_secs(30));
    history.check(&scene, &fresh_client);
    let (account, container, object) = names("load0", "after");
    scene.run(async {
        let put = fresh_client.put_object(&account, &container, &object, Source::from("after"));
        put.policy("THREECOPIES".parse().unwrap()).await.unwrap();
        let download = fresh_client.get_object(&account, &container, &object).await.unwrap();
        assert_eq!(download.bytes().await.unwrap(), "after");
    });
    let (acknowledged, failed) = history.counts();
    assert!(acknowledged >= 4 * 13, "{acknowledged} acknowledged, {failed} failed");
}

#[test]
fn acknowledged_writes_survive_a_crash_of_all_daemons() {
    let scene = Scene::new();
    let mut cluster = TestCluster::start(&scene, 3, &[2, 2, 2]);
    let mut rounds = Vec::new();
    for round in 1..=2 {
        let client = cluster.store.client(DEADLINE);
        let started = Instant::now();
        let load = WriteLoad::start(&scene, &client, 4, "EC42", round);
        eventually("writes are acknowledged", TIMEOUT, || {
            (load.fewest_acknowledged(started) >= 6).then_some(())
        });
        let daemon_ids = cluster.daemon_ids();
        for &daemon_id in &daemon_ids {
            cluster.kill(daemon_id);
        }
        rounds.push(load.finish(&scene));
        cluster.restart(&daemon_ids);
        cluster.store.wait_until_healthy();
        let client = cluster.store.client(Duration::from_secs(30));
        for history in &rounds {
            history.check(&scene, &client);
        }
    }
    for history in &rounds {
        let (acknowledged, failed) = history.counts();
        assert!(acknowledged >= 4 * 6 && failed >= 1, "{acknowledged} {failed}");
    }
}

/// The cluster of `deploy/docs/install/cluster.md`: three machines with two disks each.
#[test]
fn the_cluster_of_the_manual_reads_and_writes_without_one_machine() {
    let scene = Scene::new();
    let config = "[metadata]\npartitions = 2\ndefault_policy = 'EC22'";
    let mut cluster = TestCluster::start_in(&scene, &scene.path(""), config, 3, &[2, 2, 2]);
    let client = cluster.store.client(TIMEOUT);
    let data = |number: u64| seeded_bytes(number, CHUNKED_BYTES);
    let put = |number: u64| {
        let (account, container, object) = names("c", &number.to_string());
        scene.run(client.put_object(&account, &container, &object, data(number))).unwrap();
    };
    (0..6).for_each(put);

    cluster.kill(DaemonId::Meta(2));
    cluster.kill(DaemonId::Chunk(2));
    eventually("the volumes are reported down", TIMEOUT, || {
        let volumes = scene.run(client.cluster().volumes()).ok()?;
        (volumes.iter().filter(|volume| volume.liveness == Liveness::Down).count() == 2)
            .then_some(())
    });
    (6..12).for_each(put);
    for number in 0..12_u64 {
        let (account, container, object) = names("c", &number.to_string());
        let download = scene.run(client.get_object(&account, &container, &object)).unwrap();
        assert!(scene.run(download.bytes()).unwrap() == data(number), "object {number}");
    }
}
