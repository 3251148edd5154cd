//! Crashes, lost volumes and full disks lose no small object.

use super::{ObjectBatch, PACK_LATE, PACK_SOON, TIMEOUT, crash_and_restart, locate, start};
use crate::harness::{
    CliOutput, DaemonId, Scene, Store, chunk_path, copy, empty_volume, eventually, read_volume_id,
    replace,
};

fn put_another(scene: &Scene, store: &Store) -> CliOutput {
    let file = scene.file("file", b"another");
    store.cli(&[
        "object",
        "put",
        "--create-bucket",
        "c",
        "another",
        file.to_str().unwrap(),
        "--timeout",
        "5s",
    ])
}

#[track_caller]
fn wait_for_problem(store: &Store, kind: &str) {
    let has_problem =
        || store.status()["problem_kinds"].as_array()?.contains(&kind.into()).then_some(());
    eventually(kind, TIMEOUT, has_problem);
}

#[test]
fn backup_finds_the_objects_of_a_pack_that_was_merged_later() {
    let scene = Scene::new();
    let mut cluster = start(&scene, PACK_SOON, 1, &[3]);
    let (node, backup) = (DaemonId::Meta(0), scene.path("backup"));
    let objects = ObjectBatch::put(&scene, &cluster.store, 0..1, 100);
    cluster.store.wait_until_packed();
    let before = locate(&cluster.store, "0")["small"].clone();
    cluster.kill(node);
    copy(&cluster.data(node), &backup);
    cluster.restart(&[node]);

    let store = &cluster.store;
    ObjectBatch::put(&scene, store, 1..2, 4096);
    eventually("the pack is merged", TIMEOUT, || {
        (locate(store, "0")["small"] != before).then_some(())
    });
    // Delete a chunk after the merge. Once it is gone, the deletion queue has run, and it must have spared the old
    // pack.
    let volume = cluster.volumes(0).remove(0);
    let unpacked = store.cli(&["object", "locate", "c", "1", "--unpack", "--json"]).json();
    let chunks = unpacked["chunks"].as_array().unwrap();
    let chunk = chunks.iter().find(|chunk| chunk["volume"] == read_volume_id(&volume).0).unwrap();
    let file = chunk_path(&volume, chunk["chunk"].as_str().unwrap());
    store.cli(&["object", "delete", "c", "1"]).ok();
    eventually("its chunk is gone", TIMEOUT, || (!file.exists()).then_some(()));

    cluster.kill(node);
    replace(&cluster.data(node), &backup);
    cluster.restart(&[node]);
    objects.check(&scene, &cluster.store);
}

#[test]
fn packing_works_in_a_frozen_container_and_with_a_full_metadata_disk() {
    let scene = Scene::new();
    let mut cluster = start(&scene, PACK_LATE, 1, &[3]);
    let objects = ObjectBatch::put(&scene, &cluster.store, 0..20, 4096);
    let show = |store: &Store| store.cli(&["object", "show", "c", "0", "--json"]).json();
    let before = show(&cluster.store);
    cluster.store.cli(&["container", "set", "c", "--frozen"]).ok();
    put_another(&scene, &cluster.store).assert_error_with_notes(6, &["frozen"]);

    crash_and_restart(&scene, &mut cluster, &format!("{PACK_SOON}\nreserve = '1PiB'"));
    let store = &cluster.store;
    wait_for_problem(store, "node_disk_low");
    let put = [
        "object",
        "put",
        "--create-bucket",
        "other",
        "o",
        &scene.path("file").display().to_string(),
    ];
    store.cli(&put).assert_error_with_notes(1, &["accepts only deletes"]);
    store.wait_until_packed();
    assert_eq!(locate(store, "0")["small"]["state"], "packed");
    assert_eq!(show(store), before);
    objects.check(&scene, store);
}

#[test]
fn inline_data_stays_and_uploads_fail_while_all_volumes_are_down_or_full() {
    let scene = Scene::new();
    let mut cluster = start(&scene, PACK_LATE, 1, &[3]);
    let objects = ObjectBatch::put(&scene, &cluster.store, 0..20, 4096);
    let assert_still_inline = |store: &Store| {
        objects.check(&scene, store);
        assert_eq!(store.status()["waiting"]["contents"], 20);
    };
    cluster.stop(DaemonId::Chunk(0));
    crash_and_restart(&scene, &mut cluster, PACK_SOON);
    let store = &cluster.store;
    eventually("the status reports why packing fails", TIMEOUT, || {
        store.status()["waiting"]["trouble"].is_string().then_some(())
    });
    put_another(&scene, store).assert_error_with_notes(3, &[]);
    assert_still_inline(store);

    // Reuse the old address: at another one, the server would have to wait until its volumes are considered down.
    let with_old_address =
        |word: &String| word.replace("127.0.0.1:0", cluster.address(DaemonId::Chunk(0)));
    let arguments: Vec<_> =
        cluster.arguments(DaemonId::Chunk(0)).iter().map(with_old_address).collect();
    let mut full = scene.daemon("full", &[&arguments[..], &["--reserve=1PiB".to_owned()]].concat());
    full.ready();
    wait_for_problem(store, "store_full");
    put_another(&scene, store).assert_error_with_notes(1, &["full"]);
    assert_still_inline(store);

    full.stop();
    let _server_with_space = scene.daemon("roomy", &arguments);
    store.wait_until_packed();
    objects.check(&scene, store);
    eventually("small objects are stored inline again", TIMEOUT, || {
        String::from_utf8_lossy(&put_another(&scene, store).stdout)
            .contains("kept with the metadata")
            .then_some(())
    });
}

#[test]
fn pack_is_rebuilt_and_an_unrecoverable_pack_is_reported_as_lost_objects() {
    let scene = Scene::new();
    let mut cluster = start(&scene, PACK_LATE, 1, &[3, 1]);
    let objects = ObjectBatch::put(&scene, &cluster.store, 0..5, 4096);
    crash_and_restart(&scene, &mut cluster, PACK_SOON);
    cluster.store.wait_until_packed();
    cluster.store.cli(&["cluster", "status", "--wait", "50s"]).ok();
    let lost = cluster.volumes(1).remove(0);
    let id = read_volume_id(&lost).to_string();
    cluster.kill(DaemonId::Chunk(1));
    assert_eq!(empty_volume(&lost), 1, "each server has a copy of the pack");

    let store = &cluster.store;
    let report = store.cli(&["volume", "rebuild", &id, "--force", "--json"]).json();
    assert!(report["done"] == true && report["found"] == 1, "{report}");
    let repaired = store.cli(&["object", "repair", "c", "0", "--json"]).json();
    assert_eq!(repaired["before"]["whole"], 3, "{repaired}");
    objects.check(&scene, store);

    assert!(cluster.volumes(0).iter().all(|volume| empty_volume(volume) == 1));
    let repair = store.cli(&["object", "repair", "c", "0", "--wait", "50s"]);
    repair.assert_error_with_notes(1, &["cairn cluster lost"]);
    let lost_objects = store.cli(&["cluster", "lost", "--json"]).lines();
    let mut lost_objects: Vec<_> =
        lost_objects.iter().map(|lost| lost["object"].as_str().unwrap()).collect();
    lost_objects.sort_unstable();
    assert_eq!(lost_objects, ["0", "1", "2", "3", "4"]);
}
