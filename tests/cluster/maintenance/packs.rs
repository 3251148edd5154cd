//! Packs of small objects during drains, reconciliation and host outages.

use super::*;
use crate::harness::{copy, replace};

fn cluster_with_packs<'a>(scene: &'a Scene, settings: &str, volumes: &[usize]) -> TestCluster<'a> {
    let config = CONFIG.replace("partitions = 2", "partitions = 1");
    let config = config
        .replace("small_bytes = 0", "small_bytes = '64KiB'\npack_after = '100ms'\npack_grace = 0");
    TestCluster::start_in(scene, &scene.path(""), &(config + settings), 1, volumes)
}

fn pack_location(store: &Store, object: u64) -> Value {
    run(store, &format!("object locate c {object} --json")).json()["small"].clone()
}

#[test]
fn packs_are_drained_and_reconciled_and_a_paused_packer_is_bypassed() {
    let scene = Scene::new();
    let cluster = cluster_with_packs(&scene, "upload_limit = '5s'", &[7]);
    let (store, volumes) = (&cluster.store, cluster.all_volumes());
    // Passes must run while packs are written and moved.
    run(store, "worker set comparison --period 1s").ok();
    put(&scene, store, "EC42", 0..100);
    store.wait_until_packed();
    let chunks = run(store, "object locate c 0 --json").json();
    assert_eq!(chunks["small"]["state"], "packed");
    run(store, &format!("volume drain {} --wait 50s", chunks["chunks"][0]["volume"])).ok();
    wait_until_settled(&scene, store, &volumes);
    reconcile(store);

    run(store, "worker set packs --pause 1h").ok();
    put(&scene, store, "EC42", 100..101);
    assert!(pack_location(store, 100).is_null());
    check_objects(&scene, store, 0..101);
}

#[test]
fn pack_that_tolerates_a_host_loss_is_not_merged_into_one_that_does_not() {
    let scene = Scene::new();
    let mut cluster = cluster_with_packs(&scene, "", &[3, 3, 3]);
    put(&scene, &cluster.store, "EC42", 0..1);
    cluster.store.wait_until_packed();
    let before = pack_location(&cluster.store, 0);
    cluster.kill(DaemonId::Chunk(2));
    cluster.wait_until_down(3);
    put(&scene, &cluster.store, "EC42", 1..2);
    cluster.store.wait_until_packed();
    assert!(
        pack_location(&cluster.store, 1)["state"] == "packed"
            && pack_location(&cluster.store, 0) == before
    );
    cluster.restart(&[DaemonId::Chunk(2)]);
    cluster.store.wait_until_healthy();
    cluster.kill(DaemonId::Chunk(0));
    check_objects(&scene, &cluster.store, 0..1);
}

#[test]
fn orphan_pack_is_not_purged_while_restored_metadata_lacks_a_pack() {
    let scene = Scene::new();
    let mut cluster = cluster_with_packs(&scene, "upload_limit = '5s'", &[6]);
    let (node, backup, volumes) = (DaemonId::Meta(0), scene.path("backup"), cluster.all_volumes());
    put(&scene, &cluster.store, "EC42", 0..1);
    cluster.store.wait_until_packed();
    let old_files: Vec<_> = volumes.iter().flat_map(|volume| chunk_files(volume)).collect();
    cluster.kill(node);
    copy(&cluster.data(node), &backup);
    cluster.restart(&[node]);
    cluster.store.wait_until_healthy();
    put(&scene, &cluster.store, "EC42", 1..2);
    eventually("the merged pack is gone", TIMEOUT, || {
        old_files.iter().all(|file| !file.exists()).then_some(())
    });

    cluster.kill(node);
    replace(&cluster.data(node), &backup);
    cluster.restart(&[node]);
    let (store, trash) =
        (&cluster.store, || volumes.iter().map(|volume| trash_count(volume)).sum::<usize>());
    // The cluster may never be healthy: the restored metadata names a pack that is gone.
    wait_for_health(store, "the node serves", |health| health["counted"] == true);
    reconcile_until(store, "the new pack is in the trash", || {
        // Whether the rollback is noticed, and holds all orphans, depends on when the volumes have saved their state.
        run(store, "garbage allow 1 2 3 4 5 6").ok();
        (trash() == 6).then_some(())
    });
    reconcile_old_trash(store, Duration::from_secs(5));
    assert_eq!(trash(), 6);
    run(store, "object delete c 0").ok();
    reconcile_until(store, "the trash is purged", || (trash() == 0).then_some(()));
}

#[test]
fn damage_in_a_pack_that_is_merged_is_reported() {
    let scene = Scene::new();
    let cluster = cluster_with_packs(&scene, "", &[6]);
    let store = &cluster.store;
    // With these workers paused, only the packer reads the chunk, and nothing clears the suspicion that falls on its
    // volume.
    run(store, "worker set scrub --pause 1h").ok();
    run(store, "worker set comparison --pause 1h").ok();
    put(&scene, store, "EC42", 0..1);
    store.wait_until_packed();
    corrupt(&loss_detection::chunk_file(&cluster, 0, 0));
    put(&scene, store, "EC42", 1..2);
    eventually("health reports the volume", TIMEOUT, || {
        let printed = stdout_of(store, "cluster health --require-full-redundancy");
        printed.contains("has lost a chunk").then_some(())
    });
    check_objects(&scene, store, 0..2);
}
