//! Checks that a partition's chunks still exist on volumes that have restarted.
//!
//! Files may vanish while their server is off, and after a crash the server does not know which files it had. `cairn
//! cluster health` waits for this check, for at most [`HEALTH_WAIT`]. The start numbers that were checked are stored as
//! `settled` in the partition's record of the `scrub` worker.
//!
//! Each start of a volume has a random *start number*. In a pass, the volumes first check their indexes against their
//! files. Their listings are then compared with the chunk maps, page by page, and missing chunks are queued for repair.

use super::reconcile::{
    listing::{VolumeArea, list_chunks},
    reconcile_listing,
};
use futures::future::join_all;
use meta::upkeep::{HEALTH_WAIT, IDLE, PartitionLeader, VolumeStart, internal_error};
use model::{Backoff, BlobId, ClusterMap, Error, Liveness, VolumeId, Worker};
use state::read;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;
use work::{BackgroundTask, NextStep, WorkMeter};

/// The delays before a failed volume is checked again.
const RETRY_DELAYS: Backoff =
    Backoff { first: Duration::from_millis(500), longest: Duration::from_secs(10 * 60) };

/// The worker that checks restarted volumes. A new leader restarts an unfinished pass.
pub(super) struct RestartWorker {
    leader: PartitionLeader,
    current: Option<RestartPass>,
    /// For each volume, the start number for which a pass last began.
    tried: BTreeMap<VolumeId, u64>,
    idle_since: Instant,
    retry_delay: Duration,
}

/// A scan of the partition's blobs for the volumes that have restarted. A volume may join at any position, so the scan
/// wraps around after the last blob, until it has covered all blobs for each volume.
struct RestartPass {
    /// The volumes to check. One that fails is dropped from this pass, and waits for the next.
    volumes: BTreeMap<VolumeId, VolumeCheck>,
    has_checked_files: bool,
    /// The blob at which the next step begins.
    position: BlobId,
}

/// The progress of one volume in a pass.
struct VolumeCheck {
    start: VolumeStart,
    /// The position of the pass when the volume joined it.
    joined_at: BlobId,
    /// Whether the pass has reached the last blob since.
    has_wrapped: bool,
}

impl BackgroundTask for RestartWorker {
    async fn step(&mut self, _: &WorkMeter) -> Result<NextStep, Error> {
        self.begin()?;
        let Some(mut pass) = self.current.take() else { return Ok(IDLE) };
        let result = pass.advance(&self.leader).await;
        self.idle_since = Instant::now();
        let checked = result?;
        if !checked.is_empty() {
            let mut record =
                read::passes(&*self.leader.partition.linearizable_view().await?, Worker::Scrub)
                    .map_err(internal_error)?;
            record.settled.extend(checked);
            self.leader.save_passes(Worker::Scrub, &mut record).await?;
        }
        if pass.volumes.is_empty() {
            return Ok(IDLE);
        }
        self.current = Some(pass);
        Ok(NextStep::More)
    }
}

impl RestartWorker {
    pub(super) fn new(leader: PartitionLeader) -> Self {
        Self {
            leader,
            current: None,
            tried: BTreeMap::new(),
            idle_since: Instant::now(),
            retry_delay: RETRY_DELAYS.first,
        }
    }

    /// Adds the unchecked volumes that are up to the pass, and starts a pass if none is running. A new start is added
    /// at once, because the current pass may last longer than [`HEALTH_WAIT`]. A volume whose check has failed waits
    /// for the end of the pass and for the retry delay.
    fn begin(&mut self) -> Result<(), Error> {
        let mut volumes = self.leader.unchecked_starts()?;
        if volumes.is_empty() {
            return Ok(());
        }
        let map = self.leader.node.registry.map()?;
        volumes
            .retain(|id, _| map.volume(*id).is_some_and(|volume| volume.liveness == Liveness::Up));
        let has_new_start =
            volumes.iter().any(|(id, start)| self.tried.get(id) != Some(&start.number));
        let may_retry = self.current.is_none() && self.idle_since.elapsed() >= self.retry_delay;
        if has_new_start {
            self.retry_delay = RETRY_DELAYS.first;
        } else if may_retry && !volumes.is_empty() {
            self.retry_delay = RETRY_DELAYS.after(self.retry_delay);
        } else {
            return Ok(());
        }
        let pass = self.current.get_or_insert_with(RestartPass::new);
        for (id, start) in volumes {
            self.tried.insert(id, start.number);
            pass.join(id, start);
        }
        Ok(())
    }
}

impl RestartPass {
    fn new() -> Self {
        Self { volumes: BTreeMap::new(), has_checked_files: false, position: BlobId::NONE }
    }

    /// Adds a volume, unless the pass already checks this start.
    fn join(&mut self, id: VolumeId, start: VolumeStart) {
        if self.volumes.get(&id).is_none_or(|check| check.start.number != start.number) {
            let check = VolumeCheck { start, joined_at: self.position, has_wrapped: false };
            self.volumes.insert(id, check);
            self.has_checked_files = false;
        }
    }

    /// Moves on to `next`, or after the last blob to the first. Removes the volumes whose circle is complete, and
    /// returns their start numbers.
    fn move_to(&mut self, next: Option<BlobId>) -> Vec<(VolumeId, u64)> {
        self.position = next.unwrap_or(BlobId::NONE);
        let wraps = next.is_none();
        let mut checked = Vec::new();
        self.volumes.retain(|id, check| {
            let wraps_again = check.has_wrapped && wraps;
            check.has_wrapped |= wraps;
            let is_back_at_join = check.has_wrapped && self.position >= check.joined_at;
            let is_complete = wraps_again || is_back_at_join;
            if is_complete {
                checked.push((*id, check.start.number));
            }
            !is_complete
        });
        checked
    }

    /// Runs one step, and returns the start numbers whose check it has completed.
    async fn advance(&mut self, leader: &PartitionLeader) -> Result<Vec<(VolumeId, u64)>, Error> {
        let map = leader.node.registry.map()?;
        self.volumes
            .retain(|id, _| map.volume(*id).is_some_and(|volume| volume.liveness == Liveness::Up));
        if self.volumes.is_empty() || !self.has_checked_files {
            self.check_files(leader, &map).await;
            return Ok(Vec::new());
        }
        let volumes: Vec<_> = self.volumes.keys().filter_map(|id| map.volume(*id)).collect();
        let listed =
            list_chunks(leader, &map, volumes.into_iter(), VolumeArea::Chunks, self.position).await;
        // Without a listing, the partition has no more blobs.
        let Some(listing) = listed else { return Ok(self.move_to(None)) };
        // A volume that gives no listing, or no verdict on a chunk, leaves this pass unchecked.
        self.volumes.retain(|id, _| listing.volumes.contains(id));
        let reconciled = reconcile_listing(leader, listing).await?;
        let confirmed = leader.confirm_damage(&reconciled.unlisted).await?;
        for (_, volume) in &confirmed.unknown {
            self.volumes.remove(volume);
        }
        let chunks = reconciled.seen.values().sum::<u64>();
        let rate = || leader.node.registry.settings().rate(Worker::Comparison);
        leader.node.workers.rate_limiter(Worker::Comparison, None).acquire(chunks, rate).await;
        Ok(self.move_to(reconciled.next))
    }

    /// Asks the volumes to check their files, because after a clean stop the index still lists files that were removed
    /// since.
    async fn check_files(&mut self, leader: &PartitionLeader, map: &ClusterMap) {
        let is_awaited = leader.node.workers.census.was_requested_within(HEALTH_WAIT);
        let mut checks = Vec::new();
        for (&id, check) in &self.volumes {
            let seen = check.start.first_seen;
            if let Some(volume) = map.volume(id) {
                checks.push(async move {
                    (id, leader.node.check_files(volume, seen, is_awaited).await)
                });
            }
        }
        self.has_checked_files = true;
        for (volume, response) in join_all(checks).await {
            match response {
                Ok(done) => self.has_checked_files &= done,
                Err(error) => {
                    tracing::debug!(%volume, %error, "a volume cannot check its chunk files");
                    self.volumes.remove(&volume);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_volume_that_joins_a_pass_is_checked_after_a_full_circle() {
        let blob = |slot| Some(BlobId::new(model::Slot(slot), [0; 14]));
        let start = |number| VolumeStart { number, first_seen: Instant::now() };
        let [first, second, third] = [1, 2, 3].map(VolumeId);
        let mut pass = RestartPass::new();
        pass.join(first, start(10));
        pass.join(third, start(30));
        assert_eq!(pass.move_to(blob(5)), []);
        pass.join(first, start(10));
        pass.join(second, start(20));
        assert_eq!(pass.move_to(blob(9)), []);
        pass.join(third, start(31));
        assert_eq!(pass.move_to(None), [(first, 10)]);
        assert_eq!(pass.move_to(blob(4)), []);
        assert_eq!(pass.move_to(blob(5)), [(second, 20)]);
        assert_eq!(pass.move_to(None), [(third, 31)]);
    }
}
