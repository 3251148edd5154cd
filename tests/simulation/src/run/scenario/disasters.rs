//! The scenario of disasters: a history, the disaster, the restore, and the recovery. Then the checkers compare the
//! cluster with the clients' record.

use super::{SETTLE_TIMEOUT, ScenarioRunner};
use crate::{
    disasters::{
        DisasterPlan, Fate, Mistake, Shape,
        admin::{Achieved, Admin},
        coverage,
        operator::Operator,
        record::Recorder,
        remains::{Remains, views_of},
        writer::Writer,
    },
    invariant::{Invariant, agreement, newest_state, reported_losses, whole_objects},
    layouts::Layouts,
    machine::{ClusterContext, MachineCopy},
    network::address,
    sets::SET_SIZE,
    workload::{ClientRole, connect},
};
use client::Client;
use futures::{FutureExt, future::LocalBoxFuture};
use model::SetId;
use operator::SetOrder;
use std::{cell::Cell, collections::BTreeMap, rc::Rc, sync::Arc, time::Duration};
use tokio::{sync::oneshot, task::spawn_local};

const SECOND_SET: SetId = SetId(1);

/// The number of clients that write at the same time.
const WRITERS: u32 = 3;

/// Long enough for the followers to apply the last acknowledged entry.
const REPLICATION_TIME: Duration = Duration::from_millis(300);

/// The work of a client during the history.
type ClientTask = LocalBoxFuture<'static, Result<(), client::Error>>;

/// What the history leaves besides the record.
struct Past {
    images: BTreeMap<String, MachineCopy>,
    achieved: Achieved,
}

impl ScenarioRunner<'_, '_> {
    pub(super) fn meet_disaster(&mut self, plan: &DisasterPlan) -> Result<(), String> {
        let observer = self.cluster.context.observer.clone();
        observer.note(format_args!("{plan:?}"));
        observer.count(&format!("clusters: {:?}", plan.shape));
        let volumes = self.cluster.volumes();
        self.run_operator_task("the cluster to start", |worker| async move {
            worker.await_volumes(volumes).await;
            worker.order(SetOrder::Paused(true)).await
        })?;
        let early_state = views_of(&self.cluster.metas()[0]).pop_last();
        let recorder = Recorder::new(observer.clone());
        let Past { images, achieved } = self.write_history(plan, &recorder)?;
        let rng = &mut self.rng.fork("losses");
        let remains = Remains::of_disaster(self.cluster, plan, &images, achieved, &recorder, rng);
        let unreadable = |error| format!("cannot read a store: {error}");
        let mut remains = remains.map_err(unreadable)?;
        observer.note(format_args!("at {}, the sources reach {:?}", remains.time, remains.newest));

        // The chunk servers know only the addresses of the first set.
        let founders = self.cluster.metas().len().min(SET_SIZE);
        let node = self.cluster.metas().swap_remove(rng.below(founders as u64) as usize);
        let context =
            ClusterContext { metas: vec![address(node.name())], ..self.cluster.context.clone() };
        let operator = Operator {
            client: self.new_client(&context, "operator")?,
            context,
            recorder: recorder.clone(),
            remains: remains.clone(),
            plan: plan.clone(),
            rng: self.rng.fork("operator"),
        };
        let printed = self.run_task("restore", operator.clone().restore(node.clone()))?;
        let mut views = views_of(&node);
        remains.data.add_restored(&views, &observer).map_err(unreadable)?;
        views.extend(early_state.filter(|_| plan.mistake == Some(Mistake::MixAges)));
        observer.report(Invariant::PartitionsAgree, agreement::check(&views));
        node.crash(true);
        observer.record_restore(Layouts::default());
        self.cluster.start(node.name());
        let outcome = self.run_task("recovery", operator.recover(printed))?;
        observer.report(Invariant::PartitionsAgree, agreement::check(&views_of(&node)));

        let record = recorder.record();
        observer.report(Invariant::NewestState, newest_state::check(&record, &remains, &outcome));
        observer.report(Invariant::WholeObjects, whole_objects::check(&record, &outcome));
        let fault = reported_losses::check(&record, &remains, &outcome);
        observer.report(Invariant::ReportedLosses, fault);
        coverage::count(&record, &remains, &outcome, &observer);
        Ok(())
    }

    fn new_client(&self, context: &ClusterContext, purpose: &str) -> Result<Client, String> {
        connect(context, &self.rng.fork(purpose), ClientRole::Script).map_err(|e| e.to_string())
    }

    /// Runs a task on a host of its own, and returns its result.
    fn run_task<T: 'static>(
        &mut self,
        host: &str,
        task: impl Future<Output = Result<T, String>> + 'static,
    ) -> Result<T, String> {
        let (sender, mut receiver) = oneshot::channel();
        self.cluster.clients.push(host.to_owned());
        self.cluster.sim.client(host, async move {
            // The scenario may have stopped waiting.
            let _ = sender.send(Box::pin(task).await);
            Ok(())
        });
        let mut result = None;
        self.run_until(&format!("the {host}"), SETTLE_TIMEOUT, &mut None, |_| {
            result = receiver.try_recv().ok();
            result.is_some()
        })?;
        result.unwrap_or_else(|| unreachable!("the wait ends with a result"))
    }

    fn write_history(&mut self, plan: &DisasterPlan, recorder: &Recorder) -> Result<Past, String> {
        let admin = Admin {
            client: self.new_client(&self.cluster.context, "history")?,
            recorder: recorder.clone(),
            achieved: Arc::default(),
        };
        if plan.shape == Shape::TwoSets {
            for _ in 0..SET_SIZE {
                self.cluster.add_meta_to(SECOND_SET, &self.rng, None);
            }
        }
        let is_over = Rc::new(Cell::new(false));
        let working = Rc::new(Cell::new(0));
        let mut tasks = self.background_tasks(plan, &admin);
        for task in self.foreground_tasks(plan, &admin, &is_over) {
            working.set(working.get() + 1);
            let working = working.clone();
            tasks.push(task.inspect(move |_| working.set(working.get() - 1)).boxed_local());
        }
        let power = self.start_clients(tasks);
        let images = self.pass_history(plan)?;
        if !plan.is_sudden {
            is_over.set(true);
            self.run_until("the clients", SETTLE_TIMEOUT, &mut None, |_| working.get() == 0)?;
            self.run_for(REPLICATION_TIME, None)?;
        }
        drop(power);
        self.cluster.step().map_err(|error| error.to_string())?;
        let achieved = std::mem::take(&mut *admin.achieved.lock());
        Ok(Past { images, achieved })
    }

    /// The tasks that end when `is_over` is set.
    fn foreground_tasks(
        &self,
        plan: &DisasterPlan,
        admin: &Admin,
        is_over: &Rc<Cell<bool>>,
    ) -> Vec<ClientTask> {
        let is_over = || {
            let flag = is_over.clone();
            move || flag.get()
        };
        let mut tasks = vec![admin.clone().manage(self.rng.fork("admin"), is_over()).boxed_local()];
        for n in 0..WRITERS {
            tasks.push(self.writer(admin, &format!("writer {n}")).work(is_over()).boxed_local());
        }
        if plan.keeps_renaming {
            tasks.push(self.writer(admin, "renamer").keep_renaming(is_over()).boxed_local());
        }
        tasks
    }

    /// The tasks that the disaster may always interrupt.
    fn background_tasks(&self, plan: &DisasterPlan, admin: &Admin) -> Vec<ClientTask> {
        let mut tasks = vec![admin.clone().back_up(plan.backups.clone()).boxed_local()];
        if let Some(delay) = plan.drain {
            tasks.push(admin.clone().retire_volume(delay, self.rng.fork("drain")).boxed_local());
        }
        if plan.shape == Shape::TwoSets {
            let moves = admin.clone().move_partitions(SECOND_SET, self.rng.fork("moves"));
            tasks.push(moves.boxed_local());
        }
        if plan.stalls_upload {
            tasks.push(self.writer(admin, "stalled writer").stall().boxed_local());
        }
        tasks
    }

    fn writer(&self, admin: &Admin, name: &str) -> Writer {
        Writer::new(admin.client.clone(), admin.recorder.clone(), self.rng.fork(name))
    }

    /// Runs the tasks on one host, until the result is dropped. The host then freezes, so that no client cleans up.
    fn start_clients(&mut self, tasks: Vec<ClientTask>) -> oneshot::Sender<()> {
        let (power, power_cut) = oneshot::channel();
        let observer = self.cluster.context.observer.clone();
        self.cluster.clients.push("clients".to_owned());
        self.cluster.sim.client("clients", async move {
            for task in tasks {
                let observer = observer.clone();
                spawn_local(task.map(move |result| {
                    let fault = result.err().map(|error| format!("a client failed: {error}"));
                    observer.report(Invariant::Convergence, fault);
                }));
            }
            let _ = power_cut.await;
            Ok(())
        });
        power
    }

    /// Lets the time of the history pass, and returns the images of the machines that will be rolled back.
    fn pass_history(
        &mut self,
        plan: &DisasterPlan,
    ) -> Result<BTreeMap<String, MachineCopy>, String> {
        let start = self.cluster.elapsed();
        let mut fates: Vec<_> = self.cluster.metas().into_iter().zip(plan.nodes.clone()).collect();
        fates.push((self.cluster.chunk_servers().swap_remove(0), plan.first_server));
        let mut new_server = plan.new_server;
        let mut images = BTreeMap::new();
        let rng = self.rng.clone();
        self.run_until("the history", SETTLE_TIMEOUT, &mut None, |cluster| {
            let now = cluster.elapsed() - start;
            for (machine, fate) in &fates {
                if matches!(fate, Fate::RolledBack(time) if *time <= now) {
                    images.entry(machine.name().to_owned()).or_insert_with(|| machine.copy());
                }
            }
            if new_server.take_if(|time| *time <= now).is_some() {
                cluster.context.observer.count("chunk servers added");
                cluster.add_chunk_server(&rng);
            }
            now >= plan.length
        })?;
        Ok(images)
    }
}
