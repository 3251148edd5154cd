//! The life of a small content, as commands and metrics show it.

use super::{PATIENCE, locate};
use crate::harness::{Scene, Shell, chunk_files, empty_volume, eventually, get, volumes_of};
use serde_json::json;

/// Commands that only look leave the content where it is.
#[track_caller]
fn stays(sh: &Shell, state: &str) {
    assert_eq!(sh.text("object get c o -"), "some bytes");
    assert_eq!(sh.text("object get c o - --range 5-8"), "byte");
    sh.text("object head c o --trust-level complete");
    assert_eq!(sh.json("object repair c o")["whole"], true);
    assert_eq!(locate(&sh.store, "o")["small"]["state"], state);
}

#[test]
fn a_content_waits_is_packed_and_gets_chunks_of_its_own() {
    let scene = Scene::new();
    let (mut server, sh) = Shell::start_with(&scene, &["--pack-after=5m"]);
    let ready = server.ready();
    let volumes = volumes_of(&ready);
    let chunks = || volumes.iter().map(|volume| chunk_files(volume).len()).sum::<usize>();
    let put = format!("object put c o {}", scene.file("file", b"some bytes").display());
    sh.says(&put, "until it is packed, it does not survive the loss of a metadata disk");
    for stored in [sh.json(&put), sh.json("object link c o c link")] {
        assert_eq!(json!([stored["waiting"], stored["tolerance"]]), json!([true, 0]));
    }
    sh.run(&format!("{put} --policy EC63")).refused(2, &["EC63", "9", "6"]);
    stays(&sh, "waiting");
    sh.says("object locate c o", "waits in the metadata for a pack");
    sh.says("cluster status --check", "2 small contents waiting (20 B)");
    eventually("the metrics count them", PATIENCE, || {
        let (_, metrics) = get(ready["address"].as_str().unwrap(), "/metrics");
        let gauges = ["cairn_small_waiting 2\n", "cairn_small_waiting_bytes 20\n"];
        gauges.iter().all(|gauge| metrics.contains(gauge)).then_some(())
    });
    assert_eq!(chunks(), 0);

    // Turning small contents off concerns only new ones.
    server.kill();
    let (_server, sh) =
        Shell::start_with(&scene, &["--pack-after=100ms", "--small-bytes=0", "--pack-grace=0"]);
    sh.store.wait_until_packed();
    sh.text("cluster status --wait 50s");
    stays(&sh, "packed");
    let packed = locate(&sh.store, "link");
    assert_eq!(packed["chunks"][5]["state"], "whole", "{packed}");
    sh.says("object locate c o", packed["small"]["pack"].as_str().unwrap());
    assert!(volumes[..2].iter().all(|volume| empty_volume(volume) > 0));
    assert_eq!(sh.with_role("reader").text("object get c o -"), "some bytes");
    assert_eq!(sh.json("object repair c o")["whole"], true);

    let own = sh.json("object locate c o --unpack --chunk-info");
    assert!(own["small"].is_null() && own["chunks"][0]["footer"]["object"] == "o", "{own}");
    assert_eq!(sh.text("object get c o -"), "some bytes");
    sh.says(&put, "survives 2 losses");
    sh.text("object delete c o link");
    eventually("the pack leaves the disks", PATIENCE, || (chunks() == 0).then_some(()));
}
