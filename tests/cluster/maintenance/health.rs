//! Health tells the truth while volumes and leaders go and come, and workers obey their settings.

use super::*;
use crate::harness::get;

#[test]
fn health_follows_the_loss_and_the_return_of_hosts() {
    let scene = Scene::new();
    let mut cluster = cluster(&scene, "", 1, &[2, 2, 2, 2]);
    verdict(&cluster.store, "empty");
    put(&scene, &cluster.store, "EC42", 0..20);
    let code = |cluster: &Cluster, flags: &str| {
        run(&cluster.store, &format!("cluster health {flags}")).code
    };
    let row = verdict(&cluster.store, "whole")["policies"][0].clone();
    assert_eq!(
        [&row["metachunks"], &row["now"]["losses"], &row["without_host"]["losses"]],
        [20, 2, 0]
    );
    for flags in ["--require-tolerance 5", "--may-stop host0", "--without host0"] {
        assert_eq!(code(&cluster, flags), Some(0), "{flags}");
    }
    assert_eq!(code(&cluster, "--without host0 --require-tolerance 1"), Some(1));
    run(&cluster.store, "cluster health --may-stop host9")
        .refused(5, &["host9", "cairn volume list"]);
    assert!(
        text(&cluster.store, "object explain c 0")
            .contains("survives the loss of any 2 volumes, or of host")
    );

    cluster.kill(Role::Chunk(0));
    cluster.wait_until_down(2);
    let health = verdict(&cluster.store, "reduced");
    assert_eq!(health["verdict"]["survives"], 0);
    let step =
        health["advice"]["notes"].as_array().unwrap().iter().find(|it| it["label"] == "down");
    assert!(step.unwrap()["step"].as_str().unwrap().contains("chunk0-v"), "{health}");
    assert_eq!(code(&cluster, "--require-tolerance 1"), Some(1));
    assert!(
        text(&cluster.store, "cluster health --may-stop host1").contains("host1 must not stop")
    );
    eventually("the metrics say the same", PATIENCE, || {
        let metrics = get(cluster.address(Role::Meta(0)), "/metrics").1;
        metrics.contains("cairn_survives{policy=\"EC42\"} 0").then_some(())
    });

    cluster.kill(Role::Chunk(1));
    cluster.wait_until_down(4);
    let lost = verdict(&cluster.store, "lost")["verdict"]["metachunks"].as_u64().unwrap();
    let listed = text(&cluster.store, "cluster health --lost --json");
    assert_eq!(listed.lines().count() as u64, lost);
    let first: Value = serde_json::from_str(listed.lines().next().unwrap()).unwrap();
    let explained =
        text(&cluster.store, &format!("object explain c {}", first["object"].as_str().unwrap()));
    assert!(
        explained.contains("volume off") && explained.contains("cannot be read"),
        "{explained}"
    );

    cluster.restart(&[Role::Chunk(0), Role::Chunk(1)]);
    run(&cluster.store, "cluster health --require-tolerance 2 --wait 50s").ok();
}

#[test]
fn a_new_leader_counts_anew_and_a_paused_host_is_not_repaired() {
    let scene = Scene::new();
    let mut cluster = cluster(&scene, "volume_grace = \"1s\"", 3, &[1, 1, 1, 1]);
    put(&scene, &cluster.store, "THREECOPIES", 0..30);
    run(&cluster.store, "host pause host0 2d").refused(2, &["24 hours"]);
    run(&cluster.store, "host pause host0 1h").ok();
    cluster.kill(Role::Chunk(0));
    cluster.wait_until_down(1);
    // This count takes seconds.
    run(&cluster.store, "worker set census --rate 10").ok();
    run(&cluster.store, "worker run census").ok();
    cluster.kill(leader(&scene, &cluster));
    run(&cluster.store, "worker set census --rate default --timeout 50s").ok();
    let health = verdict(&cluster.store, "reduced");
    assert_eq!(health["policies"][0]["metachunks"], 30);
    assert!(
        finds(&health, "host_paused") && cluster.store.status()["repairs_queued"] == 0,
        "{health}"
    );
    let skipped = format!("left out volume {}", numbered(&cluster.all_volumes()[0]));
    run(&cluster.store, "worker run comparison --wait 50s").refused_with_notes(1, &[&skipped]);
    run(&cluster.store, "host resume host0").ok();
    settle(&scene, &cluster.store, &cluster.all_volumes()[1..]);
}

#[test]
fn chunks_that_rot_or_vanish_unread_are_mended_by_the_scrub() {
    let scene = Scene::new();
    let cluster = cluster(&scene, "", 1, &[2, 2, 2, 2]);
    let (store, volumes) = (&cluster.store, cluster.all_volumes());
    put(&scene, store, "EC42", 0..20);
    run(store, "worker set scrub --period 3s").ok();
    let file = |object: u64, position: usize| {
        let chunk =
            &run(store, &format!("object locate c {object} --json")).json()["chunks"][position];
        let volume = volumes.iter().find(|it| chunk["volume"] == numbered(it).0)?;
        let name = chunk["chunk"].as_str()?;
        chunk_files(volume).into_iter().find(|file| file.ends_with(name))
    };
    // Three chunks of each object: one more than it survives at once.
    for position in 0..3 {
        let files: Vec<_> = (0..20).map(|object| file(object, position).unwrap()).collect();
        files[1..].iter().for_each(|file| rot(file));
        std::fs::remove_file(&files[0]).unwrap();
        for (object, old) in (0..).zip(&files) {
            eventually("the chunk is made anew", PATIENCE, || {
                file(object, position).filter(|new| new != old)
            });
        }
    }
    check(&scene, store, 0..20);
    settle(&scene, store, &volumes);
    run(store, "worker run scrub --wait 50s").ok();
    assert!(!text(store, "object explain c 0").contains("not yet"));
}

#[test]
fn an_object_beyond_repair_is_counted_as_lost_and_keeps_its_last_chunks() {
    let scene = Scene::new();
    let mut cluster = cluster(&scene, "upload_limit = \"2s\"", 1, &[6]);
    put(&scene, &cluster.store, "EC42", 0..1);
    let volumes = cluster.all_volumes();
    let files: Vec<_> = volumes.iter().flat_map(|it| chunk_files(it)).collect();
    put(&scene, &cluster.store, "EC42", 1..5);
    cluster.kill(Role::Chunk(0));
    files[..3].iter().for_each(|file| std::fs::remove_file(file).unwrap());
    cluster.restart(&[Role::Chunk(0)]);
    let store = &cluster.store;
    store.wait_until_healthy();
    run(store, "worker set comparison --period 1s").ok();
    assert_eq!(verdict(store, "lost")["verdict"]["metachunks"], 1);
    let lost: Value = serde_json::from_str(&text(store, "cluster health --lost --json")).unwrap();
    assert_eq!(lost["object"], "0");
    compare(store);
    assert!(files[3..].iter().all(|file| file.exists()));
    run(store, "object delete c 0").ok();
    settle(&scene, store, &volumes);
    check(&scene, store, 1..5);
}

#[test]
fn workers_are_listed_and_refuse_settings_that_they_would_ignore() {
    let scene = Scene::new();
    let cluster = cluster(&scene, "", 1, &[3]);
    let store = &cluster.store;
    assert_eq!(run(store, "worker list --json").lines().len(), 16);
    run(store, "worker set liveness --pause 1h").refused(2, &["cannot be paused"]);
    run(store, "worker set expiry --rate 5").refused(2, &["has no rate"]);
    run(store, "worker set scrub --pause 8d").refused(2, &["7 days"]);
    run(store, "worker run deletions").refused(2, &["makes no passes"]);

    put(&scene, store, "THREECOPIES", 0..2);
    assert!(text(store, "worker set deletions --pause 1h").contains("paused for"));
    run(store, "object delete c 0").ok();
    compare(store);
    assert!(finds(&verdict(store, "whole"), "worker_paused"));
    assert_ne!(store.status()["deletions_queued"], 0);
    run(store, "worker set deletions --resume").ok();
    settle(&scene, store, &cluster.all_volumes());
}
