//! Objects with sizes around every boundary are readable, also after as many losses as the policy tolerates.

use crate::harness::{
    DaemonId, Scene, Store, TestCluster, chunk_files, empty_volume, names, seeded_bytes, within,
};
use client::{Client, Source};
use std::{collections::BTreeSet, time::Duration};

/// Data bytes in a stripe of EC63.
const STRIPE: usize = 6 * 65_536;

/// Data bytes in a metachunk of `EC63S`, whose chunks have four blocks.
const METACHUNK: usize = 4 * STRIPE;

/// More than a metachunk of `EC63`, whose chunks have the default 512 blocks.
const LARGE: usize = 210_000_000;

const TIMEOUT: Duration = Duration::from_secs(120);

async fn put(client: &Client, name: &str, policy: &str, bytes: Vec<u8>) {
    let (account, container, object) = names("shapes", name);
    let size = bytes.len() as u64;
    let put = client.put_object(&account, &container, &object, Source::from(bytes));
    let stored = within(TIMEOUT, name, put.policy(policy.parse().unwrap())).await.unwrap();
    assert_eq!((stored.size, stored.dropped), (size, 0), "{name}");
    // An empty object has no chunks to lose.
    assert!(stored.tolerance == 3 || size == 0, "{name}: {}", stored.tolerance);
}

async fn read(client: &Client, name: &str) -> bytes::Bytes {
    let (account, container, object) = names("shapes", name);
    let download = client.get_object(&account, &container, &object);
    within(TIMEOUT, name, async { download.await.unwrap().bytes().await.unwrap() }).await
}

/// Reads every object and compares its data.
fn check_objects(scene: &Scene, client: &Client, cases: &[(usize, &str)]) {
    for &(size, policy) in cases {
        let bytes = scene.run(read(client, &format!("{size}")));
        assert!(bytes[..] == seeded_bytes(size as u64, size)[..], "{size} bytes in {policy}");
    }
}

/// Checks the large object through the standard output of the command line.
fn check_large(store: &Store, large: &[u8]) {
    let stdout = store.cli(&["object", "get", "shapes", "large", "-"]).ok().stdout;
    assert!(stdout == large, "received {} of {LARGE} bytes", stdout.len());
}

#[test]
fn objects_of_every_size_survive_the_loss_of_three_volumes() {
    let scene = Scene::heavy();
    let mut cluster = TestCluster::without_packs(&scene, 1, &[3, 3, 3]);
    let client = cluster.store.client(Duration::from_secs(30));
    let mut cases: Vec<(usize, &str)> =
        [0, 1, 1023, 65_535, 65_536, 65_537, STRIPE - 1, STRIPE, STRIPE + 1]
            .map(|size| (size, "EC63"))
            .to_vec();
    for boundary in [METACHUNK, 3 * METACHUNK] {
        cases.extend([boundary - 1, boundary, boundary + 1].map(|size| (size, "EC63S")));
    }
    for &(size, policy) in &cases {
        let bytes = seeded_bytes(size as u64, size);
        scene.run(put(&client, &format!("{size}"), policy, bytes));
    }
    let large = seeded_bytes(300, LARGE);
    let file = scene.file("large", &large);
    let file = file.to_str().unwrap();
    let arguments =
        ["object", "put", "--create-bucket", "shapes", "large", file, "--policy", "EC63", "--json"];
    let stored = cluster.store.cli(&arguments).json();
    assert_eq!((&stored["size"], &stored["dropped"]), (&LARGE.into(), &0.into()));
    std::fs::remove_file(file).unwrap();

    let (account, container, object) = names("shapes", &(3 * METACHUNK + 1).to_string());
    let located = scene.run(client.locate_object(&account, &container, &object));
    let metachunks: BTreeSet<_> =
        located.unwrap().chunks.iter().map(|c| c.name.metachunk).collect();
    assert_eq!(metachunks.len(), 4);

    check_objects(&scene, &client, &cases);
    check_large(&cluster.store, &large);

    // One volume of each server loses its chunks, while the server keeps running.
    for server in 0..3 {
        assert!(empty_volume(&cluster.volumes(server)[server]) > 0);
    }
    check_objects(&scene, &client, &cases);
    check_large(&cluster.store, &large);

    // Write new objects, which have all their chunks. Then kill a whole server.
    let cases: Vec<_> = cases.iter().map(|&(size, policy)| (size + 7, policy)).collect();
    for &(size, policy) in &cases {
        let bytes = seeded_bytes(size as u64, size);
        scene.run(put(&client, &format!("{size}"), policy, bytes));
    }
    assert!(cluster.all_volumes().iter().all(|v| !chunk_files(v).is_empty()));
    cluster.kill(DaemonId::Chunk(1));
    check_objects(&scene, &client, &cases);
    // A new client, which never connected to that server, can read too.
    let client = cluster.store.client(Duration::from_secs(30));
    check_objects(&scene, &client, &cases);
    cluster.wait_until_down(3);
    check_objects(&scene, &client, &cases);
    cluster.restart(&[DaemonId::Chunk(1)]);
    cluster.store.wait_until_healthy();
    check_objects(&scene, &client, &cases);
}
