//! Drains and rebalances, concurrent with writes, links and crashes.

use super::*;
use crate::harness::{TestMount, WriteLoad, needs};
use operator::ClientExt;
use std::io::Write;

#[test]
fn drain_survives_crashes_of_leader_source_and_target() {
    let scene = Scene::new();
    let mut cluster = start_cluster(&scene, "upload_limit = \"20s\"", 3, &[2, 2, 2, 1]);
    put(&scene, &cluster.store, "EC42", 0..150);
    let (volumes, client) = (cluster.all_volumes(), cluster.store.client(TIMEOUT));
    let (drained_volume, id) = (&volumes[6], read_volume_id(&volumes[6]));
    run(&cluster.store, "host drain host0")
        .assert_error(6, &["EC42 needs 6 volumes", "add 1 disk first"]);
    run(&cluster.store, &format!("volume remove {id}"))
        .assert_error_with_notes(6, &["cairn volume drain"]);
    let plan = run(&cluster.store, &format!("volume drain {id} --plan --json")).json();
    assert_eq!(plan["chunks"], chunk_files(drained_volume).len());

    run(&cluster.store, "worker set moves --rate 50KB").ok();
    let load = WriteLoad::paced(&scene, &client, 1, "THREECOPIES", 0);
    run(&cluster.store, &format!("volume drain {id}")).ok();
    let chunks_left =
        || scene.run(client.cluster().count(TIMEOUT)).map(|survey| survey.load(id).chunks).ok();
    let leader = leader(&scene, &cluster);
    for (number, victim) in [leader, DaemonId::Chunk(3), DaemonId::Chunk(0)].into_iter().enumerate()
    {
        let before = eventually("a census finishes", TIMEOUT, chunks_left);
        eventually("chunks move", TIMEOUT, || {
            chunks_left().filter(|count| *count < before || *count == 0)
        });
        run(&cluster.store, &format!("object link --create-bucket c {number} links {number}")).ok();
        cluster.kill(victim);
        cluster.restart(&[victim]);
        cluster.store.wait_until_healthy();
    }
    let history = load.finish(&scene);
    run(&cluster.store, "worker set moves --rate default").ok();
    run(&cluster.store, &format!("volume drain {id} --wait 50s")).ok();
    assert!(stdout_of(&cluster.store, &format!("volume show {id}")).contains("safe to remove"));
    run(&cluster.store, &format!("volume remove {id}")).ok();
    cluster.kill(DaemonId::Chunk(3));
    reconcile_until_settled(&scene, &cluster.store, &volumes[..6]);
    check_objects(&scene, &cluster.store, 0..150);
    history.check(&scene, &client);
    for number in 0..3 {
        assert!(
            run(&cluster.store, &format!("object get links {number} -")).ok().stdout
                == bytes_of(number)
        );
    }
}

#[test]
fn disks_that_are_marked_out_are_emptied_and_can_be_pulled_once_the_status_is_healthy() {
    let scene = Scene::new();
    let mut cluster = start_cluster(&scene, "", 1, &[3, 3, 3]);
    put(&scene, &cluster.store, "EC42", 0..20);
    // One disk more than an object may lose.
    let volumes = cluster.all_volumes();
    let (leaving, staying) = volumes.split_at(3);
    for id in leaving.iter().map(|volume| read_volume_id(volume)) {
        run(&cluster.store, &format!("volume rebuild {id} --force --no-wait")).ok();
    }
    check_objects(&scene, &cluster.store, 0..20);
    run(&cluster.store, "cluster status --wait 2m").ok();
    for volume in staying {
        assert!(chunk_files(volume).len() >= 20, "{} lacks a chunk of an object", volume.display());
    }
    eventually("the disks are empty", TIMEOUT, || {
        leaving.iter().all(|volume| chunk_files(volume).is_empty()).then_some(())
    });
    cluster.kill(DaemonId::Chunk(0));
    check_objects(&scene, &cluster.store, 0..20);
}

#[test]
fn a_rebalance_spreads_the_objects_of_one_host_over_new_ones() {
    let scene = Scene::new();
    let cluster = start_cluster(&scene, "", 1, &[6, 2, 2]);
    let (store, volumes) = (&cluster.store, cluster.all_volumes());
    let new_volumes: Vec<_> =
        volumes[6..].iter().map(|volume| read_volume_id(volume).to_string()).collect();
    run(store, "worker set moves --pause 1h").ok();
    run(store, &format!("volume lock {}", new_volumes.join(" "))).ok();
    put(&scene, store, "EC42", 0..20);
    run(store, &format!("volume unlock {}", new_volumes.join(" "))).ok();
    let health = wait_for_health(store, "health reports crowded chunks", |health| {
        has_finding(health, "crowded")
    });
    assert_eq!(health["policies"][0]["without_host"]["losses"], -4);
    assert_eq!(run(store, "rebalance --plan --json").json()["crowded"], 20);
    assert!(chunk_files(&volumes[6]).is_empty());

    // The chunks move during a download. The old chunks stay until the download has finished.
    let (large, (account, container, object)) = (seeded_bytes(7, 40 << 20), names("c", "large"));
    let client = store.client(TIMEOUT);
    run(store, &format!("volume lock {}", new_volumes.join(" "))).ok();
    scene.run(client.put_object(&account, &container, &object, large.clone())).unwrap();
    run(store, &format!("volume unlock {}", new_volumes.join(" "))).ok();
    let mut download = scene.run(client.get_object(&account, &container, &object)).unwrap();
    let first = scene.run(download.try_next()).unwrap().unwrap();
    let crowded = store.follow("crowded");
    store.follow("worker_paused").run("worker set moves").until_healthy();
    crowded.run("rebalance").until_healthy();
    assert!([first, scene.run(download.bytes()).unwrap()].concat() == large);
    wait_until_settled(&scene, store, &volumes);
    run(store, "cluster health --without host0").ok();
    assert_eq!(run(store, "rebalance --plan --json").json()["crowded"], 0);
    check_objects(&scene, store, 0..20);
}

#[test]
fn a_rebalance_that_leaves_chunks_unspread_fails_and_can_be_repeated() {
    let scene = Scene::new();
    let cluster = start_cluster(&scene, "", 1, &[2, 1]);
    let (store, volumes) = (&cluster.store, cluster.all_volumes());
    run(store, &format!("volume lock {}", read_volume_id(&volumes[2]))).ok();
    put(&scene, store, "TWOCOPIES", 0..2);
    // With all chunk files moved aside, no move can read its source.
    run(store, "worker set repair --pause 1h").ok();
    let files: Vec<_> = volumes.iter().flat_map(|volume| chunk_files(volume)).collect();
    let aside_path = |file: &PathBuf| scene.path(file.file_name().unwrap());
    files.iter().for_each(|file| std::fs::rename(file, aside_path(file)).unwrap());
    run(store, &format!("volume unlock {}", read_volume_id(&volumes[2]))).ok();
    let expected = ["the rebalance is incomplete", "could not move"];
    run(store, "rebalance --wait 2m").assert_error_with_notes(1, &expected);

    files.iter().for_each(|file| std::fs::rename(aside_path(file), file).unwrap());
    run(store, "worker set repair --resume").ok();
    run(store, "rebalance --wait 2m").ok();
    // A failed move may leave a chunk, which is deleted later.
    eventually("the second host has one copy of each object", TIMEOUT, || {
        (chunk_files(&volumes[2]).len() == 2).then_some(())
    });
    check_objects(&scene, store, 0..2);
}

#[test]
fn a_moved_chunk_whose_copy_is_lost_is_not_deleted() {
    let scene = Scene::new();
    let mut cluster =
        start_cluster(&scene, "volume_grace = \"1s\"\ndefault_policy = \"SINGLE\"", 1, &[1, 1]);
    put(&scene, &cluster.store, "SINGLE", 0..1);
    let volumes = cluster.all_volumes();
    let source_index = usize::from(chunk_files(&volumes[0]).is_empty());
    let id = read_volume_id(&volumes[source_index]);
    run(&cluster.store, "worker set deletions --pause 1h").ok();
    run(&cluster.store, &format!("volume drain {id} --wait 50s")).ok();
    run(&cluster.store, &format!("volume unlock {id}")).ok();
    cluster.kill(DaemonId::Chunk(1 - source_index));
    wait_for_health(&cluster.store, "health reports the loss", |health| {
        health["advice"].to_string().contains("too few chunks remain")
    });
    run(&cluster.store, &format!("volume remove {id}"))
        .assert_error_with_notes(6, &["last copies"]);
    run(&cluster.store, "worker set deletions --resume").ok();
    wait_for_verdict(&cluster.store, "whole");
    check_objects(&scene, &cluster.store, 0..1);
}

#[test]
fn a_moved_chunk_whose_copy_is_damaged_is_not_deleted() {
    let scene = Scene::new();
    let cluster = start_cluster(&scene, "default_policy = \"SINGLE\"", 1, &[2]);
    let (store, mut volumes) = (&cluster.store, cluster.all_volumes());
    put(&scene, store, "SINGLE", 0..1);
    volumes.sort_by_key(|volume| chunk_files(volume).is_empty());
    run(store, "worker set deletions --pause 1h").ok();
    run(store, &format!("volume drain {} --wait 50s", read_volume_id(&volumes[0]))).ok();
    corrupt(&chunk_files(&volumes[1])[0]);
    run(store, "worker set deletions --resume").ok();
    wait_until_settled(&scene, store, &volumes);
    check_objects(&scene, store, 0..1);
}

#[test]
fn upload_to_a_volume_that_is_removed_meanwhile_is_repaired() {
    let scene = Scene::new();
    let cluster = start_cluster(&scene, "", 1, &[7]);
    let (store, mut volumes) = (&cluster.store, cluster.all_volumes());
    run(store, "policy set SMALL ec/algo=rs_vand,k=4,m=2 --chunk-blocks 2 --default").ok();
    let (bytes, mut writer) = (
        seeded_bytes(1, 8 << 20),
        store.spawn(&["object", "put", "--create-bucket", "c", "late", "-"]),
    );
    writer.stdin.as_mut().unwrap().write_all(&bytes).unwrap();
    let drained_index = eventually("the upload has chunks", TIMEOUT, || {
        volumes.iter().position(|volume| !chunk_files(volume).is_empty())
    });
    let id = read_volume_id(&volumes.remove(drained_index));
    run(store, &format!("volume drain {id} --wait 50s")).ok();
    run(store, &format!("volume remove {id}")).ok();
    drop(writer.stdin.take());
    CliOutput::finish(writer).ok();
    let client = store.client(TIMEOUT);
    eventually("no chunk map references the volume", TIMEOUT, || {
        let survey = scene.run(client.cluster().count(TIMEOUT)).ok()?;
        (survey.is_exact() && survey.load(id).chunks == 0).then_some(())
    });
    wait_until_settled(&scene, store, &volumes);
    assert!(run(store, "object get c late -").ok().stdout == bytes);
}

#[test]
fn space_reserved_for_repairs_is_usable_by_moves_but_not_uploads() {
    needs!("mounts");
    let scene = Scene::new();
    let disk = TestMount::new(&scene, "disk", 600);
    let config =
        format!("{CONFIG}reserve = \"16MiB\"\nrepair_room = 50\ndefault_policy = \"SINGLE\"\n");
    let cluster = TestCluster::start_in(&scene, disk.path(), &config, 1, &[2]);
    let (store, volumes) = (&cluster.store, cluster.all_volumes());
    put(&scene, store, "SINGLE", 0..20);
    let filler = std::fs::File::create(disk.path().join("ballast")).unwrap();
    rustix::fs::fallocate(filler, rustix::fs::FallocateFlags::empty(), 0, 300 << 20).unwrap();
    eventually("the cluster is full", TIMEOUT, || {
        stdout_of(store, "cluster status").contains("the store is full").then_some(())
    });
    let file = scene.file("more", &bytes_of(20));
    run(store, &format!("object put c 20 {}", file.display()))
        .assert_error_with_notes(1, &["full"]);
    run(store, &format!("volume drain {} --wait 50s", read_volume_id(&volumes[0]))).ok();
    assert_eq!(chunk_files(&volumes[1]).len(), 20);
    check_objects(&scene, store, 0..20);
}
