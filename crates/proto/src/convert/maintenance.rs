//! Reports on background work, and the settings of workers.

use super::{missing, volume_status::convert_same_fields};
use crate::v1::{self, census, passes, upkeep_report as report};
use model::{
    BlobId, Census, Error, Load, Margin, PartitionId, PartitionReport, PassCounts, Passes,
    PolicyCount, ReencodeStatus, Stage, Upkeep, VolumeId, WorkerId, WorkerPass, WorkerReport,
    WorkerSetting, WorkerSettings,
};
use std::collections::{BTreeMap, BTreeSet};

convert_same_fields!(Margin, census::Margin: losses, metachunks);
convert_same_fields!(
    ReencodeStatus, report::Reencode: busy, per_second, trouble, queued, waiting, stuck, stuck_bytes, stuck_reason
);

/// Encodes a worker's settings.
pub fn setting_to(worker: impl Into<WorkerId>, setting: WorkerSetting) -> v1::WorkerSetting {
    let WorkerSetting { paused_until, rate, period_seconds, requested } = setting;
    v1::WorkerSetting {
        worker: worker.into().to_string(),
        paused_until,
        rate,
        period_seconds,
        requested,
    }
}

/// Decodes a worker's settings.
pub fn setting_from(m: &v1::WorkerSetting) -> WorkerSetting {
    let v1::WorkerSetting { paused_until, rate, period_seconds, requested, .. } = *m;
    WorkerSetting { paused_until, rate, period_seconds, requested }
}

impl From<Upkeep> for v1::UpkeepReport {
    fn from(value: Upkeep) -> Self {
        let worker = |value: WorkerReport| report::Worker {
            worker: value.worker.to_string(),
            busy: value.busy,
            per_second: value.per_second,
            trouble: value.trouble,
            last_backup: value.last_backup,
            backup_ordered: value.backup_ordered,
        };
        Self {
            time: value.time,
            settings: value
                .settings
                .iter()
                .map(|(name, setting)| setting_to(name, setting))
                .collect(),
            workers: value.workers.into_iter().map(worker).collect(),
            waking: false,
            partitions: value.partitions.into_iter().map(Into::into).collect(),
        }
    }
}

/// Workers that only later releases know are left out.
impl TryFrom<v1::UpkeepReport> for Upkeep {
    type Error = Error;

    fn try_from(m: v1::UpkeepReport) -> Result<Self, Error> {
        let mut settings = WorkerSettings::default();
        for setting in &m.settings {
            if let Ok(worker) = setting.worker.parse::<WorkerId>() {
                settings.set(worker, setting_from(setting));
            }
        }
        let worker = |value: report::Worker| {
            Some(WorkerReport {
                worker: value.worker.parse().ok()?,
                busy: value.busy,
                per_second: value.per_second,
                trouble: value.trouble,
                last_backup: value.last_backup,
                backup_ordered: value.backup_ordered,
            })
        };
        Ok(Self {
            time: m.time,
            settings,
            workers: m.workers.into_iter().filter_map(worker).collect(),
            partitions: m
                .partitions
                .into_iter()
                .map(TryInto::try_into)
                .collect::<Result<_, _>>()?,
        })
    }
}

impl From<PartitionReport> for report::Partition {
    fn from(value: PartitionReport) -> Self {
        Self {
            partition: value.partition.0,
            term: value.term,
            census: value.census.map(Into::into),
            current: value.current,
            counting: value.counting,
            off: set_to(value.off),
            queued: value.queued,
            comparison: Some(value.comparison.into()),
            moves: Some(value.moves.into()),
            goals: Some(value.goals.into()),
            weakened: value.weakened,
            reencode: Some(value.reencode.into()),
        }
    }
}

impl TryFrom<report::Partition> for PartitionReport {
    type Error = Error;

    fn try_from(m: report::Partition) -> Result<Self, Error> {
        Ok(Self {
            partition: PartitionId(m.partition),
            term: m.term,
            census: m.census.map(TryInto::try_into).transpose()?,
            current: m.current,
            counting: m.counting,
            off: set_from(m.off),
            queued: m.queued,
            comparison: m.comparison.unwrap_or_default().try_into()?,
            moves: m.moves.unwrap_or_default().try_into()?,
            goals: m.goals.unwrap_or_default().try_into()?,
            weakened: m.weakened,
            reencode: m.reencode.unwrap_or_default().into(),
        })
    }
}

impl From<Census> for v1::Census {
    fn from(value: Census) -> Self {
        let policy = |count: PolicyCount| census::Policy {
            policy: count.policy.to_string(),
            method: count.method.to_string(),
            metachunks: count.metachunks,
            lost: count.lost,
            crowded: count.crowded,
            now: Some(count.now.into()),
            without: count.without.into_iter().map(|(name, value)| (name, value.into())).collect(),
        };
        let load =
            |(VolumeId(volume), Load { chunks, bytes })| census::Load { volume, chunks, bytes };
        Self {
            began: value.began,
            took: value.took,
            off: set_to(value.off),
            policies: value.policies.into_iter().map(policy).collect(),
            volumes: value.volumes.into_iter().map(load).collect(),
            epoch: value.epoch,
            stored: value.stored.into_iter().map(Into::into).collect(),
        }
    }
}

impl TryFrom<v1::Census> for Census {
    type Error = Error;

    fn try_from(m: v1::Census) -> Result<Self, Error> {
        let policy = |m: census::Policy| {
            Ok(PolicyCount {
                policy: m.policy.parse()?,
                method: m.method.parse()?,
                metachunks: m.metachunks,
                lost: m.lost,
                crowded: m.crowded,
                now: m.now.ok_or_else(|| missing("margin"))?.into(),
                without: m.without.into_iter().map(|(name, value)| (name, value.into())).collect(),
            })
        };
        let load =
            |census::Load { volume, chunks, bytes }| (VolumeId(volume), Load { chunks, bytes });
        Ok(Self {
            began: m.began,
            took: m.took,
            off: set_from(m.off),
            policies: m.policies.into_iter().map(policy).collect::<Result<_, Error>>()?,
            volumes: m.volumes.into_iter().map(load).collect(),
            epoch: m.epoch,
            stored: m.stored.into_iter().map(TryInto::try_into).collect::<Result<_, _>>()?,
        })
    }
}

impl From<Passes> for v1::Passes {
    fn from(value: Passes) -> Self {
        Self {
            steps: value.steps,
            current: value.current.map(Into::into),
            last: value.last.map(Into::into),
            trashed_at: value.trashed_at,
            settled: map_to(value.settled),
            alarms: map_to(value.alarms),
        }
    }
}

impl TryFrom<v1::Passes> for Passes {
    type Error = Error;

    fn try_from(m: v1::Passes) -> Result<Self, Error> {
        Ok(Self {
            steps: m.steps,
            current: m.current.map(TryInto::try_into).transpose()?,
            last: m.last.map(TryInto::try_into).transpose()?,
            trashed_at: m.trashed_at,
            settled: map_from(m.settled),
            alarms: map_from(m.alarms),
        })
    }
}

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
            skipped: set_to(value.skipped),
            held: map_to(value.held),
        }
    }
}

impl TryFrom<passes::Pass> for WorkerPass {
    type Error = Error;

    fn try_from(m: passes::Pass) -> Result<Self, Error> {
        let passes::Pass { chunks, missing, trashed, purged, kept, moved, stuck, .. } = m;
        Ok(Self {
            epoch: m.epoch,
            began: m.began,
            stage: match m.stage() {
                passes::Stage::Review => Stage::Review,
                passes::Stage::Purge => Stage::Purge,
                passes::Stage::Walk => Stage::Walk,
            },
            position: BlobId::try_from(&m.position[..])?,
            counts: PassCounts { chunks, missing, trashed, purged, kept, moved, stuck },
            skipped: set_from(m.skipped),
            held: map_from(m.held),
        })
    }
}

fn set_to(volumes: BTreeSet<VolumeId>) -> Vec<u32> {
    volumes.into_iter().map(|id| id.0).collect()
}

fn set_from(volumes: Vec<u32>) -> BTreeSet<VolumeId> {
    volumes.into_iter().map(VolumeId).collect()
}

fn map_to(volumes: BTreeMap<VolumeId, u64>) -> BTreeMap<u32, u64> {
    volumes.into_iter().map(|(id, number)| (id.0, number)).collect()
}

fn map_from(volumes: BTreeMap<u32, u64>) -> BTreeMap<VolumeId, u64> {
    volumes.into_iter().map(|(id, number)| (VolumeId(id), number)).collect()
}
