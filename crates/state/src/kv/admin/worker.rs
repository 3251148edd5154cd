//! The passes of a partition's workers, and the settings of all workers (in the directory alone).

use super::{Key, Kind, Record};
use crate::Reserved;
use model::{Passes, Worker, WorkerSetting};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Progress {
    pub(crate) passes: Passes,
    pub(crate) reserved: Option<Reserved>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Setting {
    pub(crate) worker: Worker,
    pub(crate) setting: WorkerSetting,
    pub(crate) reserved: Option<Reserved>,
}

impl Record for Progress {}
impl Record for Setting {}

pub(crate) fn key(worker: Worker) -> Key {
    Key::new(Kind::Worker).u8(worker as u8)
}

pub(crate) fn settings() -> Key {
    Key::new(Kind::WorkerSetting)
}

pub(crate) fn setting_key(worker: Worker) -> Key {
    settings().u8(worker as u8)
}
