//! The passes and the settings of workers.

use super::{Context, cluster};
use crate::{
    AdvanceWorker, Answer, Failure, SetWorker,
    kv::{
        self,
        worker::{self, Progress, Setting},
    },
    read,
};
use model::{Error, ErrorKind, Passes, Subject};

pub(super) fn advance(cx: &mut Context, command: &AdvanceWorker) -> Result<Answer, Failure> {
    let AdvanceWorker { worker, passes } = command;
    if read::passes(&cx.txn, *worker)?.steps != passes.steps {
        let message = format!("worker {worker} is not where this step begins");
        return Err(Error::new(ErrorKind::Conflict, Subject::Partition, message).into());
    }
    let passes = Passes { steps: passes.steps.wrapping_add(1), ..passes.clone() };
    kv::put(&mut cx.txn, worker::key(*worker), &Progress { passes, reserved: None })?;
    Ok(Answer::Done)
}

pub(super) fn set(cx: &mut Context, command: &SetWorker) -> Result<Answer, Failure> {
    let SetWorker { worker, change } = *command;
    change.check(worker)?;
    let cluster = cluster::existing(cx)?;
    let mut setting = read::worker_settings(&cx.txn)?.of(worker);
    if let Some(seconds) = change.pause_seconds {
        setting.paused_until = cx.end_of_pause(seconds);
    }
    setting.rate = change.rate.unwrap_or(setting.rate);
    setting.period_seconds = change.period_seconds.unwrap_or(setting.period_seconds);
    if change.run {
        setting.requested = cluster.epoch + 1;
    }
    let record = Setting { worker, setting, reserved: None };
    kv::put(&mut cx.txn, worker::setting_key(worker), &record)?;
    cluster::save_changed(cx, cluster)?;
    Ok(Answer::Done)
}
