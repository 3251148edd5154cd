//! This node's current view of the cluster: the map from its replica of the directory, and the latest heartbeat of
//! every volume, which is not logged.
//!
//! The *logged* map is the one in the directory. The *merged* map adds the free space, score and liveness from the
//! heartbeats. A server's *lag* is how late its timers fire for lack of processor time, and does not count as silence.

mod repair_space;
pub(crate) mod sleep;
mod slow;
mod unserved;

use crate::{Config, consensus::raft::applied_sequence};
use kvstore::Store;
use model::{
    Administrative, ClusterMap, EmptyPath, Error, Goals, Liveness, SetLayout, Subject, VolumeId,
    VolumeReport, WorkerSettings, sites::AccountMirror,
};
use parking_lot::Mutex;
use repair_space::reserve_repair_space;
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    sync::Arc,
    time::Duration,
};
use tokio::{sync::watch, time::Instant};
use transport::load::Stopwatch;
use unserved::{ServerReport, UnservedPaths};

/// A cluster map, and the goals of the same epoch.
type MapAndGoals = (Arc<ClusterMap>, Arc<Goals>);

/// The directory's applied index, and a value that was read at that index. The value is valid until the index changes.
type DirectoryCache<T> = Mutex<Option<(u64, T)>>;

/// A volume's latest heartbeat.
#[derive(Debug, Clone)]
struct LastHeartbeat {
    age: Stopwatch,
    /// The delay that the sender's busy processors may add to the next heartbeat.
    lag: Duration,
    report: VolumeReport,
}

impl LastHeartbeat {
    /// The time since the heartbeat that neither the sender's load nor this node's explains.
    fn silence(&self) -> Duration {
        self.age.elapsed().saturating_sub(self.lag)
    }
}

/// The last start of a volume.
#[derive(Debug, Clone, Copy)]
pub struct VolumeStart {
    pub number: u64,
    /// When this node first saw the start. All partitions request a file check no older than this time, so they share
    /// one check.
    pub first_seen: Instant,
}

/// The cluster map and the volumes' latest reports.
pub struct ClusterRegistry {
    directory: Arc<dyn Store>,
    applied: watch::Receiver<u64>,
    heartbeat_timeout: Duration,
    started: Stopwatch,
    /// Percentage of each volume that is reserved for repairs.
    repair_reserve_percent: u8,
    slow: Mutex<slow::SlowVolumes>,
    pub sleep: sleep::SleepStates,
    logged_map_cache: DirectoryCache<MapAndGoals>,
    settings: DirectoryCache<Arc<WorkerSettings>>,
    fences: DirectoryCache<Arc<Vec<AccountMirror>>>,
    layout: DirectoryCache<Arc<SetLayout>>,
    current: Mutex<Option<MergedMap>>,
    heartbeats: Mutex<BTreeMap<VolumeId, LastHeartbeat>>,
    /// The applied index at which the starts were read, and the last start of each volume.
    starts: Mutex<(Option<u64>, BTreeMap<VolumeId, VolumeStart>)>,
    /// The volumes that failed their last probe, and when.
    failed_probes: Mutex<BTreeMap<VolumeId, Instant>>,
    /// The volumes whose disks are either busy or hung.
    unresponsive: Mutex<BTreeSet<VolumeId>>,
    unserved: Mutex<UnservedPaths>,
}

/// The map, merged with the volumes' reports at one moment.
struct MergedMap {
    logged: Arc<ClusterMap>,
    map: Arc<ClusterMap>,
    for_repairs: Arc<ClusterMap>,
    at: Instant,
}

/// How long the map with the volumes' reports is cached: every upload and read needs it.
const CACHE_LIFETIME: Duration = Duration::from_millis(100);

/// How long a chunk server may need to restart.
const RESTART_TIME: Duration = Duration::from_secs(10);

impl ClusterRegistry {
    /// Reads the map from the local replica of the directory.
    pub fn new(directory: Arc<dyn Store>, applied: watch::Receiver<u64>, config: &Config) -> Self {
        Self {
            directory,
            applied,
            heartbeat_timeout: config.volume_silence,
            repair_reserve_percent: config.repair_room,
            slow: Mutex::default(),
            sleep: Default::default(),
            settings: Mutex::default(),
            fences: Mutex::default(),
            layout: Mutex::default(),
            started: Stopwatch::start(),
            logged_map_cache: Mutex::default(),
            current: Mutex::default(),
            heartbeats: Mutex::default(),
            starts: Mutex::default(),
            failed_probes: Mutex::default(),
            unresponsive: Mutex::default(),
            unserved: Mutex::new(UnservedPaths::new(config.volume_silence)),
        }
    }

    /// The map as recorded in the Raft log, without the volumes' latest reports.
    pub fn logged_map(&self) -> Result<Arc<ClusterMap>, Error> {
        Ok(self.logged()?.0)
    }

    /// The redundancy goals.
    pub fn goals(&self) -> Result<Arc<Goals>, Error> {
        Ok(self.logged()?.1)
    }

    fn logged(&self) -> Result<MapAndGoals, Error> {
        let applied = *self.applied.borrow();
        if let Some((at, logged)) = &*self.logged_map_cache.lock()
            && *at == applied
        {
            return Ok(logged.clone());
        }
        let view = self.directory.snapshot();
        let map = self.read_map(&*view).map_err(|e| Error::internal(e.to_string()))?;
        let map = map.ok_or_else(|| {
            Error::new(
                model::ErrorKind::Unavailable,
                Subject::Partition,
                "the cluster has not been bootstrapped yet: its metadata nodes have not \
                 all reached each other",
            )
        })?;
        let goals = state::read::goals(&*view).map_err(|e| Error::internal(e.to_string()))?;
        let logged = (map, Arc::new(goals));
        *self.logged_map_cache.lock() = Some((applied, logged.clone()));
        Ok(logged)
    }

    /// Reads the map only if its epoch has changed. Most commands of the directory concern users and keys.
    fn read_map(
        &self,
        view: &dyn kvstore::Read,
    ) -> Result<Option<Arc<ClusterMap>>, state::Failure> {
        let cached = self.logged_map_cache.lock().as_ref().map(|(_, (map, _))| map.clone());
        if let Some(map) = cached
            && state::read::map_epoch(view)? == Some(map.epoch)
        {
            debug_assert_eq!(state::read::cluster_map(view)?.as_ref(), Some(&*map));
            return Ok(Some(map));
        }
        Ok(state::read::cluster_map(view)?.map(Arc::new))
    }

    /// The settings of the workers; their defaults while the directory cannot be read.
    pub fn settings(&self) -> Arc<WorkerSettings> {
        let applied = *self.applied.borrow();
        let mut cached = self.settings.lock();
        if let Some((_, settings)) = cached.as_ref().filter(|(at, _)| *at == applied) {
            return settings.clone();
        }
        let settings = state::read::worker_settings(&*self.directory.snapshot());
        let settings = Arc::new(settings.unwrap_or_default());
        *cached = Some((applied, settings.clone()));
        settings
    }

    /// The account mirrors whose site was just replaced, so that their buckets may still lack the fence that stops
    /// writes. Every write checks this list, which is usually empty.
    pub fn unsettled_fences(&self) -> Arc<Vec<AccountMirror>> {
        let applied = *self.applied.borrow();
        let mut cached = self.fences.lock();
        if let Some((_, mirrors)) = cached.as_ref().filter(|(at, _)| *at == applied) {
            return mirrors.clone();
        }
        let mirrors = state::read::unsettled_fences(&*self.directory.snapshot());
        let mirrors = Arc::new(mirrors.unwrap_or_default());
        *cached = Some((applied, mirrors.clone()));
        mirrors
    }

    /// The replica sets and their partitions according to the directory.
    pub fn layout(&self) -> Result<Arc<SetLayout>, Error> {
        let applied = *self.applied.borrow();
        let mut cached = self.layout.lock();
        if let Some((_, layout)) = cached.as_ref().filter(|(at, _)| *at == applied) {
            return Ok(layout.clone());
        }
        let view = self.directory.snapshot();
        let layout = state::read::set_layout(&*view).map_err(|e| Error::internal(e.to_string()))?;
        let layout = Arc::new(layout);
        // A half-installed snapshot would show every node and partition in set 0, so the last layout stays in use.
        if applied_sequence(&*view).is_none() {
            return Ok(cached.as_ref().map_or(layout, |(_, last)| last.clone()));
        }
        *cached = Some((applied, layout.clone()));
        Ok(layout)
    }

    /// The last start of each volume.
    pub(crate) fn volume_starts(&self) -> Result<BTreeMap<VolumeId, VolumeStart>, Error> {
        let applied = Some(*self.applied.borrow());
        let mut cached = self.starts.lock();
        let (read_at, starts) = &mut *cached;
        if *read_at == applied {
            return Ok(starts.clone());
        }
        let logged = state::read::volume_starts(&*self.directory.snapshot());
        for (id, number) in logged.map_err(|e| Error::internal(e.to_string()))? {
            if starts.get(&id).is_none_or(|known| known.number != number) {
                starts.insert(id, VolumeStart { number, first_seen: Instant::now() });
            }
        }
        *read_at = applied;
        Ok(starts.clone())
    }

    /// The volumes that show that the metadata was rolled back. Their orphan chunks may belong to objects that the
    /// metadata has forgotten.
    pub fn newer_volumes(&self) -> Result<BTreeSet<VolumeId>, Error> {
        let volumes = state::read::newer_volumes(&*self.directory.snapshot());
        Ok(BTreeSet::from_iter(volumes.map_err(|e| Error::internal(e.to_string()))?))
    }

    /// The cluster's generation: 0 unless it was restored.
    pub fn generation(&self) -> Result<u64, Error> {
        let recovery = state::read::recovery(&*self.directory.snapshot());
        Ok(recovery.map_err(|e| Error::internal(e.to_string()))?.map_or(0, |recovery| recovery.era))
    }

    /// The map with the volumes' reports of at most a tenth of a second ago, for placement.
    pub fn map(&self) -> Result<Arc<ClusterMap>, Error> {
        Ok(self.map_and_goals()?.0)
    }

    /// Like [`Self::map`], with the goals of the same epoch.
    pub fn map_and_goals(&self) -> Result<MapAndGoals, Error> {
        let (logged, goals) = self.logged()?;
        Ok((self.merged_map(logged, |current| &current.map), goals))
    }

    /// Like [`Self::map`], but for repairs and moves, which may use the space reserved for them.
    pub fn map_for_repairs(&self) -> Result<Arc<ClusterMap>, Error> {
        Ok(self.merged_map(self.logged_map()?, |current| &current.for_repairs))
    }

    fn merged_map(
        &self,
        logged: Arc<ClusterMap>,
        select: fn(&MergedMap) -> &Arc<ClusterMap>,
    ) -> Arc<ClusterMap> {
        let mut current = self.current.lock();
        if let Some(current) = &*current
            && Arc::ptr_eq(&current.logged, &logged)
            && current.at.elapsed() < CACHE_LIFETIME
        {
            return select(current).clone();
        }
        let for_repairs = Arc::new(self.with_reports(ClusterMap::clone(&logged)));
        let map = reserve_repair_space(for_repairs.clone(), self.repair_reserve_percent);
        select(current.insert(MergedMap { logged, map, for_repairs, at: Instant::now() })).clone()
    }

    fn with_reports(&self, mut map: ClusterMap) -> ClusterMap {
        let heartbeats = self.heartbeats.lock();
        for volume in &mut map.volumes {
            let Some(heartbeat) = heartbeats.get(&volume.id) else {
                // A node that has just started waits for heartbeats before it marks a volume down.
                if self.started.elapsed() > self.heartbeat_timeout {
                    volume.liveness = Liveness::Down;
                }
                continue;
            };
            let report = &heartbeat.report;
            let is_silent = heartbeat.silence() > self.heartbeat_timeout;
            volume.capacity = report.capacity;
            volume.free = report.free;
            volume.score = report.score;
            volume.trouble = report.failed.clone().or_else(|| report.vitals.trouble.clone());
            volume.vitals = report.vitals.clone();
            if is_silent || report.failed.is_some() {
                volume.liveness = Liveness::Down;
            }
        }
        let has_heartbeat =
            |id| heartbeats.get(&id).is_some_and(|last| last.silence() <= self.heartbeat_timeout);
        self.unserved.lock().mark(&mut map.volumes, has_heartbeat);
        self.slow.lock().mark(&mut map.volumes);
        map
    }

    /// Records a volume's heartbeat, and the lag of its server.
    pub fn record_heartbeat(&self, report: VolumeReport, lag: Duration) {
        let id = report.id;
        let (failed, disk) = (report.failed.clone(), report.vitals.disk.clone());
        let is_full = report.score == 0;
        let previous = self
            .heartbeats
            .lock()
            .insert(id, LastHeartbeat { age: Stopwatch::start(), lag, report });
        let is_unchanged = previous.is_some_and(|previous| {
            previous.report.failed == failed
                && previous.report.vitals.disk == disk
                && (previous.report.score == 0) == is_full
                && previous.age.started().elapsed() <= self.heartbeat_timeout
        });
        // A volume that has failed, filled up, come back or named its disk must show in the cached map at once.
        if !is_unchanged {
            self.current.lock().take();
        }
    }

    /// Records whether a heartbeat has reported its volume as unresponsive.
    pub fn note_unresponsive(&self, id: VolumeId, is_unresponsive: bool) {
        if is_unresponsive {
            self.unresponsive.lock().insert(id);
        } else {
            self.unresponsive.lock().remove(&id);
        }
    }

    /// The volumes that are reported as unresponsive, and not as down yet.
    pub fn unresponsive_volumes(&self) -> Vec<VolumeId> {
        let reported = self.unresponsive.lock().clone();
        reported.into_iter().filter(|id| self.has_heartbeat(*id)).collect()
    }

    /// Records the outcome of a probe; `failed` is the time of the failure, if any.
    pub fn note_probe(&self, id: VolumeId, failed: Option<Instant>) {
        match failed {
            Some(at) => self.failed_probes.lock().insert(id, at),
            None => self.failed_probes.lock().remove(&id),
        };
    }

    /// Whether a volume failed a probe, and has sent no heartbeat since.
    pub fn is_unconfirmed(&self, id: VolumeId) -> bool {
        let failed = self.failed_probes.lock().get(&id).copied();
        failed.is_some_and(|at| {
            self.heartbeats.lock().get(&id).is_none_or(|heartbeat| heartbeat.age.started() < at)
        })
    }

    /// Records the paths at which a chunk server serves no volume.
    pub fn record_unserved(&self, address: &str, errors: Vec<String>, empty_paths: Vec<EmptyPath>) {
        let is_changed = self.unserved.lock().record(address, ServerReport { errors, empty_paths });
        if is_changed {
            self.current.lock().take();
        }
    }

    /// The unserved paths that no volume of the map accounts for, one sentence each.
    pub fn unserved(&self) -> Vec<String> {
        let map = self.map().ok();
        self.unserved.lock().sentences(map.as_ref().map_or(&[], |map| &map.volumes))
    }

    /// Whether this node has a recent heartbeat from a volume. A node that has just started has none, whatever the log
    /// shows.
    pub fn has_heartbeat(&self, id: VolumeId) -> bool {
        self.heartbeats
            .lock()
            .get(&id)
            .is_some_and(|heartbeat| heartbeat.silence() <= self.heartbeat_timeout)
    }

    /// Whether a volume has been down for longer than a restart takes, and this node has run for at least as long.
    /// `now` is the cluster's time.
    pub fn stays_down(&self, volume: &model::Volume, now: u64) -> bool {
        let down_for = |since| Duration::from_micros(now.saturating_sub(since));
        self.started.elapsed() >= RESTART_TIME
            && volume.standing.down_since.is_some_and(|since| down_for(since) >= RESTART_TIME)
    }

    /// The highest lag of a chunk server that is up.
    pub fn lag_of_chunk_servers(&self) -> Duration {
        let heartbeats = self.heartbeats.lock();
        let recent = heartbeats.values().filter(|last| last.silence() <= self.heartbeat_timeout);
        recent.map(|last| last.lag).max().unwrap_or_default()
    }

    /// Whether the last heartbeat of some volume has an age within this range.
    pub fn has_heartbeat_aged(&self, ages: &Range<Duration>) -> bool {
        self.heartbeats.lock().values().any(|heartbeat| ages.contains(&heartbeat.silence()))
    }

    /// Volumes that are not out and whose state in the map is unconfirmed: their last heartbeat is too old, or
    /// they sent none since this node started or since a failed probe.
    pub fn without_heartbeat(&self) -> Result<Vec<VolumeId>, Error> {
        let map = self.logged_map()?;
        let volumes = map.volumes.iter().filter(|v| v.administrative != Administrative::Out);
        Ok(volumes
            .map(|v| v.id)
            .filter(|id| !self.has_heartbeat(*id) || self.is_unconfirmed(*id))
            .collect())
    }

    /// Whether this node has a healthy heartbeat from every volume that the directory lists as up. False briefly
    /// after a volume or this node starts, and until the directory notices that a volume is down.
    pub fn has_all_heartbeats(&self) -> Result<bool, Error> {
        let logged = self.logged_map()?;
        let current = self.map()?;
        let works = |id| {
            self.has_heartbeat(id)
                && current.volume(id).is_some_and(|volume| volume.liveness == Liveness::Up)
        };
        let volumes =
            logged.volumes.iter().filter(|volume| volume.administrative != Administrative::Out);
        Ok(volumes.filter(|volume| volume.liveness == Liveness::Up).all(|volume| works(volume.id)))
    }

    /// Volumes whose logged liveness contradicts their heartbeats, with the correct liveness. `leading_since` runs
    /// since this node became the directory's leader.
    pub fn liveness_changes(
        &self,
        leading_since: Stopwatch,
    ) -> Result<Vec<(VolumeId, Liveness)>, Error> {
        let map = self.logged_map()?;
        let heartbeats = self.heartbeats.lock();
        // `None` leaves the logged liveness as it is.
        let liveness_of = |id| match heartbeats.get(&id) {
            Some(LastHeartbeat { report, .. }) if report.failed.is_some() => Some(Liveness::Down),
            Some(last) if last.age.started().elapsed() <= self.heartbeat_timeout => {
                Some(Liveness::Up)
            }
            // A heartbeat that is late only because of load marks its volume neither down nor up.
            Some(last) if last.silence() <= self.heartbeat_timeout => None,
            // A new directory leader gives every volume time to send a heartbeat.
            _ if leading_since.elapsed() > self.heartbeat_timeout => Some(Liveness::Down),
            _ => None,
        };
        let mut changes = Vec::new();
        for volume in map.volumes.iter().filter(|volume| volume.exists()) {
            if let Some(liveness) = liveness_of(volume.id)
                && liveness != volume.liveness
            {
                changes.push((volume.id, liveness));
            }
        }
        Ok(changes)
    }
}

#[cfg(test)]
mod tests;
