//! The workers that run in gateways: their reports, and their limits.

use crate::cluster::Cluster;
use boxed::boxed;
use client::{
    Error,
    rpc::metadata::{DIRECTORY, call},
};
use diagnosis::{GatewayWorker, Survey, WorkerHealth};
use model::Worker;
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

/// The reports that the nodes hold. A former leader has older ones for some seconds.
#[derive(Default)]
pub(crate) struct GatewayReports(BTreeMap<(Worker, String), GatewayWorker>);

impl GatewayReports {
    /// Leaves out the workers that only later releases know.
    pub(crate) fn add(&mut self, reports: Vec<v1::GatewayWorker>) {
        for v1::GatewayWorker { worker, gateway, busy, per_second, trouble } in reports {
            let Ok(worker) = worker.parse() else { continue };
            let key = (worker, gateway.clone());
            self.0.insert(key, GatewayWorker { worker, gateway, busy, per_second, trouble });
        }
    }

    pub(crate) fn into_list(self) -> Vec<GatewayWorker> {
        self.0.into_values().collect()
    }
}

impl Cluster {
    /// The health of every worker, including those in gateways.
    #[doc(hidden)]
    #[boxed]
    pub async fn all_workers(&self, survey: &Survey) -> Vec<WorkerHealth> {
        let mut reports = GatewayReports::default();
        for (_, status) in self.refetch_statuses(survey).await {
            reports.add(status.gateway_workers);
        }
        survey.all_workers(&reports.into_list())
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
