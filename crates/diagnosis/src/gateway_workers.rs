//! The workers that run in gateways. Each gateway reports their state to a metadata node.

use crate::{Finding, GatewayWorker, Survey, WorkerHealth};
use model::Worker;

impl Survey {
    /// The health of a worker over all gateways.
    pub(crate) fn gateway_worker(&self, id: Worker, reports: &[GatewayWorker]) -> WorkerHealth {
        let mut reports = reports.iter().filter(|report| report.worker == id);
        let trouble = |report: &GatewayWorker| {
            Some(format!("gateway {}: {}", report.gateway, report.trouble.as_ref()?))
        };
        WorkerHealth {
            busy: reports.clone().any(|report| report.busy),
            per_second: reports.clone().map(|report| report.per_second).sum(),
            trouble: reports.find_map(trouble),
            ..self.worker(id)
        }
    }

    pub(crate) fn gateway_pauses(&self) -> impl Iterator<Item = Finding> {
        Worker::IN_GATEWAYS.iter().filter_map(|&worker| {
            let until = self.settings.pause(worker, self.time)?;
            let seconds = until.saturating_sub(self.time) / 1_000_000;
            Some(Finding::GatewayWorkerPaused { worker, until, seconds })
        })
    }
}
