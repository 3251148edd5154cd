//! Metadata nodes that hang (SIGSTOP), or whose disk does: commands and writers go on within seconds.

use crate::harness::{
    Cluster, Load, Mount, Role, Scene, content, eventually, get, leader_of, leaders,
};
use rustix::process::Signal;
use std::time::{Duration, Instant};

const PATIENCE: Duration = Duration::from_secs(60);

/// How long a call of a writer is tried.
const DEADLINE: Duration = Duration::from_secs(10);

/// How long a command may take: a second for the node that hangs and an election, on a busy machine.
const SECONDS: Duration = Duration::from_secs(20);

/// One partition beside the directory: a node is left that leads neither.
const CONFIG: &str = r#"
[metadata]
partitions = 1
delete_grace = "1s"
volume_silence = "3s"
"#;

/// Runs commands, each in a process that has yet to find out which node hangs.
#[track_caller]
fn commands_go_on(cluster: &Cluster, file: &str, round: &str) {
    for n in 0..6 {
        let object = format!("{round}{n}");
        for command in [
            &["object", "put", "c", &object, file, "--policy", "THREECOPIES"][..],
            &["object", "show", "c", &object],
            &["container", "create", &object],
            &["volume", "list"],
        ] {
            let begun = Instant::now();
            cluster.store.cli(command).ok();
            assert!(begun.elapsed() < SECONDS, "{command:?} took {:?}", begun.elapsed());
        }
    }
}

#[test]
fn commands_go_on_while_a_metadata_node_hangs() {
    let scene = Scene::new();
    let mut cluster = Cluster::start_in(&scene, &scene.path(""), CONFIG, 3, &[3]);
    let client = cluster.store.client(DEADLINE);
    let file = scene.file("file", &content(1, 100_000));
    let load = Load::start(&scene, &client, 2, "THREECOPIES", 1);
    let writes_go_on = |since| {
        eventually("writes are acknowledged", PATIENCE, || {
            (load.fewest_acknowledged(since) >= 5).then_some(())
        });
    };
    writes_go_on(Instant::now());
    let leading = leaders(&scene, &client);
    let follows = |&node: &usize| !leading.contains(cluster.address(Role::Meta(node)));
    let follower = (0..3).find(follows).unwrap();
    for hangs in ["follower", "leader"] {
        let node = match hangs {
            "follower" => follower,
            _ => {
                let leader = || leader_of(&scene, &client, "load0");
                cluster.meta_at(&eventually("there is a leader", PATIENCE, leader))
            }
        };
        cluster.daemon(Role::Meta(node)).freeze();
        let since = Instant::now();
        commands_go_on(&cluster, file.to_str().unwrap(), hangs);
        writes_go_on(since);
        cluster.daemon(Role::Meta(node)).signal(Signal::CONT);
        cluster.store.wait_until_healthy();
    }
    let done = load.finish(&scene);
    done.check(&scene, &client);
    let (acknowledged, failed) = done.counts();
    assert!(failed == 0, "{acknowledged} writes acknowledged, {failed} failed");
}

#[test]
fn a_metadata_node_whose_disk_hangs_is_named_and_stops_leading() {
    let scene = Scene::new();
    let mut disks = Vec::new();
    for node in 0..3 {
        // The data directory of the node.
        let Some(disk) = Mount::new(&scene, &format!("meta{node}"), 1024) else { return };
        std::fs::remove_dir(disk.path().join("lost+found")).unwrap();
        disks.push(disk);
    }
    let cluster = Cluster::start_in(&scene, &scene.path(""), CONFIG, 3, &[3]);
    let client = cluster.store.client(DEADLINE);
    let file = scene.file("file", &content(1, 100_000));
    let put = |object: &str| {
        let file = file.to_str().unwrap();
        cluster.store.cli(&["object", "put", "c", object, file, "--policy", "THREECOPIES"]).ok();
    };
    put("before");
    let leader = || leader_of(&scene, &client, "c");
    let address = eventually("there is a leader", PATIENCE, leader);
    let problem = || {
        let status = cluster.store.status();
        let kinds = status["problem_kinds"].as_array().unwrap().clone();
        kinds.contains(&"node_disk_hangs".into()).then(|| status["problems"].to_string())
    };

    let frozen = disks[cluster.meta_at(&address)].freeze();
    put("meanwhile");
    let named = eventually("the status names the node", PATIENCE, problem);
    assert!(named.contains(&address), "{named}");
    let (code, why) = get(&address, "/health/ready");
    assert!(code == 503 && why.contains("hangs"), "{code}: {why}");
    commands_go_on(&cluster, file.to_str().unwrap(), "after");

    drop(frozen);
    cluster.store.wait_until_healthy();
    assert_eq!(get(&address, "/health/ready").0, 200);
    put("again");
}
