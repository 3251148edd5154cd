//! Multipart uploads, on real daemons and through the command line.

use crate::harness::{
    DaemonId, Scene, TestCluster, chunk_files, names, read_volume_id, seeded_bytes,
};
use client::requests::TrustLevel;
use std::time::Duration;

const PART_BYTES: usize = 1000;

#[test]
fn parts_of_versions_and_of_open_uploads_are_rebuilt() {
    let scene = Scene::new();
    let mut cluster = TestCluster::start(&scene, 1, &[2, 1]);
    let client = cluster.store.client(Duration::from_secs(30));
    let bytes = seeded_bytes(1, 3 * PART_BYTES);
    cluster.store.cli(&["container", "create", "c", "--policy", "TWOCOPIES"]).ok();
    let [done, open] = ["done", "open"].map(|name| {
        let (account, container, object) = names("c", name);
        let id = scene.run(client.create_upload(&account, &container, &object)).unwrap();
        let upload =
            scene.run(client.list_parts(&account, &container, &object, id, 0, 0)).unwrap().upload;
        let put = |(part_number, part): (_, &[u8])| {
            scene
                .run(client.put_part(&account, &container, &upload, part_number, part.to_vec()))
                .unwrap()
        };
        let parts: Vec<_> = (1..).zip(bytes.chunks(PART_BYTES)).map(put).collect();
        client.complete_upload(&account, &container, &object, id, &parts)
    });
    let etag = scene.run(done).unwrap().etag.unwrap();

    let volume = cluster.volumes(1).remove(0);
    assert_eq!(chunk_files(&volume).len(), 6, "each server has a copy of each part");
    let id = read_volume_id(&volume).to_string();
    cluster.kill(DaemonId::Chunk(1));
    std::fs::remove_dir_all(&volume).unwrap();
    let cli = |arguments: &[&str]| cluster.store.cli(arguments);
    let report = cli(&["volume", "rebuild", &id, "--force", "--json"]).json();
    assert_eq!((&report["done"], &report["found"]), (&true.into(), &6.into()), "{report}");

    scene.run(open).unwrap();
    cli(&["object", "link", "c", "done", "c", "link"]).ok();
    for name in ["done", "open", "link"] {
        let (account, container, object) = names("c", name);
        assert!(
            scene
                .run(client.head_object(&account, &container, &object).trust(TrustLevel::Complete))
                .unwrap()
        );
        assert_eq!(cli(&["object", "get", "c", name, "-"]).ok().stdout, bytes);
    }
    let json = |verb| cli(&["object", verb, "c", "link", "--json"]).json();
    assert_eq!(json("locate")["chunks"].as_array().unwrap().len(), 6);
    assert_eq!(json("repair")["before"]["whole"], 6);
    let object_info = json("show");
    assert_eq!(
        (&object_info["etag"], &object_info["parts"]["count"]),
        (&etag.into(), &3.into()),
        "{object_info}"
    );
    assert_eq!(object_info["mime_type"], "application/octet-stream");
}
