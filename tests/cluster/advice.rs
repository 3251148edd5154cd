//! The next step of a finding leads to a healthy store. Most findings are followed where their fault is tested.

use crate::harness::{
    CHUNKED_BYTES, CliOutput, Scene, Store, TestCluster, chunk_files, read_volume_id, seeded_bytes,
};

const CONFIG: &str = r#"
[metadata]
partitions = 1
delete_grace = "1s"
default_policy = "TWOCOPIES"
"#;

fn start<'a>(scene: &'a Scene, volumes: &[usize]) -> TestCluster<'a> {
    TestCluster::start_in(scene, &scene.path(""), CONFIG, 1, volumes)
}

fn put(scene: &Scene, store: &Store) {
    let file = scene.file("from", &seeded_bytes(1, CHUNKED_BYTES));
    store.cli(&["object", "put", "--create-bucket", "c", "o", file.to_str().unwrap()]).ok();
}

#[test]
fn a_cluster_without_volumes_gets_some() {
    let scene = Scene::new();
    let path = |name: &str| scene.path(name).display().to_string();
    let words = |line: String| Vec::from_iter(line.split(' ').map(str::to_owned));
    let (secret, credentials) = (path("secret"), path("credentials.toml"));
    let config = scene.file("cairn.toml", CONFIG.as_bytes()).display().to_string();
    let address = scene.free_addresses(1).remove(0);
    CliOutput::without_credentials(&["secret", "new", &secret]).ok();
    let meta = format!("meta --config {config} --listen {address} --peers {address}");
    let mut meta =
        scene.daemon("meta", &words(format!("{meta} --data {} --secret {secret}", path("meta"))));
    meta.ready();
    let user = format!("user create root --role operator --secret-file {secret} --meta {address}");
    CliOutput::without_credentials(&words(format!("{user} --out {credentials}"))).ok();

    let chunk = format!(
        "chunk --listen 127.0.0.1:0 --meta {address} --secret {secret} --data {} --volume {} --volume {}",
        path("chunk"),
        path("a"),
        path("b")
    );
    let mut chunk_server = None;
    Store { credentials: credentials.into() }
        .follow("no_volumes")
        .by_hand("add volumes", || chunk_server = Some(scene.daemon("chunk", &words(chunk))))
        .until_healthy();
}

#[test]
fn a_repair_without_a_writable_volume_gets_one() {
    let scene = Scene::new();
    let cluster = start(&scene, &[3]);
    let (store, volumes) = (&cluster.store, cluster.all_volumes());
    let lock = |index: usize| {
        store.cli(&["volume", "lock", &read_volume_id(&volumes[index]).to_string()]).ok()
    };
    lock(0);
    put(&scene, store);
    lock(1);
    std::fs::remove_file(chunk_files(&volumes[1]).remove(0)).unwrap();
    store.cli(&["object", "repair", "c", "o"]);
    store.follow("repairs_without_volume").run("volume unlock").until_healthy();
}

#[test]
fn a_paused_host_is_resumed() {
    let scene = Scene::new();
    let cluster = start(&scene, &[1, 1]);
    put(&scene, &cluster.store);
    cluster.store.cli(&["host", "pause", "host0", "1h"]).ok();
    cluster.store.follow("host_paused").run("host resume").until_healthy();
}
