//! Health checks, metrics and graceful shutdown, as monitoring systems and service managers use them.

use crate::harness::{
    CHUNKED_BYTES, DaemonId, Scene, TestCluster, eventually, get, program, server_arguments,
    tested_binary,
};
use rustix::fs::{CWD, Mode, OFlags, mkfifoat, open};
use std::{fs::File, io::Write, path::Path, time::Duration};

#[test]
fn sigterm_ends_a_daemon_whose_start_hangs() {
    let scene = Scene::new();
    for role in ["server", "meta", "chunk", "gateway"] {
        let settings = scene.path(format!("{role}.toml"));
        mkfifoat(CWD, &settings, Mode::RWXU).unwrap();
        let arguments = [role, "--config", settings.to_str().unwrap()].map(String::from);
        let mut daemon = scene.daemon(role, &arguments);
        let _silent_writer =
            eventually("the daemon reads its settings", Duration::from_secs(60), || {
                open(&settings, OFlags::WRONLY | OFlags::NONBLOCK | OFlags::CLOEXEC, Mode::empty())
                    .ok()
            });
        assert_eq!(daemon.stop().code(), Some(0), "{role}");
    }
}

#[test]
fn sigterm_ends_a_daemon_whose_threads_hang_with_a_failure() {
    let scene = Scene::new();
    let log = scene.path("log.pipe");
    mkfifoat(CWD, &log, Mode::RWXU).unwrap();
    let flags = OFlags::RDWR | OFlags::NONBLOCK | OFlags::CLOEXEC;
    let mut pipe = File::from(open(&log, flags, Mode::empty()).unwrap());
    let mut shell = program(Path::new("sh"));
    shell.args(["-c", r#"exec "$0" "$@" 2>log.pipe"#, tested_binary()]);
    shell.env("CAIRN_SHUTDOWN_TIMEOUT", "1s").env("CAIRN_LOG", "info");
    let arguments = server_arguments(&scene, &scene.path("data"));
    let mut daemon = scene.daemon_with_command(shell, "server", &arguments);
    daemon.ready();

    // With a full pipe, every thread hangs at its next log line.
    while pipe.write(b".").is_ok() {}
    assert_eq!(daemon.stop().code(), Some(1));
}

#[test]
fn daemons_serve_health_and_metrics_and_exit_on_sigterm() {
    let scene = Scene::new();
    let mut cluster = TestCluster::start(&scene, 3, &[2, 1]);
    let bytes = scene.file("some", &[7; CHUNKED_BYTES]);
    let file_path = bytes.to_str().unwrap();
    cluster
        .store
        .cli(&["object", "put", "--create-bucket", "c", "o", file_path, "--policy", "THREECOPIES"])
        .ok();
    for daemon_id in cluster.daemon_ids() {
        let address = cluster.address(daemon_id);
        assert_eq!(get(address, "/health/live").0, 200, "{daemon_id:?}");
        eventually(&format!("{daemon_id:?} is ready"), Duration::from_secs(60), || {
            (get(address, "/health/ready").0 == 200).then_some(())
        });
        let (status, metrics) = get(address, "/metrics");
        assert_eq!(status, 200, "{daemon_id:?}");
        let expected = match daemon_id {
            DaemonId::Meta(_) => "cairn_wal_bytes_total",
            DaemonId::Chunk(_) => "cairn_chunk_puts_total",
        };
        let sample = metrics.lines().find(|line| line.starts_with(expected)).unwrap_or_default();
        let value: f64 = sample.rsplit(' ').next().unwrap_or_default().parse().unwrap();
        assert!(value > 0.0, "{daemon_id:?}: {metrics}");
        // Everything else requires TLS.
        let chunk = format!("/v1/volumes/1/chunks/{}.0.0.{}", "0".repeat(32), "0".repeat(16));
        let (status, page) = get(address, &chunk);
        assert!(status == 401 && page.contains("requires TLS"), "{daemon_id:?}: {status} {page}");
    }

    // Chunk servers stop first, because they notify the metadata nodes when they shut down.
    for daemon_id in cluster.daemon_ids().into_iter().rev() {
        let daemon = cluster.daemon(daemon_id);
        // A shutdown that times out has the exit code 1.
        assert_eq!(daemon.stop().code(), Some(0), "{daemon_id:?}");

        let log = daemon.log();
        assert!(!log.contains("panicked"), "{daemon_id:?}: {log}");
    }
}
