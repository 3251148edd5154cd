//! Small contents on three metadata nodes.

use super::{Objects, PACK, PATIENCE, WAIT, locate, start};
use crate::harness::{Cluster, Link, Role, Scene, chunk_files, eventually, leader_of};
use rustix::process::Signal;

/// The number of the node that leads container `c`.
fn leader(scene: &Scene, cluster: &Cluster) -> usize {
    let client = cluster.store.client(PATIENCE);
    cluster.meta_at(&eventually("there is a leader", PATIENCE, || leader_of(scene, &client, "c")))
}

/// The founder raises a new cluster before it says that it serves; followers apply that later.
fn wait_until_raised(cluster: &Cluster) {
    eventually("the cluster is raised", PATIENCE, || {
        (cluster.store.status()["levels"]["current"].as_u64()? >= 9).then_some(())
    });
}

#[test]
fn the_next_leader_packs_the_contents_of_one_that_was_killed_while_packing() {
    let scene = Scene::new();
    let mut cluster = start(&scene, WAIT, 3, &[1, 2]);
    wait_until_raised(&cluster);
    let first = Objects::put(&scene, &cluster.store, 0..65, 16_000);

    // With this content 1 MiB waits. The pack is begun, and cannot get its quorum.
    cluster.daemon(Role::Chunk(1)).freeze();
    let file = scene.file("last", &[7; 16_000]);
    let said = cluster.store.cli(&["object", "put", "c", "last", file.to_str().unwrap()]).ok().out;
    assert!(String::from_utf8_lossy(&said).contains("survives the loss of 1 metadata node"));
    let volume = cluster.volumes(0).remove(0);
    eventually("the pack is begun", PATIENCE, || {
        let begun = volume.join("tmp").read_dir().unwrap().count();
        (begun + chunk_files(&volume).len() > 0).then_some(())
    });
    cluster.kill(Role::Meta(leader(&scene, &cluster)));
    first.check(&scene, &cluster.store);

    cluster.daemon(Role::Chunk(1)).signal(Signal::CONT);
    let store = &cluster.store;
    store.wait_until_packed();
    assert_eq!(locate(store, "last")["small"]["state"], "packed");
    assert_eq!(store.cli(&["object", "get", "c", "last", "-"]).ok().out, [7; 16_000]);
    first.check(&scene, store);
}

#[test]
fn many_writers_do_not_stop_a_partition_whose_replicas_are_behind_20_megabits() {
    let scene = Scene::new();
    let mut cluster = start(&scene, &format!("{PACK}\nsmall_bytes = '64KiB'"), 3, &[3]);
    wait_until_raised(&cluster);
    // A link takes over the address of each node.
    let mut nodes = Vec::new();
    for (number, behind) in scene.free_addresses(3).into_iter().enumerate() {
        let role = Role::Meta(number);
        cluster.kill(role);
        let (known, mut arguments) = (cluster.address(role), cluster.arguments(role).to_vec());
        arguments.iter_mut().find(|word| *word == known).unwrap().clone_from(&behind);
        arguments.push(format!("--advertise={known}"));
        let link = Link::start(&scene, known, behind);
        nodes.push((scene.daemon(&format!("meta{number}"), &arguments), link));
    }
    let store = &cluster.store;
    store.wait_until_healthy();
    let leader = leader(&scene, &cluster);
    (0..3).filter(|node| *node != leader).for_each(|node| nodes[node].1.limit(20_000_000));

    let objects = Objects::put(&scene, store, 0..128, 64 << 10);
    store.wait_until_packed();
    store.wait_until_healthy();
    objects.check(&scene, store);
}
