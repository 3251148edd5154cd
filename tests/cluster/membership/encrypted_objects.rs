//! Encrypted objects whose keys were lost with the metadata.

use crate::harness::{CHUNKED_BYTES, Scene, Store, names, seeded_bytes, server_arguments_with};
use client::{Encryption, KeyHolder, Protection, Sealed};
use serde_json::{Value, json};

#[test]
fn lost_metadata_is_reported_and_recovery_skips_encrypted_objects() {
    let scene = Scene::new();
    let (data, address) = (scene.path("data"), scene.free_address());
    let mut arguments = server_arguments_with(&scene, &data, super::CONFIG);
    // Replace the value of `--listen`, so that the address stays the same across restarts.
    arguments[4].clone_from(&address);
    let mut server = scene.daemon("server", &arguments);
    let store = Store { credentials: server.ready()["credentials"].as_str().unwrap().into() };
    let path = |name: &str| scene.path(name).display().to_string();
    let run = |line: String| store.cli(&line.split(' ').collect::<Vec<_>>());
    let mut operator = super::ManualRunner::new(&scene, &store.credentials);
    operator.substitute("/var/lib/cairn", data.display());
    operator.substitute("node1:7800", &address);
    operator.run("cairn backup /backups/cairn.backup").ok();

    let client = store.client(super::TIMEOUT);
    let encryption = Encryption { by: KeyHolder::Customer, key: Sealed(vec![0; 60]) };
    let sealed = Protection { encryption: Some(encryption), ..Protection::default() };
    for (kind, protection) in [("plain", Protection::default()), ("sealed", sealed)] {
        for (layout, size) in [("packed", 20), ("chunks", CHUNKED_BYTES)] {
            let (account, container, object) = names("c", &format!("{kind}-{layout}"));
            let put = client.put_object(&account, &container, &object, seeded_bytes(1, size));
            scene.run(put.protection(protection.clone()).autocreate(true)).unwrap();
        }
        let (account, container, object) = names("c", &format!("{kind}-parts"));
        let create = client.create_upload(&account, &container, &object).protection(protection);
        let id = scene.run(create).unwrap();
        let upload = scene.run(client.list_parts(&account, &container, &object, id, 0, 1));
        let upload = upload.unwrap().upload;
        for number in [1, 2] {
            let part = client.put_part(&account, &container, &upload, number, seeded_bytes(2, 100));
            scene.run(part).unwrap();
        }
    }
    store.wait_until_packed();
    server.kill();
    std::fs::remove_dir_all(data.join("meta")).unwrap();

    let log = scene.daemon("server", &arguments).try_ready().unwrap_err().log;
    assert!(log.contains("cairn restore") && log.contains("cairn rescue"), "{log}");
    operator
        .run("cairn restore /backups/cairn.backup --data /var/lib/cairn/meta --address node1:7800")
        .ok();
    let mut server = scene.daemon("server", &arguments);
    server.ready();
    run("recovery show --wait 1m".into()).ok();
    let claim = run(format!("recovery claim found --secret-file {} --json", path("data/secret")));
    assert_eq!(claim.code, Some(1), "{}", claim.stderr);
    assert!(claim.stderr.contains("encrypted objects cannot be recovered"), "{}", claim.stderr);
    let claimed: Value = serde_json::from_slice(&claim.stdout).unwrap();
    assert_eq!([&claimed["account"], &claimed["container"]], ["default", "found"]);
    assert_eq!(claimed["unverified"], json!([]));
    // A small object that was moving between two packs is found in both of them, and gets two versions.
    assert!(claimed["objects"].as_u64().unwrap() >= 3, "{claimed}");
    let copies = run("object list found --json".into()).lines();
    assert_eq!(copies.len(), 3);
    assert!(copies.iter().all(|entry| entry["name"].as_str().unwrap().contains("/plain-")));
    for layout in ["packed", "chunks", "parts"] {
        let name = json!(format!("default/c/sealed-{layout}"));
        assert!(claimed["encrypted"].as_array().unwrap().contains(&name), "{claimed}");
    }
}
