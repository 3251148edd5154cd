//! A worker's state, for status reports.

use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};
use tokio::time::Instant;

/// The rate is averaged over the last one or two windows of this length.
const WINDOW: Duration = Duration::from_secs(10);

/// The state of one worker. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct WorkMeter(Arc<Mutex<MeterState>>);

#[derive(Debug, Default)]
struct MeterState {
    busy: bool,
    error: Option<String>,
    /// The start and the unit count of the previous window and of the current one.
    windows: [Option<(Instant, u64)>; 2],
}

/// The state of a worker at one moment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MeterReading {
    /// Whether its last step left more to do.
    pub busy: bool,
    /// Recent throughput, in units of work per second.
    pub per_second: u64,
    /// Its last error or panic, until it has recovered.
    pub error: Option<String>,
}

impl WorkMeter {
    /// Records completed units of work.
    pub fn count(&self, units: u64) {
        let windows = &mut self.0.lock().windows;
        match &mut windows[1] {
            Some((start, sum)) if start.elapsed() < WINDOW => *sum += units,
            current => *windows = [current.take(), Some((Instant::now(), units))],
        }
    }

    /// The state now.
    pub fn read(&self) -> MeterReading {
        let state = self.0.lock();
        let recent =
            || state.windows.iter().flatten().filter(|window| window.0.elapsed() < 2 * WINDOW);
        let seconds = recent().next().map_or(0.0, |(start, _)| start.elapsed().as_secs_f64());
        let units: u64 = recent().map(|(_, units)| units).sum();
        let per_second = (units as f64 / seconds.max(1.0)) as u64;
        MeterReading { busy: state.busy, per_second, error: state.error.clone() }
    }

    pub(crate) fn set_busy(&self, busy: bool) {
        self.0.lock().busy = busy;
    }

    pub(crate) fn set_error(&self, error: Option<String>) {
        self.0.lock().error = error;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_rate_tracks_the_work_and_drops_to_zero() {
        let meter = WorkMeter::default();
        for _ in 0..35 {
            meter.count(100);
            tokio::time::advance(Duration::from_secs(1)).await;
        }
        assert_eq!(meter.read().per_second, 100);
        tokio::time::advance(2 * WINDOW).await;
        assert_eq!(meter.read().per_second, 0);
    }
}
