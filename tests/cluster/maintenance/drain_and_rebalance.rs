//! Drains and rebalances, beside writers, links and crashes.

use super::*;
use crate::harness::{Load, Mount};
use std::io::Write;

#[test]
fn a_drain_survives_the_deaths_of_leader_source_and_target() {
    let scene = Scene::new();
    let mut cluster = cluster(&scene, "upload_limit = \"20s\"", 3, &[2, 2, 2, 1]);
    put(&scene, &cluster.store, "EC42", 0..150);
    let (volumes, client) = (cluster.all_volumes(), cluster.store.client(PATIENCE));
    let (leaving, id) = (&volumes[6], numbered(&volumes[6]));
    run(&cluster.store, "host drain host0")
        .refused(6, &["EC42 needs 6 volumes", "add 1 disk first"]);
    run(&cluster.store, &format!("volume remove {id}"))
        .refused_with_notes(6, &["cairn volume drain"]);
    let plan = run(&cluster.store, &format!("volume drain {id} --plan --json")).json();
    assert_eq!(plan["chunks"], chunk_files(leaving).len());

    run(&cluster.store, "worker set moves --rate 50KB").ok();
    let load = Load::start(&scene, &client, 1, "THREECOPIES", 0);
    run(&cluster.store, &format!("volume drain {id}")).ok();
    let left = || scene.run(client.cluster().count(PATIENCE)).map(|it| it.load(id).chunks).ok();
    let leader = leader(&scene, &cluster);
    for (number, victim) in [leader, Role::Chunk(3), Role::Chunk(0)].into_iter().enumerate() {
        let before = eventually("a count", PATIENCE, left);
        eventually("chunks move", PATIENCE, || left().filter(|left| *left < before || *left == 0));
        run(&cluster.store, &format!("object link c {number} links {number}")).ok();
        cluster.kill(victim);
        cluster.restart(&[victim]);
        cluster.store.wait_until_healthy();
    }
    let done = load.finish(&scene);
    run(&cluster.store, "worker set moves --rate default").ok();
    run(&cluster.store, &format!("volume drain {id} --wait 50s")).ok();
    assert!(text(&cluster.store, &format!("volume show {id}")).contains("may be removed"));
    run(&cluster.store, &format!("volume remove {id}")).ok();
    cluster.kill(Role::Chunk(3));
    run(&cluster.store, "worker set comparison --period 2s").ok();
    settle(&scene, &cluster.store, &volumes[..6]);
    check(&scene, &cluster.store, 0..150);
    done.check(&scene, &client);
    for number in 0..3 {
        assert!(
            run(&cluster.store, &format!("object get links {number} -")).ok().out
                == bytes_of(number)
        );
    }
}

#[test]
fn a_rebalance_spreads_the_objects_of_one_host_over_new_ones() {
    let scene = Scene::new();
    let cluster = cluster(&scene, "", 1, &[6, 2, 2]);
    let (store, volumes) = (&cluster.store, cluster.all_volumes());
    let new: Vec<_> = volumes[6..].iter().map(|it| numbered(it).to_string()).collect();
    run(store, &format!("volume lock {}", new.join(" "))).ok();
    put(&scene, store, "EC42", 0..20);
    run(store, &format!("volume unlock {}", new.join(" "))).ok();
    let health = health_when(store, "better places", |health| finds(health, "crowded"));
    assert_eq!(health["policies"][0]["without_host"]["losses"], -4);
    assert_eq!(run(store, "rebalance --plan --json").json()["crowded"], 20);
    assert!(chunk_files(&volumes[6]).is_empty());

    // A reader is in the middle of an object while its chunks move and the old ones are deleted.
    let (large, (account, container, object)) = (content(7, 40 << 20), names("c", "large"));
    let client = store.client(PATIENCE);
    run(store, &format!("volume lock {}", new.join(" "))).ok();
    scene.run(client.put_object(&account, &container, &object, large.clone())).unwrap();
    run(store, &format!("volume unlock {}", new.join(" "))).ok();
    let mut download = scene.run(client.get_object(&account, &container, &object)).unwrap();
    let first = scene.run(download.try_next()).unwrap().unwrap();
    run(store, "rebalance --wait 50s").ok();
    settle(&scene, store, &volumes);
    assert!([first, scene.run(download.bytes()).unwrap()].concat() == large);
    run(store, "cluster health --without host0").ok();
    assert_eq!(run(store, "rebalance --plan --json").json()["crowded"], 0);
    check(&scene, store, 0..20);
}

#[test]
fn a_rebalance_that_leaves_chunks_unspread_fails_and_can_be_repeated() {
    let scene = Scene::new();
    let cluster = cluster(&scene, "", 1, &[2, 1]);
    let (store, volumes) = (&cluster.store, cluster.all_volumes());
    run(store, &format!("volume lock {}", numbered(&volumes[2]))).ok();
    put(&scene, store, "TWOCOPIES", 0..2);
    run(store, &format!("volume unlock {}", numbered(&volumes[2]))).ok();
    // Without a source, no move succeeds.
    run(store, "worker set repair --pause 1h").ok();
    let files: Vec<_> = volumes.iter().flat_map(|it| chunk_files(it)).collect();
    let aside = |file: &PathBuf| scene.path(file.file_name().unwrap());
    files.iter().for_each(|file| std::fs::rename(file, aside(file)).unwrap());
    let says = ["the rebalance is incomplete", "could not move"];
    run(store, "rebalance --wait 2m").refused_with_notes(1, &says);

    files.iter().for_each(|file| std::fs::rename(aside(file), file).unwrap());
    run(store, "worker set repair --resume").ok();
    run(store, "rebalance --wait 2m").ok();
    assert_eq!(chunk_files(&volumes[2]).len(), 2);
    check(&scene, store, 0..2);
}

#[test]
fn a_moved_chunk_whose_copy_is_lost_is_not_deleted() {
    let scene = Scene::new();
    let mut cluster =
        cluster(&scene, "volume_grace = \"1s\"\ndefault_policy = \"SINGLE\"", 1, &[1, 1]);
    put(&scene, &cluster.store, "SINGLE", 0..1);
    let volumes = cluster.all_volumes();
    let from = usize::from(chunk_files(&volumes[0]).is_empty());
    let id = numbered(&volumes[from]);
    run(&cluster.store, "worker set deletions --pause 1h").ok();
    run(&cluster.store, &format!("volume drain {id} --wait 50s")).ok();
    run(&cluster.store, &format!("volume unlock {id}")).ok();
    cluster.kill(Role::Chunk(1 - from));
    health_when(&cluster.store, "repair gives up", |health| {
        health["advice"].to_string().contains("too few chunks")
    });
    run(&cluster.store, &format!("volume remove {id}")).refused_with_notes(6, &["last copies"]);
    run(&cluster.store, "worker set deletions --resume").ok();
    verdict(&cluster.store, "whole");
    check(&scene, &cluster.store, 0..1);
}

#[test]
fn a_moved_chunk_whose_copy_is_damaged_is_not_deleted() {
    let scene = Scene::new();
    let cluster = cluster(&scene, "default_policy = \"SINGLE\"", 1, &[2]);
    let (store, mut volumes) = (&cluster.store, cluster.all_volumes());
    put(&scene, store, "SINGLE", 0..1);
    volumes.sort_by_key(|volume| chunk_files(volume).is_empty());
    run(store, "worker set deletions --pause 1h").ok();
    run(store, &format!("volume drain {} --wait 50s", numbered(&volumes[0]))).ok();
    rot(&chunk_files(&volumes[1])[0]);
    run(store, "worker set deletions --resume").ok();
    settle(&scene, store, &volumes);
    check(&scene, store, 0..1);
}

#[test]
fn an_upload_that_began_before_its_volume_was_drained_and_removed_becomes_whole() {
    let scene = Scene::new();
    let cluster = cluster(&scene, "", 1, &[7]);
    let (store, mut volumes) = (&cluster.store, cluster.all_volumes());
    run(store, "policy set SMALL ec/algo=rs_vand,k=4,m=2 --chunk-blocks 2 --default").ok();
    let (bytes, mut writer) =
        (content(1, 8 << 20), store.spawn(&["object", "put", "c", "late", "-"]));
    writer.stdin.as_mut().unwrap().write_all(&bytes).unwrap();
    let leaving = eventually("the upload has chunks", PATIENCE, || {
        volumes.iter().position(|volume| !chunk_files(volume).is_empty())
    });
    let id = numbered(&volumes.remove(leaving));
    run(store, &format!("volume drain {id} --wait 50s")).ok();
    run(store, &format!("volume remove {id}")).ok();
    drop(writer.stdin.take());
    Answer::finish(writer).ok();
    let client = store.client(PATIENCE);
    eventually("no row names the volume", PATIENCE, || {
        let survey = scene.run(client.cluster().count(PATIENCE)).ok()?;
        (survey.is_exact() && survey.load(id).chunks == 0).then_some(())
    });
    settle(&scene, store, &volumes);
    assert!(run(store, "object get c late -").ok().out == bytes);
}

#[test]
fn the_room_for_repairs_is_refused_to_uploads_and_open_to_moves() {
    let scene = Scene::new();
    let Some(disk) = Mount::new(&scene, "disk", 600) else { return };
    let config =
        format!("{CONFIG}reserve = \"16MiB\"\nrepair_room = 50\ndefault_policy = \"SINGLE\"\n");
    let cluster = Cluster::start_in(&scene, disk.path(), &config, 1, &[2]);
    let (store, volumes) = (&cluster.store, cluster.all_volumes());
    put(&scene, store, "SINGLE", 0..20);
    let ballast = std::fs::File::create(disk.path().join("ballast")).unwrap();
    rustix::fs::fallocate(ballast, rustix::fs::FallocateFlags::empty(), 0, 300 << 20).unwrap();
    eventually("the store is full", PATIENCE, || {
        text(store, "cluster status").contains("the store is full").then_some(())
    });
    let file = scene.file("more", &bytes_of(20));
    run(store, &format!("object put c 20 {}", file.display())).refused_with_notes(1, &["full"]);
    run(store, &format!("volume drain {} --wait 50s", numbered(&volumes[0]))).ok();
    assert_eq!(chunk_files(&volumes[1]).len(), 20);
    check(&scene, store, 0..20);
}
