//! Volumes that fail during an upload, and bit rot.

use crate::harness::{
    CliOutput, DaemonId, Scene, TestCluster, chunk_files, chunk_path, eventually, read_volume_id,
    seeded_bytes,
};
use rustix::process::Signal;
use serde_json::Value;
use std::{io::Write, path::Path, process::Child, time::Duration};

const TIMEOUT: Duration = Duration::from_secs(60);

/// Bytes sent before the failure: enough that some stripes have reached the volumes, with more to follow.
const BYTES_BEFORE_FAILURE: usize = 3_000_000;

const PIECE_BYTES: usize = 250_000;

/// Starts an `EC63` upload from a pipe, and returns once `volume` is writing its chunk.
fn begin_upload(cluster: &TestCluster, object: &str, bytes: &[u8], volume: &Path) -> Child {
    let arguments =
        ["object", "put", "--create-bucket", "c", object, "-", "--policy", "EC63", "--json"];
    let mut put = cluster.store.spawn(&arguments);
    put.stdin.as_mut().unwrap().write_all(&bytes[..BYTES_BEFORE_FAILURE]).unwrap();
    let tmp = volume.join("tmp");
    eventually("the volume is writing the chunk", TIMEOUT, || {
        // The server decides how much it buffers, so the size of the file is not checked.
        std::fs::read_dir(&tmp).unwrap().next().map(|_| ())
    });
    put
}

/// Sends the remaining data in pieces, and waits for the command.
fn finish_upload(mut put: Child, bytes: &[u8]) -> CliOutput {
    let mut input = put.stdin.take().unwrap();
    for piece in bytes[BYTES_BEFORE_FAILURE..].chunks(PIECE_BYTES) {
        input.write_all(piece).unwrap();
        input.flush().unwrap();
    }
    drop(input);
    CliOutput::finish(put)
}

/// Asserts that the upload and `object locate` both report the dropped chunks, and that the object is readable.
#[track_caller]
fn assert_degraded_but_readable(
    cluster: &TestCluster,
    object: &str,
    stored: &Value,
    volume: &Path,
    bytes: &[u8],
) {
    assert_eq!(stored["tolerance"], 2, "{stored}");
    let failures = stored["failures"].as_array().unwrap();
    let number = u64::from(read_volume_id(volume).0);
    assert!(failures.iter().any(|f| f["volume"] == number), "{stored}");
    let locate = ["object", "locate", "c", object, "--check", "--json"];
    let checked = cluster.store.cli(&locate);
    assert_eq!(checked.code, Some(1), "a dropped chunk fails the check: {}", checked.stderr);
    let located: Value = serde_json::from_slice(&checked.stdout).unwrap();
    let chunks = located["chunks"].as_array().unwrap();
    // On a busy machine, a slow source ends a metachunk early, so there may be several metachunks.
    let dropped = chunks.iter().filter(|c| c["volume"].is_null()).count();
    assert!(
        dropped >= 1 && chunks.len().is_multiple_of(9) && dropped <= chunks.len() / 9,
        "{located}"
    );
    assert_eq!(stored["dropped"], dropped, "{stored}");
    let intact = chunks.iter().filter(|c| c["state"] == "whole").count();
    assert_eq!(intact + dropped, chunks.len(), "{located}");
    assert!(chunks.iter().all(|c| c["volume"] != number), "{located}");
    let text = cluster.store.cli(&["object", "locate", "c", object]).ok().stdout;
    assert!(String::from_utf8(text).unwrap().contains("dropped"));
    let downloaded = cluster.store.cli(&["object", "get", "c", object, "-"]).ok().stdout;
    assert!(downloaded == bytes, "received {} bytes", downloaded.len());
}

#[test]
fn upload_survives_a_chunk_server_that_hangs_or_crashes() {
    let scene = Scene::new();
    let mut cluster = TestCluster::start(&scene, 1, &[4, 4, 1]);
    let volume = cluster.volumes(2).remove(0);

    // The server hangs, with its connections open.
    let bytes = seeded_bytes(4, 12_000_000);
    let put = begin_upload(&cluster, "stopped", &bytes, &volume);
    cluster.daemon(DaemonId::Chunk(2)).signal(Signal::STOP);
    let stored = finish_upload(put, &bytes).json();
    assert_degraded_but_readable(&cluster, "stopped", &stored, &volume, &bytes);
    eventually("the missing chunk waits to be rebuilt", TIMEOUT, || {
        (cluster.store.status()["repairs_queued"] == stored["dropped"]).then_some(())
    });
    cluster.daemon(DaemonId::Chunk(2)).signal(Signal::CONT);
    cluster.store.wait_until_healthy();

    // The server crashes.
    let bytes = seeded_bytes(5, 12_000_000);
    let put = begin_upload(&cluster, "killed", &bytes, &volume);
    cluster.kill(DaemonId::Chunk(2));
    let stored = finish_upload(put, &bytes).json();
    assert_degraded_but_readable(&cluster, "killed", &stored, &volume, &bytes);
    cluster.wait_until_down(1);
    cluster.restart(&[DaemonId::Chunk(2)]);
    cluster.store.wait_until_healthy();
    eventually("every chunk is rebuilt", TIMEOUT, || {
        (cluster.store.status()["repairs_queued"] == 0).then_some(())
    });
    eventually("the partial chunk is deleted", TIMEOUT, || {
        (std::fs::read_dir(volume.join("tmp")).unwrap().count() == 0).then_some(())
    });
}

#[test]
fn upload_that_loses_its_quorum_fails_and_keeps_the_old_object() {
    let scene = Scene::new();
    let mut cluster = TestCluster::without_packs(&scene, 1, &[5, 4]);
    let before = scene.file("before", b"what was there");
    let arguments = [
        "object",
        "put",
        "--create-bucket",
        "c",
        "o",
        before.to_str().unwrap(),
        "--policy",
        "EC63",
    ];
    cluster.store.cli(&arguments).ok();
    let bytes = seeded_bytes(6, 12_000_000);
    let volume = cluster.volumes(1).remove(0);
    let put = begin_upload(&cluster, "o", &bytes, &volume);
    cluster.kill(DaemonId::Chunk(1));
    let mut put = put;
    let mut input = put.stdin.take().unwrap();
    // The command may fail before it has read all of its input.
    let _ = bytes[BYTES_BEFORE_FAILURE..]
        .chunks(PIECE_BYTES)
        .try_for_each(|piece| input.write_all(piece));
    drop(input);
    let output = CliOutput::finish(put);
    assert_eq!(output.code, Some(3), "{}", output.stderr);
    // The error comes from the write of a metachunk, or from the placement of the next one.
    let quorum = ["of the 7 volumes that a write needs", "needs 7"];
    assert!(quorum.iter().any(|words| output.stderr.contains(words)), "{}", output.stderr);
    cluster.wait_until_down(4);
    cluster.restart(&[DaemonId::Chunk(1)]);
    cluster.store.wait_until_healthy();
    let downloaded = cluster.store.cli(&["object", "get", "c", "o", "-"]).ok().stdout;
    assert_eq!(downloaded, b"what was there");
}

#[test]
fn flipped_bit_is_detected_and_reads_stay_correct() {
    let scene = Scene::new();
    let cluster = TestCluster::start(&scene, 1, &[9]);
    let bytes = seeded_bytes(7, 2_000_000);
    let file = scene.file("from", &bytes);
    let file = file.to_str().unwrap();
    cluster
        .store
        .cli(&["object", "put", "--create-bucket", "c", "o", file, "--policy", "EC63"])
        .ok();
    assert_eq!(cluster.store.status()["repairs_queued"], 0);
    let located = cluster.store.cli(&["object", "locate", "c", "o", "--json"]).json();
    // Corrupt a data chunk, and a parity chunk, which a healthy read does not touch.
    let mut damaged = Vec::new();
    for (position, offset) in [(0, 1000), (8, 65_544 + 5)] {
        let chunk = &located["chunks"][position];
        let volumes = cluster.all_volumes();
        let volume =
            volumes.iter().find(|v| chunk["volume"] == u64::from(read_volume_id(v).0)).unwrap();
        let path = chunk_path(volume, chunk["chunk"].as_str().unwrap());
        let mut stored = std::fs::read(&path).unwrap();
        stored[offset] ^= 0x10;
        std::fs::write(&path, stored).unwrap();
        damaged.push(path);
    }
    // A read skips a volume that is slow, so it may take several reads to detect the corruption.
    eventually("the damaged chunk is replaced", TIMEOUT, || {
        let downloaded = cluster.store.cli(&["object", "get", "c", "o", "-"]).ok().stdout;
        assert!(downloaded == bytes, "received {} bytes", downloaded.len());
        (!damaged[0].exists()).then_some(())
    });
    eventually("the repair finds the damaged parity", TIMEOUT, || {
        (!damaged[1].exists()).then_some(())
    });
    // A range that covers the corrupted bytes is correct too.
    let downloaded =
        cluster.store.cli(&["object", "get", "c", "o", "-", "--range", "900-70000"]).ok();
    assert!(downloaded.stdout == bytes[900..=70_000]);
    // A truncated chunk counts as missing when the chunks are checked.
    let head = |level| cluster.store.cli(&["object", "head", "c", "o", "--trust-level", level]);
    head("complete").ok();
    // Pause repair, because an examination after the earlier damage could find this chunk first.
    cluster.store.cli(&["worker", "set", "repair", "--pause", "1h"]).ok();
    let file = chunk_files(&cluster.all_volumes()[0]).remove(0);
    let truncated_file = std::fs::OpenOptions::new().write(true).open(file).unwrap();
    truncated_file.set_len(truncated_file.metadata().unwrap().len() - 1).unwrap();
    head("complete").assert_not_found();
    head("readable").ok();
}
