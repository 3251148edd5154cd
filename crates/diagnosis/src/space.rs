//! The forecast of when the store is full, and the words for reports on space.

use crate::words::{format_bytes, format_count, format_duration};
use model::{Administrative, ClusterMap, Liveness, SpaceForecast, SpaceMeasurement, Volume};
use serde::{Deserialize, Serialize};

const DAY_SECONDS: u64 = 86_400;

/// A shorter history gives no forecast.
const MIN_OBSERVED_SECONDS: u64 = 600;

/// A larger difference between the sum and the disks gets a note.
const TOLERANCE_PERCENT: u64 = 2;

/// The used space of the default policy's volumes at one time.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct SpaceSample {
    /// Microseconds since 1970.
    pub time: u64,
    /// Capacity less free space, in bytes.
    pub used: u64,
    /// A hash of the ids of the counted volumes.
    pub volumes: u64,
    /// The length of the repair queues.
    pub repairs: u64,
}

impl SpaceSample {
    /// Counts the volumes that are up and not out.
    pub fn of(map: &ClusterMap, time: u64, repairs: u64) -> Self {
        let mut sample = Self { time, used: 0, volumes: 0, repairs };
        for volume in map.pool_of(&map.default_policy).iter().filter(|volume| is_counted(volume)) {
            sample.used = sample.used.saturating_add(volume.capacity.saturating_sub(volume.free));
            sample.volumes =
                sample.volumes.wrapping_mul(31).wrapping_add(u64::from(volume.id.0) + 1);
        }
        sample
    }
}

fn is_counted(volume: &Volume) -> bool {
    volume.exists()
        && volume.liveness == Liveness::Up
        && volume.administrative != Administrative::Out
}

/// Extrapolates samples, which are oldest first. Intervals in which the volumes or the repair queues changed are left
/// out, so that a new disk or a rebuild is not growth. `None` if less than ten minutes remain, or no volume is up.
pub fn forecast(
    samples: &[SpaceSample],
    map: &ClusterMap,
    repair_reserve_percent: u8,
) -> Option<SpaceForecast> {
    let mut growth = 0_i128;
    let mut observed_micros = 0_u64;
    for (earlier, later) in samples.iter().zip(samples.iter().skip(1)) {
        let is_comparable = earlier.volumes == later.volumes && earlier.repairs == later.repairs;
        if is_comparable && later.time > earlier.time {
            growth += i128::from(later.used) - i128::from(earlier.used);
            observed_micros = observed_micros.saturating_add(later.time - earlier.time);
        }
    }
    let seconds = observed_micros / 1_000_000;
    if seconds < MIN_OBSERVED_SECONDS {
        return None;
    }
    let per_day = growth * i128::from(DAY_SECONDS) / i128::from(seconds);
    let mut forecast = SpaceForecast {
        observed_seconds: seconds,
        bytes_per_day: per_day.clamp(i64::MIN.into(), i64::MAX.into()) as i64,
        writable_bytes: writable_bytes(map, repair_reserve_percent)?,
        ..Default::default()
    };
    if map.is_full() {
        forecast.full_in_seconds = Some(0);
    } else if growth > 0 {
        let left = i128::from(forecast.writable_bytes) * i128::from(seconds) / growth;
        forecast.full_in_seconds = Some(u64::try_from(left).unwrap_or(u64::MAX).max(1));
    }
    Some(forecast)
}

/// The space that uploads can fill. Each chunk of a metachunk needs another volume, so one large disk does not help a
/// wide code.
fn writable_bytes(map: &ClusterMap, repair_reserve_percent: u8) -> Option<u64> {
    let pool = map.pool_of(&map.default_policy);
    let width = map.policy(&map.default_policy).map_or(1, |policy| policy.method.width());
    let in_use = pool.iter().filter(|volume| volume.administrative == Administrative::In);
    let reserves_for_repairs = in_use.count() > width;
    let mut rooms = Vec::new();
    for volume in pool.iter().filter(|volume| is_counted(volume)) {
        let mut reserve = volume.vitals.reserve;
        if reserves_for_repairs && !volume.is_remote() {
            reserve = reserve.max(volume.capacity / 100 * u64::from(repair_reserve_percent));
        }
        let room = if volume.takes_chunks() { volume.free.saturating_sub(reserve) } else { 0 };
        rooms.push(u128::from(room));
    }
    rooms.sort_unstable_by(|a, b| b.cmp(a));
    let width = width.min(rooms.len());
    // The `largest` volumes take at most one chunk of each metachunk, so the others must hold the rest.
    let limit = |largest: usize| {
        let others: u128 = rooms.iter().skip(largest).sum();
        u64::try_from(others * width as u128 / (width - largest) as u128).unwrap_or(u64::MAX)
    };
    (0..width).map(limit).min()
}

/// When the store is full, and which volumes that leaves out.
pub fn forecast_text(forecast: Option<&SpaceForecast>, map: &ClusterMap) -> String {
    let Some(forecast) = forecast else {
        return "There is no forecast yet: it needs ten minutes of history.".to_owned();
    };
    let count = |volumes: &[Volume]| volumes.iter().filter(|volume| is_counted(volume)).count();
    let mut text = growth_text(forecast);
    if count(&map.pool_of(&map.default_policy)) < count(&map.volumes) {
        text += " This counts only the volumes of the default policy's class.";
    }
    text
}

fn growth_text(forecast: &SpaceForecast) -> String {
    let period = format_duration(forecast.observed_seconds);
    let days = match forecast.full_in_seconds {
        None => return format!("The store has not grown in the last {period}."),
        Some(0) => return "The store is full.".to_owned(),
        Some(seconds) => seconds / DAY_SECONDS,
    };
    let left = match days {
        0 => "less than a day".to_owned(),
        1..=3650 => format!("about {}", format_count(days, "day")),
        _ => "more than ten years".to_owned(),
    };
    let rate = format_bytes(forecast.bytes_per_day.unsigned_abs());
    format!("At the rate of the last {period} ({rate} a day), the store is full in {left}.")
}

/// Sentences on what limits a measurement: volumes that were left out, and a sum that does not match the disks.
pub fn space_notes(measurement: &SpaceMeasurement) -> Vec<String> {
    let mut notes = Vec::new();
    let ids: Vec<_> = measurement.unmeasured_volumes.iter().map(ToString::to_string).collect();
    if !ids.is_empty() {
        notes.push(format!(
            "{} could not be measured ({}): see `cairn volume list`.",
            format_count(ids.len() as u64, "volume"),
            ids.join(", ")
        ));
    }
    let difference = u64::try_from(measurement.sum()).unwrap_or(0).abs_diff(measurement.on_disks);
    if difference > measurement.on_disks / 100 * TOLERANCE_PERCENT {
        notes.push(format!(
            "The sum and the disks differ by {}. Data changed during the measurement, or chunks \
             are lost: see `cairn cluster health`.",
            format_bytes(difference)
        ));
    }
    notes
}
