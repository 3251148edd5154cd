//! However a lost chunk is detected, health lowers the reported tolerance, and the cluster searches for further losses.

use super::*;
use crate::harness::{chunk_path, empty_volume};

/// The file of a chunk of an object in `c`.
pub(super) fn chunk_file(cluster: &TestCluster, object: u64, position: usize) -> PathBuf {
    let located = run(&cluster.store, &format!("object locate c {object} --json")).json();
    let chunk = &located["chunks"][position];
    let volume = cluster
        .all_volumes()
        .into_iter()
        .find(|volume| chunk["volume"] == read_volume_id(volume).0);
    chunk_path(&volume.unwrap(), chunk["chunk"].as_str().unwrap())
}

#[test]
fn one_lost_chunk_triggers_a_search_for_others() {
    let scene = Scene::new();
    let cluster = start_cluster(&scene, "", 1, &[6]);
    let (store, volumes) = (&cluster.store, cluster.all_volumes());
    put(&scene, store, "EC42", 0..6);
    assert!(stdout_of(store, "cluster health").contains("all volumes are on one disk"));
    // Pause the scrub, or it would find every loss before the mechanisms under test do.
    run(store, "worker set scrub --pause 1h").ok();

    // Reconciliation compares the metadata with the actual files.
    std::fs::remove_file(chunk_file(&cluster, 0, 5)).unwrap();
    reconcile(store);
    wait_until_settled(&scene, store, &volumes);

    // A repair checks the parity that no reader has touched.
    run(store, "worker set comparison --pause 1h").ok();
    let (data, parity) = (chunk_file(&cluster, 1, 0), chunk_file(&cluster, 1, 5));
    std::fs::remove_file(&data).unwrap();
    corrupt(&parity);
    run(store, "object head c 1 --trust-level complete").assert_not_found();
    eventually("the parity is replaced", TIMEOUT, || (!parity.exists()).then_some(()));
    run(store, "worker set comparison --resume").ok();
    wait_until_settled(&scene, store, &volumes);

    // The one chunk that `explain` found missing is rebuilt, but its volume still does not count towards the
    // tolerance.
    run(store, "worker set comparison --pause 1h").ok();
    empty_volume(&volumes[1]);
    assert!(stdout_of(store, "object explain c 2").contains("missing"));
    eventually("the chunk is rebuilt", TIMEOUT, || {
        (chunk_files(&volumes[1]).len() == 1 && store.status()["repairs_queued"] == 0).then_some(())
    });
    let rejected = run(store, "cluster health --require-full-redundancy");
    let printed = String::from_utf8(rejected.stdout).unwrap();
    assert!(rejected.code == Some(1) && printed.contains("has lost a chunk"), "{printed}");
    run(store, "worker set comparison --resume").ok();
    wait_until_settled(&scene, store, &volumes);

    // One corrupt chunk triggers a check of the other chunks on its volume.
    let corrupted = chunk_files(&volumes[4]);
    corrupted.iter().for_each(|file| corrupt(file));
    run(store, "object repair c 3").ok();
    eventually("all damaged chunks are replaced", TIMEOUT, || {
        corrupted.iter().all(|file| !file.exists()).then_some(())
    });
    run(store, "cluster health --require-full-redundancy --wait 50s").ok();
    check_objects(&scene, store, 0..6);
}

#[test]
fn an_empty_chunk_file_is_rebuilt_without_a_read() {
    let scene = Scene::new();
    let cluster = start_cluster(&scene, "", 1, &[6]);
    put(&scene, &cluster.store, "EC42", 0..1);
    // The next pass of the scrub is then weeks away.
    run(&cluster.store, "worker run scrub --wait 50s").ok();
    let emptied = chunk_file(&cluster, 0, 4);
    std::fs::write(&emptied, "").unwrap();
    reconcile(&cluster.store);
    eventually("the empty parity is replaced", TIMEOUT, || (!emptied.exists()).then_some(()));
    wait_until_settled(&scene, &cluster.store, &cluster.all_volumes());
}

#[test]
fn chunks_are_spread_after_a_reboot_and_a_crash_fails_the_next_check() {
    let scene = Scene::new();
    let mut cluster = start_cluster(&scene, "", 1, &[3, 3, 3]);
    cluster.stop(DaemonId::Chunk(2));
    cluster.wait_until_down(3);
    put(&scene, &cluster.store, "EC42", 0..3);
    run(&cluster.store, "worker set moves --pause 1h").ok();
    cluster.restart(&[DaemonId::Chunk(2)]);
    eventually("`--may-stop` reports why the host must not stop", TIMEOUT, || {
        let printed = stdout_of(&cluster.store, "cluster health --may-stop host0");
        (printed.contains("must not stop") && printed.contains("too many chunks of 3"))
            .then_some(())
    });
    run(&cluster.store, "worker set moves --resume").ok();
    for host in ["host0", "host1"] {
        run(&cluster.store, &format!("cluster health --may-stop {host} --wait 50s")).ok();
    }

    for health_check in ["cluster status --check", "cluster health --require-full-redundancy"] {
        run(&cluster.store, "cluster status --wait 50s").ok();
        cluster.kill(DaemonId::Chunk(0));
        assert_eq!(run(&cluster.store, health_check).code, Some(1), "{health_check}");
        cluster.restart(&[DaemonId::Chunk(0)]);
    }
    check_objects(&scene, &cluster.store, 0..3);
}

#[test]
fn a_file_that_vanishes_in_a_crash_is_rebuilt_without_a_read() {
    let scene = Scene::new();
    let mut cluster = start_cluster(&scene, "", 1, &[6]);
    let volumes = cluster.all_volumes();
    put(&scene, &cluster.store, "EC42", 0..1);
    wait_until_settled(&scene, &cluster.store, &volumes);
    let parity = chunk_file(&cluster, 0, 5);
    cluster.kill(DaemonId::Chunk(0));
    std::fs::remove_file(parity).unwrap();
    run(&cluster.store, "worker set repair --pause 1h").ok();
    cluster.restart(&[DaemonId::Chunk(0)]);
    eventually("health reports the loss", TIMEOUT, || {
        let output = run(&cluster.store, "cluster health --require-full-redundancy");
        assert_eq!(output.code, Some(1), "the volume counts before its files are checked");
        (cluster.store.status()["repairs_queued"] == 1).then_some(())
    });
    run(&cluster.store, "worker set repair --resume").ok();
    eventually("the chunk is rebuilt", TIMEOUT, || {
        volumes.iter().all(|volume| !chunk_files(volume).is_empty()).then_some(())
    });
}

#[test]
fn three_damaged_chunks_are_read_and_repaired_unless_one_stripe_has_all_the_damage() {
    let scene = Scene::new();
    let cluster = start_cluster(&scene, "", 1, &[6]);
    let (store, client) = (&cluster.store, cluster.store.client(TIMEOUT));
    let data = bytes::Bytes::from_iter((0..2_000_000u32).map(|n| (n % 251) as u8));
    let (account, container, object) = names("c", "0");
    let put = client.put_object(&account, &container, &object, data.clone());
    scene.run(put.policy("EC42".parse().unwrap())).unwrap();
    let damage_and_read = |distance: u64| {
        run(store, "worker set repair --pause 1h").ok();
        for position in 0..3 {
            let file = std::fs::File::options().write(true).open(chunk_file(&cluster, 0, position));
            file.unwrap().write_all_at(b"rot!", 5000 + position as u64 * distance).unwrap();
        }
        let read = async { client.get_object(&account, &container, &object).await?.bytes().await };
        let read = scene.run(read).ok();
        run(store, "worker set repair --resume").ok();
        read
    };

    assert!(damage_and_read(140_000).unwrap() == data);
    run(store, "object repair c 0").ok();
    run(store, "cluster health --require-full-redundancy --wait 50s").ok();

    assert!(damage_and_read(0).is_none());
    eventually("the repair gives up", TIMEOUT, || {
        store.status()["problem_kinds"].to_string().contains("objects_lost").then_some(())
    });
}
