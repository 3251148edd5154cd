//! `--disk-sleep-after`. A frozen file system stands for a disk that spins up.

use crate::harness::{
    Daemon, Scene, Store, TestMount, chunk_files, eventually, needs, read_volume_id, seeded_bytes,
    server_arguments,
};
use std::{
    path::Path,
    time::{Duration, Instant},
};

const TIMEOUT: Duration = Duration::from_secs(120);

/// A server with one object, whose six volumes are asleep.
fn start_sleeping(scene: &Scene, last_volume: &Path) -> (Daemon, Store) {
    let mut arguments = server_arguments(scene, &scene.path("data"));
    arguments.push("--disk-sleep-after=5s".to_owned());
    for path in (1..6).map(|n| scene.path(format!("v{n}"))).chain([last_volume.to_owned()]) {
        arguments.push(format!("--volume={}", path.display()));
    }
    let mut server = scene.daemon("server", &arguments);
    let store = Store { credentials: server.ready()["credentials"].as_str().unwrap().into() };
    let file = scene.file("from", &seeded_bytes(1, 300_000)).display().to_string();
    store.cli(&["object", "put", "--create-bucket", "stones", "before", &file]).ok();
    wait_until_asleep(&store);
    (server, store)
}

fn wait_until_asleep(store: &Store) {
    eventually("all volumes sleep, although health is polled", TIMEOUT, || {
        let health = store.cli(&["cluster", "health", "--json"]).json();
        let warnings = health["warnings"].as_array().unwrap();
        let asleep = warnings.iter().find(|warning| warning["kind"] == "disks_asleep")?;
        (asleep["volumes"].as_array().unwrap().len() == 6).then_some(())
    });
}

#[test]
fn a_proof_wakes_the_disks_and_finds_what_they_lost_while_asleep() {
    let scene = Scene::new();
    let (_server, store) = start_sleeping(&scene, &scene.path("v6"));
    let status = String::from_utf8(store.cli(&["cluster", "status"]).ok().stdout).unwrap();
    assert!(status.contains("Sleeping disks were not checked."), "{status}");
    store.follow("disks_asleep").run("cluster health").until_healthy();
    wait_until_asleep(&store);

    std::fs::rename(scene.path("v1"), scene.path("unmounted")).unwrap();
    std::fs::create_dir(scene.path("v1")).unwrap();
    for file in ["v2", "v3"].iter().flat_map(|name| chunk_files(&scene.path(name))) {
        std::fs::remove_file(file).unwrap();
    }
    let proof = store.cli(&["cluster", "health", "--require-tolerance", "0"]);
    let verdict = String::from_utf8_lossy(&proof.stdout);
    assert_eq!(proof.code, Some(1), "{verdict}");
    assert!(verdict.contains("volume.json is missing"), "{verdict}");
}

#[test]
fn a_disk_that_spins_up_is_neither_down_nor_dropped_and_proofs_wait_for_it() {
    needs!("mounts");
    // Longer than a disk may hang without the setting, and than a proof waits for its census.
    const SPIN_UP: Duration = Duration::from_secs(12);
    let scene = Scene::new();
    let mount = TestMount::new(&scene, "disk", 128);
    let path = mount.path().join("volume");
    let (mut server, store) = start_sleeping(&scene, &path);
    let volume = read_volume_id(&path).0;
    let file = scene.path("from").display().to_string();

    std::thread::scope(|threads| {
        let frozen = mount.freeze();
        let frozen_at = Instant::now();
        let put = threads.spawn(|| store.cli(&["object", "put", "stones", "during", &file]).ok());
        let proof =
            threads.spawn(|| store.cli(&["cluster", "health", "--require-full-redundancy"]).ok());
        eventually("the disk has spun up", TIMEOUT, || {
            let volumes = store.cli(&["volume", "list", "--json"]).lines();
            let entry = volumes.iter().find(|entry| entry["id"] == volume).unwrap();
            assert!(entry["trouble"].is_null(), "{entry}");
            (frozen_at.elapsed() >= SPIN_UP).then_some(())
        });
        assert!(!put.is_finished() && !proof.is_finished());
        drop(frozen);
    });
    let located = store.cli(&["object", "locate", "stones", "during", "--json"]).json();
    let chunks = located["chunks"].as_array().unwrap();
    assert!(chunks.iter().any(|chunk| chunk["volume"] == volume), "{located}");
    assert_eq!(server.stop().code(), Some(0));
}
