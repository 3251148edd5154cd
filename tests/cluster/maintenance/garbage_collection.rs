//! Orphan chunks are moved to the trash and then deleted. Referenced chunks never are.

use super::*;
use crate::harness::{DriveFormat, PowerCutDrive, WriteLoad, needs};
use std::{io::Write, net::TcpStream, time::Instant};

/// Creates `count` orphan chunks: hard links to a chunk file, with old write IDs that no metadata references.
fn add_orphans(file: &Path, count: u16) {
    let name: client::types::ChunkName =
        file.file_name().unwrap().to_str().unwrap().parse().unwrap();
    for number in 0..count {
        let mut orphan =
            client::types::ChunkName { write: client::types::WriteId::new(1, 0), ..name };
        orphan.blob.0[4..6].copy_from_slice(&number.to_be_bytes());
        orphan.blob.0[6] ^= 1;
        std::fs::hard_link(file, file.with_file_name(orphan.to_string())).unwrap();
    }
}

#[test]
fn orphans_of_killed_clients_and_gateways_are_collected_under_load() {
    let scene = Scene::new();
    let cluster = start_cluster(&scene, "upload_limit = \"5s\"", 1, &[2, 2, 2, 2]);
    let (store, volumes) = (&cluster.store, cluster.all_volumes());
    let file_count = || volumes.iter().map(|volume| chunk_files(volume).len()).sum::<usize>();
    run(store, "policy set SMALL ec/algo=rs_vand,k=4,m=2 --chunk-blocks 2 --default").ok();
    put(&scene, store, "SMALL", 0..30);
    let start_upload = |body: &mut dyn Write| {
        let before = file_count();
        body.write_all(&seeded_bytes(1, 8 << 20)).unwrap();
        eventually("the upload has chunks", TIMEOUT, || (file_count() >= before + 6).then_some(()));
    };
    let mut writer = store.spawn(&["object", "put", "--create-bucket", "c", "half", "-"]);
    start_upload(writer.stdin.as_mut().unwrap());
    writer.kill().unwrap();
    writer.wait().unwrap();

    let (meta, secret) =
        (cluster.address(DaemonId::Meta(0)), scene.path("secret").display().to_string());
    let [swift, admin] = &scene.free_addresses(2)[..] else { unreachable!() };
    let line = format!(
        "gateway --listen {swift} --admin-listen {admin} --cdn-listen none --meta {meta} --secret {secret}"
    );
    let mut gateway = scene.daemon("gateway", &line.split(' ').map(Into::into).collect::<Vec<_>>());
    gateway.ready();
    let key = run(store, "user create default:u --role admin --json").json()["key"].clone();
    let login = format!(
        "GET /auth/v1.0 HTTP/1.1\r\nhost: h\r\nconnection: close\r\nx-auth-user: default:u\r\nx-auth-key: {}\r\n\r\n",
        key.as_str().unwrap()
    );
    let response = String::from_utf8(crate::harness::request(swift, login.as_bytes())).unwrap();
    let token =
        response.lines().find(|line| line.to_lowercase().starts_with("x-auth-token")).unwrap();
    let mut upload = TcpStream::connect(swift).unwrap();
    write!(upload, "PUT /v1/AUTH_default/c/x HTTP/1.1\r\nhost: h\r\n{token}\r\ncontent-length: 99000000\r\n\r\n").unwrap();
    start_upload(&mut upload);
    gateway.kill();

    // The passes follow their schedule. They advance the GC watermark repeatedly, while objects are committed and a
    // third of the old ones are deleted.
    let client = store.client(TIMEOUT);
    let (load, since) = (WriteLoad::start(&scene, &client, 2, "SMALL", 0), Instant::now());
    run(store, "worker set comparison --period 2s").ok();
    run(store, "object delete c 0 1 2 3 4 5 6 7 8 9").ok();
    let trash = || volumes.iter().map(|volume| trash_count(volume)).sum::<usize>();
    eventually("garbage is in the trash", TIMEOUT, || (trash() > 0).then_some(()));
    eventually("each writer has stored objects meanwhile", TIMEOUT, || {
        (load.fewest_acknowledged(since) > 2).then_some(())
    });
    load.finish(&scene).check(&scene, &client);
    wait_until_settled(&scene, store, &volumes);
    eventually("the trash is purged", TIMEOUT, || (trash() == 0).then_some(()));
    check_objects(&scene, store, 10..30);
}

#[test]
fn excess_garbage_trips_the_circuit_breaker_and_no_live_chunk_is_lost() {
    let scene = Scene::new();
    let mut cluster =
        start_cluster(&scene, "upload_limit = \"2s\"\ndefault_policy = \"THREECOPIES\"", 1, &[3]);
    put(&scene, &cluster.store, "THREECOPIES", 0..5);
    let volumes = cluster.all_volumes();
    let (volume, id) = (&volumes[0], read_volume_id(&volumes[0]));
    cluster.kill(DaemonId::Chunk(0));
    let file = chunk_files(volume).remove(0);
    add_orphans(&file, 1500);
    add_orphans(&chunk_files(&volumes[2])[0], 10);
    std::fs::remove_file(chunk_files(&volumes[1]).remove(0)).unwrap();
    // The indexes are being rebuilt when the first pass begins.
    cluster.restart(&[DaemonId::Chunk(0)]);
    let store = &cluster.store;
    let is_held = || health_of(store).map(|health| has_finding(&health, "garbage_held"));
    reconcile_until(store, "the circuit breaker trips", || is_held()?.then_some(()));

    // Further passes neither move more chunks to the trash nor purge it.
    let (file_count, trash) = (chunk_files(volume).len(), trash_count(volume));
    // If the other volume was back first, its orphans may have been purged before the breaker tripped.
    let files_of_other = || chunk_files(&volumes[2]).len() + trash_count(&volumes[2]);
    let other_count = files_of_other();
    reconcile(store);
    reconcile_old_trash(store, Duration::from_secs(2));
    assert!(
        file_count >= 505
            && chunk_files(volume).len() == file_count
            && trash_count(volume) == trash
    );
    assert_eq!(files_of_other(), other_count, "another volume is not purged either");
    let trash_entries = run(store, &format!("garbage list {id} --json")).lines();
    assert!(
        trash_entries.len() >= 500
            && trash_entries.iter().all(|entry| entry["bytes"].as_u64() > Some(30_000)),
        "{trash_entries:?}"
    );
    store.follow("garbage_held").run("garbage allow").until_healthy();
    reconcile_until_settled(&scene, store, &volumes);
    reconcile_until(store, "the circuit breaker is reset", || (!is_held()?).then_some(()));
    check_objects(&scene, store, 0..5);
}

#[test]
fn referenced_chunk_in_the_trash_is_restored_and_stops_purging() {
    let scene = Scene::new();
    let mut cluster =
        start_cluster(&scene, "upload_limit = \"2s\"\ndefault_policy = \"SINGLE\"", 1, &[1]);
    put(&scene, &cluster.store, "SINGLE", 0..1);
    let volume = &cluster.all_volumes()[0];
    let file = chunk_files(volume).remove(0);

    cluster.kill(DaemonId::Chunk(0));
    add_orphans(&file, 1);
    cluster.restart(&[DaemonId::Chunk(0)]);
    reconcile_until(&cluster.store, "the orphan is in the trash", || {
        (trash_count(volume) == 1).then_some(())
    });

    // Pause the scrub, or its check after the restart would find the chunk before reconciliation does.
    run(&cluster.store, "worker set scrub --pause 1h").ok();
    cluster.kill(DaemonId::Chunk(0));
    std::fs::rename(&file, volume.join("trash").join(file.file_name().unwrap())).unwrap();
    cluster.restart(&[DaemonId::Chunk(0)]);
    let store = &cluster.store;
    store.wait_until_healthy();
    check_objects(&scene, store, 0..1);
    reconcile_until(store, "health reports the referenced chunk", || {
        health_of(store).filter(|health| has_finding(health, "named_in_trash"))
    });
    reconcile_old_trash(store, Duration::from_secs(2));
    assert!(file.exists() && trash_count(volume) == 1);
    run(store, "worker set scrub --resume").ok();
    store.follow("named_in_trash").run("garbage allow").until_healthy();
    reconcile_until(store, "the orphan is purged", || (trash_count(volume) == 0).then_some(()));
    check_objects(&scene, store, 0..1);
}

#[test]
fn reconciliation_after_a_power_cut_keeps_committed_chunks() {
    needs!("mounts");
    let scene = Scene::heavy();
    let drive = PowerCutDrive::new(&scene, DriveFormat::Ext4);
    let config = format!(
        "{CONFIG}reserve = \"16MiB\"\nupload_limit = \"2s\"\ndefault_policy = \"SINGLE\"\n"
    );
    let mut cluster = TestCluster::start_in(&scene, drive.path(), &config, 1, &[1]);
    put(&scene, &cluster.store, "SINGLE", 0..10);
    reconcile(&cluster.store);
    put(&scene, &cluster.store, "SINGLE", 10..20);
    cluster.kill_all_after(|| drive.cut());
    drive.restore().unwrap();
    // When this orphan disappears, reconciliation has processed the volume.
    let volumes = cluster.all_volumes();
    let committed = chunk_files(&volumes[0]);
    add_orphans(&committed[0], 1);
    cluster.restart(&cluster.daemon_ids());
    reconcile_until_settled(&scene, &cluster.store, &volumes);
    // The committed chunks are now old enough to count as garbage, too.
    reconcile_old_trash(&cluster.store, Duration::from_secs(2));
    assert!(committed.len() == 20 && committed.iter().all(|file| file.exists()));
    check_objects(&scene, &cluster.store, 0..20);
}

#[test]
fn reconciliation_skips_a_volume_with_an_incomplete_index() {
    let scene = Scene::new();
    let mut cluster = start_cluster(&scene, "default_policy = \"SINGLE\"", 1, &[1]);
    put(&scene, &cluster.store, "SINGLE", 0..20);
    let volume = &cluster.all_volumes()[0];
    // Pause the scrub, or the census would wait for its check after the restart, which cannot succeed.
    run(&cluster.store, "worker set scrub --pause 1h").ok();
    cluster.kill(DaemonId::Chunk(0));
    // The index rebuild stops at a directory that cannot be listed.
    let directories = (0x80..=0xff).map(|number| volume.join(format!("chunks/{number:02x}")));
    let blocked = { directories }.find(|path| std::fs::remove_dir(path).is_ok()).unwrap();
    std::fs::write(&blocked, "").unwrap();
    cluster.restart(&[DaemonId::Chunk(0)]);
    cluster.store.wait_until_healthy();
    run(&cluster.store, "worker run comparison --wait 50s")
        .assert_error_with_notes(1, &["skipped volume"]);
    assert!(trash_count(volume) == 0 && cluster.store.status()["repairs_queued"] == 0);
    check_objects(&scene, &cluster.store, 0..20);
}
