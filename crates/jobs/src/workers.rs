//! Runs the three workers of a gateway, and exchanges their state for their limits with the metadata nodes.

use crate::{abandoned_uploads, bucket_jobs::BucketJobs, schedule};
use boxed::boxed;
use client::admin::JobKind;
use futures::future::{BoxFuture, join, join5};
use gateway::{
    Gateway,
    objects::{cluster_access::ClusterAccess, shared::workers::GatewayWorkers},
};
use operator::ClientExt;
use std::time::Duration;
use tokio::time::sleep;

const REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// The interval after a failed report.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// The interval between the reports of the remotes.
const REMOTES_INTERVAL: Duration = Duration::from_secs(3);

/// Applies lifecycle rules, delivers notifications and runs the `site_jobs`, together with the cluster's other gateways.
/// Health reports show the gateway as `name`. Never returns. If the future is dropped, other gateways resume its jobs
/// within a minute.
#[boxed]
pub async fn run(gateway: Gateway, name: String, site_jobs: BoxFuture<'static, ()>) {
    // The first jobs must not run without their limits.
    let mut interval = report(&gateway, &name).await;
    let reports = async {
        loop {
            sleep(interval).await;
            interval = report(&gateway, &name).await;
        }
    };
    let GatewayWorkers { lifecycle, notifications, .. } = &gateway.workers;
    join5(
        join(reports, report_remotes(&gateway, &name)),
        schedule::run(lifecycle.clone(), || BucketJobs::new(&gateway, JobKind::Lifecycle)),
        schedule::run(notifications.clone(), || BucketJobs::new(&gateway, JobKind::Notifications)),
        site_jobs,
        abandoned_uploads::run(&gateway),
    )
    .await;
}

/// Lets the metadata nodes reject a native call's rule to a remote that its account may not use, as S3 does.
async fn report_remotes(gateway: &Gateway, name: &str) {
    let remotes = gateway.config.s3.remotes.iter();
    let remotes = Vec::from_iter(remotes.map(|it| (it.name.clone(), it.accounts.clone())));
    let cluster = ClusterAccess::of_gateway(gateway).client().cluster();
    loop {
        let (result, ()) =
            join(cluster.report_remotes(name, &remotes), sleep(REMOTES_INTERVAL)).await;
        if let Err(error) = result {
            tracing::debug!(%error, "cannot report the remotes");
        }
    }
}

/// Returns the pause before the next report.
async fn report(gateway: &Gateway, name: &str) -> Duration {
    let GatewayWorkers { lifecycle, notifications, replication, .. } = &gateway.workers;
    let controls = [lifecycle, notifications, replication];
    let reports = controls.map(|control| control.report(name));
    let cluster = ClusterAccess::of_gateway(gateway).client().cluster();
    match cluster.report_workers(&reports).await {
        Ok(limits) => {
            for (control, limits) in controls.into_iter().zip(limits) {
                control.set_limits(limits);
            }
            REPORT_INTERVAL
        }
        Err(error) => {
            tracing::debug!(%error, "cannot report the state of the workers");
            RETRY_INTERVAL
        }
    }
}
