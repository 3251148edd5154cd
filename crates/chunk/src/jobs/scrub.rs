//! Verifies every chunk of a volume once per period, using a limited share of the disk's time.
//!
//! The scrub follows the index, so it also detects vanished files. Heartbeats report its findings.

use crate::{
    VolumeError,
    error::VerifyFailure,
    state_file::ScrubPass,
    volume::{Volume, set::VolumeSet, verify::verify},
};
use model::{ChunkName, Error, ScrubStatus, Worker, WorkerSettings};
use parking_lot::Mutex;
use std::{convert::Infallible, sync::Arc, time::Duration};
use tokio::{
    task::{AbortHandle, JoinSet},
    time::{Instant, sleep},
};
use work::{BackgroundTask, NextStep, RateLimiter, WorkMeter};

/// The percentage of the disk's time for a normal pass, and for a late one.
const DISK_TIME_PERCENT: (u32, u32) = (10, 30);

/// A step reads for this long, and then finishes the current chunk.
const STEP_DURATION: Duration = Duration::from_millis(100);

/// The number of names that a step lists.
const PAGE_NAMES: usize = 256;

/// How often the position is saved. A restart repeats at most this much work.
const SAVE_INTERVAL: Duration = Duration::from_secs(60);

/// The scrub pauses while this many findings are unacknowledged.
const MAX_DAMAGED: usize = 1000;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The cluster's scrub settings and time, shared by the scrubs of a server. Cheap to clone.
#[derive(Clone)]
pub(crate) struct ScrubSettings {
    /// The settings as of the last heartbeat.
    pub(crate) workers: Arc<Mutex<WorkerSettings>>,
    /// Returns the cluster's time, in microseconds since 1970.
    pub(crate) now: Arc<dyn Fn() -> u64 + Send + Sync>,
}

impl ScrubSettings {
    /// Microseconds between the starts of two passes: nine tenths of the period, which leaves a late pass time to catch
    /// up.
    fn interval(&self) -> u64 {
        self.workers.lock().period_micros(Worker::Scrub) / 10 * 9
    }

    /// The state of a volume's scrub.
    pub(crate) fn status(&self, volume: &Volume) -> ScrubStatus {
        let (state, meter) = (volume.state.lock(), volume.scrub_meter.read());
        let (pass, last) = (state.pass.as_ref(), state.last.as_ref());
        let permille = |pass: &ScrubPass| (pass.chunks * 1000 / volume.chunks().max(1)).min(999);
        // A pass is late if it is a tenth of the interval behind a steady pace.
        let is_late = |pass: &ScrubPass| {
            (self.now)().saturating_sub(pass.began)
                > self.interval() / 1000 * (permille(pass) + 100)
        };
        ScrubStatus {
            read_since: last.map(|last| last.began),
            damaged: pass.or(last).map_or(0, |pass| pass.damaged),
            permille: pass.map(|pass| permille(pass) as u32),
            late: pass.is_some_and(is_late),
            bytes_per_second: meter.per_second,
            requested: last.map_or(0, |last| last.requested),
            trouble: meter.error,
        }
    }
}

/// Keeps a scrub running for each volume that is served.
pub(crate) async fn run(volumes: Arc<VolumeSet>, settings: ScrubSettings) -> Infallible {
    let (mut tasks, mut running) = (JoinSet::new(), Vec::<(Arc<Volume>, AbortHandle)>::new());
    loop {
        sleep(POLL_INTERVAL).await;
        let mut new = volumes.all();
        let is_gone =
            |(old, _): &mut (Arc<Volume>, _)| !new.iter().any(|volume| Arc::ptr_eq(volume, old));
        running.extract_if(.., is_gone).for_each(|(_, task)| task.abort());
        while tasks.try_join_next().is_some() {}
        new.retain(|volume| !running.iter().any(|(old, _)| Arc::ptr_eq(volume, old)));
        for volume in new {
            running.push((volume.clone(), tasks.spawn(scrub_volume(volume, settings.clone()))));
        }
    }
}

async fn scrub_volume(volume: Arc<Volume>, settings: ScrubSettings) {
    let is_enabled = || {
        let is_paused = settings.workers.lock().pause(Worker::Scrub, (settings.now)()).is_some();
        // A provider bills every byte that is read.
        !is_paused && volume.health().problem().is_none() && volume.remote.is_none()
    };
    let new = || VolumeScrub {
        volume: &volume,
        settings: &settings,
        rate_limiter: RateLimiter::default(),
        saved_at: Instant::now(),
    };
    let scrub = work::run(Worker::Scrub, volume.scrub_meter.clone(), is_enabled, new);
    tokio::join!(scrub, volume.watch_files(|| is_enabled() && !volume.activity.is_asleep()));
}

/// The result of scrubbing one chunk.
enum Scrubbed {
    /// The chunk is intact, or was deleted meanwhile.
    Intact,
    /// The file is intact, but was written for another blob. Only the metadata can tell a link from a misplaced file.
    OtherOrigin,
    /// The chunk is damaged or missing.
    Lost,
}

struct VolumeScrub<'a> {
    volume: &'a Volume,
    settings: &'a ScrubSettings,
    rate_limiter: RateLimiter,
    saved_at: Instant,
}

impl BackgroundTask for VolumeScrub<'_> {
    async fn step(&mut self, meter: &WorkMeter) -> Result<NextStep, Error> {
        let (pass, unacknowledged) = {
            let state = self.volume.state.lock();
            (state.pass.clone(), state.damaged.len())
        };
        let Some(mut pass) = pass.filter(|_| unacknowledged < MAX_DAMAGED) else {
            let began = unacknowledged < MAX_DAMAGED && self.begin_pass_if_due().await?;
            return Ok(if began { NextStep::More } else { NextStep::Wait(POLL_INTERVAL) });
        };
        self.volume.activity.note_use();
        let after = pass.after.map(|name| name.to_string()).unwrap_or_default();
        let names = self.volume.engine()?.list(&after, PAGE_NAMES).await?;
        if names.is_empty() {
            // A complete pass implies that every chunk is intact or queued for repair, so wait for the
            // acknowledgements.
            if unacknowledged > 0 {
                return Ok(NextStep::Wait(POLL_INTERVAL));
            }
            let mut state = self.volume.state.lock();
            state.last = state.pass.take();
        }
        let (start, mut bytes) = (Instant::now(), 0);
        for name in names.iter().take_while(|_| start.elapsed() < STEP_DURATION) {
            let (scrubbed, length) = self.verify_chunk(name).await?;
            bytes += length;
            (pass.after, pass.chunks) = (Some(*name), pass.chunks + 1);
            pass.damaged += u64::from(matches!(scrubbed, Scrubbed::Lost));
            // Update both together, so that a saved position is never past an unsaved finding.
            let mut state = self.volume.state.lock();
            state.pass = Some(pass.clone());
            if !matches!(scrubbed, Scrubbed::Intact) && !state.damaged.contains(name) {
                state.damaged.push_back(*name);
            }
        }
        let work_time = start.elapsed();
        meter.count(bytes);
        if names.is_empty() || self.saved_at.elapsed() >= SAVE_INTERVAL {
            self.saved_at = Instant::now();
            self.volume.save_state().await;
        }
        self.throttle(work_time, bytes).await;
        Ok(NextStep::More)
    }
}

impl VolumeScrub<'_> {
    /// Begins a pass if one is due.
    async fn begin_pass_if_due(&self) -> Result<bool, VolumeError> {
        let (now, requested) = ((self.settings.now)(), self.latest_request());
        let (interval, state) = (self.settings.interval(), self.volume.state.lock().clone());
        // A start time in the future comes from a clock that was ahead.
        let has_passed = |since: u64, wait: u64| now.abs_diff(since) >= wait;
        let is_due = match state.last {
            Some(last) => last.requested < requested || has_passed(last.began, interval),
            None => requested > 0 || has_passed(state.created, interval / 30),
        };
        if is_due {
            // Scrub even with an incomplete index: a damaged directory may never recover.
            if let Err(error) = self.volume.engine()?.index_unlisted_chunks().await {
                tracing::warn!(%error, "cannot complete the chunk index, so the scrub may miss chunks");
            }
            self.volume.state.lock().pass =
                Some(ScrubPass { began: now, requested, ..ScrubPass::default() });
        }
        Ok(is_due)
    }

    fn latest_request(&self) -> u64 {
        self.settings.workers.lock().of(Worker::Scrub).requested
    }

    /// Verifies a chunk, and also returns the bytes that it verified.
    async fn verify_chunk(&self, name: &ChunkName) -> Result<(Scrubbed, u64), VolumeError> {
        let _in_flight = self.volume.health().admit()?;
        let reason = match verify(self.volume, name, None).await {
            Ok(footer) if footer.origin == name.blob => {
                return Ok((Scrubbed::Intact, footer.body_bytes()));
            }
            Ok(footer) => return Ok((Scrubbed::OtherOrigin, footer.body_bytes())),
            Err(VerifyFailure::Damaged(reason)) => reason,
            Err(VerifyFailure::Volume(error @ VolumeError::Read { .. })) => error.to_string(),
            Err(VerifyFailure::Volume(VolumeError::NotFound(_))) => {
                let (engine, prefix) = (self.volume.engine()?, name.to_string());
                // The chunk was deleted since it was listed, unless the index still has it. To find out, list the
                // names that differ from its name in the last hex digit only: at most 16.
                let listed = engine.list(&prefix[..prefix.len() - 1], 16).await?;
                if !listed.contains(name) {
                    return Ok((Scrubbed::Intact, 0));
                }
                engine.forget(name).await?;
                "its file is missing".to_owned()
            }
            Err(VerifyFailure::Volume(error)) => return Err(error),
        };
        let volume = self.volume.path().display();
        tracing::warn!(chunk = %name, %volume, reason, "the scrub found a damaged chunk");
        metrics::counter!("cairn_scrub_damaged_total").increment(1);
        Ok((Scrubbed::Lost, 0))
    }

    /// Throttles the scrub, unless an operator is waiting for the pass.
    async fn throttle(&self, work_time: Duration, bytes: u64) {
        let status = self.settings.status(self.volume);
        let is_awaited = || status.requested < self.latest_request();
        if !is_awaited() {
            let percent = if status.late { DISK_TIME_PERCENT.1 } else { DISK_TIME_PERCENT.0 };
            sleep(work_time * (100 - percent) / percent).await;
        }
        let rate =
            || if is_awaited() { 0 } else { self.settings.workers.lock().rate(Worker::Scrub) };
        self.rate_limiter.acquire(bytes, rate).await;
    }
}
