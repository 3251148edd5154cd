//! The passes and the settings of workers.

use super::wire::{decode, encode};
use crate::v1::{self, passes};
use model::{
    BlobId, Error, PassCounts, Passes, Stage, Worker, WorkerPass, WorkerSetting, WorkerSettings,
};

/// Encodes a worker's settings.
pub fn setting_to(worker: Worker, setting: WorkerSetting) -> v1::WorkerSetting {
    let WorkerSetting { paused_until, rate, period_seconds, requested } = setting;
    v1::WorkerSetting { worker: worker.to_string(), paused_until, rate, period_seconds, requested }
}

/// Decodes a worker's settings.
pub fn setting_from(m: &v1::WorkerSetting) -> WorkerSetting {
    let v1::WorkerSetting { paused_until, rate, period_seconds, requested, worker: _ } = *m;
    WorkerSetting { paused_until, rate, period_seconds, requested }
}

/// Workers that only later releases know are left out.
pub(super) fn settings_from(list: Vec<v1::WorkerSetting>) -> Result<WorkerSettings, Error> {
    let mut settings = WorkerSettings::default();
    for setting in &list {
        if let Ok(worker) = setting.worker.parse::<Worker>() {
            settings.set(worker, setting_from(setting));
        }
    }
    Ok(settings)
}

pub(super) fn settings_to(settings: WorkerSettings) -> Vec<v1::WorkerSetting> {
    settings.iter().map(|(worker, setting)| setting_to(worker, setting)).collect()
}

convert_enum!(Stage <=> passes::Stage { Walk, Review, Purge });

convert!(Passes <=> v1::Passes { steps, current, last, trashed_at, settled, alarms });

impl From<WorkerPass> for passes::Pass {
    fn from(value: WorkerPass) -> Self {
        let PassCounts { chunks, missing, trashed, purged, kept, moved, stuck } = value.counts;
        Self {
            epoch: value.epoch,
            began: value.began,
            stage: encode(value.stage),
            position: value.position.0.to_vec(),
            chunks,
            missing,
            trashed,
            purged,
            kept,
            moved,
            stuck,
            skipped: encode(value.skipped),
            held: encode(value.held),
        }
    }
}

impl TryFrom<passes::Pass> for WorkerPass {
    type Error = Error;

    fn try_from(m: passes::Pass) -> Result<Self, Error> {
        let passes::Pass {
            epoch,
            began,
            stage,
            position,
            chunks,
            missing,
            trashed,
            purged,
            kept,
            moved,
            stuck,
            skipped,
            held,
        } = m;
        Ok(Self {
            epoch,
            began,
            stage: decode(stage)?,
            position: BlobId::try_from(&position[..])?,
            counts: PassCounts { chunks, missing, trashed, purged, kept, moved, stuck },
            skipped: decode(skipped)?,
            held: decode(held)?,
        })
    }
}

impl_wire!(WorkerPass: TryFrom<passes::Pass>);
