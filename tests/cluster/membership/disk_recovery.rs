//! Recovery from the volumes alone, after all metadata and external backups are lost.

use super::*;
use crate::harness::ObjectWriters;

#[test]
fn the_stored_backup_is_found_on_bare_disks_after_a_full_drain() {
    let scene = Scene::new();
    let (mut cluster, mut operator) = start_cluster(&scene, 3, &[3, 3]);
    let (client, address) =
        (cluster.store.client(TIMEOUT), cluster.address(DaemonId::Meta(0)).to_owned());
    let rescue = "cairn rescue /disks/* --data /var/lib/cairn/new --address node1:7800";
    operator.new_machine("node1:7800", &address);
    operator.substitute("/disks/*", cluster.address(DaemonId::Chunk(0)));
    let early = operator.run(&format!("{rescue} --secret /etc/cairn/secret"));
    early.assert_error_with_notes(5, &["pass all volumes", "--without-backup"]);

    operator.volume_command("lock", &cluster.volumes(1));
    let before = NumberedObject::store(&scene, &client, 0..24);
    let writers = ObjectWriters::start(&scene, &client, 100);
    operator.run("cairn worker run backup --wait 1h").ok();
    assert!(!operator.run("cairn object list backups --account .cairn --json").lines().is_empty());
    operator.run("cairn worker set backup --pause 1h").ok();
    operator.drain_all(&cluster);
    writers.wait_for_progress();
    let (daemon_ids, volumes) = (cluster.daemon_ids(), cluster.all_volumes());
    destroy(&mut cluster, &daemon_ids);
    writers.abort();

    operator.substitute(
        "/disks/*",
        Vec::from_iter(volumes.iter().map(|volume| volume.to_str().unwrap())).join(" "),
    );
    operator.run(rescue).ok();
    operator.start_restored(&mut cluster);
    cluster.restart(&[DaemonId::Chunk(0), DaemonId::Chunk(1)]);
    operator.wait_for_search();
    operator.run("cairn recovery finish").ok();
    let client = cluster.store.client(TIMEOUT);
    let restored = NumberedObject::list_all(&scene, &client);
    assert!(before.iter().all(|object| restored.contains(object)));
    NumberedObject::check(&scene, &client, &restored);
}

#[test]
fn objects_are_recovered_from_chunk_footers_without_a_backup() {
    let scene = Scene::new();
    let (mut cluster, mut operator) = start_cluster(&scene, 1, &[2, 2]);
    let objects = NumberedObject::store(&scene, &cluster.store.client(TIMEOUT), 0..12);
    cluster.store.wait_until_packed();
    let address = cluster.address(DaemonId::Meta(0)).to_owned();
    destroy(&mut cluster, &[DaemonId::Meta(0)]);
    std::fs::remove_file(&operator.credentials).unwrap();

    operator.new_machine("node1:7800", &address);
    operator.substitute("node1:7810", cluster.address(DaemonId::Chunk(0)));
    operator.substitute("node2:7810", cluster.address(DaemonId::Chunk(1)));
    operator.run("cairn restore node1:7810 node2:7810 --secret /etc/cairn/secret --without-backup --data /var/lib/cairn/new --address node1:7800 --partitions 2").ok();
    operator.start_restored(&mut cluster);
    operator.run("cairn user create root --role operator --secret-file /etc/cairn/secret --meta node1:7800 --out /etc/cairn/credentials.toml").ok();
    eventually("all volumes are searched", TIMEOUT, || {
        (operator.wait_for_search()["searched"].as_array()?.len() == 4).then_some(())
    });
    operator.salvage_and_check(&objects);
    operator.run("cairn recovery put-back --yes --secret-file /etc/cairn/secret").ok();
    operator.run("cairn recovery drop-lost --yes").ok();
    operator.run("cairn recovery finish").ok();
    NumberedObject::check(&scene, &cluster.store.client(TIMEOUT), &objects);
}
