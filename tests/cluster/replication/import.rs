//! `cairn import` from a bucket of the same cluster. The long suite `replication` imports from MinIO and Swift.

use super::{Site, write_key_file};
use crate::harness::{CliOutput, Scene, seeded_bytes};

fn import(site: &Site, options: &str) -> CliOutput {
    let (url, key) = (&site.s3_url, site.scene.path("key.toml"));
    site.run(&format!("import {url} --key-file {} --gateway {url} {options}", key.display()))
}

#[test]
fn an_import_follows_its_source_until_it_is_finished() {
    let scene = Scene::new();
    let site = Site::single(&scene);
    let (large, file) = (seeded_bytes(1, 300_000), scene.file("file", b"new"));
    site.run("container create old --versioning unlimited").ok();
    site.put("old", "a+b//c", b"first");
    site.put("old", "deleted", b"");
    assert_eq!(import(&site, "--bucket old=new --plan --json").json()["versions"], 2);
    site.run("container show new").assert_error(5, &["new"]);
    assert_eq!(import(&site, "--bucket old=new --json").json()["copied"], 2);
    let write = || site.run(&format!("object put new later {}", file.display()));
    write().assert_error(6, &["read-only"]);

    site.put("old", "a+b//c", &large);
    site.run("object delete old deleted").ok();
    let report = import(&site, "--bucket old=new --finish --json").json();
    assert!(
        report["state"] == "equal" && report["copied"] == 2 && report["versions"] == 4,
        "{report}"
    );
    assert_eq!(site.get("new", "a+b//c").unwrap(), large);
    assert_eq!(site.get("new", "deleted"), None);

    write().ok();
    assert_eq!(import(&site, "--bucket old=new --finish --json").json()["state"], "finished");
    assert_eq!(site.get("new", "later").unwrap(), b"new");
    import(&site, "--bucket new=old").assert_error(6, &["already has objects"]);
    write_key_file(&scene, "not-the-right-secret");
    import(&site, "--bucket old=other").assert_error(4, &["check the key file"]);
}
