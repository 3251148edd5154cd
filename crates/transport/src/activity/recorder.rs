//! Collects a server's requests into reports.

use super::{
    progress::{RecentProgress, RequestProgress},
    series::ActivityMetrics,
    sums::RequestSums,
    watches::Watches,
};
use model::activity::{Report, Watch, keep_longest};
use parking_lot::Mutex;
use std::{
    mem,
    sync::{Arc, OnceLock},
    time::Duration,
};
use tokio::{
    sync::Notify,
    time::{Instant, sleep},
};

const REPORT_INTERVAL: Duration = Duration::from_secs(2);
const WATCHED_REPORT_INTERVAL: Duration = Duration::from_millis(500);

/// A quicker request is never listed among the slowest, and so needs no record.
const MIN_SLOW_MICROS: u64 = 100_000;

/// The requests of one server since its last report. Memory stays bounded even if no report is taken.
#[derive(Default)]
pub struct Recorder {
    state: Mutex<RecorderState>,
    wake: Notify,
    /// The start of the first request. Records are dated from here until a report supplies the cluster time.
    epoch: OnceLock<Instant>,
    metrics: Mutex<ActivityMetrics>,
}

#[derive(Default)]
struct RecorderState {
    in_flight: Vec<Option<Arc<RequestProgress>>>,
    free_slots: Vec<usize>,
    sums: RequestSums,
    watches: Watches,
    /// Whether `due` waits for a request. Requests to a busy server wake no task.
    needs_wake: bool,
    /// Grows whenever a request succeeds, or a long request advances.
    progress: u64,
}

impl RecorderState {
    fn has_unreported(&self) -> bool {
        !self.sums.is_empty() || self.watches.has_batches()
    }

    fn counted_in_flight(&self) -> impl Iterator<Item = &Arc<RequestProgress>> {
        self.in_flight.iter().flatten().filter(|request| request.is_counted())
    }
}

impl Recorder {
    /// Adds a request in flight.
    pub fn begin(self: &Arc<Self>, progress: Arc<RequestProgress>) -> ActiveRequest {
        self.epoch.get_or_init(|| progress.started());
        let mut state = self.state.lock();
        let slot = state.free_slots.pop().unwrap_or(state.in_flight.len());
        if slot == state.in_flight.len() {
            state.in_flight.push(None);
        }
        state.in_flight[slot] = Some(progress.clone());
        if mem::take(&mut state.needs_wake) {
            self.wake.notify_one();
        }
        let status = ActiveRequest::CLIENT_LEFT;
        ActiveRequest { progress, status, error: None, recorder: self.clone(), slot }
    }

    /// Waits until the next report is due. An idle server sets no timer. Cancel-safe, and for one task at a time.
    pub async fn due(&self) {
        loop {
            let Some(interval) = self.interval_unless_idle() else {
                self.wake.notified().await;
                continue;
            };
            sleep(interval).await;
            if !self.is_empty() {
                return;
            }
        }
    }

    fn interval_unless_idle(&self) -> Option<Duration> {
        let mut state = self.state.lock();
        let is_idle = state.free_slots.len() == state.in_flight.len() && !state.has_unreported();
        state.needs_wake = is_idle;
        let interval =
            if state.watches.is_watched() { WATCHED_REPORT_INTERVAL } else { REPORT_INTERVAL };
        (!is_idle).then_some(interval)
    }

    /// Whether a request has waited for the store since the last call, and a number that grows while requests advance.
    pub fn take_progress(&self) -> (bool, u64) {
        let mut state = self.state.lock();
        let recent =
            Vec::from_iter(state.counted_in_flight().map(|request| request.take_recent_progress()));
        state.progress += u64::from(recent.contains(&RecentProgress::Advanced));
        (recent.contains(&RecentProgress::Waited), state.progress)
    }

    /// Whether a report would contain nothing.
    pub fn is_empty(&self) -> bool {
        let state = self.state.lock();
        !state.has_unreported() && state.counted_in_flight().count() == 0
    }

    /// Returns all counts since the last call, and adds them to the metrics. `now` is the cluster time in microseconds.
    pub fn take(&self, server: &str, now: u64) -> Report {
        let mut state = self.state.lock();
        let mut sums = mem::take(&mut state.sums);
        let mut traces = state.watches.take_batches();
        let unfinished: Vec<_> = state.counted_in_flight().cloned().collect();
        drop(state);

        let epoch = self.epoch();
        let epoch_age = epoch.elapsed().as_micros() as u64;
        let mut in_flight = Vec::new();
        for request in unfinished {
            request.add_unfinished(&mut sums);
            in_flight.push(request.record(epoch));
        }
        // A request may have ended since the lock was released.
        in_flight.retain(|record| record.status == 0);
        keep_longest(&mut in_flight);
        let mut tables = sums.into_tables();
        let traced = traces.iter_mut().flat_map(|(_, batch)| &mut batch.requests);
        for record in traced.chain(&mut in_flight).chain(&mut tables.slowest) {
            record.server = server.to_owned();
            record.started = now.saturating_sub(epoch_age.saturating_sub(record.started));
        }
        self.metrics.lock().record(&tables);
        Report { server: server.to_owned(), tables, in_flight, traces, lost_reports: 0 }
    }

    /// Replaces the running traces. A new trace also gets the last 1,024 requests since the previous call.
    pub fn set_watches(&self, watches: Vec<Watch>) {
        let mut state = self.state.lock();
        state.watches.update(watches, self.epoch());
        if state.watches.has_batches() && mem::take(&mut state.needs_wake) {
            self.wake.notify_one();
        }
    }

    fn epoch(&self) -> Instant {
        self.epoch.get().copied().unwrap_or_else(Instant::now)
    }
}

/// A request in flight, which ends when this value is dropped.
pub struct ActiveRequest {
    pub progress: Arc<RequestProgress>,
    /// The HTTP status to record; at first [`Self::CLIENT_LEFT`].
    pub status: u16,
    /// The code of the error.
    pub error: Option<&'static str>,
    recorder: Arc<Recorder>,
    slot: usize,
}

impl ActiveRequest {
    /// The status of a request whose client did not wait for the whole response, as in nginx.
    pub const CLIENT_LEFT: u16 = 499;
}

impl Drop for ActiveRequest {
    fn drop(&mut self) {
        let epoch = self.recorder.epoch();
        let mut state = self.recorder.state.lock();
        let Some(progress) = state.in_flight[self.slot].take() else { return };
        state.free_slots.push(self.slot);
        let Some(micros) = progress.finish(self.status, self.error, &mut state.sums) else {
            return;
        };
        // Other errors can be given without the store.
        state.progress += u64::from(matches!(self.status, ..400 | 404 | 409 | 412));
        if micros >= MIN_SLOW_MICROS {
            state.sums.add_slow(progress.record(epoch));
        }
        state.watches.add(progress, epoch);
    }
}
