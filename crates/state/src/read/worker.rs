//! The passes and the settings of workers.

use crate::{
    Failure,
    kv::{
        self,
        admin::worker::{self, ProgressRecord, SettingRecord},
    },
};
use kvstore::Read;
use model::{Passes, Worker, WorkerSettings};

/// The record of a worker's passes in this partition.
pub fn passes(view: &dyn Read, worker: Worker) -> Result<Passes, Failure> {
    let found: Option<ProgressRecord> = kv::get(view, worker::key(worker).as_bytes())?;
    Ok(found.map(|record| record.passes).unwrap_or_default())
}

/// The settings of all workers, from the directory.
pub fn worker_settings(view: &dyn Read) -> Result<WorkerSettings, Failure> {
    let mut settings = WorkerSettings::default();
    for pair in kv::scan(view, &worker::settings()) {
        let (key, value) = pair?;
        let SettingRecord { worker, setting, .. } = kv::decode(&key, &value)?;
        settings.set(worker, setting);
    }
    Ok(settings)
}
