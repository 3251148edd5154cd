//! The pauses of the workers that run in gateways.

use crate::service::Services;
use model::{Error, Worker};

impl Services {
    /// Whether an operator has paused the worker.
    pub fn is_paused(&self, worker: Worker) -> bool {
        self.node.registry.settings().pause(worker, self.node.time()).is_some()
    }

    /// Refuses to grant or renew the lease on a job of a paused worker. So a pause binds gateways of every release.
    pub(crate) fn check_not_paused(&self, worker: Worker) -> Result<(), Error> {
        if !self.is_paused(worker) {
            return Ok(());
        }
        let why =
            format!("worker {worker} is paused: `cairn worker set {worker} --resume` resumes it");
        Err(Error::new(model::ErrorKind::Conflict, model::Subject::Request, why))
    }
}
