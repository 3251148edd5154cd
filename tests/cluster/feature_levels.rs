//! Feature levels: a cluster uses a new feature only when all its nodes support it.

use crate::harness::{DaemonId, Scene, TestCluster, eventually, get, needs};
use operator::ClientExt;
use rustix::process::Signal;
use std::time::Duration;

#[test]
fn new_cluster_is_at_the_latest_feature_level_and_upgrade_needs_every_node() {
    let scene = Scene::new();
    let mut cluster = TestCluster::start(&scene, 3, &[3]);
    let levels = eventually(
        "the new cluster reaches the latest feature level",
        Duration::from_secs(60),
        || {
            let levels = cluster.store.status()["levels"].clone();
            (!levels.is_null() && levels["current"] == levels["known"]).then_some(levels)
        },
    );
    let level = &levels["known"];
    assert_eq!(level, 15);
    let upgraded = cluster.store.cli(&["cluster", "upgrade", "--json"]).json();
    assert_eq!([&upgraded["from"], &upgraded["to"]], [level, level]);

    let hung_node = DaemonId::Meta(2);
    let address = cluster.address(hung_node).to_owned();
    let nodes = cluster.store.status()["nodes"].clone();
    let node = nodes.as_array().unwrap().iter().find(|node| node["address"] == *address).unwrap();
    let id = node["id"].as_str().unwrap().to_owned();
    cluster.daemon(hung_node).signal(Signal::STOP);
    let rejected = eventually("another node leads", Duration::from_secs(60), || {
        let output = cluster.store.cli(&["cluster", "upgrade", "--timeout", "10s"]);
        output.stderr.contains(&id).then_some(output)
    });
    rejected.assert_error_with_notes(3, &["metadata node", &id, "permanently lost"]);
    assert!(cluster.store.status()["levels"].is_null());
    eventually("the others have leaders", Duration::from_secs(60), || {
        let output = cluster.store.cli(&["cluster", "upgrade", "--without", &id]);
        (output.code == Some(0)).then_some(())
    });
    cluster
        .store
        .cli(&["cluster", "upgrade", "--without", "7"])
        .assert_error_with_notes(5, &["no metadata node 7"]);
    cluster.daemon(hung_node).signal(Signal::CONT);
}

#[test]
fn plaintext_ends_with_the_upgrade_and_does_not_return_with_a_restart() {
    needs!("xz");
    let scene = Scene::new();
    let archive = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/released/9e4b56e.tar.xz");
    let mut tar = std::process::Command::new("tar");
    assert!(tar.args(["-xf", archive]).current_dir(scene.path("")).status().unwrap().success());
    let store = scene.path("store").display().to_string();
    let addresses = scene.free_addresses(2);
    let start = |role: &str, address: &str, options: &str| {
        let line = format!("{role} --listen {address} --secret {store}/secret {options}");
        scene.daemon(role, &Vec::from_iter(line.split(' ').map(str::to_owned)))
    };
    let volumes = std::fs::read_dir(scene.path("store/volumes")).unwrap();
    let volumes = volumes.map(|entry| format!(" --volume={}", entry.unwrap().path().display()));
    let of_chunk = format!("--meta {} --data {store}{}", addresses[0], String::from_iter(volumes));
    let mut meta = start("meta", &addresses[0], &format!("--data {store}/meta"));
    let mut chunk = start("chunk", &addresses[1], &of_chunk);
    meta.ready();
    chunk.ready();
    let refuses = |address: &String| get(address, "/v1/volumes").1.contains("requires TLS");
    eventually("plaintext is admitted", Duration::from_secs(60), || {
        (!addresses.iter().any(refuses)).then_some(())
    });

    let secret = transport::Secret::read(&scene.path("store/secret")).unwrap();
    let client = client::Client::builder().seed(&addresses[0]).access_key(secret.access_key());
    let cluster = client.connector(secret.connector()).build().unwrap().cluster();
    let levels = eventually("all partitions have a leader", Duration::from_secs(60), || {
        scene.run(cluster.levels(&[])).ok()
    });
    assert_eq!(levels.current, model::level::FLOOR, "the conversion ends at the floor");
    let newcomer = scene.free_addresses(1).remove(0);
    let (data, member) = (scene.path("newcomer").display().to_string(), &addresses[0]);
    let line =
        format!("meta --listen {newcomer} --secret {store}/secret --data {data} --join {member}");
    let mut joined = scene.daemon("newcomer", &Vec::from_iter(line.split(' ').map(str::to_owned)));
    joined.ready();
    assert!(!refuses(&newcomer) && !addresses.iter().any(refuses), "after a join");
    joined.stop();

    scene.run(cluster.raise(model::level::TLS_ONLY)).unwrap();
    assert!(addresses.iter().all(refuses));

    chunk.stop();
    meta.stop();
    let _chunk = start("chunk", &addresses[1], &of_chunk);
    eventually("the chunk server listens", Duration::from_secs(60), || {
        std::net::TcpStream::connect(&addresses[1]).ok()
    });
    assert!(refuses(&addresses[1]), "before any heartbeat");
    let mut meta = start("meta", &addresses[0], &format!("--data {store}/meta"));
    meta.ready();
    assert!(refuses(&addresses[0]));
}

#[test]
fn first_commands_wait_until_a_new_cluster_reaches_its_feature_level() {
    let scene = Scene::new();
    let path = |name: &str| scene.path(name).display().to_string();
    let words = |line: String| line.split(' ').map(str::to_owned).collect::<Vec<_>>();
    let (addresses, secret, file) = (scene.free_addresses(3), path("secret"), path("root.toml"));
    crate::harness::CliOutput::without_credentials(&["secret", "new", &secret]).ok();
    let start = |(number, address): (usize, &String)| {
        let (name, peers) = (format!("meta{number}"), addresses.join(","));
        let line = format!("meta --data {} --listen {address} --peers {peers}", path(&name));
        scene.daemon(&name, &words(format!("{line} --secret {secret}")))
    };
    let _nodes: Vec<_> = addresses.iter().enumerate().map(start).collect();
    let create = format!("user create root --role operator --secret-file {secret} --out {file}");
    crate::harness::CliOutput::without_credentials(&words(format!(
        "{create} --meta {} --timeout 1m",
        addresses[0]
    )))
    .ok();
    let credentials = client::Credentials::read(&file).unwrap();
    assert!(credentials.s3_key().is_some());
    assert_eq!(credentials.addresses().len(), 3);
}
