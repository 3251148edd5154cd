//! Lost chunks are rebuilt automatically. The tests verify the chunks on disk, and that no orphans remain.

use crate::harness::{
    CHUNKED_BYTES, DaemonId, Scene, TestCluster, WriteLoad, chunk_files, chunk_path, eventually,
    names, read_volume_id, seeded_bytes,
};
use client::{Client, Source, Version};
use futures::{StreamExt, stream};
use serde_json::Value;
use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

/// Longer than the delay before an abandoned chunk is deleted, plus one retry.
const TIMEOUT: Duration = Duration::from_secs(180);

const POLICIES: [&str; 4] = ["EC63", "EC63S", "THREECOPIES", "TWOCOPIES"];

/// A volume ID and a chunk name.
type ChunkOnVolume = (u64, String);

/// All volumes except the destroyed ones.
fn surviving_volumes(cluster: &TestCluster, destroyed: &[&Path]) -> Vec<PathBuf> {
    cluster.all_volumes().into_iter().filter(|v| !destroyed.contains(&v.as_path())).collect()
}

fn chunks_on_disk(volumes: &[PathBuf]) -> BTreeSet<ChunkOnVolume> {
    let chunks_of = |volume: &PathBuf| {
        let id = u64::from(read_volume_id(volume).0);
        let name = |path: PathBuf| path.file_name().unwrap().to_str().unwrap().to_owned();
        chunk_files(volume).into_iter().map(move |path| (id, name(path))).collect::<Vec<_>>()
    };
    volumes.iter().flat_map(chunks_of).collect()
}

/// The name and version of every entry in a container.
fn objects(cluster: &TestCluster, container: &str) -> Vec<(String, String)> {
    let list = ["object", "list", container, "--versions", "--json"];
    let entries = cluster.store.cli(&list).lines();
    let name = |e: &Value| e["name"].as_str().map(str::to_owned);
    entries.iter().filter_map(|e| Some((name(e)?, e["version"].to_string()))).collect()
}

fn chunks(cluster: &TestCluster, container: &str, object: &str, version: &str) -> Vec<Value> {
    let locate = ["object", "locate", container, object, "--version", version, "--json"];
    cluster.store.cli(&locate).json()["chunks"].as_array().unwrap().clone()
}

/// The container, the name and the number of every version in these containers.
fn all_versions<'a>(
    cluster: &TestCluster,
    containers: &[&'a str],
) -> Vec<(&'a str, String, Version)> {
    let mut versions = Vec::new();
    for &container in containers {
        for (object, number) in objects(cluster, container) {
            versions.push((container, object, Version(number.parse().unwrap())));
        }
    }
    versions
}

fn referenced_chunks(
    scene: &Scene,
    client: &Client,
    versions: &[(&str, String, Version)],
) -> BTreeSet<ChunkOnVolume> {
    let mut referenced = BTreeSet::new();
    for (container, object, version) in versions {
        let (account, container, object) = names(container, object);
        let placed =
            scene.run(client.place_of_object(&account, &container, &object).version(*version));
        for chunk in placed.unwrap().located.chunks {
            let name = chunk.name.to_string();
            let volume = chunk.volume.unwrap_or_else(|| panic!("{object} lacks the chunk {name}"));
            referenced.insert((u64::from(volume.id.0), name));
        }
    }
    referenced
}

fn repairs_queued(cluster: &TestCluster) -> Option<u64> {
    let output = cluster.store.cli(&["cluster", "status", "--json"]);
    let status: Value = serde_json::from_slice(&output.stdout).ok()?;
    status["repairs_queued"].as_u64()
}

/// Waits until the cluster is healthy and the disks hold exactly the referenced chunks. Then verifies every chunk.
#[track_caller]
fn assert_fully_repaired(
    scene: &Scene,
    cluster: &TestCluster,
    containers: &[&str],
    live_volumes: &[PathBuf],
) {
    let status = eventually("the cluster is healthy", TIMEOUT, || {
        let output = cluster.store.cli(&["cluster", "status", "--json"]);
        let status: Value = serde_json::from_slice(&output.stdout).ok()?;
        (status["healthy"] == true).then_some(status)
    });
    assert_eq!(status["repairs_queued"], 0, "{status}");
    let (client, versions) = (cluster.store.client(TIMEOUT), all_versions(cluster, containers));
    let (mut referenced, mut actual) =
        (referenced_chunks(scene, &client, &versions), BTreeSet::new());
    let start = Instant::now();
    while start.elapsed() < TIMEOUT {
        let before = std::mem::replace(&mut actual, chunks_on_disk(live_volumes));
        // If a repair has put too many chunks on one host, they are moved again automatically.
        if actual != referenced && actual != before {
            referenced = referenced_chunks(scene, &client, &versions);
        }
        if actual == referenced {
            break;
        }
        std::thread::sleep(Duration::from_millis(250));
    }
    let missing: Vec<_> = referenced.difference(&actual).collect();
    let orphaned: Vec<_> = actual.difference(&referenced).collect();
    assert!(missing.is_empty(), "missing: {missing:?}");
    assert!(orphaned.is_empty(), "not within {TIMEOUT:?}: these orphans are deleted: {orphaned:?}");
    for (container, object, version) in &versions {
        let (account, container, object) = names(container, object);
        let repair = client.repair_object(&account, &container, &object).version(*version);
        let report = scene.run(repair.wait(TIMEOUT)).unwrap();
        assert!(report.is_whole() && report.before.lost == 0, "{object}: {report:?}");
    }
}

fn put(
    cluster: &TestCluster,
    scene: &Scene,
    container: &str,
    object: &str,
    bytes: &[u8],
    policy: &str,
) {
    let file = scene.path(format!("from-{container}-{object}"));
    std::fs::write(&file, bytes).unwrap();
    let file = file.display().to_string();
    let put = ["object", "put", "--create-bucket", container, object, &file, "--policy", policy];
    cluster.store.cli(&put).ok();
}

#[track_caller]
fn check_bytes(cluster: &TestCluster, container: &str, object: &str, bytes: &[u8]) {
    let downloaded = cluster.store.cli(&["object", "get", container, object, "-"]).ok().stdout;
    assert!(downloaded == bytes, "{object}: received {} bytes", downloaded.len());
}

#[test]
fn read_repair_rebuilds_corrupt_and_missing_chunks() {
    let scene = Scene::new();
    let cluster = TestCluster::start(&scene, 1, &[9]);
    let live_volumes = cluster.all_volumes();
    // Pause the scrub, or its periodic check of the files could find the losses first.
    cluster.store.cli(&["worker", "set", "scrub", "--pause", "1h"]).ok();
    for (policy, damaged) in [("EC63S", [0, 1]), ("THREECOPIES", [0, 1])] {
        let bytes = seeded_bytes(21, 2_000_000);
        put(&cluster, &scene, "c", policy, &bytes, policy);
        let chunks = chunks(&cluster, "c", policy, &objects(&cluster, "c")[0].1);
        let path = |position: usize| {
            let chunk = &chunks[position];
            let has_chunk = |v: &&PathBuf| chunk["volume"] == u64::from(read_volume_id(v).0);
            chunk_path(
                live_volumes.iter().find(has_chunk).unwrap(),
                chunk["chunk"].as_str().unwrap(),
            )
        };
        // Flip a bit in one chunk, and delete the other.
        let (corrupted, deleted) = (path(damaged[0]), path(damaged[1]));
        let mut stored = std::fs::read(&corrupted).unwrap();
        stored[1000] ^= 0x10;
        std::fs::write(&corrupted, stored).unwrap();
        std::fs::remove_file(&deleted).unwrap();
        // A read picks any of the copies, so it may take several reads to detect the damage.
        eventually("the damaged chunks are replaced", TIMEOUT, || {
            check_bytes(&cluster, "c", policy, &bytes);
            (!corrupted.exists() && repairs_queued(&cluster) == Some(0)).then_some(())
        });
        if policy == "THREECOPIES" {
            // The reads may never have hit the missing copy; `object repair` checks all of them.
            let report = cluster.store.cli(&["object", "repair", "c", policy, "--json"]).json();
            assert_eq!(report["whole"], true, "{report}");
        }
        assert_fully_repaired(&scene, &cluster, &["c"], &live_volumes);
        check_bytes(&cluster, "c", policy, &bytes);
        cluster.store.cli(&["object", "delete", "c", policy]).ok();
    }
    // The earlier losses started examinations, which must not find the next one.
    cluster.store.cli(&["worker", "set", "comparison", "--pause", "1h"]).ok();
    // Reads do not touch parity, so only `object repair` finds this loss.
    let bytes = seeded_bytes(22, 1_000_000);
    put(&cluster, &scene, "c", "parity", &bytes, "EC63");
    let chunk = chunks(&cluster, "c", "parity", &objects(&cluster, "c")[0].1)[8].clone();
    let volume =
        live_volumes.iter().find(|v| chunk["volume"] == u64::from(read_volume_id(v).0)).unwrap();
    std::fs::remove_file(chunk_path(volume, chunk["chunk"].as_str().unwrap())).unwrap();
    let report = cluster.store.cli(&["object", "repair", "c", "parity", "--json"]).json();
    assert_eq!((&report["before"]["lost"], &report["after"]["lost"]), (&1.into(), &0.into()));
    assert_eq!(report["after"]["whole"], 9, "{report}");
    cluster.store.cli(&["worker", "set", "comparison", "--resume"]).ok();
    assert_fully_repaired(&scene, &cluster, &["c"], &live_volumes);
}

/// Stores objects with these policies, with one metachunk and with several.
fn fill(
    cluster: &TestCluster,
    scene: &Scene,
    objects: u64,
    policies: &[&str],
) -> Vec<(String, Vec<u8>)> {
    (0..objects)
        .map(|n| {
            let (name, bytes) =
                (format!("o{n}"), seeded_bytes(n, CHUNKED_BYTES + 700_000 * (n as usize % 3)));
            put(cluster, scene, "c", &name, &bytes, policies[n as usize % policies.len()]);
            (name, bytes)
        })
        .collect()
}

#[test]
fn a_destroyed_volume_is_rebuilt_on_the_others() {
    let scene = Scene::new();
    let mut cluster = TestCluster::start(&scene, 1, &[5, 5, 1]);
    let objects = fill(&cluster, &scene, 16, &POLICIES);
    let volume = cluster.volumes(2).remove(0);
    let id = read_volume_id(&volume).to_string();
    let chunk_count = chunk_files(&volume).len();
    assert!(chunk_count > 0);
    cluster.store.cli(&["volume", "rebuild", &id]).assert_error(6, &["is up", "force"]);
    cluster.store.cli(&["volume", "rebuild", "99"]).assert_error(5, &["no volume 99"]);
    cluster.kill(DaemonId::Chunk(2));
    std::fs::remove_dir_all(&volume).unwrap();
    cluster.wait_until_down(1);
    let report = cluster.store.cli(&["volume", "rebuild", &id, "--json"]).json();
    assert_eq!(
        (&report["done"], &report["found"]),
        (&true.into(), &chunk_count.into()),
        "{report}"
    );
    assert!(report["repaired"].as_u64().unwrap() >= chunk_count as u64, "{report}");
    let live_volumes = surviving_volumes(&cluster, &[&volume]);
    assert_fully_repaired(&scene, &cluster, &["c"], &live_volumes);
    for (object, bytes) in &objects {
        check_bytes(&cluster, "c", object, bytes);
    }
    // A second rebuild has nothing to do.
    let report = cluster.store.cli(&["volume", "rebuild", &id, "--json"]).json();
    assert_eq!(report["done"], true, "{report}");
    let text = cluster.store.cli(&["volume", "rebuild", &id]).ok().stdout;
    assert!(String::from_utf8(text).unwrap().contains("is rebuilt"));
}

#[test]
fn rebuilds_race_with_writers_and_with_each_other() {
    let scene = Scene::new();
    let mut cluster = TestCluster::without_packs(&scene, 1, &[5, 5, 1, 1]);
    let objects = fill(&cluster, &scene, 24, &["EC63", "THREECOPIES"]);
    let client = cluster.store.client(Duration::from_secs(20));
    let load = WriteLoad::start(&scene, &client, 2, "THREECOPIES", 1);
    let mut lost = Vec::new();
    for chunk in [2, 3] {
        let volume = cluster.volumes(chunk).remove(0);
        let id = read_volume_id(&volume).to_string();
        cluster.kill(DaemonId::Chunk(chunk));
        std::fs::remove_dir_all(&volume).unwrap();
        eventually("the volume is down", TIMEOUT, || {
            let show = cluster.store.cli(&["volume", "show", &id, "--json"]).json();
            (show["liveness"] == "down").then_some(())
        });
        cluster.store.cli(&["volume", "rebuild", &id, "--no-wait"]).ok();
        lost.push(volume);
        // Overwrite and delete some objects while their chunks are rebuilt.
        let half = objects.iter().skip(chunk - 2).step_by(2);
        for (number, (object, _)) in half.enumerate() {
            match number % 3 {
                0 => drop(cluster.store.cli(&["object", "delete", "c", object])),
                1 => put(&cluster, &scene, "c", object, b"something else", "THREECOPIES"),
                _ => {}
            }
        }
    }
    let started = Instant::now();
    eventually("writes continue", TIMEOUT, || {
        (load.fewest_acknowledged(started) >= 3).then_some(())
    });
    load.finish(&scene).check(&scene, &client);
    let destroyed: Vec<&Path> = lost.iter().map(PathBuf::as_path).collect();
    let live_volumes = surviving_volumes(&cluster, &destroyed);
    assert_fully_repaired(&scene, &cluster, &["c", "load0", "load1"], &live_volumes);
}

#[test]
fn repairs_without_a_spare_become_quiet_and_hide_no_others() {
    const STUCK: u64 = 1200;
    let scene = Scene::new();
    let mut cluster = TestCluster::without_packs(&scene, 1, &[1; 6]);
    let client = &cluster.store.client(TIMEOUT);
    let put_object = |number: u64| async move {
        let (account, container, object) = names("c", &format!("o{number}"));
        let policy = if number < STUCK { "EC42" } else { "THREECOPIES" };
        let source = Source::from(seeded_bytes(number, 100));
        let put = client.put_object(&account, &container, &object, source);
        put.policy(policy.parse().unwrap()).await.unwrap();
    };
    scene.run(stream::iter(0..STUCK + 50).for_each_concurrent(16, put_object));
    let id = read_volume_id(&cluster.volumes(5)[0]).to_string();
    cluster.kill(DaemonId::Chunk(5));
    cluster.wait_until_down(1);
    cluster.store.cli(&["volume", "rebuild", &id, "--no-wait"]).ok();
    let failed = eventually("only the stuck repairs remain, and were retried", TIMEOUT, || {
        let status = cluster.store.status();
        let failed = status["repairs"]["failed"].as_u64()?;
        let are_all_stuck =
            status["repairs_queued"] == STUCK && status["repairs"]["without_target"] == STUCK;
        (are_all_stuck && failed >= 3 * STUCK).then_some(failed)
    });
    // The attempts that are logged are those that read the other chunks.
    let logged = cluster.daemon(DaemonId::Meta(0)).log().matches("no target volume").count() as u64;
    assert!((1..2 * STUCK).contains(&logged), "{logged} of {failed} attempts are logged");
}
