//! The re-encoding scenario: versions of every shape change their policy and follow redundancy goals, while clients
//! read, link, overwrite, resize and delete them. Faults are aimed at the stages of a step.
//!
//! A tick costs time for each pair of hosts, so the clusters are small, and clients share their hosts.

use super::{DoneCounter, FINISH_TIMEOUT, SETTLE_TIMEOUT, ScenarioRunner};
use crate::{
    cluster::ClusterSize,
    invariant::Invariant,
    random::Rng,
    run::RunPhase,
    workload::{
        ClientRole,
        samples::{Sample, Shape},
    },
};
use futures::future::{OptionFuture, join_all, join5, try_join_all};
use model::Failures;
use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};
use tokio::{sync::watch, time::sleep};

/// The longest time for which faults are injected.
const FAULT_PERIOD: Duration = Duration::from_secs(5);

/// Longer than the grace period of replaced chunks plus a pause of the deletion worker.
const OUTLAST_GRACE: Duration = Duration::from_millis(3500);

/// Longer than uploads may take, and than a partition keeps tombstones.
const GARBAGE_AGE: Duration = Duration::from_secs(3 * 24 * 3600);

/// One machine or several, with a volume more than the widest policy needs. Three metadata nodes take more than twice
/// as long to simulate as one.
pub(super) fn cluster_size(rng: &mut Rng) -> ClusterSize {
    let (metas, volumes) = match rng.below(20) {
        0 => (3, vec![2; 3]),
        1 => (3, vec![2, 2, 1, 1]),
        2..8 => (1, vec![2; 3]),
        _ => (1, vec![6]),
    };
    ClusterSize { metas, volumes, gateways: 0 }
}

impl ScenarioRunner<'_, '_> {
    pub(super) fn reencode(&mut self) -> Result<(), String> {
        let has_faults = self.options.has_faults();
        let mut shapes = Shape::SHORT.to_vec();
        shapes.retain(|_| self.rng.one_in(4));
        if !has_faults {
            let slow = if self.rng.one_in(3) { Shape::Long } else { Shape::Multipart };
            shapes.retain(|shape| *shape != slow && *shape != Shape::Segmented);
            shapes.push(slow);
        }
        if !self.cluster.context.short_capabilities {
            // As in a full cluster, readers cannot postpone the deletion of their chunks.
            self.cluster.context.request_dropper.block("/KeepContent");
        }
        let collects_garbage = self.rng.one_in(10);
        let samples = self.ask_operator("the samples", async move |worker| {
            worker.define_wide_policy().await?;
            if collects_garbage {
                worker.collect_garbage_often().await;
            }
            try_join_all(shapes.into_iter().map(|shape| worker.store_sample(shape))).await
        })?;
        let mut lockable = None;
        if self.rng.one_in(2) {
            lockable = self.ask_operator("the lockable sample", async |worker| {
                worker.store_lockable().await.map(Some)
            })?;
        }
        self.hook(RunPhase::Stored);
        let mut samples = self.convert_and_race(samples, lockable.clone())?;
        samples.extend(lockable);
        self.finish()?;
        self.ask_operator("the converted samples", async move |worker| {
            worker.verify_conversions(&samples).await;
            Ok(())
        })?;
        self.collect_abandoned_chunks()
    }

    /// Runs the clients under faults, and lets the slow readers finish. Returns the samples and their links.
    fn convert_and_race(
        &mut self,
        samples: Vec<Sample>,
        lockable: Option<Sample>,
    ) -> Result<Vec<Sample>, String> {
        let (has_faults, rounds) = (self.options.has_faults(), self.options.operations);
        let operator = self.client_with_role("planner", ClientRole::Operator)?;
        let reader = self.client_with_role("a slow reader", ClientRole::SlowReader)?;
        let (goals, racers) = (self.draw_goals(), self.options.clients);
        let observer = self.cluster.context.observer.clone();
        let drained = self.rng.pick(&observer.referenced_chunks()).map(|chunk| chunk.0);
        let drained = drained.filter(|_| self.rng.one_in(6));
        let context = self.cluster.context.clone();
        let (resume, resumed) = watch::channel(false);
        let (worked, done) = (DoneCounter::default(), DoneCounter::default());
        let converted = Arc::<Mutex<Vec<Sample>>>::default();
        let (counter, slot) = (worked.clone(), converted.clone());
        self.spawn_client("client-0", &done, |user| async move {
            let slow = samples.iter().filter(|s| matches!(s.shape, Shape::Long | Shape::Multipart));
            let slow_reads = join_all(slow.map(|sample| {
                reader.read_sample(sample, has_faults, async {
                    resumed.clone().wait_for(|resumed| *resumed).await.ok();
                    observer.count("slow reads");
                })
            }));
            let work = async {
                let racers: Vec<_> =
                    (0..racers).map(|n| user.named(format!("racer-{n}"))).collect();
                let (samples, _, goals, _, contested) = join5(
                    join_all(samples.iter().map(|s| user.convert_sample(s.clone(), has_faults))),
                    join_all(racers.iter().map(|racer| racer.race(rounds))),
                    operator.set_goals(goals),
                    OptionFuture::from(drained.map(|volume| operator.drain_briefly(volume))),
                    OptionFuture::from(
                        lockable.as_ref().map(|sample| user.contest_lock(sample, &context)),
                    ),
                )
                .await;
                (*slot.lock(), *counter.lock()) = (samples.concat(), 1);
                contested.transpose().and(goals)
            };
            tokio::join!(work, slow_reads).0
        })?;
        self.inject_faults(FAULT_PERIOD, &worked, 1)?;
        if !has_faults {
            self.run_for(OUTLAST_GRACE, None)?;
        }
        self.hook(RunPhase::Converted);
        resume.send_replace(true);
        self.run_until("the slow readers", FINISH_TIMEOUT, &mut None, |_| *done.lock() == 1)?;
        Ok(std::mem::take(&mut *converted.lock()))
    }

    /// Picks up to two goals that the cluster can meet.
    fn draw_goals(&mut self) -> Vec<Failures> {
        let (goals, counts) = match self.cluster.metas().len() {
            1 => ([(0, 1), (0, 2), (0, 2), (0, 3)], [0, 0, 0, 0, 0, 1, 1, 2]),
            _ => ([(1, 0), (1, 0), (1, 1), (1, 1)], [0, 1, 1, 1, 1, 1, 2, 2]),
        };
        let count = counts[self.rng.below(8) as usize];
        let drawn = (0..count).filter_map(|_| self.rng.pick(&goals));
        drawn.map(|&(hosts, disks)| Failures { hosts, disks }).collect()
    }

    /// Waits until the goal, if there is one, is met and has no work left.
    pub(super) fn await_goal(&mut self) -> Result<(), String> {
        self.ask_operator("the goal", async |worker| {
            let end = tokio::time::Instant::now() + SETTLE_TIMEOUT / 2;
            loop {
                match worker.check_goals(true).await {
                    Ok(None) => return Ok(None),
                    left if tokio::time::Instant::now() > end => {
                        return Ok(Some(format!("the goal is not reached: {left:?}")));
                    }
                    _ => sleep(Duration::from_secs(1)).await,
                }
            }
        })
        .map(|fault| self.cluster.context.observer.report(Invariant::GoalMet, fault))
    }

    /// Checks that only referenced chunks remain. Those of interrupted steps and uploads need garbage collection.
    fn collect_abandoned_chunks(&mut self) -> Result<(), String> {
        let observer = self.cluster.context.observer.clone();
        let stray = || {
            let referenced = observer.referenced_chunks();
            let mut strays = observer.files().into_iter().filter(|file| !referenced.contains(file));
            // A chunk in the trash cannot be read at its usual path.
            strays.find(|(volume, chunk)| observer.read_chunk(*volume, chunk).is_ok())
        };
        if self.options.has_faults() && stray().is_some() {
            observer.count("seeds that left chunks to garbage collection");
            self.cluster.advance_clocks(GARBAGE_AGE);
            self.ask_operator("garbage collection", async |worker| {
                worker.collect_garbage_often().await;
                Ok(())
            })?;
        }
        let end = self.cluster.elapsed() + SETTLE_TIMEOUT / 4;
        while let Some((volume, chunk)) = stray() {
            if self.cluster.elapsed() > end {
                let message = format!("volume {volume} keeps {chunk}, which nothing references");
                observer.report_violation(Invariant::OrphanParts, message);
                break;
            }
            self.run_for(Duration::from_millis(500), None)?;
        }
        Ok(())
    }
}
