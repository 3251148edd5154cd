//! This node's present view of the cluster: the map from its replica of the directory, and the
//! latest report of every volume, which is not logged.

mod slow;

use crate::Config;
use model::{
    Administrative, ClusterMap, Error, Liveness, Members, Subject, VolumeId, VolumeReport,
    WorkerSettings,
};
use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use store::Store;
use tokio::{sync::watch, time::Instant};

/// The latest word of a volume.
#[derive(Debug, Clone)]
struct Heard {
    at: Instant,
    report: VolumeReport,
}

/// The cluster map and the volumes' latest reports.
pub struct Registry {
    directory: Arc<dyn Store>,
    applied: watch::Receiver<u64>,
    silence: Duration,
    started: Instant,
    /// Per cent of each volume that uploads leave free.
    repair_room: u8,
    slow: Mutex<slow::Slow>,
    cached: Mutex<Option<(u64, Arc<ClusterMap>)>>,
    settings: Mutex<Option<(u64, Arc<WorkerSettings>)>>,
    members: Mutex<Option<(u64, Arc<Members>)>>,
    current: Mutex<Option<Current>>,
    heard: Mutex<BTreeMap<VolumeId, Heard>>,
    /// By the address of a chunk server: why it leaves out volumes that it was given.
    left_out: Mutex<BTreeMap<String, (Instant, Vec<String>)>>,
}

/// A map with the volumes' reports of a moment.
struct Current {
    logged: Arc<ClusterMap>,
    map: Arc<ClusterMap>,
    for_repairs: Arc<ClusterMap>,
    at: Instant,
}

/// How long a map with the volumes' reports is used again: every upload and every read needs it.
const CURRENT_FOR: Duration = Duration::from_millis(100);

impl Registry {
    /// Reads the map from the directory's replica here.
    pub fn new(directory: Arc<dyn Store>, applied: watch::Receiver<u64>, config: &Config) -> Self {
        Self {
            directory,
            applied,
            silence: config.volume_silence,
            repair_room: config.repair_room,
            slow: Mutex::default(),
            settings: Mutex::default(),
            members: Mutex::default(),
            started: Instant::now(),
            cached: Mutex::default(),
            current: Mutex::default(),
            heard: Mutex::default(),
            left_out: Mutex::default(),
        }
    }

    /// The map as logged, without the volumes' latest reports.
    pub fn logged(&self) -> Result<Arc<ClusterMap>, Error> {
        let applied = *self.applied.borrow();
        if let Some((at, map)) = &*self.cached.lock()
            && *at == applied
        {
            return Ok(map.clone());
        }
        let view = self.directory.snapshot();
        let map = state::read::cluster_map(&*view)
            .map_err(|e| Error::internal(e.to_string()))?
            .ok_or_else(|| {
                Error::new(
                    model::ErrorKind::Unavailable,
                    Subject::Partition,
                    "the cluster has not been created yet: its metadata nodes have not all met",
                )
            })?;
        let map = Arc::new(map);
        *self.cached.lock() = Some((applied, map.clone()));
        Ok(map)
    }

    /// The settings of the workers; their defaults while the directory cannot be read.
    pub fn settings(&self) -> Arc<WorkerSettings> {
        let (applied, mut cached) = (*self.applied.borrow(), self.settings.lock());
        if let Some((_, settings)) = cached.as_ref().filter(|(at, _)| *at == applied) {
            return settings.clone();
        }
        let settings = state::read::worker_settings(&*self.directory.snapshot());
        cached.insert((applied, Arc::new(settings.unwrap_or_default()))).1.clone()
    }

    /// The metadata nodes that the directory wants; none before there is a cluster.
    pub fn members(&self) -> Result<Arc<Members>, Error> {
        let (applied, mut cached) = (*self.applied.borrow(), self.members.lock());
        if let Some((_, members)) = cached.as_ref().filter(|(at, _)| *at == applied) {
            return Ok(members.clone());
        }
        let members = state::read::members(&*self.directory.snapshot());
        let members = members.map_err(|e| Error::internal(e.to_string()))?;
        Ok(cached.insert((applied, Arc::new(members))).1.clone())
    }

    /// The era of the cluster: 0 unless it was restored.
    pub fn era(&self) -> Result<u64, Error> {
        let recovery = state::read::recovery(&*self.directory.snapshot());
        Ok(recovery.map_err(|e| Error::internal(e.to_string()))?.map_or(0, |it| it.era))
    }

    /// The map with the volumes' reports of at most a tenth of a second ago, for placement.
    pub fn map(&self) -> Result<Arc<ClusterMap>, Error> {
        self.current(|current| &current.map)
    }

    /// The same for repairs and moves, which may use the room that uploads leave.
    pub fn map_for_repairs(&self) -> Result<Arc<ClusterMap>, Error> {
        self.current(|current| &current.for_repairs)
    }

    fn current(&self, which: fn(&Current) -> &Arc<ClusterMap>) -> Result<Arc<ClusterMap>, Error> {
        let logged = self.logged()?;
        let mut current = self.current.lock();
        if let Some(current) = &*current
            && Arc::ptr_eq(&current.logged, &logged)
            && current.at.elapsed() < CURRENT_FOR
        {
            return Ok(which(current).clone());
        }
        let for_repairs = Arc::new(self.with_reports(ClusterMap::clone(&logged)));
        let map = keep_room(for_repairs.clone(), self.repair_room);
        Ok(which(current.insert(Current { logged, map, for_repairs, at: Instant::now() })).clone())
    }

    fn with_reports(&self, mut map: ClusterMap) -> ClusterMap {
        let heard = self.heard.lock();
        for volume in &mut map.volumes {
            let Some(Heard { at, report }) = heard.get(&volume.id) else {
                // A node that has just started waits for reports before it calls anyone silent.
                if self.started.elapsed() > self.silence {
                    volume.liveness = Liveness::Down;
                }
                continue;
            };
            volume.capacity = report.capacity;
            volume.free = report.free;
            volume.score = report.score;
            volume.trouble = report.failed.clone().or_else(|| report.vitals.trouble.clone());
            volume.vitals = report.vitals.clone();
            // If the server runs without the volume, its last report on the volume is out of date.
            if at.elapsed() > self.silence && self.leaves_out(&volume.address) {
                volume.trouble = Some("its server leaves it out".to_owned());
            }
            if at.elapsed() > self.silence || report.failed.is_some() {
                volume.liveness = Liveness::Down;
            }
        }
        self.slow.lock().mark(&mut map.volumes);
        map
    }

    /// Takes in what a volume says of itself.
    pub fn hear(&self, report: VolumeReport) {
        let (id, failed) = (report.id, report.failed.clone());
        let before = self.heard.lock().insert(id, Heard { at: Instant::now(), report });
        let expected = before.is_some_and(|before| {
            before.report.failed == failed && before.at.elapsed() <= self.silence
        });
        if !expected {
            self.current.lock().take();
        }
    }

    /// Takes in why a chunk server leaves out volumes.
    pub fn hear_left_out(&self, address: &str, reasons: Vec<String>) {
        let mut left_out = self.left_out.lock();
        match reasons.is_empty() {
            true => left_out.remove(address),
            false => left_out.insert(address.to_owned(), (Instant::now(), reasons)),
        };
    }

    /// Whether a chunk server said lately that it leaves out volumes.
    fn leaves_out(&self, address: &str) -> bool {
        let left_out = self.left_out.lock();
        left_out.get(address).is_some_and(|(at, _)| at.elapsed() <= self.silence)
    }

    /// Volumes that chunk servers leave out, a sentence each.
    pub fn left_out(&self) -> Vec<String> {
        let left_out = self.left_out.lock();
        let lately = left_out.iter().filter(|(_, (at, _))| at.elapsed() <= self.silence);
        let sentences = lately.flat_map(|(address, (_, reasons))| {
            let sentence = move |why| format!("chunk server {address} leaves out a volume: {why}");
            reasons.iter().map(sentence)
        });
        sentences.collect()
    }

    /// Whether this node heard of a volume lately. A node that has just started has heard of none,
    /// even if the log has reports of them.
    pub fn hears(&self, id: VolumeId) -> bool {
        self.heard.lock().get(&id).is_some_and(|heard| heard.at.elapsed() <= self.silence)
    }

    /// Volumes that are not out and whose last heartbeat here is too old, or that sent none since
    /// this node started: the map's state of them is hearsay.
    pub fn unheard(&self) -> Result<Vec<VolumeId>, Error> {
        let map = self.logged()?;
        let wanted = map.volumes.iter().filter(|v| v.administrative != Administrative::Out);
        Ok(wanted.map(|v| v.id).filter(|id| !self.hears(*id)).collect())
    }

    /// Whether this node has a good heartbeat of every volume that the directory has as up. That is false for a moment
    /// after a volume or this node has started, and until the directory has noticed that a volume is down.
    pub fn hears_all_that_are_up(&self) -> Result<bool, Error> {
        let (logged, current) = (self.logged()?, self.map()?);
        let works =
            |id| self.hears(id) && current.volume(id).is_some_and(|it| it.liveness == Liveness::Up);
        let wanted = logged.volumes.iter().filter(|it| it.administrative != Administrative::Out);
        Ok(wanted.filter(|it| it.liveness == Liveness::Up).all(|it| works(it.id)))
    }

    /// Volumes whose logged liveness is not what this node hears, with what it should be.
    pub fn disagreements(
        &self,
        leading_since: Instant,
    ) -> Result<Vec<(VolumeId, Liveness)>, Error> {
        let map = self.logged()?;
        let heard = self.heard.lock();
        let state_of = |id| match heard.get(&id) {
            Some(Heard { report, .. }) if report.failed.is_some() => Some(Liveness::Down),
            Some(Heard { at, .. }) if at.elapsed() <= self.silence => Some(Liveness::Up),
            // A new leader of the directory gives every volume the time to speak.
            _ if leading_since.elapsed() > self.silence => Some(Liveness::Down),
            _ => None,
        };
        let differs = |v: &model::Volume| {
            state_of(v.id).filter(|state| *state != v.liveness).map(|state| (v.id, state))
        };
        Ok(map.volumes.iter().filter(|v| v.exists()).filter_map(differs).collect())
    }
}

/// Closes volumes to uploads that have less than `percent` free. A cluster without more volumes than its
/// default policy is wide keeps no room: no volume could take another's chunks.
fn keep_room(mut map: Arc<ClusterMap>, percent: u8) -> Arc<ClusterMap> {
    let is_tight = |it: &model::Volume| {
        it.score > 0 && !it.is_remote() && it.free < it.capacity / 100 * u64::from(percent)
    };
    let width = map.policy(&map.default_policy).map_or(1, |policy| policy.method.width());
    if map.volumes.iter().any(is_tight)
        && map.pool_of(&map.default_policy).iter().filter(|it| it.exists()).count() > width
    {
        let volumes = Arc::make_mut(&mut map).volumes.iter_mut();
        volumes.filter(|it| is_tight(it)).for_each(|it| it.score = 0);
    }
    map
}

#[cfg(test)]
mod tests;
