//! The workers that run in gateways: their reports, and their limits.

use crate::cluster::Cluster;
use boxed::boxed;
use client::{
    Error,
    rpc::metadata::{DIRECTORY, call},
};
use diagnosis::{GatewayWorker, Survey, WorkerHealth};
use proto::v1::{self, upkeep_client::UpkeepClient};
use std::collections::BTreeMap;

/// What an operator allows a worker now.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct WorkerLimits {
    /// Whether the worker is paused.
    pub paused: bool,
    /// The rate limit in units per second; 0 means no limit.
    pub rate: u64,
}

impl Cluster {
    /// The health of every worker, including those in gateways.
    #[doc(hidden)]
    pub fn all_workers(survey: &Survey) -> Vec<WorkerHealth> {
        // A former leader still holds older reports for some seconds.
        let reports = survey.nodes.iter().flat_map(|status| &status.facts.gateway_workers);
        let reports = BTreeMap::from_iter(reports.map(|it| ((it.worker, &it.gateway), it.clone())));
        survey.all_workers(&Vec::from_iter(reports.into_values()))
    }

    /// For gateways: reports the state of their workers, and returns the limits of each.
    #[doc(hidden)]
    #[boxed]
    pub async fn report_workers(
        &self,
        reports: &[GatewayWorker],
    ) -> Result<Vec<WorkerLimits>, Error> {
        let message = |GatewayWorker { worker, gateway, busy, per_second, trouble }| {
            v1::GatewayWorker { worker: worker.to_string(), gateway, busy, per_second, trouble }
        };
        let request =
            v1::ReportWorkersRequest { workers: reports.iter().cloned().map(message).collect() };
        let response =
            call!(self.metadata, DIRECTORY, Read, UpkeepClient::report_workers, request).await?;
        let limits = |report: &GatewayWorker| match response.limits.get(report.worker.name()) {
            Some(limits) => WorkerLimits { paused: limits.paused, rate: limits.rate },
            None => WorkerLimits::default(),
        };
        Ok(reports.iter().map(limits).collect())
    }
}
