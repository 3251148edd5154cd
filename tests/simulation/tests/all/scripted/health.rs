//! Health and the census, while volumes and leaders fail.

use super::steps::{
    HOUR, SECOND, check_objects, data_leader, limit_to, put, repairs_queued, set_worker, wait_for,
    wait_for_verdict, wait_until_down, wait_until_repaired,
};
use client::{
    Error,
    admin::{Worker, WorkerChange},
};
use model::VolumeId;
use operator::{ClientExt, Verdict};
use simulation::script::Setup;
use std::time::Duration;

#[test]
fn new_leader_restarts_the_census_and_a_paused_host_is_not_repaired() {
    const OBJECTS: u64 = 4;
    fn configure(config: &mut meta::Config) {
        config.default_policy = "THREECOPIES".parse().unwrap();
    }
    // No host gets all copies, so each object has one on the first.
    Setup { metas: 3, volumes: &[1, 3], configure }.play(|cluster| async move {
        put(&cluster.client, 0..OBJECTS).await;
        let (admin, volume) = (cluster.client.cluster(), cluster.volumes_of("chunk-0")[0]);
        let too_long = admin.pause_volume(volume, 48 * HOUR).await;
        assert!(matches!(too_long, Err(Error::Invalid(_))), "{too_long:?}");
        admin.pause_volume(volume, HOUR).await.unwrap();
        cluster.stop("chunk-0").await;
        wait_until_down(&cluster, 1).await;

        // At this rate, the census takes a second for each chunk.
        set_worker(&cluster, Worker::Census, WorkerChange { run: true, ..limit_to(Some(1)) }).await;
        cluster.advance(2 * SECOND).await;
        let leader = data_leader(&cluster).await;
        cluster.stop(&leader).await;
        set_worker(&cluster, Worker::Census, limit_to(None)).await;
        check_objects(&cluster.client, 0..OBJECTS).await;
        // Another node leads now. Each survey would wait for one that is off.
        cluster.start(&leader).await;
        // The new leader counts the volume's grace period from its election.
        cluster.advance(3 * SECOND).await;

        let health = wait_for_verdict(&cluster, Verdict::Reduced { survives: 1 }).await;
        assert_eq!(health.policies[0].metachunks, OBJECTS);
        assert!(health.findings.iter().any(|it| it.name() == "host_paused"), "{health:?}");
        assert_eq!(repairs_queued(&cluster).await, 0);
        let pass = WorkerChange { run: true, ..WorkerChange::default() };
        set_worker(&cluster, Worker::Comparison, pass).await;
        let skipped = async || admin.survey().await.unwrap().worker(Worker::Comparison).volumes;
        wait_for("a skipped volume", skipped, |ids: &Vec<VolumeId>| *ids == [volume]).await;

        admin.pause_volume(volume, Duration::ZERO).await.unwrap();
        wait_until_repaired(&cluster).await;
    });
}
