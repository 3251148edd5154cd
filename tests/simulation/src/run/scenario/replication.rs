//! The replication scenario: one client host plays an [incident](Incident) at two sites, and this module carries out its
//! orders to the machines.

use super::{OPERATOR, POLL_MILLIS, SETTLE_TIMEOUT, START_TIMEOUT, ScenarioRunner, after_one_step};
use crate::{
    cluster::ClusterSize,
    faults::FaultSchedule,
    invariant::{Invariant, convergence, counters, orphan_parts},
    machine::{ClusterContext, MachineCopy},
    observer::Observer,
    random::Rng,
    sites::{
        DiskLoss, Incident, Site,
        operator::{Operator, Order},
        tracker::SiteTracker,
    },
};
use parking_lot::Mutex;
use std::{
    collections::BTreeSet,
    sync::{Arc, mpsc},
    time::Duration,
};

/// The longest time for which faults are injected.
const FAULT_PERIOD: Duration = Duration::from_secs(6);

/// One in this many seeds waits until both clusters are idle, which takes as long as the rest.
const IDLE_SEEDS: u64 = 8;

/// The size of the first site. The second has one metadata node and one gateway.
pub(super) fn cluster_size(incident: Incident, rng: &mut Rng) -> ClusterSize {
    let metas = if incident != Incident::SourceRestored && rng.one_in(16) { 3 } else { 1 };
    // With six volumes, each metachunk is on other ones.
    let volumes = if incident == Incident::LostDisks { 6 } else { 4 };
    ClusterSize { metas, volumes: vec![volumes], gateways: 2 }
}

struct Sites {
    contexts: [ClusterContext; 2],
    tracker: Arc<Mutex<SiteTracker>>,
    faults: Option<FaultSchedule>,
    faults_end: Duration,
    images: Vec<MachineCopy>,
    is_restored: bool,
}

impl Sites {
    fn new(contexts: [ClusterContext; 2]) -> Self {
        let tracker = Arc::<Mutex<SiteTracker>>::default();
        for (site, context) in Site::BOTH.into_iter().zip(&contexts) {
            let (tracker, observer) = (tracker.clone(), context.observer.clone());
            context.observer.after_each_entry(Some(Arc::new(move |view| {
                let error = tracker.lock().on_log_entry(site, view, &observer).err();
                observer.report(Invariant::Replicas, error.map(|error| error.to_string()));
            })));
        }
        Self {
            contexts,
            tracker,
            faults: None,
            faults_end: Duration::ZERO,
            images: Vec::new(),
            is_restored: false,
        }
    }

    fn record_restore(&mut self, site: Site) {
        self.is_restored = true;
        self.contexts[site as usize].observer.record_restore(Default::default());
        let bucket = &mut self.tracker.lock()[site];
        bucket.is_outdated = std::mem::take(&mut bucket.state).source.is_some();
    }
}

impl Drop for Sites {
    /// The callbacks would keep their observers alive.
    fn drop(&mut self) {
        self.contexts.iter().for_each(|context| context.observer.after_each_entry(None));
    }
}

impl ScenarioRunner<'_, '_> {
    pub(super) fn replicate(&mut self, incident: Incident) -> Result<(), String> {
        let second = self.cluster.second_site.clone().ok_or("there is no second site")?;
        let mut sites = Sites::new([self.cluster.context.clone(), second]);
        if let Some(ahead) = Site::BOTH.get(self.rng.below(4) as usize) {
            let skew = Duration::from_millis(self.rng.below(4000));
            ahead.select(&self.cluster.machines).iter().for_each(|it| it.clock().advance(skew));
        }
        let ((sender, orders), (finish, outcome)) = (mpsc::channel(), mpsc::channel());
        let operator =
            Operator::new(&sites.contexts, self.options, &self.rng, sites.tracker.clone(), sender);
        let operator = operator.map_err(|error| error.to_string())?;
        self.cluster.clients.push(OPERATOR.to_owned());
        self.cluster.sim.client(OPERATOR, async move {
            let result = Box::pin(operator.play(incident)).await;
            Ok(finish.send(result.map_err(|error| error.to_string()))?)
        });
        let observer = self.cluster.context.observer.clone();
        // A violation of a state would be reported again after each log entry.
        while observer.violations().is_empty() {
            for order in orders.try_iter() {
                self.carry_out(order, &mut sites);
            }
            match outcome.try_recv() {
                // A cluster with lost data never finishes its repairs.
                Ok(Ok(())) if incident == Incident::LostDisks => break,
                // The checkers of idle clusters do not know the buckets with saved objects.
                Ok(Ok(())) if incident == Incident::AccountCommands => break,
                Ok(Ok(())) => return self.check_idle_sites(&sites),
                Ok(Err(fault)) => {
                    observer.report_violation(Invariant::CaughtUp, fault);
                    break;
                }
                Err(_) => {}
            }
            match &mut sites.faults {
                Some(faults) if self.cluster.elapsed() < sites.faults_end => {
                    faults.step(self.cluster)
                }
                _ => self.stop_faults(&mut sites),
            }
            self.run_until("a step", START_TIMEOUT, &mut sites.faults.as_mut(), after_one_step())?;
        }
        Ok(())
    }

    fn carry_out(&mut self, order: Order, sites: &mut Sites) {
        let all = self.cluster.machines.clone();
        match order {
            Order::StartFaults => {
                self.stop_faults(sites);
                let (mut enabled, rng) = (self.options.enabled_faults, Rng::new(self.rng.next()));
                self.cluster.context.link.iter().for_each(|link| link.set_faulty(enabled.network));
                // While machines are down, little is transferred that the link could disturb.
                enabled.crashes &= self.rng.one_in(2);
                enabled.disks &= self.rng.one_in(3);
                enabled.network &= self.rng.one_in(3);
                sites.faults = Some(FaultSchedule::new(enabled, &[], rng, self.cluster));
                sites.faults_end = self.cluster.elapsed() + FAULT_PERIOD;
            }
            Order::StopFaults => self.stop_faults(sites),
            Order::Hook(phase) => self.hook(phase),
            Order::PowerOff(site) => {
                site.select(&all).iter().for_each(|it| _ = self.cluster.crash(it.name(), true))
            }
            Order::PowerOn(site) => {
                site.select(&all).iter().for_each(|it| self.cluster.start(it.name()))
            }
            Order::Restore(site, backup) => {
                self.stop_faults(sites);
                let node = &site.select(&all)[0];
                self.cluster.crash(node.name(), false);
                sites.record_restore(site);
                node.wipe();
                node.receive_backup(&backup);
                self.cluster.start(node.name());
            }
            Order::TakeImages(site) => {
                sites.images = site.select(&all).iter().map(|it| it.copy()).collect()
            }
            Order::RollBack(site) => {
                self.carry_out(Order::PowerOff(site), sites);
                sites.record_restore(site);
                site.select(&all)
                    .iter()
                    .zip(&sites.images)
                    .for_each(|(it, image)| it.restore(image));
                self.carry_out(Order::PowerOn(site), sites);
            }
            Order::LoseDisks(losses) => {
                for (site, loss) in Site::BOTH.into_iter().zip(losses) {
                    self.lose_disks(site, loss, &sites.contexts[site as usize].observer);
                }
            }
        }
    }

    /// Loses three or four of a site's six volumes, which destroys a fifth or three fifths of its metachunks.
    fn lose_disks(&mut self, site: Site, loss: DiskLoss, observer: &Observer) {
        self.cluster.context.observer.count(&format!("disks lost: {loss:?}"));
        let machine = self.cluster.machine(&site.machine("chunk", 0)).clone();
        let mut roots = machine.volumes();
        for _ in 0..self.rng.within(2..4) {
            roots.swap_remove(self.rng.below(roots.len() as u64) as usize);
        }
        if matches!(loss, DiskLoss::Dead | DiskLoss::MarkedOut) {
            self.cluster.crash(machine.name(), true);
            for root in &roots {
                observer.lose_volume(machine.name(), root);
                machine.replace_volume(root, observer);
            }
            self.cluster.start(machine.name());
        } else {
            // Links share their files, and a second flip would undo the first.
            let mut flipped = BTreeSet::new();
            for (volume, chunk) in observer.referenced_chunks() {
                let Some((device, file)) = observer.locate_chunk(volume, &chunk) else { continue };
                if !roots.iter().any(|root| file.starts_with(root)) {
                    continue;
                }
                if self.rng.one_in(2) {
                    device.remove_silently(&file);
                } else if flipped.insert(device.inode(&file)) {
                    device.flip_first_bit(&file);
                }
            }
        }
        observer.excuse_lost_packs();
    }

    fn stop_faults(&mut self, sites: &mut Sites) {
        if let Some(mut faults) = sites.faults.take() {
            faults.heal(self.cluster);
            self.cluster.context.link.iter().for_each(|link| link.set_faulty(false));
            self.cluster.context.observer.note(format_args!("faults stop"));
        }
    }

    /// Checks the accounts' counters, and that replaced data was deleted.
    fn check_idle_sites(&mut self, sites: &Sites) -> Result<(), String> {
        if sites.is_restored || self.options.only.is_none() && !self.rng.one_in(IDLE_SEEDS) {
            return Ok(());
        }
        for (site, ClusterContext { observer, .. }) in Site::BOTH.into_iter().zip(&sites.contexts) {
            let machines = site.select(&self.cluster.machines);
            let pending = || convergence::check(&machines, &[]);
            self.run_until("convergence", SETTLE_TIMEOUT, &mut None, |cluster| {
                cluster.elapsed().as_millis().is_multiple_of(4 * POLL_MILLIS) && pending().is_none()
            })
            .map_err(|error| format!("{error} at site {site:?}: {:?}", pending()))?;
            observer.report(Invariant::Convergence, counters::check(&machines));
            observer.report(Invariant::OrphanParts, orphan_parts::check(&machines, observer));
        }
        Ok(())
    }
}
