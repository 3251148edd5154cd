//! The life cycle of a small object, as commands and metrics show it.

use super::{TIMEOUT, locate};
use crate::harness::{Scene, TestShell, chunk_files, empty_volume, eventually, get, volumes_of};
use serde_json::json;

/// Asserts that read-only commands work and leave the object in this state.
#[track_caller]
fn assert_reads_keep_state(shell: &TestShell, state: &str) {
    assert_eq!(shell.text("object get c o -"), "some bytes");
    assert_eq!(shell.text("object get c o - --range 5-8"), "byte");
    shell.text("object head c o --trust-level complete");
    assert_eq!(shell.json("object repair c o")["whole"], true);
    assert_eq!(locate(&shell.store, "o")["small"]["state"], state);
}

#[test]
fn small_object_is_inline_then_packed_then_unpacked() {
    let scene = Scene::new();
    let (mut server, shell) = TestShell::start_with(&scene, &["--pack-after=5m"]);
    let ready = server.ready();
    let volumes = volumes_of(&ready);
    let chunks = || volumes.iter().map(|volume| chunk_files(volume).len()).sum::<usize>();
    let put =
        format!("object put --create-bucket c o {}", scene.file("file", b"some bytes").display());
    shell.assert_prints(&put, "until it moves to the volumes, it is only as safe as the metadata");
    for stored in [shell.json(&put), shell.json("object link c o c link")] {
        assert_eq!(json!([stored["waiting"], stored["tolerance"]]), json!([true, 0]));
    }
    shell.run(&format!("{put} --policy EC63")).assert_error(2, &["EC63", "9", "6"]);
    assert_reads_keep_state(&shell, "waiting");
    shell.assert_prints("object locate c o", "stored inline in the metadata");
    shell.assert_prints("cluster status --check", "2 small objects waiting (20 B)");
    eventually("the metrics count them", TIMEOUT, || {
        let (_, metrics) = get(ready["address"].as_str().unwrap(), "/metrics");
        let gauges = ["cairn_small_waiting 2\n", "cairn_small_waiting_bytes 20\n"];
        gauges.iter().all(|gauge| metrics.contains(gauge)).then_some(())
    });
    assert_eq!(chunks(), 0);

    // `--small-bytes=0` affects only new objects.
    server.kill();
    let (_server, shell) =
        TestShell::start_with(&scene, &["--pack-after=100ms", "--small-bytes=0", "--pack-grace=0"]);
    shell.store.wait_until_packed();
    shell.text("cluster status --wait 50s");
    assert_reads_keep_state(&shell, "packed");
    let packed = locate(&shell.store, "link");
    assert_eq!(packed["chunks"][5]["state"], "whole", "{packed}");
    shell.assert_prints("object locate c o", packed["small"]["pack"].as_str().unwrap());
    assert!(volumes[..2].iter().all(|volume| empty_volume(volume) > 0));
    assert_eq!(shell.with_role("reader").text("object get c o -"), "some bytes");
    assert_eq!(shell.json("object repair c o")["whole"], true);

    let unpacked = shell.json("object locate c o --unpack --chunk-info");
    assert!(
        unpacked["small"].is_null() && unpacked["chunks"][0]["footer"]["object"] == "o",
        "{unpacked}"
    );
    assert_eq!(shell.text("object get c o -"), "some bytes");
    shell.assert_prints(&put, "survives the loss of 2 volumes");
    shell.text("object delete c o link");
    eventually("the pack is deleted", TIMEOUT, || (chunks() == 0).then_some(()));
}
