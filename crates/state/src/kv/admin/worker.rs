//! The passes of a partition's workers, and the settings of all workers (only in the directory).

use crate::{
    Reserved,
    kv::{Record, RecordKey, RecordKind},
};
use model::{Passes, Worker, WorkerSetting};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ProgressRecord {
    pub(crate) passes: Passes,
    pub(crate) reserved: Option<Reserved>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SettingRecord {
    pub(crate) worker: Worker,
    pub(crate) setting: WorkerSetting,
    pub(crate) reserved: Option<Reserved>,
}

impl Record for ProgressRecord {}
impl Record for SettingRecord {}

pub(crate) fn key(worker: Worker) -> RecordKey {
    RecordKey::new(RecordKind::Worker).u8(worker as u8)
}

pub(crate) fn settings() -> RecordKey {
    RecordKey::new(RecordKind::WorkerSetting)
}

pub(crate) fn setting_key(worker: Worker) -> RecordKey {
    settings().u8(worker as u8)
}
