//! The next steps of findings that need a wrong clock, a slow disk or much time.

use super::steps::{SECOND, follow, keep_one_copy, put, report};
use diagnosis::State;
use disk::testing::DiskFaults;
use simulation::{
    invariant::one_report,
    machine::Machine,
    script::{ScriptedCluster, Setup},
};
use std::time::Duration;

const MINUTE_MICROS: i64 = 60_000_000;

fn machine<'a>(cluster: &'a ScriptedCluster, name: &str) -> &'a Machine {
    cluster.machines.iter().find(|machine| machine.name() == name).unwrap()
}

fn keep_two_copies(config: &mut meta::Config) {
    config.default_policy = "TWOCOPIES".parse().unwrap();
}

fn with_latency(max_latency: Duration) -> DiskFaults {
    DiskFaults { max_latency, ..DiskFaults::default() }
}

#[test]
fn the_clock_of_a_chunk_server_is_synchronized() {
    Setup { metas: 1, volumes: &[1], configure: keep_one_copy }.play(|cluster| async move {
        let clock = machine(&cluster, "chunk-0").clock();
        clock.set_ahead(MINUTE_MICROS);
        follow(&cluster, "clock_off", "synchronize the clocks", async || clock.set_ahead(0)).await;
    });
}

#[test]
fn the_clock_of_a_metadata_node_is_synchronized() {
    Setup { metas: 3, volumes: &[1], configure: keep_one_copy }.play(|cluster| async move {
        let clock = machine(&cluster, "meta-2").clock();
        clock.set_ahead(10 * MINUTE_MICROS);
        follow(&cluster, "node_not_ready", "check the metadata nodes", async || clock.set_ahead(0))
            .await;
    });
}

#[test]
fn space_is_made_for_repairs() {
    Setup { metas: 1, volumes: &[1, 1, 1], configure: keep_two_copies }.play(
        |cluster| async move {
            put(&cluster.client, 0..6).await;
            let set_free = |free| {
                for name in ["chunk-0", "chunk-1", "chunk-2"] {
                    let faults = DiskFaults { free, ..DiskFaults::default() };
                    machine(&cluster, name).device().set_faults(faults);
                }
            };
            set_free(Some(0));
            follow(&cluster, "no_room", "add disks", async || set_free(None)).await;
        },
    );
}

#[test]
fn space_is_made_on_a_full_volume() {
    Setup { metas: 1, volumes: &[1, 1], configure: keep_one_copy }.play(|cluster| async move {
        let disk = machine(&cluster, "chunk-0").device();
        disk.set_faults(DiskFaults { free: Some(0), ..DiskFaults::default() });
        let make_space = async || disk.set_faults(DiskFaults::default());
        follow(&cluster, "volume_full", "add disks or delete objects", make_space).await;
    });
}

#[test]
fn a_slow_metadata_disk_is_replaced() {
    Setup { metas: 3, volumes: &[1], configure: keep_one_copy }.play(|cluster| async move {
        let disk = machine(&cluster, "meta-2").device();
        disk.set_faults(with_latency(SECOND));
        for round in 0..30 {
            put(&cluster.client, round..round + 1).await;
            cluster.advance(SECOND).await;
        }
        let replace = async || {
            disk.set_faults(DiskFaults::default());
            put(&cluster.client, 30..32).await;
        };
        follow(&cluster, "syncs_slow", "check the disk of meta-2", replace).await;
    });
}

#[test]
fn a_slow_volume_is_mended() {
    Setup { metas: 1, volumes: &[1, 1], configure: keep_two_copies }.play(|cluster| async move {
        let (fast, slow) = (machine(&cluster, "chunk-0"), machine(&cluster, "chunk-1"));
        fast.device().set_faults(with_latency(Duration::from_millis(2)));
        slow.device().set_faults(with_latency(Duration::from_millis(500)));
        for round in 0..11 {
            put(&cluster.client, round..round + 1).await;
            cluster.advance(60 * SECOND).await;
        }
        let mend = async || {
            slow.device().set_faults(DiskFaults::default());
            put(&cluster.client, 11..30).await;
        };
        follow(&cluster, "slow_volume", "check ", mend).await;
    });
}

#[test]
fn renderings_that_disagree_are_detected() {
    Setup { metas: 1, volumes: &[1], configure: keep_one_copy }.play(|cluster| async move {
        let healthy = report(&cluster).await;
        cluster.stop("chunk-0").await;
        cluster.advance(5 * SECOND).await;
        let mut faulty = report(&cluster).await;
        assert!(one_report::check_collectors(&faulty, &healthy, &faulty.problems).is_some());
        assert!(one_report::check_collectors(&faulty, &faulty, &[]).is_some());
        faulty.state = State::Healthy;
        assert!(one_report::check(&faulty).is_some());
        cluster.start("chunk-0").await;
    });
}
