//! Disks that hang, and disks that are full.

use crate::harness::{
    DaemonId, NumberedObject, Scene, Store, TestCluster, TestMount, chunk_files, eventually, get,
    needs, read_volume_id, seeded_bytes, server_arguments, server_arguments_with, volumes_of,
};
use serde_json::Value;
use std::{
    fs::File,
    io::{self, Read},
    time::Duration,
};

const TIMEOUT: Duration = Duration::from_secs(120);

/// The volume's entry in `cairn volume list`.
fn volume_entry(store: &Store, volume: u32) -> Value {
    let entries = store.cli(&["volume", "list", "--json"]).lines();
    entries.into_iter().find(|v| v["id"] == volume).unwrap()
}

/// The volumes that an object's chunks are on.
fn chunk_volumes(store: &Store, object: &str) -> Vec<u64> {
    let located = store.cli(&["object", "locate", "stones", object, "--json"]).json();
    let chunks = located["chunks"].as_array().unwrap();
    chunks.iter().filter_map(|chunk| chunk["volume"].as_u64()).collect()
}

#[test]
fn hung_disk_is_reported_and_gets_no_chunks_until_it_responds() {
    needs!("mounts");
    let scene = Scene::new();
    let mount = TestMount::new(&scene, "disk", 128);
    let mut arguments = server_arguments(&scene, &scene.path("data"));
    let hanging = mount.path().join("volume");
    for path in (1..6).map(|n| scene.path(format!("v{n}"))).chain([hanging.clone()]) {
        arguments.extend(["--volume".to_owned(), path.display().to_string()]);
    }
    let mut server = scene.daemon("server", &arguments);
    let ready = server.ready();
    let store = Store { credentials: ready["credentials"].as_str().unwrap().into() };
    let bytes = seeded_bytes(1, 300_000);
    let file = scene.file("from", &bytes).display().to_string();
    let put = |object: &str| {
        store.cli(&["object", "put", "--create-bucket", "stones", object, &file]).ok()
    };
    let volume = read_volume_id(&hanging).0;
    put("before");
    assert!(chunk_volumes(&store, "before").contains(&volume.into()));

    let frozen = mount.freeze();
    put("first");
    let entry = eventually("the volume reports an error", TIMEOUT, || {
        Some(volume_entry(&store, volume)).filter(|v| v["trouble"].is_string())
    });
    assert!(entry["trouble"].as_str().unwrap().contains("hangs"), "{entry}");
    assert_eq!(entry["liveness"], "down", "{entry}");
    let problems = store.status()["problems"].to_string();
    assert!(problems.contains(&format!("volume {volume} ")), "{problems}");
    assert!(problems.contains("hangs"), "{problems}");
    put("second");
    assert!(!chunk_volumes(&store, "second").contains(&volume.into()));
    let read = store.cli(&["object", "get", "stones", "before", "-"]).ok();
    assert!(read.stdout == bytes);

    drop(frozen);
    eventually("the volume works again", TIMEOUT, || {
        let current_entry = volume_entry(&store, volume);
        (current_entry["liveness"] == "up" && current_entry["trouble"].is_null()).then_some(())
    });
    put("after");
    assert!(chunk_volumes(&store, "after").contains(&volume.into()));
    assert_eq!(server.stop().code(), Some(0));
}

#[test]
fn bad_disks_are_reported_and_the_server_uses_the_others() {
    let scene = Scene::new();
    let mut cluster = TestCluster::start(&scene, 1, &[3]);
    let volumes = cluster.volumes(0);
    let numbers: Vec<u32> = volumes.iter().map(|volume| read_volume_id(volume).0).collect();
    cluster.kill(DaemonId::Chunk(0));
    // One disk is not mounted, and its mount point is not empty. Another has a corrupt `volume.json`.
    std::fs::rename(&volumes[0], scene.path("away")).unwrap();
    std::fs::create_dir(&volumes[0]).unwrap();
    std::fs::write(volumes[0].join("note"), "").unwrap();
    let identity = volumes[1].join("volume.json");
    let mut damaged = std::fs::read(&identity).unwrap();
    damaged[3] = b'X';
    std::fs::write(&identity, damaged).unwrap();
    let address = cluster.address(DaemonId::Chunk(0)).to_owned();
    let with_old_address = |argument: &String| argument.replace("127.0.0.1:0", &address);
    let arguments = cluster.arguments(DaemonId::Chunk(0)).iter().map(with_old_address);
    let mut server = scene.daemon("again", &arguments.collect::<Vec<_>>());
    server.ready();

    let store = &cluster.store;
    eventually("both volumes report an error", TIMEOUT, || {
        let has_error = |n: usize| {
            volume_entry(store, numbers[n])["trouble"] == "its chunk server is running without it"
        };
        (has_error(0) && has_error(1) && volume_entry(store, numbers[2])["liveness"] == "up")
            .then_some(())
    });
    let problems = store.status()["problems"].to_string();
    for reason in ["mount its disk", "volume.json is not valid"] {
        assert!(problems.contains(reason), "{problems}");
        let (_, ready) = get(&address, "/health/ready");
        assert!(ready.contains("warning: a volume is not served: "), "{ready}");
        assert!(ready.contains(reason), "{ready}");
    }
    let table = String::from_utf8(store.cli(&["volume", "list"]).ok().stdout).unwrap();
    assert!(table.ends_with("its chunk server is running without it\n"), "{table}");

    // One volume is too few for EC42, which gateways must report too.
    let (meta, secret) = (cluster.address(DaemonId::Meta(0)), scene.path("secret"));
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

/// A small reserve, and the default delay of 15 minutes before the chunks of deleted objects are removed.
const SMALL_DISK_CONFIG: &str = r#"
[metadata]
partitions = 4
reserve = "64MiB"
"#;

#[test]
fn full_cluster_is_reported_and_accepts_writes_soon_after_deletes() {
    needs!("mounts");
    let scene = Scene::new();
    let mount = TestMount::new(&scene, "disk", 400);
    let arguments = server_arguments_with(&scene, &mount.path().join("data"), SMALL_DISK_CONFIG);
    let mut server = scene.daemon("server", &arguments);
    let ready = server.ready();
    let store = Store { credentials: ready["credentials"].as_str().unwrap().into() };
    let bytes = seeded_bytes(1, 10_000_000);
    let file = scene.file("from", &bytes).display().to_string();
    let is_intact =
        |object: &str| store.cli(&["object", "get", "stones", object, "-"]).ok().stdout == bytes;
    let put =
        |object: &str| store.cli(&["object", "put", "--create-bucket", "stones", object, &file]);
    let mut stored = Vec::new();
    let rejected = loop {
        let object = stored.len().to_string();
        let output = put(&object);
        if output.code != Some(0) {
            break output;
        }
        stored.push(object);
    };
    assert!(stored.len() > 4, "{rejected:?}");
    // The error comes from the leader that places chunks or from the volumes, whichever notices first.
    let full =
        ["full", "kept in reserve"].into_iter().find(|words| rejected.stderr.contains(words));
    rejected.assert_error_with_notes(1, &[full.unwrap_or("full")]);
    // Smaller objects may still fit after the rejected upload.
    let (smaller, mut number) = (scene.file("smaller", &seeded_bytes(2, 1_000_000)), 0);
    eventually("the status reports the full cluster", TIMEOUT, || {
        number += 1;
        let name = format!("smaller-{number}");
        store.cli(&["object", "put", "stones", &name, &smaller.display().to_string()]);
        let problems = store.status()["problems"].to_string();
        problems.contains("the store is full and accepts only deletes").then_some(())
    });
    // The server stays ready, with a warning.
    let (code, health) = get(ready["address"].as_str().unwrap(), "/health/ready");
    assert!(code == 200 && health.contains("accepts only deletes"), "{code} {health}");
    assert!(is_intact(&stored[0]));

    let delete: Vec<_> = ["object", "delete", "stones"].into_iter().map(str::to_owned).collect();
    let delete = || drop(store.cli(&[delete, stored].concat()).ok());
    store.follow("store_full").by_hand("delete objects", delete).until_healthy();
    eventually("uploads succeed again", TIMEOUT, || (put("again").code == Some(0)).then_some(()));
    assert!(is_intact("again"));
    assert_eq!(server.stop().code(), Some(0));
}

#[test]
fn a_server_starts_reads_and_deletes_on_a_disk_without_inodes_or_bytes() {
    needs!("mounts");
    let scene = Scene::new();
    let mount = TestMount::tmpfs(&scene, "disk", "size=200m,nr_inodes=4000");
    let (data, others) = (mount.path().join("data"), mount.path().join("others"));
    let arguments = server_arguments_with(&scene, &data, SMALL_DISK_CONFIG);
    let store = Store { credentials: data.join("credentials.toml") };
    let bytes = seeded_bytes(1, 300_000);
    let file = scene.file("from", &bytes).display().to_string();
    let put = || store.cli(&["object", "put", "--create-bucket", "stones", "o", &file]);
    let mut server = scene.daemon("server", &arguments);
    let volume = volumes_of(&server.ready()).remove(0);
    for (words, filler_bytes) in [("inodes", 0), ("its reserve is 64 MiB", 1 << 20)] {
        eventually("an upload succeeds", TIMEOUT, || (put().code == Some(0)).then_some(()));
        eventually("the ballast files exist", TIMEOUT, || {
            data.join("meta/ballast/255").exists().then_some(())
        });
        server.stop();
        std::fs::create_dir(&others).unwrap();
        let filler = vec![1; filler_bytes];
        (0..).find(|n| std::fs::write(others.join(n.to_string()), &filler).is_err());

        server = scene.daemon(&format!("again-{filler_bytes}"), &arguments);
        server.ready();
        assert_eq!(put().code, Some(1), "{words}");
        eventually(words, TIMEOUT, || {
            let problems = store.status()["problems"].to_string();
            (problems.contains(words) && problems.contains("only deletes")).then_some(())
        });
        assert!(store.cli(&["object", "get", "stones", "o", "-"]).ok().stdout == bytes);
        store.cli(&["object", "delete", "stones", "o"]).ok();
        eventually("the object's chunks are deleted", TIMEOUT, || {
            chunk_files(&volume).is_empty().then_some(())
        });
        std::fs::remove_dir_all(&others).unwrap();
    }
    assert_eq!(server.stop().code(), Some(0));
}

#[test]
fn another_program_that_fills_the_metadata_disk_blocks_uploads_and_loses_no_object() {
    needs!("mounts");
    let scene = Scene::new();
    // This mount point becomes the node's data directory.
    let mount = TestMount::tmpfs(&scene, "meta0", "size=200m");
    let mut cluster = TestCluster::start_in(&scene, &scene.path(""), SMALL_DISK_CONFIG, 1, &[6]);
    let store = Store { credentials: cluster.store.credentials.clone() };
    let objects = NumberedObject::store(&scene, &store.client(TIMEOUT), 0..6);
    let file = scene.file("from", b"more").display().to_string();
    let put = || store.cli(&["object", "put", "--create-bucket", "stones", "o", &file]);
    let filler = mount.path().join("filler");
    let fill_but_for = |bytes: u64| {
        let stat = rustix::fs::statvfs(mount.path()).unwrap();
        let mut zeros = io::repeat(0).take(stat.f_bavail * stat.f_frsize - bytes);
        // The node may take the last bytes first.
        let _ = io::copy(&mut zeros, &mut File::create(&filler).unwrap());
    };
    let wait_for_upload =
        || eventually("uploads succeed again", TIMEOUT, || (put().code == Some(0)).then_some(()));

    // Less than the reserve is left.
    fill_but_for(40 << 20);
    eventually("the status reports the disk", TIMEOUT, || {
        store.status()["problem_kinds"].to_string().contains("node_disk_low").then_some(())
    });
    assert_eq!(store.cli(&["cluster", "status", "--check"]).code, Some(1));
    put().assert_error_with_notes(1, &["accepts only deletes"]);
    NumberedObject::check(&scene, &store.client(TIMEOUT), &objects);
    let free_space = || std::fs::remove_file(&filler).unwrap();
    store.follow("node_disk_low").by_hand("free some space", free_space).until_healthy();
    wait_for_upload();

    // Without any space, a delete may fail and stop the node.
    fill_but_for(0);
    store.cli(&["object", "delete", "stones", "o"]);
    cluster.kill(DaemonId::Meta(0));
    std::fs::remove_file(&filler).unwrap();
    cluster.restart(&[DaemonId::Meta(0)]);
    wait_for_upload();
    NumberedObject::check(&scene, &store.client(TIMEOUT), &objects);
}
