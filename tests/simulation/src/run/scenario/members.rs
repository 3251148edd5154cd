//! Metadata nodes come and go while clients work under faults: one becomes three and five, a dead and a living
//! one are replaced, and two leave. Then all are lost, and the cluster is restored from a backup whose chunks have
//! moved. No client works between backup and restore, so everything that they were told must still hold.

use super::{Flag, Life, OPERATOR, SETTLE, START, step};
use crate::{
    faults::Schedule, invariant::converges::removed_volumes, machine::Site, workload::Worker,
};
use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};

/// How long faults go on while no client works.
const TROUBLE: Duration = Duration::from_secs(15);

impl Life<'_, '_> {
    pub(super) fn change_and_restore(&mut self) -> Result<(), String> {
        self.operate("periods", |worker| async move { worker.shorten_periods().await })?;
        self.add_a_learner()?;
        self.grow(1, 3)?;
        self.replace_a_node(true)?;
        self.grow(2, 5)?;
        self.replace_a_node(false)?;
        let mut names = self.names_of_metas();
        let two = [(); 2].map(|()| names.remove(self.rng.below(names.len() as u64) as usize));
        self.meanwhile("the removal of two", |worker, site| async move {
            worker.dismiss(&site, two.into()).await
        })?;
        self.lose_and_restore()?;
        self.grow(2, 3)?;
        self.settle(None)?;
        self.finish()
    }

    pub(super) fn names_of_metas(&self) -> Vec<String> {
        self.cluster.metas().iter().map(|it| it.name().to_owned()).collect()
    }

    /// A second node stops the first neither by its clock nor by its absence.
    fn add_a_learner(&mut self) -> Result<(), String> {
        let (learner, site) = (self.cluster.add_meta(&self.rng, None), self.cluster.site.clone());
        self.operate("a learner", |worker| async move { worker.await_members(&site, 2, 1).await })?;
        self.cluster.machine(&learner).clock().set_ahead(60_000_000);
        self.pass(Duration::from_secs(5), None)?;
        self.operate("writes beside a wrong clock", |worker| async move { worker.stir().await })?;
        self.cluster.crash(&learner, true);
        self.cluster.start("meta-0");
        self.operate("writes without the learner", |worker| async move { worker.stir().await })?;
        self.cluster.machine(&learner).clock().set_ahead(0);
        self.cluster.start(&learner);
        Ok(())
    }

    fn grow(&mut self, by: usize, to: usize) -> Result<(), String> {
        (0..by).for_each(|_| drop(self.cluster.add_meta(&self.rng, None)));
        self.meanwhile("more voters", |worker, site| async move {
            worker.await_members(&site, to, to).await
        })
    }

    pub(super) fn replace_a_node(&mut self, is_dead: bool) -> Result<(), String> {
        let name = self.rng.pick(&self.names_of_metas()).cloned().unwrap_or_default();
        if is_dead {
            self.cluster.retire(&name);
        }
        self.cluster.add_meta(&self.rng, None);
        self.cluster.site.observer.count(if is_dead {
            "dead nodes replaced"
        } else {
            "living nodes replaced"
        });
        self.meanwhile("a replacement", |worker, site| async move {
            worker.dismiss(&site, vec![name]).await
        })
    }

    /// Has the operator do something during a round of work.
    fn meanwhile<F>(
        &mut self,
        task: &str,
        work: impl FnOnce(Worker, Site) -> F,
    ) -> Result<(), String>
    where
        F: Future<Output = Result<(), client::Error>> + 'static,
    {
        if self.options.members {
            (self.month, self.rng) = (self.month + 1, self.rng.fork(task));
        }
        let done = self.begin(work)?;
        self.work(None, false)?;
        self.until(task, SETTLE, &mut None, |_| *done.lock() == 1)
    }

    /// The same under faults alone.
    fn troubled<T, F>(
        &mut self,
        task: &str,
        work: impl FnOnce(Worker) -> F + 'static,
    ) -> Result<T, String>
    where
        T: Default + 'static,
        F: Future<Output = T> + 'static,
    {
        let result = Arc::<Mutex<T>>::default();
        let slot = result.clone();
        let done = self.begin(|worker, _| async move {
            let answer = work(worker).await;
            *slot.lock() = answer;
            Ok(())
        })?;
        let faults = Schedule::new(self.options.menu, &[], self.rng.fork(task), self.cluster);
        self.pass(TROUBLE, Some(faults))?;
        self.until(task, SETTLE, &mut None, |_| *done.lock() == 1)?;
        Ok(std::mem::take(&mut *result.lock()))
    }

    pub(super) fn begin<F>(&mut self, work: impl FnOnce(Worker, Site) -> F) -> Result<Flag, String>
    where
        F: Future<Output = Result<(), client::Error>> + 'static,
    {
        let (done, site) = (Flag::default(), self.cluster.site.clone());
        let name = format!("{OPERATOR}-{}", self.cluster.clients.len());
        self.client(&name, &done, |worker| work(worker, site))?;
        Ok(done)
    }

    pub(super) fn pass(
        &mut self,
        time: Duration,
        mut faults: Option<Schedule>,
    ) -> Result<(), String> {
        let end = self.cluster.elapsed() + time;
        while self.cluster.elapsed() < end {
            faults.iter_mut().for_each(|it| it.step(self.cluster));
            self.until("a step", START, &mut faults.as_mut(), step())?;
        }
        faults.iter_mut().for_each(|it| it.heal(self.cluster));
        Ok(())
    }

    fn lose_and_restore(&mut self) -> Result<(), String> {
        let backup = self.troubled("a backup", |worker| async move { worker.back_up().await })?;
        self.operate("later objects", |worker| async move { worker.archive("later").await })?;
        // Chunks leave a volume, and others come to it. The last drain is not waited for.
        for _ in 0..3 {
            let drained = self.drain()?;
            self.settle(drained)?;
        }
        self.drain()?;
        let time = Duration::from_millis(self.rng.below(4000));
        self.pass(time, None)?;
        let removed = removed_volumes(&self.cluster.metas());
        self.names_of_metas().iter().for_each(|name| self.cluster.retire(name));
        self.pass(Duration::from_secs(1), None)?;

        let observer = self.cluster.site.observer.clone();
        observer.restore();
        let node = self.cluster.add_meta(&self.rng, Some(&backup));
        self.pass(Duration::from_secs(1), None)?;
        self.cluster.crash(&node, true);
        self.cluster.start(&node);
        let adopted = self.troubled("the recovery", |worker| async move {
            worker.finish_recovery(&removed).await
        })?;
        (0..adopted).for_each(|_| observer.count("chunks adopted"));
        Ok(())
    }
}
