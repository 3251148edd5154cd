//! `cairn cluster status` and the metrics report a problem for as long as data is at risk.

use crate::harness::{
    CliOutput, DaemonId, Scene, TestCluster, chunk_files, chunk_path, eventually, get,
    read_volume_id, seeded_bytes,
};
use rustix::process::Signal;
use serde_json::Value;
use std::{path::PathBuf, time::Duration};

const TIMEOUT: Duration = Duration::from_secs(120);

/// Like the harness's configuration, but with fewer partitions.
const CONFIG: &str = r#"
[metadata]
partitions = 2
delete_grace = "1s"
"#;

fn has_problem(status: &Value, kind: &str) -> bool {
    status["problem_kinds"].as_array().is_some_and(|kinds| kinds.iter().any(|k| k == kind))
}

fn check_status(cluster: &TestCluster) -> CliOutput {
    cluster.store.cli(&["cluster", "status", "--check", "--json"])
}

/// Stores an object. Returns the volume and the chunk name for each position.
fn put(cluster: &TestCluster, scene: &Scene, object: &str, policy: &str) -> Vec<(PathBuf, String)> {
    let file = scene.file("from", &seeded_bytes(3, 300_000));
    let file = file.to_str().unwrap();
    cluster
        .store
        .cli(&["object", "put", "--create-bucket", "c", object, file, "--policy", policy])
        .ok();
    let located = cluster.store.cli(&["object", "locate", "c", object, "--json"]).json();
    let volumes = cluster.all_volumes();
    let locate = |chunk: &Value| {
        let volume = volumes.iter().find(|v| chunk["volume"] == u64::from(read_volume_id(v).0));
        (volume.unwrap().clone(), chunk["chunk"].as_str().unwrap().to_owned())
    };
    located["chunks"].as_array().unwrap().iter().map(locate).collect()
}

#[test]
fn volume_marked_out_is_a_problem_until_it_is_empty() {
    let scene = Scene::new();
    let cluster = TestCluster::start(&scene, 1, &[4, 3]);
    let volumes = cluster.all_volumes();
    let id = |volume: &PathBuf| read_volume_id(volume).to_string();
    // The other six volumes each hold a chunk of every object, so nothing can be rebuilt until the spare is unlocked.
    let (spare, out) = (id(&volumes[0]), id(&volumes[1]));
    cluster.store.cli(&["volume", "lock", &spare]).ok();
    for object in ["a", "b", "c"] {
        put(&cluster, &scene, object, "EC42");
    }
    assert_eq!(check_status(&cluster).code, Some(0));
    cluster.store.cli(&["volume", "rebuild", &out, "--force", "--no-wait"]).ok();
    let output = check_status(&cluster);
    let status: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert!(has_problem(&status, "volume_not_empty"), "{status}");
    assert_eq!((output.code, &status["healthy"]), (Some(1), &Value::Bool(false)));

    let rebuild = || {
        let volume_list = cluster.store.cli(&["volume", "list", "--json"]).lines();
        let number = u64::from(read_volume_id(&volumes[1]).0);
        let (matching, others): (Vec<_>, Vec<_>) =
            volume_list.into_iter().partition(|volume| volume["id"] == number);
        assert!(others.iter().all(|volume| volume["rebuild"].is_null()), "{others:?}");
        matching[0]["rebuild"].clone()
    };
    eventually("every chunk on the volume is found", TIMEOUT, || {
        let rebuild = rebuild();
        (rebuild["searched"] == 1000 && rebuild["left"] == 3).then_some(())
    });
    let text = cluster.store.cli(&["volume", "list"]).ok().stdout;
    assert!(String::from_utf8(text).unwrap().contains("3 chunks left"));
    assert!(has_problem(&cluster.store.status(), "volume_not_empty"));
    let meta = cluster.address(DaemonId::Meta(0)).to_owned();
    eventually("the metrics report the same", TIMEOUT, || {
        let (_, metrics) = get(&meta, "/metrics");
        let has_line = |line: &str| metrics.lines().any(|l| l == line);
        (has_line(r#"cairn_problems{kind="volume_not_empty"} 1"#)
            && has_line(r#"cairn_volumes{state="out"} 1"#)
            && has_line(r#"cairn_volumes{state="up"} 6"#)
            && has_line("cairn_repairs_waiting 3"))
        .then_some(())
    });

    cluster.store.cli(&["volume", "unlock", &spare]).ok();
    cluster.store.cli(&["cluster", "status", "--wait", "120s"]).ok();
    assert_eq!(rebuild()["left"], 0);
    // The disk can now be removed safely.
    for chunk in chunk_files(&volumes[1]) {
        let _ = std::fs::remove_file(chunk);
    }
    for object in ["a", "b", "c"] {
        let repair = cluster.store.cli(&["object", "repair", "c", object, "--json"]).json();
        assert_eq!(repair["before"]["lost"], 0, "{repair}");
    }
}

#[test]
fn stopped_chunk_server_is_reported_down_immediately() {
    let scene = Scene::new();
    let mut cluster = TestCluster::start(&scene, 1, &[4, 2]);
    assert_eq!(check_status(&cluster).code, Some(0));
    assert_eq!(cluster.daemon(DaemonId::Chunk(1)).stop().code(), Some(0));
    let output = check_status(&cluster);
    let status: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!((output.code, &status["volumes"]["down"]), (Some(1), &Value::from(2)), "{status}");
    assert!(has_problem(&status, "volume_down"), "{status}");
    assert!(has_problem(&status, "policy_unwritable"), "EC42 needs five volumes: {status}");
}

#[test]
fn unwritable_policy_is_a_problem_while_a_container_uses_it() {
    let scene = Scene::new();
    let cluster = TestCluster::start(&scene, 1, &[6]);
    assert_eq!(check_status(&cluster).code, Some(0));
    cluster.store.cli(&["container", "create", "archive", "--policy", "EC63"]).ok();
    let output = check_status(&cluster);
    let status: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert!(output.code == Some(1) && has_problem(&status, "policy_unwritable"), "{status}");
    assert!(status["problems"].to_string().contains("EC63"), "{status}");
    let step = cluster.store.follow("policy_unwritable");
    step.run_with("bucket set", &[("POLICY", "EC42")]).until_healthy();
    assert_eq!(check_status(&cluster).code, Some(0));
}

#[test]
fn restarted_metadata_node_trusts_no_volume_before_its_heartbeat() {
    let scene = Scene::new();
    let mut cluster = TestCluster::start(&scene, 1, &[6]);
    assert_eq!(check_status(&cluster).code, Some(0));
    cluster.daemon(DaemonId::Chunk(0)).freeze();
    cluster.kill(DaemonId::Meta(0));
    cluster.restart(&[DaemonId::Meta(0)]);
    let output = check_status(&cluster);
    let status: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(output.code, Some(1), "{status}");
    assert!(
        has_problem(&status, "volume_unheard") || has_problem(&status, "volume_down"),
        "{status}"
    );
    cluster.daemon(DaemonId::Chunk(0)).signal(Signal::CONT);
    cluster.store.cli(&["cluster", "status", "--wait", "60s"]).ok();
}

#[test]
fn low_disk_space_on_a_metadata_node_is_a_problem() {
    let scene = Scene::new();
    let mut cluster = TestCluster::start_in(&scene, &scene.path(""), CONFIG, 1, &[6]);
    assert_eq!(check_status(&cluster).code, Some(0));
    cluster.kill(DaemonId::Meta(0));
    scene.file("cairn.toml", format!("{CONFIG}reserve = \"1PiB\"").as_bytes());
    cluster.restart(&[DaemonId::Meta(0)]);
    let status = eventually("the status reports the low disk space", TIMEOUT, || {
        let status = cluster.store.status();
        has_problem(&status, "node_disk_low").then_some(status)
    });
    let problems = status["problems"].to_string();
    assert!(problems.contains(cluster.address(DaemonId::Meta(0))), "{problems}");
    assert!(problems.contains("accepts only deletes"), "{problems}");
}

#[test]
fn lost_objects_are_listed() {
    let scene = Scene::new();
    let cluster = TestCluster::start(&scene, 1, &[6]);
    put(&cluster, &scene, "whole", "SINGLE");
    let chunk_locations = put(&cluster, &scene, "lost", "SINGLE");
    assert!(cluster.store.cli(&["cluster", "lost", "--json"]).lines().is_empty());
    let (volume, chunk) = &chunk_locations[0];
    std::fs::remove_file(chunk_path(volume, chunk)).unwrap();
    let repair = cluster.store.cli(&["object", "repair", "c", "lost", "--wait", "60s"]);
    assert!(repair.stderr.contains("`cairn cluster lost` lists the object"), "{}", repair.stderr);
    let status = cluster.store.status();
    assert!(has_problem(&status, "objects_lost"), "{status}");
    assert!(status["problems"].to_string().contains("`cairn cluster lost`"), "{status}");
    let lost = cluster.store.cli(&["cluster", "lost", "--json"]).lines();
    let name = |key: &str| lost[0][key].as_str().unwrap().to_owned();
    assert_eq!((lost.len(), name("account"), name("container")), (1, "default".into(), "c".into()));
    assert_eq!(name("object"), "lost");
    assert!(lost[0]["version"].is_u64(), "{lost:?}");
    let delete = || drop(cluster.store.cli(&["object", "delete", "c", "lost"]).ok());
    cluster.store.follow("objects_lost").by_hand("delete those", delete).until_healthy();
    assert!(cluster.store.cli(&["cluster", "lost", "--json"]).lines().is_empty());
}
