//! Objects made of parts, on real daemons and at the command line.

use crate::harness::{Cluster, Role, Scene, chunk_files, content, names, numbered};
use client::TrustLevel;
use std::time::Duration;

const PART_BYTES: usize = 1000;

#[test]
fn parts_of_versions_and_of_open_uploads_are_rebuilt() {
    let scene = Scene::new();
    let mut cluster = Cluster::start(&scene, 1, &[2, 1]);
    let client = cluster.store.client(Duration::from_secs(30));
    let bytes = content(1, 3 * PART_BYTES);
    cluster.store.cli(&["container", "create", "c", "--policy", "TWOCOPIES"]).ok();
    let [done, open] = ["done", "open"].map(|name| {
        let (a, c, o) = names("c", name);
        let id = scene.run(client.create_upload(&a, &c, &o)).unwrap();
        let upload = scene.run(client.list_parts(&a, &c, &o, id, 0, 0)).unwrap().upload;
        let put = |(n, part): (_, &[u8])| {
            scene.run(client.put_part(&a, &c, &upload, n, part.to_vec())).unwrap()
        };
        let parts: Vec<_> = (1..).zip(bytes.chunks(PART_BYTES)).map(put).collect();
        client.complete_upload(&a, &c, &o, id, &parts)
    });
    let etag = scene.run(done).unwrap().etag.unwrap();

    let volume = cluster.volumes(1).remove(0);
    assert_eq!(chunk_files(&volume).len(), 6, "each server has a copy of each part");
    let id = numbered(&volume).to_string();
    cluster.kill(Role::Chunk(1));
    std::fs::remove_dir_all(&volume).unwrap();
    let cli = |arguments: &[&str]| cluster.store.cli(arguments);
    let report = cli(&["volume", "rebuild", &id, "--force", "--json"]).json();
    assert_eq!((&report["done"], &report["found"]), (&true.into(), &6.into()), "{report}");

    scene.run(open).unwrap();
    cli(&["object", "link", "c", "done", "c", "link"]).ok();
    for name in ["done", "open", "link"] {
        let (a, c, o) = names("c", name);
        assert!(scene.run(client.head_object(&a, &c, &o).trust(TrustLevel::Complete)).unwrap());
        assert_eq!(cli(&["object", "get", "c", name, "-"]).ok().out, bytes);
    }
    let json = |verb| cli(&["object", verb, "c", "link", "--json"]).json();
    assert_eq!(json("locate")["chunks"].as_array().unwrap().len(), 6);
    assert_eq!(json("repair")["before"]["whole"], 6);
    let shown = json("show");
    assert_eq!((&shown["etag"], &shown["parts"]["count"]), (&etag.into(), &3.into()), "{shown}");
    assert_eq!(shown["mime_type"], "application/octet-stream");
}
