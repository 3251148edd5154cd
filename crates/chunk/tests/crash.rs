//! Kills a process while it stores chunks: every acknowledged chunk survives, and no chunk is partial.
#![allow(clippy::unwrap_used, reason = "tests may panic")]

mod support;

use http::StatusCode;
use http_body_util::Full;
use model::ChunkName;
use std::{
    collections::BTreeSet,
    io::{BufRead, BufReader, Write},
    path::PathBuf,
    process::{Command, Stdio},
};
use stripe::ChunkVerifier;
use support::{chunk, config, make_volume, name, request};

const DIR_VARIABLE: &str = "CAIRN_TEST_CRASH_DIR";
const THIS_TEST: &str = "acknowledged_chunks_survive_a_kill_and_none_is_partial";

/// The work of the child process, which is the test below, run again with [`DIR_VARIABLE`] set.
async fn store_chunks_until_killed(dir: PathBuf) {
    let server = chunk::ChunkServer::open(config(&dir, &["v1"]), std::sync::Arc::new(disk::OsDisk));
    let server = server.await.unwrap();
    let writers = (0..4u32).map(|writer| {
        let handler = server.http_handler(support::capabilities());
        tokio::spawn(async move {
            for n in (writer..).step_by(4) {
                let body = chunk(&name(n), name(n).blob, 1 + (n as usize * 77_777) % 900_000);
                let put = request("PUT", &name(n)).body(Full::new(body)).unwrap();
                assert_eq!(handler.respond(put).await.status(), StatusCode::CREATED);
                let mut out = std::io::stdout().lock();
                writeln!(out, "stored {n}").unwrap();
                out.flush().unwrap();
            }
        })
    });
    futures::future::join_all(writers).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn acknowledged_chunks_survive_a_kill_and_none_is_partial() {
    if let Some(dir) = std::env::var_os(DIR_VARIABLE) {
        store_chunks_until_killed(dir.into()).await;
    }
    let dir = tempfile::tempdir().unwrap();
    make_volume(&dir.path().join("v1"), 1);
    for round in 0..3 {
        // Start each round with an empty volume, so that the names are free.
        let paths = chunk::files::VolumePaths::new(&dir.path().join("v1"), 1);
        for n in 0..paths.chunk_dir_count() {
            for file in support::names_in(&paths.nth_chunk_dir(n)) {
                std::fs::remove_file(paths.nth_chunk_dir(n).join(file)).unwrap();
            }
        }
        let acknowledged = kill_in_the_middle(dir.path().into(), 40 + 17 * round);
        let disk = std::sync::Arc::new(support::disk::FaultyDisk::default());
        let server = support::open(dir.path(), disk).await.unwrap();
        let mut on_disk = BTreeSet::new();
        for n in 0..paths.chunk_dir_count() {
            for file in support::names_in(&paths.nth_chunk_dir(n)) {
                let name: ChunkName = file.parse().unwrap();
                let bytes = std::fs::read(paths.chunk(&name)).unwrap();
                let mut verifier = ChunkVerifier::new(&name, name.blob);
                verifier.push(bytes).unwrap();
                verifier.finish().unwrap();
                on_disk.insert(name);
            }
        }
        for n in acknowledged {
            assert!(on_disk.contains(&name(n)), "chunk {n} was acknowledged and is gone");
        }
        assert!(support::names_in(&paths.temporaries()).is_empty());
        server.close().await;
    }
}

/// Runs the writer, kills it after `count` acknowledgements, and returns the numbers of the acknowledged chunks.
fn kill_in_the_middle(dir: PathBuf, count: usize) -> Vec<u32> {
    let mut child = Command::new(std::env::current_exe().unwrap())
        .args([THIS_TEST, "--exact", "--nocapture"])
        .env(DIR_VARIABLE, dir)
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
    let number = |line: String| line.split_once("stored ")?.1.trim().parse().ok();
    let mut stored: Vec<u32> =
        lines.by_ref().map_while(Result::ok).filter_map(number).take(count).collect();
    assert_eq!(stored.len(), count, "the writer exited early");
    child.kill().unwrap();
    stored.extend(lines.map_while(Result::ok).filter_map(number));
    child.wait().unwrap();
    stored
}
