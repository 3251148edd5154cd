//! A metadata node hangs (SIGSTOP), or its disk does. Commands must continue, and no leader may change needlessly.

use crate::harness::{
    CHUNKED_BYTES, DaemonId, Scene, TestCluster, TestMount, caught_up, eventually, get, leader_of,
    leaders, needs, seeded_bytes,
};
use rustix::process::Signal;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(60);

/// The election timeout of a follower that has lost its last election to a longer log. Other followers wait half as long.
const LONGEST_ELECTION_TIMEOUT: Duration = Duration::from_millis(6500);

/// How long a client retries one call. It waits for the same election as commands.
const DEADLINE: Duration = COMMAND_TIMEOUT;

/// The `--timeout` of a command: one second lost on the hung node, plus an election, on a busy machine.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(20);

/// One data partition and the cluster partition, so that at least one of the three nodes leads neither.
const CONFIG: &str = r#"
[metadata]
partitions = 1
delete_grace = "1s"
"#;

/// Runs commands, each in a new process that does not know yet which node hangs.
#[track_caller]
fn assert_commands_work(cluster: &TestCluster, file: &str, round: &str) {
    let timeout = format!("--timeout={}s", COMMAND_TIMEOUT.as_secs());
    for n in 0..6 {
        let object = format!("{round}{n}");
        for command in [
            &["object", "put", "--create-bucket", "c", &object, file, "--policy", "THREECOPIES"][..],
            &["object", "show", "c", &object],
            &["container", "create", &object],
            &["volume", "list"],
        ] {
            let output = cluster.store.cli(&[command, &[timeout.as_str()]].concat());
            let is_unavailable = output.code == Some(3);
            assert!(
                !is_unavailable,
                "not within {COMMAND_TIMEOUT:?}: {command:?}: {}",
                output.stderr
            );
            output.ok();
        }
    }
}

#[test]
fn follower_that_resumes_does_not_depose_its_leader() {
    let scene = Scene::new();
    let mut cluster = TestCluster::start_in(&scene, &scene.path(""), CONFIG, 3, &[3]);
    let client = cluster.store.client(DEADLINE);
    let terms = |cluster: &TestCluster| {
        cluster.store.wait_until_healthy();
        let status = cluster.store.status();
        Vec::from_iter(status["partitions"].as_array().unwrap().iter().map(|p| p["term"].as_u64()))
    };
    // A busy machine may cause an election of its own during any one suspension.
    eventually("a suspension leaves the terms unchanged", TIMEOUT, || {
        let (before, leading) = (terms(&cluster), leaders(&scene, &client));
        let follower =
            (0..3).map(DaemonId::Meta).find(|&node| !leading.contains(cluster.address(node)))?;
        cluster.daemon(follower).freeze();
        std::thread::sleep(LONGEST_ELECTION_TIMEOUT);
        cluster.daemon(follower).signal(Signal::CONT);
        eventually("the follower catches up", TIMEOUT, || {
            caught_up(&scene, &client, cluster.address(follower))
        });
        (terms(&cluster) == before).then_some(())
    });
}

/// The daemons stop and go as under a tight CPU quota, and then get no processor for longer than any timeout.
#[test]
fn starved_daemons_keep_their_leaders_and_volumes() {
    let scene = Scene::new();
    let mut cluster = TestCluster::start_in(&scene, &scene.path(""), CONFIG, 3, &[3]);
    let failures = |cluster: &mut TestCluster| {
        cluster.store.wait_until_healthy();
        [0, 1, 2].map(DaemonId::Meta).map(|node| {
            let changes = eventually("the node counts changes of leader", TIMEOUT, || {
                let metrics = get(cluster.address(node), "/metrics").1;
                let mut lines = metrics.lines().map(str::to_owned);
                lines.find(|line| line.starts_with("cairn_leader_changes_total"))
            });
            (changes, cluster.daemon(node).log().matches("is marked down").count())
        })
    };
    let before = failures(&mut cluster);
    for millis in [900, 900, 900, 900, 6000] {
        for id in cluster.daemon_ids() {
            cluster.daemon(id).signal(Signal::STOP);
        }
        std::thread::sleep(Duration::from_millis(millis));
        for id in cluster.daemon_ids() {
            cluster.daemon(id).signal(Signal::CONT);
            assert_eq!(get(cluster.address(id), "/health/live").0, 200);
        }
    }
    assert_eq!(failures(&mut cluster), before);
}

#[test]
fn metadata_node_with_a_hung_disk_is_reported_and_steps_down() {
    needs!("mounts");
    let scene = Scene::new();
    let mut disks = Vec::new();
    for node in 0..3 {
        // This mount point becomes the node's data directory.
        let disk = TestMount::new(&scene, &format!("meta{node}"), 1024);
        std::fs::remove_dir(disk.path().join("lost+found")).unwrap();
        disks.push(disk);
    }
    let config = format!("{CONFIG}default_policy = \"THREECOPIES\"");
    let cluster = TestCluster::start_in(&scene, &scene.path(""), &config, 3, &[3]);
    let client = cluster.store.client(DEADLINE);
    let file = scene.file("file", &seeded_bytes(1, CHUNKED_BYTES));
    let put = |object: &str| {
        let file = file.to_str().unwrap();
        cluster
            .store
            .cli(&[
                "object",
                "put",
                "--create-bucket",
                "c",
                object,
                file,
                "--policy",
                "THREECOPIES",
                "--timeout=20s",
            ])
            .ok();
    };
    put("before");
    let leader = || leader_of(&scene, &client, "c");
    let address = eventually("there is a leader", TIMEOUT, leader);
    let problem = || {
        let status = cluster.store.status();
        let kinds = status["problem_kinds"].as_array().unwrap().clone();
        kinds.contains(&"node_disk_hangs".into()).then(|| status["problems"].to_string())
    };

    let frozen = disks[cluster.meta_at(&address)].freeze();
    put("meanwhile");
    let problems = eventually("the status reports the node", TIMEOUT, problem);
    assert!(problems.contains(&address), "{problems}");
    let (code, body) = get(&address, "/health/ready");
    assert!(code == 503 && body.contains("hangs"), "{code}: {body}");
    assert_commands_work(&cluster, file.to_str().unwrap(), "after");

    let step = cluster.store.follow("node_disk_hangs");
    step.by_hand("check the metadata nodes", || drop(frozen)).until_healthy();
    eventually("the node is ready", TIMEOUT, || {
        (get(&address, "/health/ready").0 == 200).then_some(())
    });
    put("again");
}
