//! The metadata is lost, and is restored from a backup.

use super::*;
use crate::harness::{CHUNKED_BYTES, ObjectWriters, Store, caught_up};

const BACKUP: &str = "cairn backup /backups/cairn.backup";

/// Longer than the `upload_limit` of [`CONFIG`]. A chunk of this age can be garbage, and trash of this age is purged.
const GARBAGE_AGE: Duration = Duration::from_secs(11);

/// Has reconciliation purge every chunk that it considers garbage.
fn collect_garbage(operator: &ManualRunner) {
    let reconcile = || {
        eventually("all volumes are reconciled", TIMEOUT, || {
            (operator.run("cairn worker run comparison --wait 50s").code == Some(0)).then_some(())
        })
    };
    reconcile();
    std::thread::sleep(GARBAGE_AGE);
    reconcile();
}

#[test]
fn all_nodes_are_destroyed_under_load_and_restored_after_a_full_drain() {
    let scene = Scene::new();
    let (mut cluster, mut operator) = start_cluster(&scene, 3, &[3, 3]);
    let client = cluster.store.client(TIMEOUT);
    operator.volume_command("lock", &cluster.volumes(1));
    let mut before = NumberedObject::store(&scene, &client, 0..12);
    cluster.store.wait_until_packed();
    let writers = ObjectWriters::start(&scene, &client, 100);
    writers.wait_for_progress();
    before.extend(writers.acknowledged());
    operator.run(BACKUP).ok();
    operator.drain_all(&cluster);
    writers.wait_for_progress();
    destroy(&mut cluster, &[0, 1, 2].map(DaemonId::Meta));
    let all_acknowledged = writers.abort();

    // The first restored node is lost too.
    let address = cluster.address(DaemonId::Meta(0)).to_owned();
    let node = operator.restore(&mut cluster, &address);
    assert!(operator.wait_for_search()["adopted"].as_u64() >= Some(24));
    destroy(&mut cluster, &[node]);
    operator.restore(&mut cluster, &address);
    let report = operator.wait_for_search();
    assert_eq!((&report["missing"], &report["unread_packs"]), (&0.into(), &0.into()), "{report}");
    assert_eq!(cluster.store.status()["problem_kinds"][0], "recovering");

    let client = cluster.store.client(TIMEOUT);
    let listed = NumberedObject::list_all(&scene, &client);
    assert!(before.iter().all(|object| listed.contains(object)));
    NumberedObject::check(&scene, &client, &listed);
    let later: Vec<_> = all_acknowledged
        .into_iter()
        .filter(|object| !listed.contains(object) && object.bytes().len() >= CHUNKED_BYTES)
        .collect();
    operator.salvage_and_check(&later[later.len() - 6..]);
    operator.run("cairn recovery finish").ok();

    operator.join(&mut cluster, None);
    operator.join(&mut cluster, None);
    collect_garbage(&operator);
    operator.run("cairn member list --voters 3 --wait 10m").ok();
    NumberedObject::check(&scene, &client, &listed);
    let lost = operator.run("cairn cluster health --lost --json").lines();
    assert!(lost.is_empty(), "{lost:?}");
    eventually("the account counts five containers", TIMEOUT, || {
        (operator.run("cairn account show default --json").json()["containers"] == 5).then_some(())
    });
}

#[test]
fn trash_from_after_the_backup_is_purged() {
    let scene = Scene::new();
    let (mut cluster, mut operator) = start_cluster(&scene, 1, &[3]);
    let objects = NumberedObject::store(&scene, &cluster.store.client(TIMEOUT), 0..4);
    cluster.store.wait_until_packed();
    operator.run(BACKUP).ok();
    destroy(&mut cluster, &[DaemonId::Meta(0)]);
    cluster.kill(DaemonId::Chunk(0));

    let volume = cluster.volumes(0).remove(0);
    let file = chunk_files(&volume).remove(0);
    let name: client::types::ChunkName =
        file.file_name().unwrap().to_str().unwrap().parse().unwrap();
    let replaced = client::types::ChunkName { write: client::types::WriteId::new(1, 0), ..name };
    let trashed = volume.join("trash").join(replaced.to_string());
    std::fs::create_dir_all(volume.join("trash")).unwrap();
    std::fs::copy(&file, &trashed).unwrap();

    let address = cluster.address(DaemonId::Meta(0)).to_owned();
    operator.restore(&mut cluster, &address);
    cluster.restart(&[DaemonId::Chunk(0)]);
    operator.wait_for_search();
    operator.run("cairn recovery finish").ok();
    eventually("the trash is purged", TIMEOUT, || {
        operator.run("cairn worker run comparison --wait 50s");
        (!trashed.exists()).then_some(())
    });
    NumberedObject::check(&scene, &cluster.store.client(TIMEOUT), &objects);
}

#[test]
fn nothing_is_deleted_before_the_recovery_is_finished() {
    let scene = Scene::new();
    let (mut cluster, mut operator) = start_cluster(&scene, 1, &[3, 1]);
    let (client, offline_server) = (cluster.store.client(TIMEOUT), DaemonId::Chunk(1));
    let before = NumberedObject::store(&scene, &client, 0..12);
    // The restored node then has a schedule on which it would collect garbage.
    operator.run("cairn worker set comparison --period 1s").ok();
    operator.run(BACKUP).ok();
    let later = NumberedObject::store(&scene, &client, 12..24);
    cluster.store.wait_until_packed();
    let (address, volumes) = (cluster.address(DaemonId::Meta(0)).to_owned(), cluster.volumes(0));
    destroy(&mut cluster, &[DaemonId::Meta(0)]);
    cluster.kill(offline_server);
    let files: Vec<_> = volumes.iter().flat_map(|volume| chunk_files(volume)).collect();

    operator.restore(&mut cluster, &address);
    operator.run("cairn recovery finish").assert_error_with_notes(6, &[]);
    // The newer chunks become old enough to count as garbage, and several passes become due.
    std::thread::sleep(GARBAGE_AGE + Duration::from_secs(4));
    operator.run("cairn recovery finish").assert_error_with_notes(6, &[]);
    assert!(operator.text("cairn recovery show").contains("cairn volume rebuild"));
    assert!(files.iter().all(|file| file.exists()));
    operator.substitute("VOLUME", read_volume_id(&cluster.volumes(1)[0]));
    operator.run("cairn volume rebuild VOLUME --no-wait").ok();
    operator.wait_for_search();
    operator.salvage_and_check(&later);
    operator.run("cairn recovery finish").ok();
    eventually("unclaimed chunks are deleted", TIMEOUT, || {
        files.iter().any(|file| !file.exists()).then_some(())
    });

    // The host that was down during the whole recovery joins the restored cluster.
    cluster.restart(&[offline_server]);
    cluster.store.wait_until_healthy();
    operator.run("cairn volume unlock VOLUME").ok();
    NumberedObject::check(&scene, &cluster.store.client(TIMEOUT), &before);
}

#[test]
fn restored_cluster_takes_over_only_after_the_original_stops() {
    let scene = Scene::new();
    let (mut cluster, mut operator) = start_cluster(&scene, 1, &[3]);
    let (client, old) = (cluster.store.client(TIMEOUT), DaemonId::Meta(0));
    let objects = NumberedObject::store(&scene, &client, 0..12);
    operator.run(BACKUP).ok();
    assert!(
        operator
            .text("cairn backup check /backups/cairn.backup")
            .contains("4 buckets and 12 versions")
    );
    let mut bytes = std::fs::read(scene.path("cairn.backup")).unwrap();
    scene.file("short", &bytes[..bytes.len() - 1]);
    bytes[200] ^= 1;
    scene.file("flipped", &bytes);
    for (file, expected) in [
        ("short", "damaged"),
        ("flipped", "damaged"),
        ("secret", "not a file written by `cairn backup FILE`"),
    ] {
        operator.run(&format!("cairn backup check /backups/{file}")).assert_error(1, &[expected]);
    }
    operator.run("cairn backup /backups/secret").assert_error(2, &["is not a backup"]);
    let (old_address, data) = (cluster.address(old).to_owned(), cluster.data(old));
    let restore_in_place = format!(
        "cairn restore /backups/cairn.backup --data {} --address {old_address}",
        data.display()
    );
    operator.run(&restore_in_place).assert_error_with_notes(1, &["in use"]);

    let (load, address) =
        (WriteLoad::paced(&scene, &client, 1, "THREECOPIES", 1), scene.free_address());
    // A longer `takeover_after`, so that a busy machine is not mistaken for a dead cluster.
    scene.file("cairn.toml", CONFIG.replace("\"5s\"", "\"12s\"").as_bytes());
    operator.restore(&mut cluster, &address);
    let credentials =
        std::fs::read_to_string(&operator.credentials).unwrap().replace(&old_address, &address);
    operator.credentials = scene.path("restored.toml");
    std::fs::copy(&cluster.store.credentials, &operator.credentials).unwrap();
    std::fs::write(&operator.credentials, credentials).unwrap();
    operator.run("cairn recovery show --wait 16s").assert_error_with_notes(
        1,
        &[&format!("the cluster at {old_address} still controls 3 volumes")],
    );
    operator.run("cairn recovery finish").assert_error_with_notes(6, &[]);
    let history = load.finish(&scene);
    history.assert_none_failed();
    history.check(&scene, &client);

    cluster.stop(old);
    operator.wait_for_search();
    let client = Store { credentials: operator.credentials.clone() }.client(TIMEOUT);
    let new = NumberedObject::store(&scene, &client, 12..24);
    let exit_log = cluster.restart_or_exit(old, |_| None).unwrap().log;
    assert!(exit_log.contains(&address), "{exit_log}");
    assert_old_generation_cannot_delete(&scene, &cluster);
    NumberedObject::check(&scene, &client, &[objects, new].concat());
}

/// Simulates late delete requests from the old metadata node, which the volumes must reject.
fn assert_old_generation_cannot_delete(scene: &Scene, cluster: &TestCluster) {
    let secret = transport::Secret::read(&scene.path("secret")).unwrap();
    let key = secret.access_key();
    for volume in cluster.volumes(0) {
        let chunks = chunk_files(&volume)
            .iter()
            .map(|file| file.file_name().unwrap().to_str().unwrap().into())
            .collect();
        let request =
            proto::v1::DeleteChunksRequest { volume: read_volume_id(&volume).0, chunks, era: 0 };
        let result = scene.run(async {
            let connector = secret.connector();
            let channel =
                transport::channel(connector, cluster.address(DaemonId::Chunk(0)), &key, TIMEOUT)
                    .unwrap();
            proto::v1::volumes_client::VolumesClient::new(channel).delete_chunks(request).await
        });
        assert!(result.unwrap_err().message().contains("another generation"));
    }
}

#[test]
fn last_copy_is_kept_although_the_backup_has_it_queued_for_deletion() {
    let scene = Scene::new();
    let (mut cluster, mut operator) = start_cluster(&scene, 1, &[4]);
    let (volumes, address) = (cluster.volumes(0), cluster.address(DaemonId::Meta(0)).to_owned());
    let (bytes, put) = (
        NumberedObject(1).bytes(),
        "cairn object put --create-bucket c o /backups/content --policy SINGLE",
    );
    scene.file("content", &bytes);
    operator.run(put).ok();
    let source = volumes.iter().find(|volume| !chunk_files(volume).is_empty()).unwrap();
    operator.run("cairn worker set deletions --pause 1h").ok();
    operator.run(&format!("cairn volume drain {} --wait 50s", read_volume_id(source))).ok();
    operator.run(BACKUP).ok();
    destroy(&mut cluster, &[DaemonId::Meta(0)]);
    let copies = volumes
        .iter()
        .filter(|volume| *volume != source)
        .map(|volume| crate::harness::empty_volume(volume));
    assert_eq!(copies.sum::<usize>(), 1);
    // The restart after a crash rebuilds the chunk index.
    cluster.kill(DaemonId::Chunk(0));
    operator.restore(&mut cluster, &address);
    cluster.restart(&[DaemonId::Chunk(0)]);
    assert_eq!(operator.wait_for_search()["adopted"], 1);
    operator.run("cairn worker set moves --pause 1h").ok();
    operator.run("cairn recovery finish").ok();
    operator.run("cairn worker set deletions --resume").ok();
    eventually("the queue is empty", TIMEOUT, || {
        (cluster.store.status()["deletions_queued"] == 0).then_some(())
    });
    assert!(operator.run("cairn object get c o -").ok().stdout == bytes);
}

#[test]
fn offline_backup_of_the_only_surviving_node_has_every_object() {
    let scene = Scene::new();
    let (mut cluster, mut operator) = start_cluster(&scene, 3, &[3]);
    let (client, survivor) = (cluster.store.client(TIMEOUT), DaemonId::Meta(0));
    let objects = NumberedObject::store(&scene, &client, 0..24);
    let address = cluster.address(survivor).to_owned();
    eventually("the node has caught up", TIMEOUT, || caught_up(&scene, &client, &address));
    destroy(&mut cluster, &[DaemonId::Meta(1), DaemonId::Meta(2)]);
    let advice = format!("stop the surviving nodes ({address}), and run `cairn restore");
    eventually("status names the survivor", TIMEOUT, || {
        let status = cluster.store.cli(&["cluster", "status", "--timeout", "1s"]);
        (status.code == Some(3) && status.stderr.contains(&advice)).then_some(())
    });

    operator.substitute("/var/lib/cairn/meta", cluster.data(survivor).display());
    let offline = "cairn backup --offline /var/lib/cairn/meta --out /backups/cairn.backup";
    operator.run(offline).assert_error(1, &["stop the nodes first"]);
    cluster.kill(survivor);
    operator.run(offline).ok();
    let restored = operator.restore(&mut cluster, &address);
    operator.wait_for_search();
    operator.run("cairn recovery finish").ok();
    cluster.store.wait_until_healthy();
    NumberedObject::check(&scene, &cluster.store.client(TIMEOUT), &objects);

    // The restored node is lost too. Its stored backup is found on the volumes.
    operator.run("cairn worker run backup --wait 1h").ok();
    destroy(&mut cluster, &[restored]);
    cluster.kill(DaemonId::Chunk(0));
    let volumes =
        Vec::from_iter(cluster.volumes(0).iter().map(|volume| volume.display().to_string()));
    operator.substitute("/disks/*", volumes.join(" "));
    operator.new_machine("node1:7800", &address);
    operator.run("cairn rescue /disks/* --data /var/lib/cairn/new --address node1:7800").ok();
    operator.start_restored(&mut cluster);
    cluster.restart(&[DaemonId::Chunk(0)]);
    operator.wait_for_search();
    NumberedObject::check(&scene, &cluster.store.client(TIMEOUT), &objects);
}
