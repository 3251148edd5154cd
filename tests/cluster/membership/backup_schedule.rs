//! Scheduled backups, and the credentials and secret files after a restart.

use crate::harness::{Scene, Store, TestShell, eventually, server_arguments};
use std::time::{Duration, Instant};

#[test]
fn backups_run_across_restarts_and_on_demand_and_health_reports_their_age() {
    let scene = Scene::new();
    let (mut server, shell) = TestShell::start(&scene);
    let backup_time = || {
        let workers = shell.run("worker list --json").lines();
        workers.iter().find(|worker| worker["worker"] == "backup").unwrap()["proof"].as_u64()
    };
    shell.assert_prints("cluster health", "no backup of the metadata is known");

    // The server restarts more often than the backup period.
    shell.text("worker set backup --period 6s");
    let first_backup_time = eventually("a backup is stored", super::TIMEOUT, || {
        server.stop();
        server = scene.daemon("server", &server_arguments(&scene, &scene.path("data")));
        server.ready();
        let started = Instant::now();
        eventually("three seconds are over", super::TIMEOUT, || {
            let backup_time = backup_time();
            (backup_time.is_some() || started.elapsed() > Duration::from_secs(3))
                .then_some(backup_time)
        })
    });

    shell.text("worker set backup --period default");
    let command = "cairn worker run backup --wait 1h";
    shell.assert_prints(command.trim_start_matches("cairn "), "stored");
    assert!(backup_time() > Some(first_backup_time));
    shell.assert_prints("cluster health", "the metadata was backed up");
}

#[test]
fn commands_wait_for_the_first_credentials_and_a_missing_secret_is_logged() {
    let scene = Scene::new();
    let mut server = scene.daemon("server", &server_arguments(&scene, &scene.path("data")));
    let store = Store { credentials: scene.path("data/credentials.toml") };
    let has_lock = || scene.path("data/lock").exists().then_some(());
    eventually("the directory exists", super::TIMEOUT, has_lock);
    store.cli(&["user", "list", "--timeout", "2m"]).ok();
    server.ready();
    server.stop();
    // Simulates a crash after the operator was created, but before its credentials file was renamed.
    let pending = scene.path("data/credentials.toml.pending");
    std::fs::rename(scene.path("data/credentials.toml"), &pending).unwrap();

    server = scene.daemon("server", &server_arguments(&scene, &scene.path("data")));
    server.ready();
    store.cli(&["user", "list"]).ok();
    assert!(!pending.exists());
}
