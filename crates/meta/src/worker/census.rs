//! The census: a scan that counts how many losses each metachunk of a partition survives. It proposes no commands. Its
//! result is kept in the leader's memory, so a new leader scans again.
//!
//! A scan counts the versions and parts in concurrent ranges, and then the packs. It also notes the data that misses
//! its *redundancy goal*, the failures that a policy must survive. The partition's *goal watch* raises an *alarm* when
//! such data is stored after the scan has begun. Before all that, a scan looks for encrypted versions whose key is lost.
//!
//! This file also builds the leader's report on its partition, around the last census.

mod keys;
mod range;

use super::{PartitionLeader, internal_error};
use crate::{
    node::worker_state::census::{CensusInputs, CensusResult, PartitionCensus},
    storage::goal_watch::GoalCheck,
};
use diagnosis::CensusBuilder;
use futures::future::try_join_all;
use keys::KeyScan;
use model::{ClusterMap, Error, PartitionReport, VolumeId, Worker};
use placement::GoalRules;
use range::RangeScan;
use state::{
    LogTime,
    read::{self, ChunkMapCursor},
};
use std::{sync::Arc, time::Duration};
use tokio::time::Instant;
use work::{BackgroundTask, NextStep, WorkMeter};

/// Interval between checks for a due scan, and the minimum time between unrequested scans.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The wait between the end of a scan and the next scan: a multiple of that scan's duration, but at least a minimum.
struct ScanDelay {
    factor: u32,
    minimum: Duration,
}

/// The delay after volumes or chunks change.
const DELAY_AFTER_CHANGE: ScanDelay = ScanDelay { factor: 10, minimum: CHECK_INTERVAL };

/// The delay after any other command. Writes hardly change the result, because new metachunks are complete or queued
/// for repair.
const DELAY_AFTER_WRITES: ScanDelay = ScanDelay { factor: 1000, minimum: Duration::from_secs(60) };

/// Replaces [`DELAY_AFTER_WRITES`] while a goal has work left, because commands then show its progress.
const DELAY_DURING_GOAL_WORK: ScanDelay =
    ScanDelay { factor: 100, minimum: Duration::from_secs(2) };

impl PartitionLeader {
    /// What the result of a census depends on. A change of these inputs makes the last result outdated.
    fn census_inputs(
        &self,
        map: &ClusterMap,
        state: &PartitionCensus,
    ) -> Result<CensusInputs, Error> {
        let view = self.partition.local_view();
        let now = self.node.time();
        let reconciliation = read::passes(&*view, Worker::Comparison).map_err(internal_error)?;
        // A volume is *off* if it is down, out or paused. It is *doubted* if it was rolled back to an older state, and
        // has not been reconciled since.
        let unavailable =
            map.volumes.iter().filter(|volume| volume.is_off(now) || reconciliation.doubts(volume));
        let shared = model::volumes_by_disk(&map.volumes).into_iter().filter(|disk| disk.len() > 1);
        Ok(CensusInputs {
            epoch: map.epoch,
            unavailable_volumes: unavailable.map(|volume| volume.id).collect(),
            shared_disks: shared.map(|disk| disk.iter().map(|it| it.id).collect()).collect(),
            queued: read::status(&*view).map_err(internal_error)?.repairs,
            changes: state.changes,
        })
    }

    /// The last census, unless its inputs have changed since it began.
    pub fn current_census(&self) -> Result<Option<Arc<CensusResult>>, Error> {
        let state = self.node.workers.census.get(self.partition.id());
        let inputs = self.census_inputs(&*self.node.registry.map()?, &state)?;
        Ok(state.last.filter(|last| last.inputs == inputs))
    }

    /// The leader's report on its partition.
    pub(crate) fn report(&self) -> Result<PartitionReport, Error> {
        // Three kinds of checks may yet find lost chunks: those of sleeping disks that were woken, of restarted
        // volumes, and of *suspects*, which have lost a chunk and may have lost more. Read their state first: a
        // finished check has then queued its findings before the view is taken.
        let awaits_disks = self.node.registry.sleep.delays_proofs(&*self.node.registry.map()?);
        let restarted_volumes = self.awaited_starts()?;
        let suspects = self.suspects()?;
        let id = self.partition.id();
        let view = self.partition.local_view();
        let state = self.node.workers.census.get(id);
        let inputs = self.census_inputs(&*self.node.registry.map()?, &state)?;
        let last = state.last.as_deref();
        let registry = &self.node.registry;
        let map = registry.logged_map()?;

        let serving = map
            .volumes
            .iter()
            .map(|volume| volume.id)
            .filter(|id| !inputs.unavailable_volumes.contains(id));
        // An *unconfirmed* volume has failed a probe, and has sent no heartbeat since.
        let unconfirmed: Vec<_> = serving.filter(|id| registry.is_unconfirmed(*id)).collect();
        // Suspect and unconfirmed volumes are reported as unavailable. That lowers the reported tolerance, but does
        // not prove that anything is lost.
        let mut unavailable = inputs.unavailable_volumes.clone();
        unavailable.extend(suspects.keys().chain(&unconfirmed));
        // So are the disks that were asked to wake long ago, and are still not checked.
        unavailable.extend(registry.sleep.overdue(&*registry.map()?));
        // The tolerances in the repair queue account for lost volumes, but not for those that are only unresponsive.
        let lost = read::lost_volumes(&*view).map_err(internal_error)?;
        let exists = |id: &VolumeId| map.volume(*id).is_some_and(model::Volume::exists);
        let silent = unavailable.iter().filter(|id| exists(id) && !lost.contains(id)).count();
        let least_queued_tolerance = read::least_tolerance(&*view).map_err(internal_error)?;

        let is_relied_on = |id: &VolumeId| {
            let load = last.and_then(|last| last.census.volumes.get(id));
            !unavailable.contains(id) && load.is_some_and(|load| load.chunks > 0)
        };
        let awaits_volume_checks =
            awaits_disks || !unconfirmed.is_empty() || restarted_volumes.iter().any(is_relied_on);
        let mut reencode = self.node.workers.reencode_status(id);
        // The rate is that of the whole node, so each partition reports an equal share.
        reencode.per_second /= self.node.led_partitions().count().max(1) as u64;
        reencode.queued = read::status(&*view).map_err(internal_error)?.transitions;
        Ok(PartitionReport {
            partition: id,
            term: self.partition.metrics().current_term,
            census: last.map(|last| last.census.clone()),
            current: last.is_some_and(|last| last.inputs == inputs),
            // A requested census counts as unfinished until the volume checks have ended too.
            counting: last.is_none_or(|last| last.requests < state.requests)
                || awaits_volume_checks,
            off: unavailable,
            // Assume the worst: that each silent volume has a chunk of the weakest metachunk.
            queued: least_queued_tolerance.map(|tolerance| tolerance - silent as i32),
            comparison: dated_passes(&*view, Worker::Comparison).map_err(internal_error)?,
            moves: dated_passes(&*view, Worker::Moves).map_err(internal_error)?,
            compression: Some(dated_passes(&*view, Worker::Reencode).map_err(internal_error)?),
            goals: Arc::unwrap_or_clone(registry.goals()?),
            weakened: last.is_some_and(|last| last.alarms != self.partition.goal_watch().alarms()),
            reencode,
        })
    }
}

/// A worker's passes, with dates in place of the log times at which they began.
fn dated_passes(view: &dyn kvstore::Read, worker: Worker) -> Result<model::Passes, state::Failure> {
    let mut passes = read::passes(view, worker)?;
    for pass in passes.current.iter_mut().chain(&mut passes.last) {
        if let Some(date) = read::date_at(view, LogTime::from_micros(pass.began))? {
            pass.began = date.as_micros();
        }
    }
    Ok(passes)
}

/// The census worker.
pub(crate) struct CensusWorker {
    leader: PartitionLeader,
    scan: Option<CensusScan>,
    /// Where the next scan is split into concurrent ranges, as the last scan has noted.
    pub(crate) cuts: Vec<ChunkMapCursor>,
}

struct CensusScan {
    keys: KeyScan,
    ranges: Vec<RangeScan>,
    /// The number of alarms that the partition's goal watch had raised when the scan began.
    alarms: u64,
    inputs: CensusInputs,
    /// The number of requests for a census when the scan began.
    requests: u64,
    /// The applied index when the scan began.
    applied: u64,
}

/// Discards the result, which would be out of date when this node leads again.
impl Drop for CensusWorker {
    fn drop(&mut self) {
        self.leader.node.workers.census.edit(self.leader.partition.id(), |state| state.last = None);
        self.leader.partition.goal_watch().set(None);
    }
}

impl CensusWorker {
    pub(crate) fn new(leader: PartitionLeader) -> Self {
        Self { leader, scan: None, cuts: Vec::new() }
    }

    /// Whether a scan is due: there is no result yet, a scan was requested, the period is over, or the partition has
    /// changed and the delay for that kind of change has passed.
    fn is_due(&self, state: &PartitionCensus, applied: u64) -> Result<bool, Error> {
        let PartitionLeader { node, partition } = &self.leader;
        let Some(last) = &state.last else { return Ok(true) };
        let inputs = self.leader.census_inputs(&*node.registry.map()?, state)?;
        let idle = last.ended.elapsed();
        let took = Duration::from_micros(last.census.took);
        let has_waited = |delay: ScanDelay| idle >= (delay.factor * took).max(delay.minimum);
        let settings = node.registry.settings();
        let has_new_goal_work =
            !last.has_goal_work && last.alarms != partition.goal_watch().alarms();

        let is_requested = last.requests < state.requests
            || last.inputs.epoch < settings.of(Worker::Census).requested;
        if is_requested {
            return Ok(true);
        }
        let period_end = last.census.began.saturating_add(settings.period_micros(Worker::Census));
        if node.time() >= period_end || model::clock::is_future(last.census.began, node.time()) {
            return Ok(true);
        }
        let has_changed = last.inputs != inputs
            || has_new_goal_work
            || keys::has_master_key_changed(node, &last.lost_keys)?;
        if has_changed && has_waited(DELAY_AFTER_CHANGE) {
            return Ok(true);
        }
        let has_new_commands = last.applied != applied;
        let delay = if last.has_goal_work { DELAY_DURING_GOAL_WORK } else { DELAY_AFTER_WRITES };
        Ok(has_new_commands && has_waited(delay))
    }

    /// Starts a scan, if one is due.
    async fn begin(&self) -> Result<Option<CensusScan>, Error> {
        let PartitionLeader { node, partition } = &self.leader;
        let state = node.workers.census.get(partition.id());
        let applied = *partition.watch_applied().borrow();
        if !self.is_due(&state, applied)? {
            return Ok(None);
        }
        // A new leader may not have applied everything that was acknowledged.
        drop(partition.linearizable_view().await?);
        let (map, goals) = node.registry.map_and_goals()?;
        let inputs = self.leader.census_inputs(&map, &state)?;
        let rules = GoalRules::new(map.clone(), goals.clone());
        let check = Arc::new(GoalCheck { rules, off: inputs.unavailable_volumes.clone() });
        let has_goals = !goals.goals.is_empty();
        let alarms = partition.goal_watch().set(has_goals.then(|| check.clone()));
        let builder = CensusBuilder::new(&map.volumes, inputs.unavailable_volumes.clone());
        let ranges = RangeScan::new(builder, check, node.time()).split(&self.cuts);
        let keys = KeyScan::new(node, state.last.as_ref().map(|last| &last.lost_keys))?;
        Ok(Some(CensusScan { keys, ranges, alarms, inputs, requests: state.requests, applied }))
    }

    /// Scans the next page of a range, unless the range is finished.
    async fn advance(&self, mut range: RangeScan, meter: &WorkMeter) -> Result<RangeScan, Error> {
        if range.is_finished() {
            return Ok(range);
        }
        let PartitionLeader { node, partition } = self.leader.clone();
        let read = move || {
            let chunks = range.scan_page(&*partition.local_view())?;
            Ok((chunks, range))
        };
        let (chunks, range) = self.leader.run_long_read(read).await?;
        meter.count(chunks);
        let rate = || node.registry.settings().rate(Worker::Census);
        node.workers.rate_limiter(Worker::Census, None).acquire(chunks, rate).await;
        Ok(range)
    }
}

impl BackgroundTask for CensusWorker {
    async fn step(&mut self, meter: &WorkMeter) -> Result<NextStep, Error> {
        let node = self.leader.node.clone();
        let Some(mut scan) = self.scan.take() else {
            let request = node.workers.census.requested.notified();
            self.scan = self.begin().await?;
            if self.scan.is_none() {
                tokio::select! {
                    biased;
                    () = request => {}
                    () = node.pause(CHECK_INTERVAL) => {}
                }
                return Ok(NextStep::Wait(Duration::ZERO));
            }
            return Ok(NextStep::More);
        };
        scan.keys.advance(&self.leader).await?;
        if !scan.keys.is_finished() {
            self.scan = Some(scan);
            return Ok(NextStep::More);
        }
        let steps: Vec<_> = scan.ranges.drain(..).map(|range| self.advance(range, meter)).collect();
        scan.ranges = try_join_all(steps).await?;
        if !scan.ranges.iter().all(RangeScan::is_finished) {
            self.scan = Some(scan);
            return Ok(NextStep::More);
        }
        let merged = scan.ranges.drain(..).reduce(RangeScan::merge);
        let mut whole = merged.ok_or_else(|| Error::internal("the census has no range"))?;
        // The versions and parts are counted. The packs follow, in a single range.
        if !whole.includes_packs() {
            self.cuts = whole.cuts(node.config.scan_threads);
            whole.include_packs();
            scan.ranges.push(whole);
            self.scan = Some(scan);
            return Ok(NextStep::More);
        }
        let RangeScan { builder, outdated, has_goal_work, began, took, .. } = whole;
        let CensusScan { keys, alarms, inputs, requests, applied, .. } = scan;
        let (mut census, lost) = builder.finish(began, (took + keys.took).as_micros() as u64);
        census.epoch = inputs.epoch;
        let result = CensusResult {
            census,
            lost,
            lost_keys: keys.finish(),
            outdated,
            has_goal_work,
            alarms,
            inputs,
            requests,
            applied,
            ended: Instant::now(),
        };
        let id = self.leader.partition.id();
        node.workers.census.edit(id, |state| state.last = Some(Arc::new(result)));
        Ok(NextStep::Wait(Duration::ZERO))
    }
}
