//! Small objects on three metadata nodes.

use super::{ObjectBatch, PACK_LATE, PACK_SOON, TIMEOUT, locate, start};
use crate::harness::{DaemonId, Scene, SlowLink, TestCluster, chunk_files, eventually, leader_of};
use rustix::process::Signal;

/// The number of the node that leads container `c`.
fn leader(scene: &Scene, cluster: &TestCluster) -> usize {
    let client = cluster.store.client(TIMEOUT);
    cluster.meta_at(&eventually("there is a leader", TIMEOUT, || leader_of(scene, &client, "c")))
}

#[test]
fn next_leader_finishes_packing_after_a_leader_crash() {
    let scene = Scene::new();
    let mut cluster = start(&scene, PACK_LATE, 3, &[1, 2]);
    let first = ObjectBatch::put(&scene, &cluster.store, 0..65, 16_000);

    // This object brings the inline data to 1 MiB, which starts a pack. The pack cannot reach its write quorum.
    cluster.daemon(DaemonId::Chunk(1)).freeze();
    let file = scene.file("last", &[7; 16_000]);
    let stdout = cluster
        .store
        .cli(&["object", "put", "--create-bucket", "c", "last", file.to_str().unwrap()])
        .ok()
        .stdout;
    assert!(String::from_utf8_lossy(&stdout).contains("survives the loss of 1 metadata node"));
    let volume = cluster.volumes(0).remove(0);
    eventually("the pack is begun", TIMEOUT, || {
        let partial_files = volume.join("tmp").read_dir().unwrap().count();
        (partial_files + chunk_files(&volume).len() > 0).then_some(())
    });
    cluster.kill(DaemonId::Meta(leader(&scene, &cluster)));
    first.check(&scene, &cluster.store);

    cluster.daemon(DaemonId::Chunk(1)).signal(Signal::CONT);
    let store = &cluster.store;
    store.wait_until_packed();
    assert_eq!(locate(store, "last")["small"]["state"], "packed");
    assert_eq!(store.cli(&["object", "get", "c", "last", "-"]).ok().stdout, [7; 16_000]);
    first.check(&scene, store);
}

#[test]
fn many_writers_do_not_stall_a_partition_with_20_megabit_links() {
    let scene = Scene::new();
    let mut cluster = start(&scene, &format!("{PACK_SOON}\nsmall_bytes = '64KiB'"), 3, &[3]);
    // A proxy takes over the address of each node.
    let mut nodes = Vec::new();
    for (number, real_address) in scene.free_addresses(3).into_iter().enumerate() {
        let daemon_id = DaemonId::Meta(number);
        cluster.kill(daemon_id);
        let (proxy_address, mut arguments) =
            (cluster.address(daemon_id), cluster.arguments(daemon_id).to_vec());
        arguments.iter_mut().find(|word| *word == proxy_address).unwrap().clone_from(&real_address);
        arguments.push(format!("--advertise={proxy_address}"));
        let link = SlowLink::start(&scene, proxy_address, real_address);
        nodes.push((scene.daemon(&format!("meta{number}"), &arguments), link));
    }
    let store = &cluster.store;
    store.wait_until_healthy();
    let leader = leader(&scene, &cluster);
    (0..3).filter(|node| *node != leader).for_each(|node| nodes[node].1.limit(20_000_000));

    let objects = ObjectBatch::put(&scene, store, 0..128, 64 << 10);
    store.wait_until_packed();
    store.wait_until_healthy();
    objects.check(&scene, store);
}
