//! The membership scenario: metadata nodes join and leave while clients work under faults. One node grows to three and
//! then five, a dead and a live node are replaced, and two leave. Then all are lost, and the cluster is restored from a
//! backup whose chunks have since been moved or re-encoded. The clients' history has no operation between backup and
//! restore, so every acknowledged result must still hold.

use super::{DoneCounter, OPERATOR, SETTLE_TIMEOUT, START_TIMEOUT, ScenarioRunner, after_one_step};
use crate::{
    faults::FaultSchedule,
    invariant::{Invariant, convergence::removed_volumes, orphan_parts},
    machine::ClusterContext,
    workload::{
        WorkloadClient,
        samples::{Sample, Shape},
    },
};
use futures::future::{join_all, try_join_all};
use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};

/// How long faults are injected while no client works.
const FAULT_PERIOD: Duration = Duration::from_secs(15);

/// How long a partition keeps the tombstone of a deleted blob.
const TOMBSTONE_TTL: Duration = Duration::from_secs(3 * 24 * 3600);

impl ScenarioRunner<'_, '_> {
    pub(super) fn change_and_restore(&mut self) -> Result<(), String> {
        self.run_operator_task("shorter worker periods", |worker| async move {
            worker.shorten_periods().await
        })?;
        let mut samples = self.ask_operator("the samples", async |worker| {
            try_join_all(Shape::SHORT.map(|shape| worker.store_sample(shape))).await
        })?;
        self.add_a_learner()?;
        self.grow(1, 3)?;
        self.replace_a_node(true)?;
        self.grow(2, 5)?;
        self.replace_a_node(false)?;
        let mut names = self.names_of_metas();
        let leavers = [(); 2].map(|()| names.remove(self.rng.below(names.len() as u64) as usize));
        self.run_during_workload("the removal of two", |worker, context| async move {
            worker.remove_nodes(&context, leavers.into()).await
        })?;
        self.lose_and_restore(&samples)?;
        self.grow(2, 3)?;
        self.settle(None)?;
        self.finish()?;
        // The restore has lost the requests for other policies.
        samples.iter_mut().for_each(|sample| sample.policy = None);
        self.run_operator_task("the restored samples", |worker| async move {
            join_all(samples.iter().map(|sample| worker.verify_sample(sample))).await;
            Ok(())
        })?;
        self.collect_forgotten_chunks()
    }

    /// Lets the tombstones expire, and checks that the remaining orphans leave their disks, including the trash.
    fn collect_forgotten_chunks(&mut self) -> Result<(), String> {
        let observer = self.cluster.context.observer.clone();
        let orphans = orphan_parts::find(&self.cluster.active_machines(), &observer);
        orphans.iter().for_each(|_| observer.count("chunks left to garbage collection"));
        self.cluster.advance_clocks(TOMBSTONE_TTL);
        let end = self.cluster.elapsed() + SETTLE_TIMEOUT;
        while let Some((volume, chunk)) =
            observer.files().into_iter().find(|file| orphans.contains(file))
        {
            if self.cluster.elapsed() > end {
                let message =
                    format!("volume {volume} keeps chunk {chunk} after its tombstone expired");
                observer.report_violation(Invariant::OrphanParts, message);
                break;
            }
            self.run_for(Duration::from_secs(1), None)?;
        }
        Ok(())
    }

    pub(super) fn names_of_metas(&self) -> Vec<String> {
        self.cluster.metas().iter().map(|machine| machine.name().to_owned()).collect()
    }

    /// Checks that a second node cannot block the first, by a wrong clock or by being down.
    fn add_a_learner(&mut self) -> Result<(), String> {
        let (learner, context) =
            (self.cluster.add_meta(&self.rng, None), self.cluster.context.clone());
        self.run_operator_task("a learner", |worker| async move {
            worker.await_members(&context, 2, 1).await
        })?;
        self.cluster.machine(&learner).clock().set_ahead(60_000_000);
        self.run_for(Duration::from_secs(5), None)?;
        self.run_operator_task("writes while the learner's clock is wrong", |worker| async move {
            worker.send_noop_commands().await
        })?;
        self.cluster.crash(&learner, true);
        self.cluster.start("meta-0");
        self.run_operator_task("writes without the learner", |worker| async move {
            worker.send_noop_commands().await
        })?;
        self.cluster.machine(&learner).clock().set_ahead(0);
        self.cluster.start(&learner);
        Ok(())
    }

    fn grow(&mut self, new_nodes: usize, voters: usize) -> Result<(), String> {
        (0..new_nodes).for_each(|_| drop(self.cluster.add_meta(&self.rng, None)));
        self.run_during_workload("more voters", |worker, context| async move {
            worker.await_members(&context, voters, voters).await
        })
    }

    pub(super) fn replace_a_node(&mut self, is_dead: bool) -> Result<(), String> {
        let name = self.rng.pick(&self.names_of_metas()).cloned().unwrap_or_default();
        if is_dead {
            self.cluster.retire(&name);
        }
        self.cluster.add_meta(&self.rng, None);
        self.cluster.context.observer.count(if is_dead {
            "dead nodes replaced"
        } else {
            "live nodes replaced"
        });
        self.run_during_workload("a replacement", |worker, context| async move {
            worker.remove_nodes(&context, vec![name]).await
        })
    }

    /// Runs an operator task during a round of the workload. The text of `task` seeds the round.
    fn run_during_workload<F>(
        &mut self,
        task: &str,
        work: impl FnOnce(WorkloadClient, ClusterContext) -> F,
    ) -> Result<(), String>
    where
        F: Future<Output = Result<(), client::Error>> + 'static,
    {
        if self.options.members {
            (self.month, self.rng) = (self.month + 1, self.rng.fork(task));
        }
        let done = self.spawn_operator_task(work)?;
        self.work(None, false)?;
        self.run_until(task, SETTLE_TIMEOUT, &mut None, |_| *done.lock() == 1)
    }

    /// Runs an operator task under faults, without a workload. The text of `task` seeds the faults.
    fn run_under_faults<T, F>(
        &mut self,
        task: &str,
        work: impl FnOnce(WorkloadClient) -> F + 'static,
    ) -> Result<T, String>
    where
        T: Default + 'static,
        F: Future<Output = T> + 'static,
    {
        let result = Arc::<Mutex<T>>::default();
        let slot = result.clone();
        let done = self.spawn_operator_task(|worker, _| async move {
            let reply = work(worker).await;
            *slot.lock() = reply;
            Ok(())
        })?;
        let faults =
            FaultSchedule::new(self.options.enabled_faults, &[], self.rng.fork(task), self.cluster);
        self.run_for(FAULT_PERIOD, Some(faults))?;
        self.run_until(task, SETTLE_TIMEOUT, &mut None, |_| *done.lock() == 1)?;
        Ok(std::mem::take(&mut *result.lock()))
    }

    pub(super) fn spawn_operator_task<F>(
        &mut self,
        work: impl FnOnce(WorkloadClient, ClusterContext) -> F,
    ) -> Result<DoneCounter, String>
    where
        F: Future<Output = Result<(), client::Error>> + 'static,
    {
        let (done, context) = (DoneCounter::default(), self.cluster.context.clone());
        let name = format!("{OPERATOR}-{}", self.cluster.clients.len());
        self.spawn_client(&name, &done, |worker| work(worker, context))?;
        Ok(done)
    }

    pub(super) fn run_for(
        &mut self,
        time: Duration,
        mut faults: Option<FaultSchedule>,
    ) -> Result<(), String> {
        let end = self.cluster.elapsed() + time;
        while self.cluster.elapsed() < end {
            faults.iter_mut().for_each(|schedule| schedule.step(self.cluster));
            self.run_until("a step", START_TIMEOUT, &mut faults.as_mut(), after_one_step())?;
        }
        faults.iter_mut().for_each(|schedule| schedule.heal(self.cluster));
        Ok(())
    }

    /// Converts the samples and half of the other versions twice, the first time under faults. The backup lacks one of
    /// the target policies.
    fn convert_twice(&mut self, samples: &[Sample]) -> Result<(), String> {
        let layouts = self.cluster.context.observer.layouts().versions.clone();
        let mut versions = Vec::from_iter(layouts.into_keys());
        versions.retain(|(object, _)| {
            samples.iter().any(|sample| sample.object == *object) || self.rng.one_in(2)
        });
        let convert = move |worker: WorkloadClient| async move {
            worker.define_wide_policy().await?;
            let conversions =
                versions.iter().map(|(object, version)| worker.convert(object, *version));
            try_join_all(conversions).await.map(drop)
        };
        let first = convert.clone();
        let error = self
            .run_under_faults("a conversion", |worker| async move { first(worker).await.err() })?;
        error.map_or(Ok(()), |error| Err(error.to_string()))?;
        self.run_operator_task("another conversion", convert)
    }

    fn lose_and_restore(&mut self, samples: &[Sample]) -> Result<(), String> {
        let backup =
            self.run_under_faults("a backup", |worker| async move { worker.back_up().await })?;
        let backed_up = self.cluster.context.observer.layouts().versions.clone();
        self.run_operator_task("the objects after the backup", |worker| async move {
            worker.archive("later").await
        })?;
        self.convert_twice(samples)?;
        // Move chunks off volumes and onto them, while the replaced ones are deleted. The last drain is left unfinished.
        for _ in 0..3 {
            let drained = self.drain()?;
            self.settle(drained)?;
        }
        self.drain()?;
        let time = Duration::from_millis(self.rng.below(4000));
        self.run_for(time, None)?;
        let removed = removed_volumes(&self.cluster.metas());
        self.names_of_metas().iter().for_each(|name| self.cluster.retire(name));
        self.run_for(Duration::from_secs(1), None)?;

        let observer = self.cluster.context.observer.clone();
        observer.record_restore(backed_up);
        let node = self.cluster.add_meta(&self.rng, Some(&backup));
        self.run_for(Duration::from_secs(1), None)?;
        self.cluster.crash(&node, true);
        self.cluster.start(&node);
        let adopted = self.run_under_faults("the recovery", |worker| async move {
            worker.finish_recovery(&removed).await
        })?;
        (0..adopted).for_each(|_| observer.count("chunks adopted"));
        Ok(())
    }
}
