//! The variants that check answers which depend on both sets.

use super::{DoneCounter, SECOND_SET, SetsRunner};
use crate::{
    invariant::{Invariant, health_tolerance::Chunk, quota, spare_voters},
    layouts::Layouts,
    workload::sets::Witness,
};
use futures::future::{join_all, join3, try_join_all};
use model::SetId;
use std::{collections::BTreeSet, time::Duration};
use tokio::time::{Instant, sleep};

/// The pause between two lists of jobs.
const LIST_INTERVAL: Duration = Duration::from_millis(100);

/// How long health is queried after a loss.
const WATCH_TIME: Duration = Duration::from_secs(2);

impl SetsRunner<'_, '_, '_> {
    pub(super) fn back_up_and_restore(&mut self) -> Result<(), String> {
        self.under_load(Self::move_with_power_cut)?;
        let witnesses = self.witnesses.clone();
        self.runner.run_operator_task("the witnesses", |worker| async move {
            try_join_all(witnesses.iter().map(|witness| worker.store_witness(witness, "EC22")))
                .await
                .map(drop)
        })?;
        // Chunks that are deleted after the backup would prolong the recovery.
        self.runner.converge(&[])?;
        if self.runner.rng.one_in(2) {
            let back = self.begin_move(SetId::FIRST)?;
            self.await_task("the response to the order", &back.accepted)?;
            self.await_step(&back, self.plan.step)?;
            self.count("backups during a move");
        }
        let backup: Vec<u8> =
            self.runner.ask_operator("a backup", async |worker| Ok(worker.back_up().await))?;
        for name in self.runner.names_of_metas() {
            self.runner.cluster.retire(&name);
        }
        self.runner.cluster.context.observer.record_restore(Layouts::default());
        self.runner.cluster.add_meta(&self.runner.rng, Some(&backup));
        let witnesses = self.witnesses.clone();
        self.runner.run_operator_task("the recovery", |worker| async move {
            worker.finish_recovery(&BTreeSet::new()).await;
            join_all(witnesses.iter().map(|witness| worker.check_restored(witness))).await;
            Ok(())
        })
    }

    pub(super) fn fill_quota(&mut self) -> Result<(), String> {
        let partitions = self.plan.partitions();
        self.runner.run_operator_task("the accounts", |worker| async move {
            worker.create_spread_accounts(partitions).await
        })?;
        let raced = self.runner.spawn_operator_task(|worker, _| async move {
            worker.race_for_quota(partitions).await
        })?;
        self.under_load(Self::move_with_power_cut)?;
        self.await_task("the race for the quota", &raced)?;
        self.runner.converge(&[])?;
        let (before, after) = self.runner.ask_operator("a full quota", async move |worker| {
            worker.fill_quota(partitions).await
        })?;
        self.report(Invariant::Quota, quota::check(before, after));
        Ok(())
    }

    /// The two witnesses have different policies, so that the known loss does not hide the other in the report.
    pub(super) fn lose_chunks_of_both_sets(&mut self) -> Result<(), String> {
        let mut witnesses = self.witnesses.clone();
        let noticed = witnesses.remove(self.runner.rng.below(2) as usize);
        let unnoticed = witnesses.remove(0);
        self.store_witness(&noticed, "COPIES3")?;
        let observer = self.runner.cluster.context.observer.clone();
        let (volume, _) =
            *observer.referenced_chunks().first().ok_or("the witness has no chunk")?;
        self.store_witness(&unnoticed, "EC22")?;
        let mut chunks: Vec<Chunk> = observer.referenced_chunks();
        chunks.retain(|chunk| chunk.0 == volume);

        self.under_load(Self::move_with_power_cut)?;
        self.await_end_of_moves()?;
        for (_, name) in chunks {
            let (device, file) =
                observer.locate_chunk(volume, &name).ok_or("the volume is unknown")?;
            if device.remove_silently(&file) {
                observer.count("chunks removed");
            }
        }
        self.runner.run_operator_task("health after the loss", |worker| async move {
            worker.repair_witness(&noticed).await?;
            let end = Instant::now() + WATCH_TIME;
            worker.watch_health(true, 100..500, || Instant::now() >= end).await;
            worker.repair_witness(&unnoticed).await
        })
    }

    fn store_witness(&mut self, witness: &Witness, policy: &'static str) -> Result<(), String> {
        let witness = witness.clone();
        self.runner.run_operator_task("a witness", |worker| async move {
            worker.store_witness(&witness, policy).await
        })
    }

    pub(super) fn ask_without_a_set(&mut self) -> Result<(), String> {
        self.list_jobs_during_move()?;
        let silent = self.nodes_of(SECOND_SET);
        for name in &silent {
            self.runner.cluster.crash(name, true);
        }
        let witnesses = self.witnesses.clone();
        let mut reachable = witnesses.clone();
        reachable.retain(|witness| witness.partition != self.partition);
        let answered = self.runner.spawn_operator_task(|worker, context| async move {
            let (unlisted, has_backup, ()) = join3(
                worker.find_unlisted_job(&witnesses),
                worker.can_back_up(),
                worker.check_due_jobs(&reachable),
            )
            .await;
            let false_backup =
                has_backup.then(|| "a backup succeeded while a set was off".to_owned());
            context.observer.report(Invariant::AllPartitions, unlisted);
            context.observer.report(Invariant::AllPartitions, false_backup);
            // The record of their account may be in the silent set.
            worker.store_as_tenant(&reachable).await
        })?;
        self.await_task("the answers without a set", &answered)?;
        for name in &silent {
            self.runner.cluster.start(name);
        }
        Ok(())
    }

    fn list_jobs_during_move(&mut self) -> Result<(), String> {
        let witnesses = self.witnesses.clone();
        self.runner.run_operator_task("the jobs", |worker| async move {
            join_all(witnesses.iter().map(|witness| worker.create_job(witness))).await;
            Ok(())
        })?;
        let moved = DoneCounter::default();
        let stop_flag = moved.clone();
        let witnesses = self.witnesses.clone();
        let listed = self.runner.spawn_operator_task(|worker, context| async move {
            while *stop_flag.lock() == 0 {
                let unlisted = worker.find_unlisted_job(&witnesses).await;
                context.observer.report(Invariant::AllPartitions, unlisted);
                sleep(LIST_INTERVAL).await;
            }
            worker.check_due_jobs(&witnesses).await;
            Ok(())
        })?;
        self.under_load(Self::move_with_power_cut)?;
        self.await_end_of_moves()?;
        *moved.lock() = 1;
        self.await_task("the lists of jobs", &listed)
    }

    pub(super) fn ask_what_may_fail(&mut self) -> Result<(), String> {
        self.under_load(Self::move_with_power_cut)?;
        let may_lose_two: bool = self
            .runner
            .ask_operator("a goal", async |worker| Ok(worker.may_lose_hosts(2).await))?;
        let fault = may_lose_two
            .then(|| "sets of three are said to survive the loss of two hosts".to_owned());
        self.report(Invariant::GoalMet, fault);

        let set = if self.runner.rng.one_in(2) { SetId::FIRST } else { SECOND_SET };
        let off = self.pick_follower(set)?;
        self.runner.cluster.crash(&off, true);
        let mut running = self.runner.names_of_metas();
        running.retain(|name| *name != off);
        let allowed: Vec<String> =
            self.runner.ask_operator("the verdicts", async move |worker| {
                Ok(worker.nodes_that_may_stop(running).await)
            })?;
        for host in allowed {
            self.count("nodes that may stop");
            let fault = self.groups(|tracker| spare_voters::check(tracker, &off, &host));
            self.report(Invariant::MayStop, fault);
        }
        self.runner.cluster.start(&off);
        Ok(())
    }
}
