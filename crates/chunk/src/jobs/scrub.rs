//! Reads every chunk of a volume once in a period, at a share of the disk's time.
//!
//! It goes by the index, so it also notices files that vanished. Its finds travel with the heartbeats.

use crate::{
    VolumeError,
    server::Volumes,
    standing::Pass,
    verify::{Unverified, verify},
    volume::Volume,
};
use model::{ChunkName, Error, ScrubStatus, Worker, WorkerSettings};
use parking_lot::Mutex;
use std::{convert::Infallible, sync::Arc, time::Duration};
use tokio::{
    task::{AbortHandle, JoinSet},
    time::{Instant, sleep},
};
use work::{Meter, Next, Pace, Work};

/// Per cent of the disk's time that a pass takes, and that a late one takes.
const SHARES: (u32, u32) = (10, 30);

/// A step reads for so long, and ends with the chunk that it is at.
const STEP: Duration = Duration::from_millis(100);

/// Names that a step lists.
const PAGE: usize = 256;

/// The position is written so often: a start repeats that much.
const SAVE_EVERY: Duration = Duration::from_secs(60);

/// The scrub waits while so many finds are not dealt with.
const MAX_DAMAGED: usize = 1000;

const LOOK_EVERY: Duration = Duration::from_secs(1);

/// The cluster's settings and time, as the scrubs of a server know them. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Orders {
    /// As of the last heartbeat.
    pub(crate) settings: Arc<Mutex<WorkerSettings>>,
    /// In microseconds since 1970.
    pub(crate) now: Arc<dyn Fn() -> u64 + Send + Sync>,
}

impl Orders {
    /// Passes begin a little more often than the period, which leaves them time to catch up.
    fn interval(&self) -> u64 {
        self.settings.lock().period_micros(Worker::Scrub) / 10 * 9
    }

    /// The state of a volume's scrub.
    pub(crate) fn status(&self, volume: &Volume) -> ScrubStatus {
        let (standing, reading) = (volume.standing.lock(), volume.scrub.read());
        let (pass, last) = (standing.pass.as_ref(), standing.last.as_ref());
        let permille = |pass: &Pass| (pass.chunks * 1000 / volume.chunks().max(1)).min(999);
        // It is behind a pass that would take its whole interval, by a tenth of that.
        let is_late = |pass: &Pass| {
            (self.now)().saturating_sub(pass.began)
                > self.interval() / 1000 * (permille(pass) + 100)
        };
        ScrubStatus {
            read_since: last.map(|last| last.began),
            damaged: pass.or(last).map_or(0, |it| it.damaged),
            permille: pass.map(|pass| permille(pass) as u32),
            late: pass.is_some_and(is_late),
            bytes_per_second: reading.per_second,
            requested: last.map_or(0, |last| last.requested),
            trouble: reading.trouble,
        }
    }
}

/// Keeps a scrub running for each volume that is served.
pub(crate) async fn run(volumes: Arc<Volumes>, orders: Orders) -> Infallible {
    let (mut tasks, mut running) = (JoinSet::new(), Vec::<(Arc<Volume>, AbortHandle)>::new());
    loop {
        sleep(LOOK_EVERY).await;
        let mut new = volumes.all();
        let is_gone = |(old, _): &mut (Arc<Volume>, _)| !new.iter().any(|it| Arc::ptr_eq(it, old));
        running.extract_if(.., is_gone).for_each(|(_, task)| task.abort());
        while tasks.try_join_next().is_some() {}
        new.retain(|volume| !running.iter().any(|(old, _)| Arc::ptr_eq(volume, old)));
        for volume in new {
            running.push((volume.clone(), tasks.spawn(serve(volume, orders.clone()))));
        }
    }
}

async fn serve(volume: Arc<Volume>, orders: Orders) {
    let on_duty = || {
        let is_paused = orders.settings.lock().pause(Worker::Scrub, (orders.now)()).is_some();
        // A provider bills every byte that is read.
        !is_paused && volume.health().trouble().is_none() && volume.remote.is_none()
    };
    let new =
        || Scrub { volume: &volume, orders: &orders, pace: Pace::default(), saved: Instant::now() };
    work::run(Worker::Scrub, volume.scrub.clone(), on_duty, new).await;
}

struct Scrub<'a> {
    volume: &'a Volume,
    orders: &'a Orders,
    pace: Pace,
    saved: Instant,
}

impl Work for Scrub<'_> {
    async fn step(&mut self, meter: &Meter) -> Result<Next, Error> {
        let (pass, waiting) = {
            let standing = self.volume.standing.lock();
            (standing.pass.clone(), standing.damaged.len())
        };
        let Some(mut pass) = pass.filter(|_| waiting < MAX_DAMAGED) else {
            let began = waiting < MAX_DAMAGED && self.begin().await?;
            return Ok(if began { Next::More } else { Next::Wait(LOOK_EVERY) });
        };
        let after = pass.after.map(|name| name.to_string()).unwrap_or_default();
        let names = self.volume.engine()?.list(&after, PAGE).await?;
        if names.is_empty() {
            // A complete pass vouches for every chunk that is not in the repair queue.
            if waiting > 0 {
                return Ok(Next::Wait(LOOK_EVERY));
            }
            let mut standing = self.volume.standing.lock();
            standing.last = standing.pass.take();
        }
        let (start, mut bytes) = (Instant::now(), 0);
        for name in names.iter().take_while(|_| start.elapsed() < STEP) {
            let whole = self.read(name).await?;
            bytes += whole.unwrap_or(0);
            (pass.after, pass.chunks) = (Some(*name), pass.chunks + 1);
            pass.damaged += u64::from(whole.is_none());
            // Together, so that no saved position is past a find that is not saved.
            let mut standing = self.volume.standing.lock();
            standing.pass = Some(pass.clone());
            if whole.is_none() && !standing.damaged.contains(name) {
                standing.damaged.push_back(*name);
            }
        }
        let worked = start.elapsed();
        meter.count(bytes);
        if names.is_empty() || self.saved.elapsed() >= SAVE_EVERY {
            self.saved = Instant::now();
            self.volume.save_standing().await;
        }
        self.rest(worked, bytes).await;
        Ok(Next::More)
    }
}

impl Scrub<'_> {
    /// Begins a pass if one is due.
    async fn begin(&self) -> Result<bool, VolumeError> {
        let (now, requested) = ((self.orders.now)(), self.requested());
        let (interval, standing) = (self.orders.interval(), self.volume.standing.lock().clone());
        // A start in the future is of a clock that was ahead.
        let has_passed = |since: u64, wait: u64| now.abs_diff(since) >= wait;
        let is_due = match standing.last {
            Some(last) => last.requested < requested || has_passed(last.began, interval),
            None => requested > 0 || has_passed(standing.created, interval / 30),
        };
        if is_due {
            // A pass that lacks some files is better than none: a damaged directory may stay so.
            if let Err(error) = self.volume.engine()?.complete_list().await {
                tracing::warn!(%error, "the scrub may miss chunks");
            }
            self.volume.standing.lock().pass =
                Some(Pass { began: now, requested, ..Pass::default() });
        }
        Ok(is_due)
    }

    fn requested(&self) -> u64 {
        self.orders.settings.lock().of(Worker::Scrub).requested
    }

    /// The bytes of a chunk; `None` if it is damaged or missing.
    async fn read(&self, name: &ChunkName) -> Result<Option<u64>, VolumeError> {
        let _under_way = self.volume.health().admit()?;
        let reason = match verify(self.volume, name).await {
            Ok(footer) => return Ok(Some(footer.body_bytes())),
            Err(Unverified::Damaged(reason)) => reason,
            Err(Unverified::Volume(error @ VolumeError::Read { .. })) => error.to_string(),
            Err(Unverified::Volume(VolumeError::NotFound(_))) => {
                let (engine, prefix) = (self.volume.engine()?, name.to_string());
                // It was deleted since it was listed, unless the index still has it.
                let listed = engine.list(&prefix[..prefix.len() - 1], 16).await?;
                if !listed.contains(name) {
                    return Ok(Some(0));
                }
                engine.forget(name).await?;
                "its file is gone".to_owned()
            }
            Err(Unverified::Volume(error)) => return Err(error),
        };
        let volume = self.volume.path().display();
        tracing::warn!(chunk = %name, %volume, reason, "the scrub found a damaged chunk");
        metrics::counter!("cairn_scrub_damaged_total").increment(1);
        Ok(None)
    }

    /// Leaves the disk to others, unless an operator waits for the pass.
    async fn rest(&self, worked: Duration, bytes: u64) {
        let status = self.orders.status(self.volume);
        let is_awaited = || status.requested < self.requested();
        if !is_awaited() {
            let share = if status.late { SHARES.1 } else { SHARES.0 };
            sleep(worked * (100 - share) / share).await;
        }
        let rate =
            || if is_awaited() { 0 } else { self.orders.settings.lock().rate(Worker::Scrub) };
        self.pace.take(bytes, rate).await;
    }
}
