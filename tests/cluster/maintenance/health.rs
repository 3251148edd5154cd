//! Health stays accurate while volumes fail and return, and workers follow their settings.

use super::*;
use crate::harness::{get, server_arguments};
use operator::ClientExt;

#[test]
fn objects_are_not_readable_without_a_majority_of_the_metadata() {
    let scene = Scene::new();
    let volumes = (0..6).map(|number| {
        format!("--volume={}=host{number}.a", scene.path(format!("volume{number}")).display())
    });
    let mut arguments = server_arguments(&scene, &scene.path("data"));
    arguments.extend(volumes);
    let mut server = scene.daemon("server", &arguments);
    let store = Store { credentials: server.ready()["credentials"].as_str().unwrap().into() };
    store.wait_until_healthy();
    let file = scene.file("object", &seeded_bytes(1, 500_000));
    store.cli(&["object", "put", "--create-bucket", "c", "o", file.to_str().unwrap()]).ok();
    wait_for_verdict(&store, "whole");

    // Five chunks would remain, but the only metadata node stops with the server of host0.
    eventually("`--without` names the metadata", TIMEOUT, || {
        let output = run(&store, "cluster health --without host0");
        assert_eq!(output.code, Some(1));
        String::from_utf8(output.stdout).unwrap().contains("would lack a majority").then_some(())
    });
}

#[test]
fn health_follows_the_loss_and_the_return_of_hosts() {
    let scene = Scene::new();
    let mut cluster = start_cluster(&scene, "", 1, &[2, 2, 2, 2]);
    wait_for_verdict(&cluster.store, "empty");
    put(&scene, &cluster.store, "EC42", 0..20);
    let exit_code = |cluster: &TestCluster, flags: &str| {
        run(&cluster.store, &format!("cluster health {flags}")).code
    };
    let policy_health = wait_for_verdict(&cluster.store, "whole")["policies"][0].clone();
    assert_eq!(
        [
            &policy_health["metachunks"],
            &policy_health["now"]["losses"],
            &policy_health["without_host"]["losses"]
        ],
        [20, 2, 0]
    );
    for flags in [
        "--require-full-redundancy",
        "--require-tolerance 1",
        "--may-stop host0",
        "--without host0",
    ] {
        assert_eq!(exit_code(&cluster, flags), Some(0), "{flags}");
    }
    // The two volumes of each host are on one disk.
    for flags in ["--require-tolerance 2", "--without host0 --require-tolerance 1"] {
        assert_eq!(exit_code(&cluster, flags), Some(1), "{flags}");
    }
    run(&cluster.store, "cluster health --may-stop host9")
        .assert_error(5, &["host9", "cairn volume list"]);
    assert!(
        stdout_of(&cluster.store, "object explain c 0")
            .contains("survives the loss of any 2 volumes, or of host")
    );

    cluster.kill(DaemonId::Chunk(0));
    cluster.wait_until_down(2);
    let health = wait_for_verdict(&cluster.store, "reduced");
    assert_eq!(health["verdict"]["survives"], 0);
    let notes = health["advice"]["notes"].as_array().unwrap();
    let down: Vec<_> = notes.iter().filter(|note| note["label"] == "down").collect();
    assert_eq!(down.len(), 1, "{health}");
    assert!(down[0]["step"].as_str().unwrap().contains("`cairn host rebuild host0`"), "{health}");
    assert!(health["findings"].to_string().contains("chunk0-v"), "{health}");
    let status = stdout_of(&cluster.store, "cluster status");
    assert_eq!(status.matches(" is down").count(), 1, "{status}");
    assert!(status.contains("problem     host host0 is down"), "{status}");
    assert_eq!(exit_code(&cluster, "--require-tolerance 1"), Some(1));
    assert!(
        stdout_of(&cluster.store, "cluster health --may-stop host1")
            .contains("host1 must not stop")
    );
    eventually("the metrics report the same", TIMEOUT, || {
        let metrics = get(cluster.address(DaemonId::Meta(0)), "/metrics").1;
        metrics.contains("cairn_survives{policy=\"EC42\"} 0").then_some(())
    });

    run(&cluster.store, "host pause host0 2d").assert_error(2, &["24 hours"]);
    run(&cluster.store, "host pause host0 1h").ok();
    wait_for_health(&cluster.store, "the pause", |health| has_finding(health, "host_paused"));
    let skipped = format!("skipped volume {}", read_volume_id(&cluster.all_volumes()[0]));
    run(&cluster.store, "worker run comparison --wait 50s").assert_error_with_notes(1, &[&skipped]);
    run(&cluster.store, "host resume host0").ok();
    wait_for_health(&cluster.store, "no pause", |health| !has_finding(health, "host_paused"));

    cluster.kill(DaemonId::Chunk(1));
    cluster.wait_until_down(4);
    let lost = wait_for_verdict(&cluster.store, "lost")["verdict"]["metachunks"].as_u64().unwrap();
    let lost_lines = stdout_of(&cluster.store, "cluster health --lost --json");
    assert_eq!(lost_lines.lines().count() as u64, lost);
    let first: Value = serde_json::from_str(lost_lines.lines().next().unwrap()).unwrap();
    let explained = stdout_of(
        &cluster.store,
        &format!("object explain c {}", first["object"].as_str().unwrap()),
    );
    assert!(
        explained.contains("volume offline") && explained.contains("cannot be read"),
        "{explained}"
    );

    cluster.restart(&[DaemonId::Chunk(0), DaemonId::Chunk(1)]);
    run(&cluster.store, "cluster health --require-full-redundancy --wait 50s").ok();
}

/// The file of a chunk of an object's first metachunk.
fn chunk_file(cluster: &TestCluster, object: &str, position: usize) -> Option<PathBuf> {
    let located = run(&cluster.store, &format!("object locate c {object} --json")).json();
    let (chunk, volumes) = (&located["chunks"][position], cluster.all_volumes());
    let volume = volumes.iter().find(|volume| chunk["volume"] == read_volume_id(volume).0)?;
    let name = chunk["chunk"].as_str()?;
    chunk_files(volume).into_iter().find(|file| file.ends_with(name))
}

#[test]
fn a_file_with_the_chunk_of_another_object_is_rebuilt_and_a_link_is_not() {
    let scene = Scene::new();
    let cluster = start_cluster(&scene, "", 1, &[8]);
    let store = &cluster.store;
    put(&scene, store, "EC42", 0..2);
    run(store, "object link c 0 c link").ok();
    let file = |object, position| chunk_file(&cluster, object, position);
    let intact_link = file("link", 0).unwrap();
    for (object, position, command) in [
        ("0", 1, "worker run scrub --wait 50s"),
        ("link", 2, "worker run scrub --wait 50s"),
        ("0", 5, "object repair c 0"),
    ] {
        let (replaced, other) = (file(object, position).unwrap(), file("1", position).unwrap());
        let copy = cluster.all_volumes()[0].join("copy");
        std::fs::copy(other, &copy).unwrap();
        std::fs::rename(copy, &replaced).unwrap();
        run(store, command).ok();
        eventually("the chunk is rebuilt", TIMEOUT, || {
            file(object, position).filter(|new| *new != replaced)
        });
    }
    assert_eq!(file("link", 0), Some(intact_link));
    check_objects(&scene, store, 0..2);
    run(store, "worker run scrub --wait 50s").ok();
    assert!(!stdout_of(store, "object explain c 0").contains("not yet"));
}

#[test]
fn workers_are_listed_and_reject_settings_that_they_would_ignore() {
    let scene = Scene::new();
    let cluster = start_cluster(&scene, "", 1, &[3]);
    let store = &cluster.store;
    assert_eq!(run(store, "worker list --json").lines().len(), 20);
    run(store, "worker set liveness --pause 1h").assert_error(2, &["cannot be paused"]);
    run(store, "worker set expiry --rate 5").assert_error(2, &["has no rate"]);
    run(store, "worker set scrub --pause 8d").assert_error(2, &["7 days"]);
    run(store, "worker run deletions").assert_error(2, &["makes no passes"]);

    put(&scene, store, "THREECOPIES", 0..2);
    assert!(stdout_of(store, "worker set deletions --pause 1h").contains("paused for"));
    run(store, "object delete c 0").ok();
    reconcile(store);
    assert!(has_finding(&wait_for_verdict(store, "whole"), "worker_paused"));
    assert_ne!(store.status()["deletions_queued"], 0);
    run(store, "worker set deletions --resume").ok();
    wait_until_settled(&scene, store, &cluster.all_volumes());
}

#[test]
fn links_are_unknown_if_a_node_falls_silent_after_the_survey() {
    let scene = Scene::new();
    let mut cluster = start_cluster(&scene, "", 3, &[3]);
    let admin = cluster.store.client(TIMEOUT).cluster();
    let map = scene.run(admin.map()).unwrap();
    let nodes = Vec::from_iter(map.nodes.iter().map(|node| node.id));
    scene.run(admin.probe_links(&map, &nodes)).unwrap();

    let address = cluster.address(DaemonId::Meta(2)).to_string();
    cluster.kill(DaemonId::Meta(2));
    let error = scene.run(admin.probe_links(&map, &nodes)).unwrap_err();
    assert!(matches!(error, client::Error::Unavailable(_)), "{error}");
    assert!(error.to_string().contains(&address), "{error}");
}
