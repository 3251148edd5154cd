//! `cairn server`: all roles in one process.

use crate::harness::{
    Scene, Store, chunk_files, empty_volume, read_volume_id, seeded_bytes, server_arguments,
    volumes_of,
};
use operator::ClientExt;
use std::{collections::BTreeSet, time::Duration};

#[test]
fn server_keeps_its_objects_over_a_restart_and_the_loss_of_two_volumes() {
    let scene = Scene::new();
    let data = scene.path("data");
    let arguments = server_arguments(&scene, &data);
    let mut server = scene.daemon("server", &arguments);
    let ready = server.ready();
    assert_eq!(ready["created"], true);
    assert_eq!(ready["default_policy"], "EC42");
    let store = Store { credentials: ready["credentials"].as_str().unwrap().into() };
    assert_eq!(store.status()["levels"]["current"], model::level::HIGHEST);
    let log = server.log();
    assert!(!log.contains("raised to a new level") && !log.contains("converted the"), "{log}");
    store.cli(&["object", "list", "stones"]).assert_error(5, &["no such bucket: stones"]);
    assert!(store.cli(&["bucket", "list"]).ok().stdout.is_empty());

    let bytes = seeded_bytes(1, 5_000_003);
    let (from, to) = (scene.file("from", &bytes), scene.path("to"));
    let (from, to) = (from.to_str().unwrap(), to.to_str().unwrap());
    let stored =
        store.cli(&["object", "put", "--create-bucket", "stones", "a/b", from, "--json"]).json();
    assert_eq!(stored["size"], bytes.len());
    assert_eq!(stored["tolerance"], 2);
    assert_eq!(stored["hash"], blake3::hash(&bytes).to_hex().as_str());
    store.cli(&["object", "get", "stones", "a/b", to]).ok();
    assert!(std::fs::read(to).unwrap() == bytes);

    assert_eq!(server.stop().code(), Some(0));
    // Occupy the server's old port.
    let _port = std::net::TcpListener::bind(ready["address"].as_str().unwrap()).unwrap();
    let mut server = scene.daemon("server", &arguments);
    let (first_ready, ready) = (ready, server.ready());
    assert_eq!(ready["created"], false);
    assert_ne!(ready["address"], first_ready["address"]);
    store.wait_until_healthy();
    std::fs::remove_file(to).unwrap();
    store.cli(&["object", "get", "stones", "a/b", to]).ok();
    assert!(std::fs::read(to).unwrap() == bytes);

    // A repair would rebuild the chunks before the test has looked at them.
    store.cli(&["worker", "set", "repair", "--pause", "1h"]).ok();
    let volumes = volumes_of(&ready);
    assert_eq!(volumes.len(), 6);
    assert!(volumes.iter().all(|v| chunk_files(v).len() == 1), "one chunk on each");
    let lost: BTreeSet<_> = volumes[..2].iter().map(|v| read_volume_id(v).0).collect();
    assert_eq!(volumes[..2].iter().map(|v| empty_volume(v)).sum::<usize>(), 2);
    std::fs::remove_file(to).unwrap();
    store.cli(&["object", "get", "stones", "a/b", to]).ok();
    assert!(std::fs::read(to).unwrap() == bytes);
    let out = store.cli(&["object", "get", "stones", "a/b", "-", "--range", "65530-300000"]).ok();
    assert!(out.stdout == bytes[65530..=300_000]);

    let checked = store.cli(&["object", "locate", "stones", "a/b", "--check", "--json"]);
    let located: serde_json::Value = serde_json::from_slice(&checked.stdout).unwrap();
    let chunks = located["chunks"].as_array().unwrap();
    assert_eq!(chunks.len(), 6);
    for chunk in chunks {
        let volume = chunk["volume"].as_u64().unwrap() as u32;
        let state = if lost.contains(&volume) { "missing" } else { "whole" };
        assert_eq!(chunk["state"], state, "{chunk}");
        assert_eq!(chunk["data_read"], state == "whole", "{chunk}");
    }
    let checked = store.cli(&["object", "locate", "stones", "a/b", "--check"]);
    checked.assert_error(1, &["2 of 6 chunks", "cairn object repair"]);
    assert_eq!(server.stop().code(), Some(0));
}

/// The console's first page needs these records to warn that all volumes are on one disk.
#[test]
fn new_server_has_recorded_the_disks_of_its_volumes_when_it_is_ready() {
    let scene = Scene::new();
    let mut server = scene.daemon("server", &server_arguments(&scene, &scene.path("data")));
    let store = Store { credentials: server.ready()["credentials"].as_str().unwrap().into() };
    let volumes = scene.run(store.client(Duration::from_secs(30)).cluster().volumes()).unwrap();
    assert_eq!(volumes.iter().filter(|volume| volume.standing.drive.is_some()).count(), 6);
    assert!(!server.log().contains("registered again"), "{}", server.log());
}

#[test]
fn a_healthy_start_logs_a_few_lines() {
    let scene = Scene::new();
    for (name, most) in [("first", 4), ("second", 1)] {
        let mut server = scene.daemon(name, &server_arguments(&scene, &scene.path("data")));
        server.ready();
        let log = server.log();
        assert!(log.matches(" INFO ").count() <= most, "{log}");
        assert_eq!(server.stop().code(), Some(0));
    }
}
