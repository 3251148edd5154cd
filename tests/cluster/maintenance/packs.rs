//! Packs of small contents among drains, comparisons and hosts that are off.

use super::*;
use crate::harness::{copy, replace};

fn packing<'a>(scene: &'a Scene, settings: &str, volumes: &[usize]) -> Cluster<'a> {
    let config = CONFIG.replace("partitions = 2", "partitions = 1");
    let config = config
        .replace("small_bytes = 0", "small_bytes = '64KiB'\npack_after = '100ms'\npack_grace = 0");
    Cluster::start_in(scene, &scene.path(""), &(config + settings), 1, volumes)
}

fn place(store: &Store, object: u64) -> Value {
    run(store, &format!("object locate c {object} --json")).json()["small"].clone()
}

#[test]
fn packs_are_drained_and_compared_and_a_paused_packer_gets_no_contents() {
    let scene = Scene::new();
    let cluster = packing(&scene, "upload_limit = '5s'", &[7]);
    let (store, volumes) = (&cluster.store, cluster.all_volumes());
    run(store, "worker set comparison --period 1s").ok();
    put(&scene, store, "EC42", 0..100);
    store.wait_until_packed();
    let chunks = run(store, "object locate c 0 --json").json();
    assert_eq!(chunks["small"]["state"], "packed");
    run(store, &format!("volume drain {} --wait 50s", chunks["chunks"][0]["volume"])).ok();
    settle(&scene, store, &volumes);
    compare(store);

    run(store, "worker set packs --pause 1h").ok();
    put(&scene, store, "EC42", 100..101);
    assert!(place(store, 100).is_null());
    check(&scene, store, 0..101);
}

#[test]
fn a_pack_that_survives_a_host_is_not_merged_into_one_that_does_not() {
    let scene = Scene::new();
    let mut cluster = packing(&scene, "", &[3, 3, 3]);
    put(&scene, &cluster.store, "EC42", 0..1);
    cluster.store.wait_until_packed();
    let before = place(&cluster.store, 0);
    cluster.kill(Role::Chunk(2));
    cluster.wait_until_down(3);
    put(&scene, &cluster.store, "EC42", 1..2);
    cluster.store.wait_until_packed();
    assert!(place(&cluster.store, 1)["state"] == "packed" && place(&cluster.store, 0) == before);
    cluster.restart(&[Role::Chunk(2)]);
    cluster.store.wait_until_healthy();
    cluster.kill(Role::Chunk(0));
    check(&scene, &cluster.store, 0..1);
}

#[test]
fn a_pack_without_an_owner_is_not_purged_while_restored_metadata_miss_one() {
    let scene = Scene::new();
    let mut cluster = packing(&scene, "upload_limit = '5s'", &[6]);
    let (node, backup, volumes) = (Role::Meta(0), scene.path("backup"), cluster.all_volumes());
    put(&scene, &cluster.store, "EC42", 0..1);
    cluster.store.wait_until_packed();
    let old: Vec<_> = volumes.iter().flat_map(|it| chunk_files(it)).collect();
    cluster.kill(node);
    copy(&cluster.data(node), &backup);
    cluster.restart(&[node]);
    cluster.store.wait_until_healthy();
    put(&scene, &cluster.store, "EC42", 1..2);
    eventually("the merged pack is gone", PATIENCE, || {
        old.iter().all(|file| !file.exists()).then_some(())
    });

    cluster.kill(node);
    replace(&cluster.data(node), &backup);
    cluster.restart(&[node]);
    let (store, trash) = (&cluster.store, || volumes.iter().map(|it| trash_of(it)).sum::<usize>());
    store.wait_until_healthy();
    run(store, "worker set comparison --period 1s").ok();
    eventually("the new pack is in the trash", PATIENCE, || (trash() == 6).then_some(()));
    let since = std::time::Instant::now();
    eventually("passes have found the trash old enough", PATIENCE, || {
        compare(store);
        (since.elapsed() > Duration::from_secs(5)).then_some(())
    });
    assert_eq!(trash(), 6);
    run(store, "object delete c 0").ok();
    eventually("it is purged", PATIENCE, || (trash() == 0).then_some(()));
}
