//! Disks that hang, and disks that are full.

use crate::harness::{
    Cluster, Mount, Role, Scene, Store, content, eventually, get, numbered, server_arguments,
    server_arguments_with,
};
use serde_json::Value;
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(120);

/// The volume as `cairn volume list` has it.
fn listed(store: &Store, volume: u32) -> Value {
    let all = store.cli(&["volume", "list", "--json"]).lines();
    all.into_iter().find(|v| v["id"] == volume).unwrap()
}

/// The volumes that an object's chunks are on.
fn places(store: &Store, object: &str) -> Vec<u64> {
    let located = store.cli(&["object", "locate", "stones", object, "--json"]).json();
    let chunks = located["chunks"].as_array().unwrap();
    chunks.iter().filter_map(|chunk| chunk["volume"].as_u64()).collect()
}

#[test]
fn a_disk_that_hangs_is_named_and_gets_no_chunks_until_it_answers() {
    let scene = Scene::new();
    let Some(mount) = Mount::new(&scene, "disk", 128) else { return };
    let mut arguments = server_arguments(&scene, &scene.path("data"));
    let hanging = mount.path().join("volume");
    for path in (1..6).map(|n| scene.path(format!("v{n}"))).chain([hanging.clone()]) {
        arguments.extend(["--volume".to_owned(), path.display().to_string()]);
    }
    let mut server = scene.daemon("server", &arguments);
    let ready = server.ready();
    let store = Store { credentials: ready["credentials"].as_str().unwrap().into() };
    let bytes = content(1, 300_000);
    let file = scene.file("from", &bytes).display().to_string();
    let put = |object: &str| store.cli(&["object", "put", "stones", object, &file]).ok();
    let volume = numbered(&hanging).0;
    put("before");
    assert!(places(&store, "before").contains(&volume.into()));

    let frozen = mount.freeze();
    put("first");
    let named = eventually("the volume is named", PATIENCE, || {
        Some(listed(&store, volume)).filter(|v| v["trouble"].is_string())
    });
    assert!(named["trouble"].as_str().unwrap().contains("hangs"), "{named}");
    assert_eq!(named["liveness"], "down", "{named}");
    let problems = store.status()["problems"].to_string();
    assert!(problems.contains(&format!("volume {volume} ")), "{problems}");
    assert!(problems.contains("hangs"), "{problems}");
    put("second");
    assert!(!places(&store, "second").contains(&volume.into()));
    let read = store.cli(&["object", "get", "stones", "before", "-"]).ok();
    assert!(read.out == bytes);

    drop(frozen);
    eventually("the volume works again", PATIENCE, || {
        let now = listed(&store, volume);
        (now["liveness"] == "up" && now["trouble"].is_null()).then_some(())
    });
    put("after");
    assert!(places(&store, "after").contains(&volume.into()));
    assert_eq!(server.stop().code(), Some(0));
}

#[test]
fn bad_disks_are_named_and_the_others_of_their_server_work() {
    let scene = Scene::new();
    let mut cluster = Cluster::start(&scene, 1, &[3]);
    let volumes = cluster.volumes(0);
    let numbers: Vec<u32> = volumes.iter().map(|volume| numbered(volume).0).collect();
    cluster.kill(Role::Chunk(0));
    // One is not mounted, and something lies below its mount point; one has a damaged byte.
    std::fs::rename(&volumes[0], scene.path("away")).unwrap();
    std::fs::create_dir(&volumes[0]).unwrap();
    std::fs::write(volumes[0].join("note"), "").unwrap();
    let identity = volumes[1].join("volume.json");
    let mut damaged = std::fs::read(&identity).unwrap();
    damaged[3] = b'X';
    std::fs::write(&identity, damaged).unwrap();
    let address = cluster.address(Role::Chunk(0)).to_owned();
    let at_its_address = |argument: &String| argument.replace("127.0.0.1:0", &address);
    let arguments = cluster.arguments(Role::Chunk(0)).iter().map(at_its_address);
    let mut server = scene.daemon("again", &arguments.collect::<Vec<_>>());
    server.ready();

    let store = &cluster.store;
    eventually("the volumes are named", PATIENCE, || {
        let bad = |n: usize| listed(store, numbers[n])["trouble"] == "its server leaves it out";
        (bad(0) && bad(1) && listed(store, numbers[2])["liveness"] == "up").then_some(())
    });
    let problems = store.status()["problems"].to_string();
    for why in ["mount its disk", "volume.json is not valid"] {
        assert!(problems.contains(why), "{problems}");
        let (_, ready) = get(&address, "/health/ready");
        assert!(ready.contains("warning: a volume is left out: "), "{ready}");
        assert!(ready.contains(why), "{ready}");
    }
    let table = String::from_utf8(store.cli(&["volume", "list"]).ok().out).unwrap();
    assert!(table.ends_with("its server leaves it out\n"), "{table}");

    // One volume is too few for EC42, which gateways should say, too.
    let (meta, secret) = (cluster.address(Role::Meta(0)), scene.path("secret"));
    let arguments = format!(
        "gateway --listen 127.0.0.1:0 --admin-listen 127.0.0.1:0 --cdn-listen none --meta {meta}"
    );
    let mut arguments: Vec<String> = arguments.split(' ').map(Into::into).collect();
    arguments.extend(["--secret".to_owned(), secret.display().to_string()]);
    let mut gateway = scene.daemon("gateway", &arguments);
    let address = gateway.ready()["address"].as_str().unwrap().to_owned();
    let (code, ready) = get(&address, "/health/ready");
    let warns = ready.contains("warning: the default policy EC42 cannot be written");
    assert!(code == 200 && warns, "{code} {ready}");
}

/// Little room, and the usual fifteen minutes for readers of what is deleted.
const FULL: &str = r#"
[metadata]
partitions = 4
reserve = "64MiB"
"#;

#[test]
fn a_full_store_says_so_and_is_written_again_soon_after_deletes() {
    let scene = Scene::new();
    let Some(mount) = Mount::new(&scene, "disk", 400) else { return };
    let arguments = server_arguments_with(&scene, &mount.path().join("data"), FULL);
    let mut server = scene.daemon("server", &arguments);
    let ready = server.ready();
    let store = Store { credentials: ready["credentials"].as_str().unwrap().into() };
    let file = scene.file("from", &content(1, 10_000_000)).display().to_string();
    let put = |object: &str| store.cli(&["object", "put", "stones", object, &file]);
    let mut stored = Vec::new();
    let refused = loop {
        let object = stored.len().to_string();
        let answer = put(&object);
        if answer.code != Some(0) {
            break answer;
        }
        stored.push(object);
    };
    assert!(stored.len() > 4, "{refused:?}");
    // By the leader that places chunks, or by the volumes, whoever notices first.
    let full = ["full", "kept in reserve"].into_iter().find(|words| refused.error.contains(words));
    refused.refused_with_notes(1, &[full.unwrap_or("full")]);
    // The refused upload may have left room for smaller ones.
    let (smaller, mut number) = (scene.file("smaller", &content(2, 1_000_000)), 0);
    eventually("the status says so", PATIENCE, || {
        number += 1;
        let name = format!("smaller-{number}");
        store.cli(&["object", "put", "stones", &name, &smaller.display().to_string()]);
        let problems = store.status()["problems"].to_string();
        problems.contains("the store is full and takes only deletes").then_some(())
    });
    // It still serves, and says so.
    let (code, health) = get(ready["address"].as_str().unwrap(), "/health/ready");
    assert!(code == 200 && health.contains("takes only deletes"), "{code} {health}");

    let delete: Vec<_> = ["object", "delete", "stones"].into_iter().map(str::to_owned).collect();
    let half = stored.iter().step_by(2).cloned();
    store.cli(&delete.into_iter().chain(half).collect::<Vec<_>>()).ok();
    eventually("there is room again", PATIENCE, || (put("again").code == Some(0)).then_some(()));
    assert_eq!(server.stop().code(), Some(0));
}
