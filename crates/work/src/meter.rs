//! The state of a worker, for those who report it.

use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};
use tokio::time::Instant;

/// A rate is that of the last one or two such windows.
const WINDOW: Duration = Duration::from_secs(10);

/// The state of one worker. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct Meter(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    busy: bool,
    trouble: Option<String>,
    /// The start and the units of the window before, and of the present one.
    windows: [Option<(Instant, u64)>; 2],
}

/// The state of a worker at one moment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Reading {
    /// Whether its last step left more to do.
    pub busy: bool,
    /// Units of work in a second, lately.
    pub per_second: u64,
    /// Its last error or panic, until it has recovered.
    pub trouble: Option<String>,
}

impl Meter {
    /// Counts units of work that are done.
    pub fn count(&self, units: u64) {
        let windows = &mut self.0.lock().windows;
        match &mut windows[1] {
            Some((start, sum)) if start.elapsed() < WINDOW => *sum += units,
            present => *windows = [present.take(), Some((Instant::now(), units))],
        }
    }

    /// The state now.
    pub fn read(&self) -> Reading {
        let state = self.0.lock();
        let recent = || state.windows.iter().flatten().filter(|it| it.0.elapsed() < 2 * WINDOW);
        let seconds = recent().next().map_or(0.0, |(start, _)| start.elapsed().as_secs_f64());
        let units: u64 = recent().map(|(_, units)| units).sum();
        let per_second = (units as f64 / seconds.max(1.0)) as u64;
        Reading { busy: state.busy, per_second, trouble: state.trouble.clone() }
    }

    pub(crate) fn set_busy(&self, busy: bool) {
        self.0.lock().busy = busy;
    }

    pub(crate) fn set_trouble(&self, trouble: Option<String>) {
        self.0.lock().trouble = trouble;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_rate_follows_the_work_and_ends_with_it() {
        let meter = Meter::default();
        for _ in 0..35 {
            meter.count(100);
            tokio::time::advance(Duration::from_secs(1)).await;
        }
        assert_eq!(meter.read().per_second, 100);
        tokio::time::advance(2 * WINDOW).await;
        assert_eq!(meter.read().per_second, 0);
    }
}
