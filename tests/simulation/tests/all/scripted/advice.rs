//! The next steps of findings that need a wrong clock or a full disk.

use super::steps::{SECOND, follow, keep_one_copy, put, report};
use diagnosis::State;
use disk::testing::DiskFaults;
use simulation::{
    invariant::one_report,
    machine::Machine,
    script::{ScriptedCluster, Setup},
};

const MINUTE_MICROS: i64 = 60_000_000;

fn machine<'a>(cluster: &'a ScriptedCluster, name: &str) -> &'a Machine {
    cluster.machines.iter().find(|machine| machine.name() == name).unwrap()
}

fn keep_two_copies(config: &mut meta::Config) {
    config.default_policy = "TWOCOPIES".parse().unwrap();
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
