//! Reports on background work, and the settings of workers.

use super::wire::{OrDefault, Required, decode, encode};
use crate::v1::{self, census, passes, upkeep_report as report};
use model::{
    BlobId, Census, Error, Load, Margin, PartitionReport, PassCounts, Passes, PolicyCount,
    ReencodeStatus, Stage, Upkeep, VolumeId, Worker, WorkerPass, WorkerReport, WorkerSetting,
    WorkerSettings,
};
use std::collections::BTreeMap;

convert_infallible!(Margin <=> census::Margin { losses, metachunks });

convert_infallible!(ReencodeStatus <=> report::Reencode {
    busy, per_second, trouble, queued, waiting, stuck, stuck_bytes, stuck_reason,
});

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
fn settings_from(list: Vec<v1::WorkerSetting>) -> Result<WorkerSettings, Error> {
    let mut settings = WorkerSettings::default();
    for setting in &list {
        if let Ok(worker) = setting.worker.parse::<Worker>() {
            settings.set(worker, setting_from(setting));
        }
    }
    Ok(settings)
}

fn settings_to(settings: WorkerSettings) -> Vec<v1::WorkerSetting> {
    settings.iter().map(|(worker, setting)| setting_to(worker, setting)).collect()
}

/// Workers that only later releases know are left out.
fn workers_from(mut list: Vec<report::Worker>) -> Result<Vec<WorkerReport>, Error> {
    list.retain(|report| report.worker.parse::<Worker>().is_ok());
    decode(list)
}

convert!(WorkerReport <=> report::Worker {
    worker, busy, per_second, trouble, last_backup, backup_ordered,
});

convert!(Upkeep <=> v1::UpkeepReport {
    time, partitions,
    settings: (settings_from, settings_to),
    workers: (workers_from, encode),
} message_only {
    waking: false,
});

convert!(PartitionReport <=> report::Partition {
    partition, term, census, current, counting, off, queued, weakened,
    comparison: OrDefault,
    moves: OrDefault,
    goals: OrDefault,
    reencode: OrDefault,
});

convert!(PolicyCount <=> census::Policy {
    policy, method, metachunks, lost, crowded, disk_losses, without,
    now: Required("margin"),
});

fn loads_from(list: Vec<census::Load>) -> Result<BTreeMap<VolumeId, Load>, Error> {
    let load = |census::Load { volume, chunks, bytes }| (VolumeId(volume), Load { chunks, bytes });
    Ok(list.into_iter().map(load).collect())
}

fn loads_to(loads: BTreeMap<VolumeId, Load>) -> Vec<census::Load> {
    let load = |(VolumeId(volume), Load { chunks, bytes })| census::Load { volume, chunks, bytes };
    loads.into_iter().map(load).collect()
}

convert!(Census <=> v1::Census {
    began, took, off, policies, epoch, stored, damaged,
    volumes: (loads_from, loads_to),
});

convert!(Passes <=> v1::Passes { steps, current, last, trashed_at, settled, alarms });

impl From<WorkerPass> for passes::Pass {
    fn from(value: WorkerPass) -> Self {
        let PassCounts { chunks, missing, trashed, purged, kept, moved, stuck } = value.counts;
        let stage = match value.stage {
            Stage::Review => passes::Stage::Review,
            Stage::Purge => passes::Stage::Purge,
            Stage::Walk => passes::Stage::Walk,
        };
        Self {
            epoch: value.epoch,
            began: value.began,
            stage: stage.into(),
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
            stage: match passes::Stage::try_from(stage).unwrap_or_default() {
                passes::Stage::Review => Stage::Review,
                passes::Stage::Purge => Stage::Purge,
                passes::Stage::Walk => Stage::Walk,
            },
            position: BlobId::try_from(&position[..])?,
            counts: PassCounts { chunks, missing, trashed, purged, kept, moved, stuck },
            skipped: decode(skipped)?,
            held: decode(held)?,
        })
    }
}

impl_wire!(WorkerPass: TryFrom<passes::Pass>);
