//! A gateway in a cluster whose feature level is too low for it.

use super::TIMEOUT;
use crate::harness::{Scene, eventually, get, needs};
use client::Client;
use std::process::Command;
use transport::Secret;

const RELEASED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/released/9e4b56e.tar.xz");

#[test]
fn gateway_waits_until_its_cluster_is_upgraded() {
    needs!("xz");
    let scene = Scene::new();
    let mut tar = Command::new("tar");
    tar.args(["-xf", RELEASED, "store/meta", "store/secret"]).current_dir(scene.path(""));
    assert!(tar.status().unwrap().success());
    let [data, secret] =
        ["store/meta", "store/secret"].map(|name| scene.path(name).display().to_string());
    let arguments = ["meta", "--listen", "127.0.0.1:0", "--data", &data, "--secret", &secret];
    let mut node = scene.daemon("meta", &arguments.map(Into::into));
    let meta = node.ready()["address"].as_str().unwrap().to_owned();

    // A gateway prints its ports only when it is ready, so they are chosen here.
    let [swift, cdn, admin] = [(); 3].map(|()| scene.free_address());
    let line =
        format!("gateway --listen {swift} --cdn-listen {cdn} --admin-listen {admin} --meta {meta}");
    let arguments: Vec<_> = line.split(' ').chain(["--secret", &secret]).map(Into::into).collect();
    let mut gateway = scene.daemon("gateway", &arguments);
    let advice = "cairn cluster upgrade";
    eventually("the log recommends the upgrade", TIMEOUT, || {
        gateway.log().contains(advice).then_some(())
    });
    let pages = [
        (&swift, "/healthcheck", 200),
        (&swift, "/v1/AUTH_alpha/plain", 401),
        (&cdn, "/cdn/AUTH_alpha/plain/o", 404),
        (&admin, "/health/ready", 200),
    ];
    for (address, path, _) in pages {
        let (status, body) = get(address, path);
        assert!(status == 503 && body.contains(advice), "{path}: {status} {body}");
    }
    assert!(!gateway.is_ready());

    let secret = Secret::read(secret.as_ref()).unwrap();
    let client = Client::builder().seed(meta).access_key(secret.access_key());
    let cluster = client.connector(secret.connector()).build().unwrap().cluster();
    scene.run(cluster.raise(2)).unwrap();
    gateway.ready();
    for (address, path, status) in pages {
        assert_eq!(get(address, path).0, status, "{path}");
    }
}
