//! The workers that run in gateways: their reports, and their limits.

use crate::cluster::Cluster;
use boxed::boxed;
use client::Error;
use diagnosis::{GatewayWorker, Survey, WorkerHealth};
use model::report::WorkerLimits;
use proto::v1;
use std::collections::BTreeMap;

impl Cluster {
    /// The health of every worker, including those in gateways.
    #[doc(hidden)]
    pub fn all_workers(survey: &Survey) -> Vec<WorkerHealth> {
        // A former leader still holds older reports for some seconds.
        let reports = survey.nodes.iter().flat_map(|status| &status.gateway_workers);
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
        let workers = reports.iter().cloned().map(Into::into).collect();
        let request = v1::ReportWorkersRequest { workers };
        let response = self.metadata.report_workers(request).await?;
        let limits = |report: &GatewayWorker| match response.limits.get(report.worker.name()) {
            Some(limits) => WorkerLimits { paused: limits.paused, rate: limits.rate },
            None => WorkerLimits::default(),
        };
        Ok(reports.iter().map(limits).collect())
    }
}
