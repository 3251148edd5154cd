//! The passes and the settings of workers.

use super::cluster;
use crate::{
    AdvanceWorker, CommandResponse, Date, SetWorker,
    error::ApplyError,
    kv::{
        self,
        admin::worker::{self, ProgressRecord, SettingRecord},
    },
    machine::ApplyContext,
    read,
    reason::Reason,
};
use model::{Passes, Worker, level};

/// Records a worker's progress. Steps are counted, so that a step that began from outdated progress is rejected.
pub(crate) fn advance(
    cx: &mut ApplyContext,
    command: &AdvanceWorker,
) -> Result<CommandResponse, ApplyError> {
    let AdvanceWorker { worker, passes } = command;
    if read::passes(&cx.txn, *worker)?.steps != passes.steps {
        return Err(Reason::StaleWorkerStep { worker: *worker }.into());
    }
    let passes = Passes { steps: passes.steps.wrapping_add(1), ..passes.clone() };
    kv::put(&mut cx.txn, worker::key(*worker), &ProgressRecord { passes, reserved: None })?;
    Ok(CommandResponse::Done)
}

/// Changes a worker's pause, rate or period, or requests a pass.
pub(crate) fn set(
    cx: &mut ApplyContext,
    command: &SetWorker,
) -> Result<CommandResponse, ApplyError> {
    let SetWorker { worker, change } = *command;
    // Release 0.5 logs the request for a pass of this worker too, and rejects it here.
    let is_too_early =
        worker == Worker::Reencode && change.run && cx.partition.feature_level < level::COMPRESSION;
    if is_too_early || change.check(worker).is_err() {
        return Err(Reason::InvalidWorkerChange { worker, change }.into());
    }
    let cluster = cluster::existing(cx)?;
    let mut setting = read::worker_settings(&cx.txn)?.of(worker);
    if let Some(seconds) = change.pause_seconds {
        setting.paused_until = cx.end_of_pause(seconds).map(Date::as_micros);
    }
    setting.rate = change.rate.unwrap_or(setting.rate);
    setting.period_seconds = change.period_seconds.unwrap_or(setting.period_seconds);
    if change.run {
        // A request is identified by the epoch that the cluster map has after this change.
        setting.requested = cluster.epoch + 1;
    }
    let record = SettingRecord { worker, setting, reserved: None };
    kv::put(&mut cx.txn, worker::setting_key(worker), &record)?;
    cluster::save_changed(cx, cluster)?;
    Ok(CommandResponse::Done)
}
