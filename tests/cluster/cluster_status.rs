//! `cairn cluster status` and the metrics show a problem as long as data are in danger.

use crate::harness::{
    Answer, Cluster, Role, Scene, chunk_files, chunk_path, content, eventually, get, numbered,
};
use rustix::process::Signal;
use serde_json::Value;
use std::{path::PathBuf, time::Duration};

const PATIENCE: Duration = Duration::from_secs(120);

/// As of all stores of the tests, but with few partitions.
const CONFIG: &str = r#"
[metadata]
partitions = 2
delete_grace = "1s"
volume_silence = "3s"
"#;

fn has(status: &Value, kind: &str) -> bool {
    status["problem_kinds"].as_array().is_some_and(|kinds| kinds.iter().any(|k| k == kind))
}

fn check(cluster: &Cluster) -> Answer {
    cluster.store.cli(&["cluster", "status", "--check", "--json"])
}

/// Stores an object, and says which volume has the chunk of each position.
fn put(cluster: &Cluster, scene: &Scene, object: &str, policy: &str) -> Vec<(PathBuf, String)> {
    let file = scene.file("from", &content(3, 300_000));
    let file = file.to_str().unwrap();
    cluster.store.cli(&["object", "put", "c", object, file, "--policy", policy]).ok();
    let located = cluster.store.cli(&["object", "locate", "c", object, "--json"]).json();
    let volumes = cluster.all_volumes();
    let place = |chunk: &Value| {
        let volume = volumes.iter().find(|v| chunk["volume"] == u64::from(numbered(v).0));
        (volume.unwrap().clone(), chunk["chunk"].as_str().unwrap().to_owned())
    };
    located["chunks"].as_array().unwrap().iter().map(place).collect()
}

#[test]
fn a_volume_that_is_out_is_a_problem_until_it_is_empty() {
    let scene = Scene::new();
    let cluster = Cluster::start(&scene, 1, &[4, 3]);
    let volumes = cluster.all_volumes();
    let id = |volume: &PathBuf| numbered(volume).to_string();
    // The other six have a chunk of each object, so that nothing can be rebuilt before this one
    // takes chunks again.
    let (spare, out) = (id(&volumes[0]), id(&volumes[1]));
    cluster.store.cli(&["volume", "lock", &spare]).ok();
    for object in ["a", "b", "c"] {
        put(&cluster, &scene, object, "EC42");
    }
    assert_eq!(check(&cluster).code, Some(0));
    cluster.store.cli(&["volume", "rebuild", &out, "--force", "--no-wait"]).ok();
    let answer = check(&cluster);
    let status: Value = serde_json::from_slice(&answer.out).unwrap();
    assert!(has(&status, "volume_not_empty"), "{status}");
    assert_eq!((answer.code, &status["healthy"]), (Some(1), &Value::Bool(false)));

    let rebuild = || {
        let listed = cluster.store.cli(&["volume", "list", "--json"]).lines();
        let number = u64::from(numbered(&volumes[1]).0);
        let (of_it, others): (Vec<_>, Vec<_>) =
            listed.into_iter().partition(|volume| volume["id"] == number);
        assert!(others.iter().all(|volume| volume["rebuild"].is_null()), "{others:?}");
        of_it[0]["rebuild"].clone()
    };
    eventually("every chunk on the volume is found", PATIENCE, || {
        let rebuild = rebuild();
        (rebuild["searched"] == 1000 && rebuild["left"] == 3).then_some(())
    });
    let text = cluster.store.cli(&["volume", "list"]).ok().out;
    assert!(String::from_utf8(text).unwrap().contains("3 chunks left"));
    assert!(has(&cluster.store.status(), "volume_not_empty"));
    let meta = cluster.address(Role::Meta(0)).to_owned();
    eventually("the metrics say so, too", PATIENCE, || {
        let (_, metrics) = get(&meta, "/metrics");
        let says = |line: &str| metrics.lines().any(|l| l == line);
        (says(r#"cairn_problems{kind="volume_not_empty"} 1"#)
            && says(r#"cairn_volumes{state="out"} 1"#)
            && says(r#"cairn_volumes{state="up"} 6"#)
            && says("cairn_repairs_waiting 3"))
        .then_some(())
    });

    cluster.store.cli(&["volume", "unlock", &spare]).ok();
    cluster.store.cli(&["cluster", "status", "--wait", "120s"]).ok();
    assert_eq!(rebuild()["left"], 0);
    // The disk can be pulled.
    for chunk in chunk_files(&volumes[1]) {
        let _ = std::fs::remove_file(chunk);
    }
    for object in ["a", "b", "c"] {
        let repair = cluster.store.cli(&["object", "repair", "c", object, "--json"]).json();
        assert_eq!(repair["before"]["lost"], 0, "{repair}");
    }
}

#[test]
fn a_chunk_server_that_is_stopped_is_missed_at_once() {
    let scene = Scene::new();
    let mut cluster = Cluster::start(&scene, 1, &[4, 2]);
    assert_eq!(check(&cluster).code, Some(0));
    assert_eq!(cluster.daemon(Role::Chunk(1)).stop().code(), Some(0));
    let answer = check(&cluster);
    let status: Value = serde_json::from_slice(&answer.out).unwrap();
    assert_eq!((answer.code, &status["volumes"]["down"]), (Some(1), &Value::from(2)), "{status}");
    assert!(has(&status, "volume_down"), "{status}");
    assert!(has(&status, "policy_unwritable"), "EC42 needs five volumes: {status}");
}

#[test]
fn a_policy_that_cannot_be_written_is_a_problem_while_a_container_names_it() {
    let scene = Scene::new();
    let cluster = Cluster::start(&scene, 1, &[6]);
    assert_eq!(check(&cluster).code, Some(0));
    cluster.store.cli(&["container", "create", "archive", "--policy", "EC63"]).ok();
    let answer = check(&cluster);
    let status: Value = serde_json::from_slice(&answer.out).unwrap();
    assert!(answer.code == Some(1) && has(&status, "policy_unwritable"), "{status}");
    assert!(status["problems"].to_string().contains("EC63"), "{status}");
    cluster.store.cli(&["container", "set", "archive", "--policy", "EC42"]).ok();
    assert_eq!(check(&cluster).code, Some(0));
}

#[test]
fn a_metadata_node_that_starts_trusts_no_volume_that_it_has_not_heard() {
    let scene = Scene::new();
    let mut cluster = Cluster::start(&scene, 1, &[6]);
    assert_eq!(check(&cluster).code, Some(0));
    cluster.daemon(Role::Chunk(0)).freeze();
    cluster.kill(Role::Meta(0));
    cluster.restart(&[Role::Meta(0)]);
    let answer = check(&cluster);
    let status: Value = serde_json::from_slice(&answer.out).unwrap();
    assert_eq!(answer.code, Some(1), "{status}");
    assert!(has(&status, "volume_unheard") || has(&status, "volume_down"), "{status}");
    cluster.daemon(Role::Chunk(0)).signal(Signal::CONT);
    cluster.store.cli(&["cluster", "status", "--wait", "60s"]).ok();
}

#[test]
fn a_metadata_node_without_room_is_a_problem() {
    let scene = Scene::new();
    let mut cluster = Cluster::start_in(&scene, &scene.path(""), CONFIG, 1, &[6]);
    assert_eq!(check(&cluster).code, Some(0));
    cluster.kill(Role::Meta(0));
    scene.file("cairn.toml", format!("{CONFIG}reserve = \"1PiB\"").as_bytes());
    cluster.restart(&[Role::Meta(0)]);
    let status = eventually("the status says so", PATIENCE, || {
        let status = cluster.store.status();
        has(&status, "node_disk_low").then_some(status)
    });
    let problems = status["problems"].to_string();
    assert!(problems.contains(cluster.address(Role::Meta(0))), "{problems}");
    assert!(problems.contains("takes only deletes"), "{problems}");
}

#[test]
fn lost_objects_are_named() {
    let scene = Scene::new();
    let cluster = Cluster::start(&scene, 1, &[6]);
    put(&cluster, &scene, "whole", "SINGLE");
    let places = put(&cluster, &scene, "lost", "SINGLE");
    assert!(cluster.store.cli(&["cluster", "lost", "--json"]).lines().is_empty());
    let (volume, chunk) = &places[0];
    std::fs::remove_file(chunk_path(volume, chunk)).unwrap();
    let repair = cluster.store.cli(&["object", "repair", "c", "lost", "--wait", "60s"]);
    assert!(repair.error.contains("`cairn cluster lost` lists the object"), "{}", repair.error);
    let status = cluster.store.status();
    assert!(has(&status, "objects_lost"), "{status}");
    assert!(status["problems"].to_string().contains("`cairn cluster lost`"), "{status}");
    let lost = cluster.store.cli(&["cluster", "lost", "--json"]).lines();
    let name = |key: &str| lost[0][key].as_str().unwrap().to_owned();
    assert_eq!((lost.len(), name("account"), name("container")), (1, "default".into(), "c".into()));
    assert_eq!(name("object"), "lost");
    assert!(lost[0]["version"].is_u64(), "{lost:?}");
    cluster.store.cli(&["object", "delete", "c", "lost"]).ok();
    cluster.store.cli(&["cluster", "status", "--wait", "60s"]).ok();
    assert!(cluster.store.cli(&["cluster", "lost", "--json"]).lines().is_empty());
}
