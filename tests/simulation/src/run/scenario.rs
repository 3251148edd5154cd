//! The default scenario, and the steps that all scenarios share: the cluster starts, clients work under faults, and the
//! cluster recovers.

mod clocks;
mod disasters;
mod health;
mod members;
mod network;
mod reencode;
mod renames;
mod replication;
mod rights;
mod scripted;
mod sets;
mod steps;
mod years;

use super::{Options, RunPhase, upgrade_delay};
use crate::{
    cluster::{Cluster, ClusterSize},
    disasters::{DisasterPlan, PARTITIONS},
    faults::{FaultSchedule, FaultSet},
    history::History,
    invariant::{Invariant, bucket_owner, convergence, counters, orphan_parts, redundancy},
    observer::Observer,
    random::Rng,
    sets::SetsPlan,
    sites::Incident,
    small::delayed_puts,
    versions::owner::AccountOwner,
    workload::{ClientRole, WorkloadClient},
};
use futures::future::{OptionFuture, join};
use model::{VolumeId, level};
use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};

/// The client that sets up the cluster.
const SETUP_CLIENT: &str = "founder";

/// The client that reads all objects after faults have stopped.
const FINAL_READER: &str = "last";

/// The client that runs operator commands, such as the final repair.
const OPERATOR: &str = "operator";

/// The client that queries health.
const WATCHER: &str = "watcher";

/// The client that upgrades the feature level while the others work.
const UPGRADER: &str = "upgrader";

/// The client that delivers delayed PUTs.
const DELAYED_PUT_CLIENT: &str = "courier";

/// The workload client that has the daemons' key, and therefore reads packs directly.
const TRUSTED_CLIENT: &str = "client-1";

/// How long the cluster may take to start.
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// How long clients may take to finish their requests once faults have stopped.
const FINISH_TIMEOUT: Duration = Duration::from_secs(240);

/// How long the effects of faults can linger, such as an operation on a slow disk that delays a server's start.
const FAULT_LINGER: Duration = Duration::from_secs(4);

/// How long a targeted fault waits for its stage after the clients are done, while packers keep running.
const TARGET_WAIT: Duration = Duration::from_millis(1500);

/// How long the cluster may take to become idle after faults have stopped.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(300);

/// How often the state stores are polled for idleness. Must be a multiple of the tick.
const POLL_MILLIS: u128 = 50;

/// One in this many seeds has notifications. Those runs are longer: if a gateway crashes during a delivery, its lease
/// must expire first.
const NOTIFICATION_SEEDS: u64 = 4;

/// One in this many seeds ends with PUTs that were delayed by [`PUT_DELAY`].
const DELAYED_PUT_SEEDS: u64 = 5;

/// Longer than a partition caches responses for deduplication.
const PUT_DELAY: Duration = Duration::from_secs(11 * 60);

/// How far clocks advance with each poll while a small-object run with one metadata node settles. Several nodes would
/// treat such jumps as clock errors, and none would lead.
const CLOCK_STEP: Duration = Duration::from_millis(400);

/// Counts the clients that are done.
type DoneCounter = Arc<Mutex<u32>>;

pub(super) fn run_scenario(
    seed: u64,
    options: &Options,
    observer: &Observer,
    history: &History,
    simulated: &mut Duration,
) -> Result<(), String> {
    let mut rng = Rng::new(seed);
    let mut options = options.clone();
    if options.reencode {
        options.size.get_or_insert_with(|| reencode::cluster_size(&mut rng));
        if options.enabled_faults == FaultSet::ALL && seed.is_multiple_of(4) {
            options.enabled_faults = FaultSet::NONE;
        }
    }
    if options.replication {
        let by_seed = Incident::ALL[seed as usize % Incident::ALL.len()];
        let incident = *options.incident.get_or_insert(by_seed);
        options.size.get_or_insert_with(|| replication::cluster_size(incident, &mut rng));
        // Only without faults must a copy be equal before a comparison.
        if incident == Incident::Copy && rng.one_in(3) {
            options.enabled_faults = FaultSet::NONE;
        }
        // A rewind goes by dates, and its checker by log time. They differ after a clock went back.
        if matches!(incident, Incident::Rewind | Incident::Failover) {
            options.enabled_faults.clocks = false;
        }
    }
    if options.clocks {
        options.size.get_or_insert_with(|| clocks::cluster_size(&mut rng));
    }
    if options.reencode || options.members {
        observer.track_layouts();
    }
    let sets_plan = options.sets.map(|sets| SetsPlan::new(seed, sets));
    if let Some(plan) = &sets_plan {
        options.size = Some(plan.cluster_size());
        options.partitions = plan.partitions();
        observer.track_groups();
    }
    let disaster = options.disasters.map(|disasters| DisasterPlan::new(seed, disasters));
    if let Some(plan) = &disaster {
        options.size = Some(plan.cluster_size());
        options.partitions = PARTITIONS;
        observer.only_time_entries();
    }
    let options = &options;
    let size = options.size.clone().unwrap_or_else(|| ClusterSize {
        // Three nodes take more than twice as long to simulate as one.
        metas: if options.small_scenario
            && !options.network
            && !rng.one_in(if options.health { 6 } else { 3 })
        {
            1
        } else {
            3
        },
        volumes: (0..4).map(|_| 1 + rng.below(2)).collect(),
        gateways: options.owners as usize,
    });
    let upgrade_after = upgrade_delay(seed, options);
    let first_level = if upgrade_after.is_some() { level::FLOOR } else { level::HIGHEST };
    let mut cluster =
        Cluster::new(&size, options, first_level, sets_plan, disaster.as_ref(), &rng, observer);
    let mut runner = ScenarioRunner {
        cluster: &mut cluster,
        options,
        history,
        rng: rng.clone(),
        simulated,
        month: 0,
        repaired: DoneCounter::default(),
    };
    if let Some(incident) = options.incident {
        return runner.replicate(incident);
    }
    if let Some(plan) = sets_plan {
        return runner.move_between_sets(plan);
    }
    if let Some(plan) = &disaster {
        return runner.meet_disaster(plan);
    }
    if let Some(scripted) = &options.scripted {
        return runner.play(scripted.body.clone());
    }
    runner.start()?;
    if options.members {
        return runner.change_and_restore();
    }
    if options.reencode {
        return runner.reencode();
    }
    if options.network {
        return runner.break_links();
    }
    if options.rights {
        return runner.deny_under_faults();
    }
    if options.renames {
        return runner.race_renames();
    }
    if options.clocks {
        return runner.set_clocks_wrong_and_right();
    }
    if options.steps {
        return runner.crash_at_each_step(seed);
    }
    if options.months > 0 {
        return runner.run_months();
    }
    if options.health {
        return runner.lose_chunks();
    }
    if options.enabled_faults.losses && !options.small_scenario {
        runner.watch_health()?;
    }
    runner.work(upgrade_after, seed.is_multiple_of(NOTIFICATION_SEEDS))?;
    runner.finish()?;
    if seed % DELAYED_PUT_SEEDS == 1 {
        runner.deliver_delayed_puts()?;
    }
    Ok(())
}

struct ScenarioRunner<'a, 'b> {
    cluster: &'a mut Cluster<'b>,
    options: &'a Options,
    history: &'a History,
    rng: Rng,
    simulated: &'a mut Duration,
    /// The current month, counted from 1, in scenarios that have months.
    month: u32,
    /// Set when the operator has verified every chunk.
    repaired: DoneCounter,
}

impl ScenarioRunner<'_, '_> {
    /// Steps the simulation until a condition holds.
    fn run_until(
        &mut self,
        goal: &str,
        timeout: Duration,
        schedule: &mut Option<&mut FaultSchedule>,
        mut condition: impl FnMut(&mut Cluster<'_>) -> bool,
    ) -> Result<(), String> {
        let end = self.cluster.elapsed() + timeout;
        let stops_at_violation = self.options.only.is_some() || self.options.sets.is_some();
        while !condition(self.cluster) {
            if self.cluster.elapsed() > end {
                return Err(format!("timed out after {timeout:?} waiting for {goal}"));
            }
            if stops_at_violation && !self.cluster.context.observer.violations().is_empty() {
                return Err(format!("a checker fired during the wait for {goal}"));
            }
            self.cluster.step().map_err(|error| error.to_string())?;
            *self.simulated = self.cluster.elapsed();
            let departed = std::mem::take(&mut *self.cluster.context.departed_nodes.lock());
            departed.iter().for_each(|name| self.cluster.retire(name));
            let mut exited = std::mem::take(&mut *self.cluster.context.exited_machines.lock());
            exited.retain(|machine| !self.cluster.stays_off(machine));
            if let Some(schedule) = schedule {
                for machine in exited {
                    schedule.restart_later(self.cluster, &machine);
                }
            } else {
                exited.iter().for_each(|machine| self.cluster.start(machine));
            }
        }
        Ok(())
    }

    fn hook(&mut self, phase: RunPhase) {
        if let Some(hook) = &self.options.hook {
            hook(phase, self.cluster);
        }
    }

    fn new_workload_client(&mut self, name: &str) -> Result<WorkloadClient, String> {
        let role = match name {
            SETUP_CLIENT | WATCHER | UPGRADER | DELAYED_PUT_CLIENT | TRUSTED_CLIENT => {
                ClientRole::Operator
            }
            FINAL_READER => ClientRole::FinalRead,
            _ if name.starts_with(OPERATOR) => ClientRole::Operator,
            _ => ClientRole::User,
        };
        self.cluster.clients.push(name.to_owned());
        self.client_with_role(name, role)
    }

    fn client_with_role(&self, name: &str, role: ClientRole) -> Result<WorkloadClient, String> {
        let worker = WorkloadClient::new(
            name,
            &self.cluster.context,
            self.history.clone(),
            self.rng.fork(name),
            self.options.bugs,
            role,
        );
        worker.map_err(|error| error.to_string())
    }

    /// Creates the account owner that runs on the host of client `n`, if that client has one.
    fn owner(&self, name: &str, n: u32) -> Result<Option<AccountOwner>, String> {
        let new = || AccountOwner::new(name, &self.cluster.context, &self.rng, self.options.bugs);
        (n < self.options.owners).then(new).transpose().map_err(|error| error.to_string())
    }

    /// Spawns a client task, which increments `done` when it finishes.
    fn spawn_client<F>(
        &mut self,
        name: &str,
        done: &DoneCounter,
        work: impl FnOnce(WorkloadClient) -> F,
    ) -> Result<(), String>
    where
        F: Future<Output = Result<(), client::Error>> + 'static,
    {
        let (work, done) = (work(self.new_workload_client(name)?), done.clone());
        self.cluster.sim.client(name.to_owned(), async move {
            work.await?;
            *done.lock() += 1;
            Ok(())
        });
        Ok(())
    }

    /// Runs an operator task, and returns its result.
    fn ask_operator<T: Default + 'static>(
        &mut self,
        task: &str,
        work: impl AsyncFnOnce(WorkloadClient) -> Result<T, client::Error> + 'static,
    ) -> Result<T, String> {
        let result = Arc::<Mutex<T>>::default();
        let slot = result.clone();
        self.run_operator_task(task, |worker| async move {
            work(worker).await.map(|reply| *slot.lock() = reply)
        })?;
        Ok(std::mem::take(&mut *result.lock()))
    }

    /// Starts the cluster, without faults.
    fn start(&mut self) -> Result<(), String> {
        let done = DoneCounter::default();
        let volumes = self.cluster.volumes();
        let observer = self.cluster.context.observer.clone();
        let needs_keys = !self.options.reencode;
        self.spawn_client(SETUP_CLIENT, &done, |worker| async move {
            if needs_keys {
                worker.create_keys(&observer).await?;
            }
            worker.prepare(volumes).await
        })?;
        self.run_until("the cluster to start", START_TIMEOUT, &mut None, |_| *done.lock() == 1)?;
        self.hook(RunPhase::Up);
        Ok(())
    }

    /// Spawns an operator that queries health until everything is repaired.
    fn watch_health(&mut self) -> Result<(), String> {
        let repaired = self.repaired.clone();
        self.spawn_client(WATCHER, &DoneCounter::default(), |worker| async move {
            worker.watch_health(true, 200..1500, || *repaired.lock() > 0).await;
            Ok(())
        })
    }

    /// Runs the workload under faults.
    fn work(&mut self, upgrade_after: Option<Duration>, notifies: bool) -> Result<(), String> {
        let done = DoneCounter::default();
        let Options { mut clients, operations, requests, script, .. } = *self.options;
        for n in 0..clients {
            let name = format!("client-{}", self.month * self.options.clients + n);
            let owner = OptionFuture::from(
                self.owner(&name, n)?.map(|owner| owner.work(script, requests, notifies)),
            );
            self.spawn_client(&name, &done, |worker| async move {
                join(worker.work(operations), owner).await;
                Ok(())
            })?;
        }
        if let Some(delay) = upgrade_after {
            clients += 1;
            let observer = self.cluster.context.observer.clone();
            observer.ledger().awaits_upgrade = true;
            self.spawn_client(UPGRADER, &done, |worker| async move {
                tokio::time::sleep(delay).await;
                worker.upgrade().await;
                observer.ledger().awaits_upgrade = false;
                observer.note(format_args!("the feature level is upgraded"));
                Ok(())
            })?;
        }
        // Faults last about as long as most of the workload would take without them.
        self.inject_faults(Duration::from_millis(u64::from(operations) * 600), &done, clients)
    }

    /// Injects faults while clients work, but for no longer than `period`. Then waits for the clients.
    fn inject_faults(
        &mut self,
        period: Duration,
        done: &DoneCounter,
        clients: u32,
    ) -> Result<(), String> {
        let now = self.cluster.elapsed();
        let mut schedule = FaultSchedule::new(
            self.options.enabled_faults,
            &self.options.targets,
            self.rng.fork("faults"),
            self.cluster,
        );
        let faults_end = now + period;
        let mut last_busy_at = now;
        while self.cluster.elapsed() < faults_end {
            if *done.lock() < clients {
                last_busy_at = self.cluster.elapsed();
            } else if !schedule.has_pending_target()
                || self.cluster.elapsed() > last_busy_at + TARGET_WAIT
            {
                break;
            }
            schedule.step(self.cluster);
            self.run_until("a step", START_TIMEOUT, &mut Some(&mut schedule), after_one_step())?;
        }
        schedule.heal(self.cluster);
        self.cluster.context.observer.note(format_args!("faults stop"));
        self.run_until("the clients to finish", FINISH_TIMEOUT, &mut None, |_| {
            *done.lock() == clients
        })
    }

    /// Reads and repairs everything, waits for convergence, and runs the final checks.
    fn finish(&mut self) -> Result<(), String> {
        self.hook(RunPhase::Done);
        // These runs have no slow disks.
        let recovered_at = self.cluster.elapsed()
            + if self.options.health || self.options.reencode && !self.options.has_faults() {
                FAULT_LINGER / 8
            } else {
                FAULT_LINGER
            };
        self.run_until("the faults to wear off", START_TIMEOUT, &mut None, |cluster| {
            cluster.elapsed() >= recovered_at
        })?;
        self.read_finally()?;
        let done = self.repaired.clone();
        // After months of automatic maintenance, no lost volume is left to mark out.
        let lost =
            if self.month == 0 { self.cluster.context.observer.lost_volumes() } else { Vec::new() };
        let marked_out = lost.clone();
        let tenant_partitions = self.options.network.then_some(self.options.partitions);
        self.spawn_client(OPERATOR, &done, move |worker| async move {
            worker.repair_all(&marked_out).await?;
            match tenant_partitions {
                Some(partitions) => worker.repair_tenant(partitions, &marked_out).await,
                None => Ok(()),
            }
        })?;
        self.run_until("the verification of all chunks", FINISH_TIMEOUT, &mut None, |_| {
            *done.lock() == 1
        })?;
        if self.options.reencode {
            self.await_goal()?;
        }
        self.converge(&lost)
    }

    fn read_finally(&mut self) -> Result<(), String> {
        self.history.begin_final_read();
        let done = DoneCounter::default();
        let owner = OptionFuture::from(self.owner(FINAL_READER, 0)?.map(AccountOwner::read_all));
        self.spawn_client(FINAL_READER, &done, |worker| async move {
            join(worker.read_all(), owner).await;
            Ok(())
        })?;
        self.run_until("the final read", FINISH_TIMEOUT, &mut None, |_| *done.lock() == 1)?;
        self.hook(RunPhase::FinalReadDone);
        Ok(())
    }

    /// Waits until the cluster is idle, and checks its state. The volumes in `lost` were marked out.
    fn converge(&mut self, lost: &[VolumeId]) -> Result<(), String> {
        let pending_work =
            |cluster: &Cluster<'_>| convergence::check(&cluster.active_machines(), lost);
        let fast_clock = self.options.small_scenario && self.cluster.metas().len() == 1;
        let is_idle = |cluster: &mut Cluster<'_>| {
            let is_poll_tick = cluster.elapsed().as_millis().is_multiple_of(POLL_MILLIS);
            if is_poll_tick && fast_clock {
                cluster.advance_clocks(CLOCK_STEP);
            }
            is_poll_tick && pending_work(cluster).is_none()
        };
        let timeout = if fast_clock { SETTLE_TIMEOUT / 4 } else { SETTLE_TIMEOUT };
        let settled = self.run_until("convergence", timeout, &mut None, is_idle);
        if let Some(message) = convergence::check_hashes(&self.cluster.active_machines()) {
            self.cluster.context.observer.report_violation(Invariant::Replicas, message);
        }
        if settled.is_ok() {
            self.hook(RunPhase::Idle);
            let (machines, observer) =
                (self.cluster.active_machines(), &self.cluster.context.observer);
            let attempts = observer.ledger().attempts.clone();
            for (invariant, fault) in [
                (Invariant::Convergence, counters::check(&machines)),
                (Invariant::Convergence, redundancy::check(&machines, observer)),
                (Invariant::OrphanParts, orphan_parts::check(&machines, observer)),
                (Invariant::BucketOwner, bucket_owner::check(&machines, &attempts)),
            ] {
                if let Some(fault) = fault {
                    observer.report_violation(invariant, fault);
                }
            }
        }
        settled
            .map_err(|error| format!("{error}: {}", pending_work(self.cluster).unwrap_or_default()))
    }

    /// Advances the clocks until the partition has dropped its cached responses, then redelivers early PUTs.
    fn deliver_delayed_puts(&mut self) -> Result<(), String> {
        self.cluster.advance_clocks(PUT_DELAY);
        let (done, context) = (DoneCounter::default(), self.cluster.context.clone());
        let (now, hides_age) =
            (self.cluster.machines[0].clock().micros(), self.options.bugs.hides_age);
        self.spawn_client(DELAYED_PUT_CLIENT, &done, |worker| async move {
            worker.send_noop_commands().await?;
            delayed_puts::deliver(&context, now, hides_age).await?;
            Ok(())
        })?;
        self.run_until("the responses to delayed PUTs", FINISH_TIMEOUT, &mut None, |_| {
            *done.lock() == 1
        })
    }
}

/// Returns a condition that holds after one step.
fn after_one_step() -> impl FnMut(&mut Cluster<'_>) -> bool {
    let mut steps = 0;
    move |_| {
        steps += 1;
        steps > 1
    }
}
