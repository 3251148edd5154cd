//! Crashes, lost volumes and full disks lose no small content.

use super::{Objects, PACK, PATIENCE, WAIT, crash, locate, start};
use crate::harness::{
    Answer, Role, Scene, Store, chunk_path, copy, empty_volume, eventually, numbered, replace,
};

fn put_another(scene: &Scene, store: &Store) -> Answer {
    let file = scene.file("file", b"another");
    store.cli(&["object", "put", "c", "another", file.to_str().unwrap(), "--timeout", "5s"])
}

#[track_caller]
fn wait_for_problem(store: &Store, kind: &str) {
    let has = || store.status()["problem_kinds"].as_array()?.contains(&kind.into()).then_some(());
    eventually(kind, PATIENCE, has);
}

#[test]
fn contents_outlive_kills_right_after_their_acknowledgement() {
    let scene = Scene::new();
    let mut cluster = start(&scene, WAIT, 1, &[3]);
    let mut rounds = Vec::new();
    for first in [0, 100, 200] {
        rounds.push(Objects::put(&scene, &cluster.store, first..first + 100, 2000));
        crash(&scene, &mut cluster, PACK);
        rounds.iter().for_each(|objects| objects.check(&scene, &cluster.store));
    }
    cluster.store.wait_until_packed();
    rounds.iter().for_each(|objects| objects.check(&scene, &cluster.store));
}

#[test]
fn a_backup_finds_the_contents_of_a_pack_that_was_merged_since() {
    let scene = Scene::new();
    let mut cluster = start(&scene, PACK, 1, &[3]);
    let (node, backup) = (Role::Meta(0), scene.path("backup"));
    let objects = Objects::put(&scene, &cluster.store, 0..1, 100);
    cluster.store.wait_until_packed();
    let before = locate(&cluster.store, "0")["small"].clone();
    cluster.kill(node);
    copy(&cluster.data(node), &backup);
    cluster.restart(&[node]);

    let store = &cluster.store;
    Objects::put(&scene, store, 1..2, 4096);
    eventually("the pack is merged", PATIENCE, || {
        (locate(store, "0")["small"] != before).then_some(())
    });
    // Chunks that are deleted later leave the disks, and the old pack stays.
    let volume = cluster.volumes(0).remove(0);
    let own = store.cli(&["object", "locate", "c", "1", "--unpack", "--json"]).json();
    let chunks = own["chunks"].as_array().unwrap();
    let chunk = chunks.iter().find(|chunk| chunk["volume"] == numbered(&volume).0).unwrap();
    let file = chunk_path(&volume, chunk["chunk"].as_str().unwrap());
    store.cli(&["object", "delete", "c", "1"]).ok();
    eventually("its chunk is gone", PATIENCE, || (!file.exists()).then_some(()));

    cluster.kill(node);
    replace(&cluster.data(node), &backup);
    cluster.restart(&[node]);
    objects.check(&scene, &cluster.store);
}

#[test]
fn contents_are_packed_in_a_frozen_container_and_by_a_node_without_room() {
    let scene = Scene::new();
    let mut cluster = start(&scene, WAIT, 1, &[3]);
    let objects = Objects::put(&scene, &cluster.store, 0..20, 4096);
    let show = |store: &Store| store.cli(&["object", "show", "c", "0", "--json"]).json();
    let before = show(&cluster.store);
    cluster.store.cli(&["container", "set", "c", "--frozen"]).ok();
    put_another(&scene, &cluster.store).refused_with_notes(6, &["frozen"]);

    crash(&scene, &mut cluster, &format!("{PACK}\nreserve = '1PiB'"));
    let store = &cluster.store;
    wait_for_problem(store, "node_disk_low");
    let put = ["object", "put", "other", "o", &scene.path("file").display().to_string()];
    store.cli(&put).refused_with_notes(1, &["takes only deletes"]);
    store.wait_until_packed();
    assert_eq!(locate(store, "0")["small"]["state"], "packed");
    assert_eq!(show(store), before);
    objects.check(&scene, store);
}

#[test]
fn contents_wait_and_new_ones_are_refused_while_all_volumes_are_stopped_or_full() {
    let scene = Scene::new();
    let mut cluster = start(&scene, WAIT, 1, &[3]);
    let objects = Objects::put(&scene, &cluster.store, 0..20, 4096);
    let still_wait = |store: &Store| {
        objects.check(&scene, store);
        assert_eq!(store.status()["waiting"]["contents"], 20);
    };
    cluster.stop(Role::Chunk(0));
    crash(&scene, &mut cluster, PACK);
    let store = &cluster.store;
    eventually("the status says why", PATIENCE, || {
        store.status()["waiting"]["trouble"].is_string().then_some(())
    });
    put_another(&scene, store).refused_with_notes(3, &[]);
    still_wait(store);

    // At another address, the server would have to wait until its volumes count as silent.
    let at_its_address =
        |word: &String| word.replace("127.0.0.1:0", cluster.address(Role::Chunk(0)));
    let arguments: Vec<_> = cluster.arguments(Role::Chunk(0)).iter().map(at_its_address).collect();
    let mut full = scene.daemon("full", &[&arguments[..], &["--reserve=1PiB".to_owned()]].concat());
    full.ready();
    wait_for_problem(store, "store_full");
    put_another(&scene, store).refused_with_notes(1, &["full"]);
    still_wait(store);

    full.stop();
    let _roomy = scene.daemon("roomy", &arguments);
    store.wait_until_packed();
    objects.check(&scene, store);
    eventually("small contents are taken again", PATIENCE, || {
        String::from_utf8_lossy(&put_another(&scene, store).out).contains("packed").then_some(())
    });
}

#[test]
fn a_pack_is_rebuilt_and_one_beyond_repair_is_reported_by_its_objects() {
    let scene = Scene::new();
    let mut cluster = start(&scene, WAIT, 1, &[3, 1]);
    let objects = Objects::put(&scene, &cluster.store, 0..5, 4096);
    crash(&scene, &mut cluster, PACK);
    cluster.store.wait_until_packed();
    cluster.store.cli(&["cluster", "status", "--wait", "50s"]).ok();
    let lost = cluster.volumes(1).remove(0);
    let id = numbered(&lost).to_string();
    cluster.kill(Role::Chunk(1));
    assert_eq!(empty_volume(&lost), 1, "each server has a copy of the pack");

    let store = &cluster.store;
    let report = store.cli(&["volume", "rebuild", &id, "--force", "--json"]).json();
    assert!(report["done"] == true && report["found"] == 1, "{report}");
    let repaired = store.cli(&["object", "repair", "c", "0", "--json"]).json();
    assert_eq!(repaired["before"]["whole"], 3, "{repaired}");
    objects.check(&scene, store);

    assert!(cluster.volumes(0).iter().all(|volume| empty_volume(volume) == 1));
    let repair = store.cli(&["object", "repair", "c", "0", "--wait", "50s"]);
    repair.refused_with_notes(1, &["cairn cluster lost"]);
    let listed = store.cli(&["cluster", "lost", "--json"]).lines();
    let mut listed: Vec<_> = listed.iter().map(|lost| lost["object"].as_str().unwrap()).collect();
    listed.sort_unstable();
    assert_eq!(listed, ["0", "1", "2", "3", "4"]);
}
