//! Disks that are about to be full. Those that are full have problems of their own.

use crate::{Finding, NodeStatus, Survey, health::is_target};
use model::{Capacity, SpaceForecast, Volume};

const NOTICE_SECONDS: u64 = 7 * 86_400;

/// A shorter history would extrapolate a single import.
const MIN_HISTORY_SECONDS: u64 = 6 * 3600;

/// A disk that holds mostly other files, such as a laptop's, is reported only if it has less room than this.
const LITTLE_ROOM: u64 = 4 << 30;

pub(super) fn full_soon(survey: &Survey, forecast: Option<SpaceForecast>) -> Option<Finding> {
    let forecast = forecast.filter(|it| it.observed_seconds >= MIN_HISTORY_SECONDS)?;
    let seconds = forecast.full_in_seconds.filter(|left| (1..NOTICE_SECONDS).contains(left))?;
    let capacity = Capacity::of(&*survey.map.pool_of(&survey.map.default_policy));
    is_mostly_used(capacity.free, capacity.total).then_some(Finding::FullSoon { seconds })
}

pub(super) fn filling_volumes(survey: &Survey) -> impl Iterator<Item = Finding> {
    [false, true].into_iter().filter_map(|inodes| {
        let is_short = |volume: &&Volume| match inodes {
            true => volume.vitals.few_inodes,
            false => has_little_room(survey, volume),
        };
        let writable = survey.volumes().filter(|volume| is_target(volume) && volume.score > 0);
        let volumes = Vec::from_iter(writable.filter(is_short).map(|volume| volume.id));
        (!volumes.is_empty()).then_some(Finding::VolumesFilling { volumes, inodes })
    })
}

fn has_little_room(survey: &Survey, volume: &Volume) -> bool {
    let room = volume.free.saturating_sub(volume.vitals.reserve);
    let tenth = volume.capacity / 10;
    let holds_much = survey.load(volume.id).bytes >= tenth;
    room < tenth
        && is_mostly_used(room, volume.capacity.saturating_sub(volume.vitals.reserve))
        && (holds_much || room < LITTLE_ROOM)
}

pub(super) fn filling_node_disk(node: &NodeStatus) -> Option<Finding> {
    let disk = node.disk.filter(|disk| !disk.low)?;
    let room = disk.free.saturating_sub(disk.reserve);
    let is_filling = room < LITTLE_ROOM.min(node.disk_capacity / 10);
    is_filling.then_some(Finding::NodeDiskFilling { node: node.id, room })
}

fn is_mostly_used(free: u64, capacity: u64) -> bool {
    free < capacity / 5 * 2
}
