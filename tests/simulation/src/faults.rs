//! What goes wrong, and when: decided by the seed, carried out between the steps of the
//! simulation, and all of it undone before the last look.

mod aimed;
mod losses;

pub use aimed::{Aim, Blow};

use crate::{cluster::Cluster, disk::Faults, machine::MachineCopy, random::Rng};
use aimed::Aims;
use model::BlobId;
use std::{collections::BTreeSet, time::Duration};

/// Which faults there may be.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Menu {
    /// Crashes of processes and machines.
    pub crashes: bool,
    /// Partitions, held links, held PUTs and connections that break.
    pub network: bool,
    /// Errors, full and slow disks.
    pub disks: bool,
    /// Flipped bits, or a volume that is gone.
    pub losses: bool,
    /// Jumps of clocks.
    pub clocks: bool,
}

impl Menu {
    /// Everything.
    pub const ALL: Self =
        Self { crashes: true, network: true, disks: true, losses: true, clocks: true };
    /// Nothing.
    pub const NONE: Self =
        Self { crashes: false, network: false, disks: false, losses: false, clocks: false };
}

/// How to undo a fault.
#[derive(Debug, Clone)]
enum Undo {
    Start(String),
    Release(String, String),
    Repair(String, String),
    Disk(String),
    Clock(String),
    Connections,
    Stragglers,
}

/// The faults of a simulation.
pub struct Schedule {
    menu: Menu,
    rng: Rng,
    next: Duration,
    /// How far apart they are, on average.
    every: Duration,
    undo: Vec<(Duration, Undo)>,
    losses: Losses,
    aims: Aims,
    /// Faults are so many times as short and as frequent.
    haste: u32,
}

/// What was lost: no more than can be borne, also by a content whose write is under way. So a
/// simulation flips bits, of one chunk of a metachunk and its links, ever; or loses a volume; or
/// the data of a metadata node, whose peers have no trouble meanwhile.
struct Losses {
    of: Loss,
    volume: bool,
    /// Contents with a chunk that was damaged.
    damaged: BTreeSet<BlobId>,
    /// What happens next to the metadata node.
    replica: Replica,
}

/// What a simulation loses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Loss {
    /// Bits of chunks.
    Bits,
    /// A volume.
    Volume,
    /// The data of a metadata node.
    Replica,
}

/// What happens to a metadata node's data, and when.
enum Replica {
    /// They are copied.
    Copied(Duration),
    /// They are put back to the copy, are lost, or get a bit flipped.
    Damaged(Duration, String, MachineCopy),
    /// No more.
    Over,
}

impl Schedule {
    /// Of what is on the menu, as the seed wants it. With the whole menu and no `aims`, the seed draws
    /// those too.
    pub fn new(menu: Menu, aims: &[Aim], mut rng: Rng, cluster: &Cluster<'_>) -> Self {
        let (from, haste) = (cluster.elapsed(), if cluster.site.dense { 2 } else { 1 });
        let every = Duration::from_millis(rng.within(400..4000)) / haste;
        // A node that is alone cannot lose its data.
        let of =
            match rng.below(if cluster.metas().len() > 1 && !cluster.site.ages { 5 } else { 4 }) {
                0 | 1 => Loss::Bits,
                2 | 3 => Loss::Volume,
                _ => Loss::Replica,
            };
        let replica = match of {
            Loss::Replica if menu.losses => {
                Replica::Copied(from + Duration::from_millis(rng.below(2500)) / haste)
            }
            _ => Replica::Over,
        };
        let losses = Losses { of, volume: false, damaged: BTreeSet::new(), replica };
        let draws = aims.is_empty() && menu == Menu::ALL && (cluster.site.dense || rng.one_in(2));
        let left = if draws { Aim::draw(&mut rng, of) } else { aims.to_vec() };
        let aims = Aims { left, since: from, armed: None };
        // A short run needs packs before its first fault.
        let next =
            from + Duration::from_millis(if cluster.site.dense { rng.below(1500) } else { 0 });
        Self { menu, rng, next, every, undo: Vec::new(), losses, aims, haste }
    }

    /// Does what is due.
    pub fn step(&mut self, cluster: &mut Cluster<'_>) {
        let now = cluster.elapsed();
        self.aim(cluster, now);
        self.undo_until(cluster, now);
        self.lose_replica(cluster, now);
        if now < self.next {
            return;
        }
        let wait = self.rng.below(2 * self.every.as_millis() as u64);
        self.next = now + Duration::from_millis(wait);
        self.inject(cluster, now);
    }

    /// Undoes everything.
    pub fn heal(&mut self, cluster: &mut Cluster<'_>) {
        self.disarm(cluster, cluster.elapsed());
        self.undo_until(cluster, Duration::MAX);
    }

    fn undo_until(&mut self, cluster: &mut Cluster<'_>, until: Duration) {
        let due: Vec<_> = self.undo.extract_if(.., |(at, _)| *at <= until).collect();
        for (_, undo) in due {
            cluster.site.observer.note(format_args!("undo {undo:?}"));
            match undo {
                Undo::Start(machine) => cluster.start(&machine),
                Undo::Release(a, b) => cluster.sim.release(a.as_str(), b.as_str()),
                Undo::Repair(a, b) => cluster.sim.repair(a.as_str(), b.as_str()),
                Undo::Disk(machine) => {
                    let machine = cluster.machine(&machine);
                    let lying = machine.platter().faults().lying;
                    machine.platter().set_faults(Faults { lying, ..Faults::default() });
                }
                Undo::Connections => cluster.site.flakiness.set(0),
                Undo::Stragglers => cluster.site.stragglers.hold(None),
                Undo::Clock(machine) => cluster.machine(&machine).clock().set_ahead(0),
            }
        }
    }

    fn later(&mut self, now: Duration, millis: std::ops::Range<u64>, undo: Undo) {
        let at = now + Duration::from_millis(self.rng.within(millis)) / self.haste;
        self.undo.push((at, undo));
    }

    fn machine(&mut self, cluster: &Cluster<'_>) -> String {
        let names = self.troubled(cluster);
        self.rng.pick(&names).cloned().unwrap_or_default()
    }

    /// The machines that faults befall.
    fn troubled(&self, cluster: &Cluster<'_>) -> Vec<String> {
        let spares_metas = self.losses.of == Loss::Replica;
        let counting = cluster.machines.iter().filter(|m| !cluster.is_retired(m.name()));
        let machines = counting.filter(|m| !spares_metas || m.stores().is_none());
        machines.map(|m| m.name().to_owned()).collect()
    }

    fn inject(&mut self, cluster: &mut Cluster<'_>, now: Duration) {
        let machine = self.machine(cluster);
        match self.rng.below(27) {
            0..5 if self.menu.crashes => {
                let power = self.rng.one_in(2);
                self.crash(cluster, now, &machine, power);
            }
            5 if self.menu.crashes => {
                // The lights go out everywhere.
                let power = !self.rng.one_in(4);
                for machine in self.troubled(cluster) {
                    self.crash(cluster, now, &machine, power);
                }
            }
            6..9 if self.menu.network => {
                let others = cluster.others(&machine);
                cluster.site.observer.note(format_args!("isolate {machine}"));
                let until = now + Duration::from_millis(self.rng.within(300..8000)) / self.haste;
                for other in others {
                    cluster.sim.partition(machine.as_str(), other.as_str());
                    self.undo.push((until, Undo::Repair(machine.clone(), other)));
                }
            }
            9..11 if self.menu.network => {
                if let Some(other) = self.rng.pick(&cluster.others(&machine)).cloned() {
                    cluster.site.observer.note(format_args!("partition {machine} {other}"));
                    cluster.sim.partition(machine.as_str(), other.as_str());
                    self.later(now, 300..8000, Undo::Repair(machine, other));
                }
            }
            11..13 if self.menu.network => {
                if let Some(other) = self.rng.pick(&cluster.others(&machine)).cloned() {
                    cluster.site.observer.note(format_args!("hold {machine} {other}"));
                    cluster.sim.hold(machine.as_str(), other.as_str());
                    self.later(now, 100..6000, Undo::Release(machine, other));
                }
            }
            // A gateway has no disk to fail.
            13..17 if self.menu.disks && !cluster.machine(&machine).is_gateway() => {
                self.trouble_disk(cluster, now, machine)
            }
            17 | 22..24 if self.menu.losses => match self.losses.of {
                Loss::Bits => self.flip(cluster),
                Loss::Volume => self.lose_volume(cluster, now),
                Loss::Replica => {}
            },
            20..22 if self.menu.network => {
                let pieces = 1 << self.rng.within(1..7);
                cluster.site.observer.note(format_args!("connections break in {pieces} pieces"));
                cluster.site.flakiness.set(pieces);
                self.later(now, 500..5000, Undo::Connections);
            }
            24..27 if self.menu.network => {
                cluster.site.stragglers.hold(Some(self.rng.fork("stragglers")));
                self.later(now, 1000..8000, Undo::Stragglers);
            }
            18..20 if self.menu.clocks => {
                let most = if self.rng.one_in(2) { 1_000 } else { 15_000 };
                let millis = self.rng.below(most) as i64;
                let ahead = if self.rng.one_in(2) { millis } else { -millis };
                cluster.site.observer.note(format_args!("clock of {machine} {ahead} ms"));
                cluster.machine(&machine).clock().set_ahead(ahead * 1000);
                // Chunk servers judge neither expiry nor locks.
                if cluster.machine(&machine).volumes().is_empty() {
                    cluster.site.observer.clock_jumped(ahead * 1000);
                }
                self.later(now, 500..10_000, Undo::Clock(machine));
            }
            _ => {}
        }
    }

    fn crash(&mut self, cluster: &mut Cluster<'_>, now: Duration, machine: &str, power: bool) {
        if cluster.crash(machine, power) {
            self.later(now, 100..6000, Undo::Start(machine.to_owned()));
        }
    }

    /// A process that ended by itself is started again after a while, as an operator's
    /// supervisor would.
    pub fn ended(&mut self, cluster: &mut Cluster<'_>, machine: &str) {
        let now = cluster.elapsed();
        let power = cluster.machine(machine).platter().has_stopped();
        self.crash(cluster, now, machine, power);
    }

    fn trouble_disk(&mut self, cluster: &mut Cluster<'_>, now: Duration, machine: String) {
        let before = cluster.machine(&machine).platter().faults();
        let mut faults = Faults { lying: before.lying, ..Faults::default() };
        match self.rng.below(4) {
            0 => faults.failing_changes = 1 + self.rng.below(3) as u32,
            1 => faults.failing_reads = 1 + self.rng.below(20) as u32,
            2 => faults.full = true,
            _ => faults.slowness = Duration::from_millis(1 << self.rng.within(2..12)),
        }
        cluster.site.observer.note(format_args!("disk of {machine} {faults:?}"));
        let slow_only = !faults.slowness.is_zero();
        cluster.machine(&machine).platter().set_faults(faults);
        self.later(now, 500..6000, Undo::Disk(machine.clone()));
        if !slow_only {
            // A volume that failed once, or could not be opened when its server started, is out of
            // service until that is started again.
            let at = now + Duration::from_millis(self.rng.within(2000..9000));
            self.undo.push((at, Undo::Start(machine)));
        }
    }
}
