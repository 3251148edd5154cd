//! The metadata are lost, and come back from a backup.

use super::*;
use crate::harness::{Store, Writers, caught_up};
use std::time::Instant;

const BACKUP: &str = "cairn backup /backups/cairn.backup";

/// Waits until the comparison had the time to trash and purge every chunk that it takes for garbage.
fn collect_garbage(operator: &Operator) {
    operator.run("cairn worker set comparison --period 1s").ok();
    let since = Instant::now();
    eventually("passes have found all garbage old enough", PATIENCE, || {
        let is_late = since.elapsed() > Duration::from_secs(12);
        (operator.run("cairn worker run comparison --wait 50s").code == Some(0) && is_late)
            .then_some(())
    });
}

#[test]
fn all_nodes_are_destroyed_under_load_and_restored_after_a_full_drain() {
    let scene = Scene::new();
    let (mut cluster, mut operator) = cluster(&scene, 3, &[3, 3]);
    let client = cluster.store.client(PATIENCE);
    operator.each("lock", &cluster.volumes(1));
    let mut before = Numbered::store(&scene, &client, 0..12);
    cluster.store.wait_until_packed();
    let writers = Writers::start(&scene, &client, 100);
    writers.go_on();
    before.extend(writers.done());
    operator.run(BACKUP).ok();
    operator.drain_all(&cluster);
    writers.go_on();
    destroy(&mut cluster, &[0, 1, 2].map(Role::Meta));
    let all = writers.abort();

    // The first restored node is lost too.
    let address = cluster.address(Role::Meta(0)).to_owned();
    let node = operator.restore(&mut cluster, &address);
    assert!(operator.searched()["adopted"].as_u64() >= Some(24));
    destroy(&mut cluster, &[node]);
    operator.restore(&mut cluster, &address);
    let report = operator.searched();
    assert_eq!((&report["missing"], &report["unread_packs"]), (&0.into(), &0.into()), "{report}");
    assert_eq!(cluster.store.status()["problem_kinds"][0], "recovering");

    let client = cluster.store.client(PATIENCE);
    let named = Numbered::listed(&scene, &client);
    assert!(before.iter().all(|it| named.contains(it)));
    Numbered::check(&scene, &client, &named);
    let later: Vec<_> =
        all.into_iter().filter(|it| !named.contains(it) && it.bytes().len() > 16 << 10).collect();
    operator.claim(&later[later.len() - 6..]);
    operator.run("cairn recovery finish").ok();

    operator.join(&mut cluster, None);
    operator.join(&mut cluster, None);
    collect_garbage(&operator);
    operator.run("cairn member list --voters 3 --wait 10m").ok();
    Numbered::check(&scene, &client, &named);
    let lost = operator.run("cairn cluster health --lost --json").lines();
    assert!(lost.is_empty(), "{lost:?}");
    let account = operator.run("cairn account show default --json").json();
    assert_eq!(account["containers"], 5, "{account}");
}

#[test]
fn nothing_is_deleted_before_the_recovery_is_finished() {
    let scene = Scene::new();
    let (mut cluster, mut operator) = cluster(&scene, 1, &[3, 1]);
    let (client, away) = (cluster.store.client(PATIENCE), Role::Chunk(1));
    let before = Numbered::store(&scene, &client, 0..12);
    operator.run("cairn worker set comparison --period 1s").ok();
    operator.run(BACKUP).ok();
    let later = Numbered::store(&scene, &client, 12..24);
    cluster.store.wait_until_packed();
    let (address, volumes) = (cluster.address(Role::Meta(0)).to_owned(), cluster.volumes(0));
    destroy(&mut cluster, &[Role::Meta(0)]);
    cluster.kill(away);
    let files: Vec<_> = volumes.iter().flat_map(|it| chunk_files(it)).collect();

    operator.restore(&mut cluster, &address);
    let since = Instant::now();
    eventually("the later chunks are as old as garbage", PATIENCE, || {
        operator.run("cairn recovery finish").refused_with_notes(6, &[]);
        (since.elapsed() > Duration::from_secs(15)).then_some(())
    });
    assert!(operator.text("cairn recovery show").contains("cairn volume rebuild"));
    assert!(files.iter().all(|file| file.exists()));
    operator.means("VOLUME", numbered(&cluster.volumes(1)[0]));
    operator.run("cairn volume rebuild VOLUME --no-wait").ok();
    operator.searched();
    operator.claim(&later);
    operator.run("cairn recovery finish").ok();
    eventually("unclaimed chunks go", PATIENCE, || {
        files.iter().any(|file| !file.exists()).then_some(())
    });

    // The host that has slept through all of it follows.
    cluster.restart(&[away]);
    cluster.store.wait_until_healthy();
    operator.run("cairn volume unlock VOLUME").ok();
    Numbered::check(&scene, &cluster.store.client(PATIENCE), &before);
}

#[test]
fn a_restore_beside_a_living_cluster_takes_over_only_when_that_stops() {
    let scene = Scene::new();
    let (mut cluster, mut operator) = cluster(&scene, 1, &[3]);
    let (client, old) = (cluster.store.client(PATIENCE), Role::Meta(0));
    let objects = Numbered::store(&scene, &client, 0..12);
    operator.run(BACKUP).ok();
    assert!(
        operator
            .text("cairn backup check /backups/cairn.backup")
            .contains("4 containers and 12 versions")
    );
    let mut bytes = std::fs::read(scene.path("cairn.backup")).unwrap();
    scene.file("short", &bytes[..bytes.len() - 1]);
    bytes[200] ^= 1;
    scene.file("flipped", &bytes);
    for (file, says) in [
        ("short", "damaged"),
        ("flipped", "damaged"),
        ("secret", "no file that `cairn backup` wrote"),
    ] {
        operator.run(&format!("cairn backup check /backups/{file}")).refused(1, &[says]);
    }
    operator.run("cairn backup /backups/secret").refused(2, &["is no backup"]);
    let (known, data) = (cluster.address(old).to_owned(), cluster.data(old));
    let onto =
        format!("cairn restore /backups/cairn.backup --data {} --address {known}", data.display());
    operator.run(&onto).refused_with_notes(1, &["in use"]);

    let (load, address) = (Load::start(&scene, &client, 1, "THREECOPIES", 1), scene.free_address());
    // A busy machine must not pass for a cluster that is gone.
    scene.file("cairn.toml", CONFIG.replace("\"5s\"", "\"12s\"").as_bytes());
    operator.restore(&mut cluster, &address);
    let credentials =
        std::fs::read_to_string(&operator.credentials).unwrap().replace(&known, &address);
    operator.credentials = scene.path("restored.toml");
    std::fs::copy(&cluster.store.credentials, &operator.credentials).unwrap();
    std::fs::write(&operator.credentials, credentials).unwrap();
    operator
        .run("cairn recovery show --wait 16s")
        .refused_with_notes(1, &[&format!("3 volumes still obey the cluster at {known}")]);
    operator.run("cairn recovery finish").refused_with_notes(6, &[]);
    let done = load.finish(&scene);
    assert_eq!(done.counts().1, 0, "writes failed");
    done.check(&scene, &client);

    cluster.stop(old);
    operator.searched();
    let client = Store { credentials: operator.credentials.clone() }.client(PATIENCE);
    let new = Numbered::store(&scene, &client, 12..24);
    let ended = cluster.restart_or_end(old, |_| None).unwrap().log;
    assert!(ended.contains(&address), "{ended}");
    order_deletions_of_the_first_era(&scene, &cluster);
    Numbered::check(&scene, &client, &[objects, new].concat());
}

/// As orders of the old node would that arrive late.
fn order_deletions_of_the_first_era(scene: &Scene, cluster: &Cluster) {
    let key = transport::Secret::read(&scene.path("secret")).unwrap().access_key();
    for volume in cluster.volumes(0) {
        let chunks = chunk_files(&volume)
            .iter()
            .map(|it| it.file_name().unwrap().to_str().unwrap().into())
            .collect();
        let order = proto::v1::DeleteChunksRequest { volume: numbered(&volume).0, chunks, era: 0 };
        let refusal = scene.run(async {
            let connector = std::sync::Arc::new(transport::TcpConnector);
            let channel =
                transport::channel(connector, cluster.address(Role::Chunk(0)), &key, PATIENCE)
                    .unwrap();
            proto::v1::volumes_client::VolumesClient::new(channel).delete_chunks(order).await
        });
        assert!(refusal.unwrap_err().message().contains("another era"));
    }
}

#[test]
fn a_last_copy_that_the_backup_was_about_to_delete_stays() {
    let scene = Scene::new();
    let (mut cluster, mut operator) = cluster(&scene, 1, &[4]);
    let (volumes, address) = (cluster.volumes(0), cluster.address(Role::Meta(0)).to_owned());
    let (bytes, put) =
        (Numbered(1).bytes(), "cairn object put c o /backups/content --policy SINGLE");
    scene.file("content", &bytes);
    operator.run(put).ok();
    let source = volumes.iter().find(|it| !chunk_files(it).is_empty()).unwrap();
    operator.run("cairn worker set deletions --pause 1h").ok();
    operator.run(&format!("cairn volume drain {} --wait 50s", numbered(source))).ok();
    operator.run(BACKUP).ok();
    destroy(&mut cluster, &[Role::Meta(0)]);
    let copies =
        volumes.iter().filter(|it| *it != source).map(|it| crate::harness::empty_volume(it));
    assert_eq!(copies.sum::<usize>(), 1);
    // Its index is built anew.
    cluster.kill(Role::Chunk(0));
    operator.restore(&mut cluster, &address);
    cluster.restart(&[Role::Chunk(0)]);
    assert_eq!(operator.searched()["adopted"], 1);
    operator.run("cairn worker set moves --pause 1h").ok();
    operator.run("cairn recovery finish").ok();
    operator.run("cairn worker set deletions --resume").ok();
    eventually("the queue is empty", PATIENCE, || {
        (cluster.store.status()["deletions_queued"] == 0).then_some(())
    });
    assert!(operator.run("cairn object get c o -").ok().out == bytes);
}

#[test]
fn the_survivor_of_three_nodes_has_everything() {
    let scene = Scene::new();
    let (mut cluster, mut operator) = cluster(&scene, 3, &[3]);
    let (client, survivor) = (cluster.store.client(PATIENCE), Role::Meta(0));
    let objects = Numbered::store(&scene, &client, 0..24);
    let address = cluster.address(survivor).to_owned();
    eventually("the node has everything", PATIENCE, || caught_up(&scene, &client, &address));
    destroy(&mut cluster, &[Role::Meta(1), Role::Meta(2)]);

    operator.means("/var/lib/cairn/meta", cluster.data(survivor).display());
    let offline = "cairn backup --offline /var/lib/cairn/meta --out /backups/cairn.backup";
    operator.run(offline).refused(1, &["must be stopped"]);
    cluster.kill(survivor);
    operator.run(offline).ok();
    operator.restore(&mut cluster, &address);
    operator.searched();
    operator.run("cairn recovery finish").ok();
    cluster.store.wait_until_healthy();
    Numbered::check(&scene, &cluster.store.client(PATIENCE), &objects);
}
