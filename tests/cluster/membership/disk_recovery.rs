//! Nothing is left but the disks.

use super::*;
use crate::harness::Writers;

#[test]
fn the_stored_backup_is_found_on_bare_disks_after_a_full_drain() {
    let scene = Scene::new();
    let (mut cluster, mut operator) = cluster(&scene, 3, &[3, 3]);
    let (client, address) =
        (cluster.store.client(PATIENCE), cluster.address(Role::Meta(0)).to_owned());
    let rescue = "cairn rescue /disks/* --data /var/lib/cairn/new --address node1:7800";
    operator.new_machine("node1:7800", &address);
    operator.means("/disks/*", cluster.address(Role::Chunk(0)));
    let early = operator.run(&format!("{rescue} --secret /etc/cairn/secret"));
    early.refused_with_notes(5, &["name all volumes", "--without-backup"]);

    operator.each("lock", &cluster.volumes(1));
    let before = Numbered::store(&scene, &client, 0..24);
    let writers = Writers::start(&scene, &client, 100);
    operator.run("cairn worker set backup --period 5s").ok();
    eventually("a backup is stored", PATIENCE, || {
        let listed = operator.run("cairn object list backups --account .cairn --json");
        (listed.code == Some(0) && !listed.lines().is_empty()).then_some(())
    });
    operator.run("cairn worker set backup --pause 1h").ok();
    operator.drain_all(&cluster);
    writers.go_on();
    let (roles, volumes) = (cluster.roles(), cluster.all_volumes());
    destroy(&mut cluster, &roles);
    writers.abort();

    operator
        .means("/disks/*", Vec::from_iter(volumes.iter().map(|it| it.to_str().unwrap())).join(" "));
    operator.run(rescue).ok();
    operator.start_restored(&mut cluster);
    cluster.restart(&[Role::Chunk(0), Role::Chunk(1)]);
    operator.searched();
    operator.run("cairn recovery finish").ok();
    let client = cluster.store.client(PATIENCE);
    let named = Numbered::listed(&scene, &client);
    assert!(before.iter().all(|it| named.contains(it)));
    Numbered::check(&scene, &client, &named);
}

#[test]
fn contents_are_found_by_their_footers_without_any_backup() {
    let scene = Scene::new();
    let (mut cluster, mut operator) = cluster(&scene, 1, &[2, 2]);
    let objects = Numbered::store(&scene, &cluster.store.client(PATIENCE), 0..12);
    cluster.store.wait_until_packed();
    let address = cluster.address(Role::Meta(0)).to_owned();
    destroy(&mut cluster, &[Role::Meta(0)]);
    std::fs::remove_file(&operator.credentials).unwrap();

    operator.new_machine("node1:7800", &address);
    operator.means("node1:7810", cluster.address(Role::Chunk(0)));
    operator.means("node2:7810", cluster.address(Role::Chunk(1)));
    operator.run("cairn rescue node1:7810 node2:7810 --secret /etc/cairn/secret --without-backup --data /var/lib/cairn/new --address node1:7800 --partitions 2").ok();
    operator.start_restored(&mut cluster);
    operator.run("cairn user create root --role operator --secret-file /etc/cairn/secret --meta node1:7800 --out /etc/cairn/credentials.toml").ok();
    eventually("all volumes are searched", PATIENCE, || {
        (operator.searched()["searched"].as_array()?.len() == 4).then_some(())
    });
    operator.claim(&objects);
    operator.run("cairn recovery finish").ok();
}
