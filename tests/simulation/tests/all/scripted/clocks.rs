//! Wall clocks that are wrong.

use super::steps::{HOUR, container, keep_one_copy, name};
use client::{ContainerLock, DefaultRetention, Lock, LockMode, Period, Retention};
use operator::ClientExt;
use simulation::script::{ScriptedCluster, Setup};
use std::time::Duration;

const DAY: Duration = Duration::from_secs(24 * 3600);

const TEN_YEARS: Duration = Duration::from_secs(3650 * 24 * 3600);

/// Sets by how much a machine's clock is ahead of the true time.
fn set_ahead(cluster: &ScriptedCluster, node: &str, error: Duration) {
    let machine = cluster.machines.iter().find(|machine| machine.name() == node).unwrap();
    machine.clock().set_ahead(error.as_micros() as i64);
}

#[test]
fn a_clock_that_is_an_hour_ahead_ends_no_retention() {
    Setup { metas: 1, volumes: &[1], configure: keep_one_copy }.play(|cluster| async move {
        let (vault, deed) = (container(&cluster.client, "vault"), name("deed"));
        vault.create_container().lock(ContainerLock::default()).await.unwrap();
        let retention = Retention { mode: LockMode::Compliance, until: cluster.now() + 30 * 60 };
        let lock = Lock { retention: Some(retention), hold: false };
        let version = vault.put_object(&deed, "signed").lock(lock).await.unwrap().version;

        cluster.stop("meta-0").await;
        cluster.advance_clocks(HOUR);
        cluster.start("meta-0").await;
        let vault = container(&cluster.new_client(), "vault");
        let error = vault.remove_object(&deed).version(version).await.unwrap_err();
        assert!(error.is_locked(), "{error}");
        assert!(error.to_string().contains("the clock may be wrong"), "{error}");

        cluster.client.cluster().confirm_clock().await.unwrap();
        vault.remove_object(&deed).version(version).await.unwrap();
    });
}

#[test]
fn no_series_of_restarts_with_a_clock_that_is_ahead_ends_a_retention() {
    Setup { metas: 1, volumes: &[1], configure: keep_one_copy }.play(|cluster| async move {
        let (vault, deed, other) =
            (container(&cluster.client, "vault"), name("deed"), name("other"));
        let default = DefaultRetention { mode: LockMode::Compliance, period: Period::Days(1) };
        vault.create_container().lock(ContainerLock { default: Some(default) }).await.unwrap();
        let version = vault.put_object(&deed, "").await.unwrap().version;
        let restart = async |error: Duration| {
            cluster.stop("meta-0").await;
            set_ahead(&cluster, "meta-0", error);
            cluster.start("meta-0").await;
            container(&cluster.new_client(), "vault")
        };
        let check_deed = async |error: Duration| {
            let vault = restart(error).await;
            let refusal = vault.remove_object(&deed).version(version).await.unwrap_err();
            assert!(refusal.is_locked(), "{error:?} ahead: {refusal}");
            assert!(refusal.to_string().contains("the clock may be wrong"), "{error:?}: {refusal}");
        };

        check_deed(TEN_YEARS).await;
        // This process sees no jump itself.
        check_deed(TEN_YEARS).await;
        let vault = restart(Duration::ZERO).await;
        let other_version = vault.put_object(&other, "").await.unwrap().version;
        // This clock is far behind log time.
        check_deed(3 * DAY).await;
        check_deed(TEN_YEARS).await;
        let vault = container(&cluster.new_client(), "vault");
        let refusal = vault.remove_object(&other).version(other_version).await.unwrap_err();
        assert!(refusal.is_locked(), "{refusal}");

        let vault = restart(Duration::ZERO).await;
        vault.show_object(&deed).version(version).await.unwrap();
        vault.show_object(&other).version(other_version).await.unwrap();
    });
}

fn trust_clock(config: &mut meta::Config) {
    keep_one_copy(config);
    config.trusts_clock = true;
}

#[test]
fn a_trusted_clock_ends_a_retention_on_time_and_no_sooner() {
    Setup { metas: 1, volumes: &[1], configure: trust_clock }.play(|cluster| async move {
        let vault = container(&cluster.client, "vault");
        let deed = name("deed");
        let default = DefaultRetention { mode: LockMode::Compliance, period: Period::Days(1) };
        vault.create_container().lock(ContainerLock { default: Some(default) }).await.unwrap();
        let version = vault.put_object(&deed, "").await.unwrap().version;
        let remove_after = async |downtime: Duration| {
            cluster.stop("meta-0").await;
            cluster.advance_clocks(downtime);
            cluster.start("meta-0").await;
            container(&cluster.new_client(), "vault").remove_object(&deed).version(version).await
        };

        assert!(remove_after(23 * HOUR).await.unwrap_err().is_locked());
        remove_after(HOUR + Duration::from_secs(2)).await.unwrap();
    });
}

#[test]
fn a_downtime_is_a_problem_only_while_a_retention_is_a_day_overdue() {
    Setup { metas: 1, volumes: &[1], configure: keep_one_copy }.play(|cluster| async move {
        let vault = container(&cluster.client, "vault");
        let default = DefaultRetention { mode: LockMode::Compliance, period: Period::Days(10) };
        vault.create_container().lock(ContainerLock { default: Some(default) }).await.unwrap();
        vault.put_object(&name("deed"), "").await.unwrap();
        let problems = async || {
            let client = cluster.new_client();
            let collected = operator::health::collect(&client, operator::health::Census::Skip);
            let mut problems = collected.await.unwrap().facts.problems();
            problems.retain(|problem| problem.kind() == operator::Kind::ClockOverdue);
            Vec::from_iter(problems.iter().map(|problem| problem.name()))
        };
        let problems_after = async |downtime: Duration| {
            cluster.stop("meta-0").await;
            cluster.advance_clocks(downtime);
            cluster.start("meta-0").await;
            cluster.advance(Duration::from_secs(5)).await;
            problems().await
        };

        assert!(problems_after(5 * DAY).await.is_empty());
        assert!(problems_after(5 * DAY + 23 * HOUR).await.is_empty());
        assert_eq!(problems_after(2 * HOUR).await, ["clock_overdue"]);
        cluster.new_client().cluster().confirm_clock().await.unwrap();
        assert!(problems().await.is_empty());
    });
}
