//! Fault injection. The seed decides which faults occur and when. They are applied between simulation steps, and all
//! are undone before the final read.

mod links;
mod losses;
mod targeted;

pub use targeted::{FaultKind, TargetedFault};

use crate::{cluster::Cluster, machine::MachineCopy, random::Rng};
use disk::testing::DiskFaults;
use model::BlobId;
use std::{collections::BTreeSet, time::Duration};
use targeted::PendingTargets;

/// The kinds of faults that may be injected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FaultSet {
    /// Crashes of processes and machines.
    pub crashes: bool,
    /// Partitions, stalled links, delayed PUTs and broken connections.
    pub network: bool,
    /// I/O errors, full disks and slow disks.
    pub disks: bool,
    /// Data loss: flipped bits, a lost volume, or a corrupted metadata node.
    pub losses: bool,
    /// Clock jumps.
    pub clocks: bool,
}

impl FaultSet {
    /// All faults.
    pub const ALL: Self =
        Self { crashes: true, network: true, disks: true, losses: true, clocks: true };
    /// No faults.
    pub const NONE: Self =
        Self { crashes: false, network: false, disks: false, losses: false, clocks: false };
}

/// How to undo a fault.
#[derive(Debug, Clone)]
enum UndoAction {
    Start(String),
    Release(String, String),
    Repair(String, String),
    Latency(String),
    Disk(String),
    Clock(String),
    Connections,
    DelayedPuts,
}

/// Injects and undoes the faults of one simulation.
pub struct FaultSchedule {
    enabled_faults: FaultSet,
    rng: Rng,
    next_fault_at: Duration,
    /// The mean time between faults.
    mean_interval: Duration,
    undo: Vec<(Duration, UndoAction)>,
    losses: LossState,
    targets: PendingTargets,
    /// Divides the duration of faults and the time between them.
    speedup: u32,
}

/// Limits data loss to what the cluster must tolerate, even for an object that is still being written. A run has one
/// kind of loss: it flips bits, in at most one chunk of a metachunk and its hard links; or it loses a volume; or it
/// corrupts a metadata node, whose peers then get no faults.
struct LossState {
    kind: LossKind,
    has_lost_volume: bool,
    /// Blobs with a corrupted chunk.
    damaged: BTreeSet<BlobId>,
    /// The next step in corrupting a metadata node.
    replica: ReplicaDamage,
}

/// The kind of data that a run loses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LossKind {
    /// Bits in chunks.
    Bits,
    /// A volume.
    Volume,
    /// The data of a metadata node.
    Replica,
}

/// The next step in corrupting a metadata node's data, and its time.
enum ReplicaDamage {
    /// At this time, the data will be copied.
    CopyAt(Duration),
    /// At this time, the named node's data will be rolled back to the copy, be wiped, or get a flipped bit.
    DamageAt(Duration, String, MachineCopy),
    /// Nothing more happens.
    Done,
}

impl FaultSchedule {
    /// Creates a random schedule of the enabled faults. If all faults are enabled and `targets` is empty, the seed also
    /// picks targeted faults.
    pub fn new(
        enabled_faults: FaultSet,
        targets: &[TargetedFault],
        mut rng: Rng,
        cluster: &Cluster<'_>,
    ) -> Self {
        let (from, speedup) =
            (cluster.elapsed(), if cluster.context.small_scenario { 2 } else { 1 });
        let every = Duration::from_millis(rng.within(400..4000)) / speedup;
        // Most faults of the re-encoding scenario are targeted.
        let every = if cluster.context.reencode { every * 3 } else { every };
        // A single metadata node cannot tolerate losing its data.
        let loss_kind = match rng.below(
            if cluster.metas().len() > 1
                && !cluster.context.fast_maintenance
                && !cluster.context.reencode
            {
                5
            } else {
                4
            },
        ) {
            0 | 1 => LossKind::Bits,
            2 | 3 => LossKind::Volume,
            _ => LossKind::Replica,
        };
        let replica = match loss_kind {
            LossKind::Replica if enabled_faults.losses => {
                ReplicaDamage::CopyAt(from + Duration::from_millis(rng.below(2500)) / speedup)
            }
            _ => ReplicaDamage::Done,
        };
        let losses = LossState {
            kind: loss_kind,
            has_lost_volume: false,
            damaged: BTreeSet::new(),
            replica,
        };
        let picks_targets = targets.is_empty()
            && enabled_faults == FaultSet::ALL
            && (cluster.context.small_scenario || rng.one_in(2));
        let remaining = match picks_targets {
            true if cluster.context.reencode => {
                TargetedFault::draw_for_reencoding(&mut rng, loss_kind)
            }
            true => TargetedFault::draw(&mut rng, loss_kind),
            false => targets.to_vec(),
        };
        let targets = PendingTargets { remaining, since: from, armed: None };
        // A short run needs time to create packs before its first fault.
        let next = from
            + Duration::from_millis(if cluster.context.small_scenario {
                rng.below(if cluster.context.reencode { 6000 } else { 1500 })
            } else {
                0
            });
        Self {
            enabled_faults,
            rng,
            next_fault_at: next,
            mean_interval: every,
            undo: Vec::new(),
            losses,
            targets,
            speedup,
        }
    }

    /// Injects and undoes the faults that are due.
    pub fn step(&mut self, cluster: &mut Cluster<'_>) {
        let now = cluster.elapsed();
        self.inject_targeted(cluster, now);
        self.undo_until(cluster, now);
        self.lose_replica(cluster, now);
        if now < self.next_fault_at {
            return;
        }
        let wait = self.rng.below(2 * self.mean_interval.as_millis() as u64);
        self.next_fault_at = now + Duration::from_millis(wait);
        self.inject(cluster, now);
    }

    /// Undoes all faults.
    pub fn heal(&mut self, cluster: &mut Cluster<'_>) {
        self.disarm(cluster, cluster.elapsed());
        self.undo_until(cluster, Duration::MAX);
    }

    fn undo_until(&mut self, cluster: &mut Cluster<'_>, until: Duration) {
        let due: Vec<_> = self.undo.extract_if(.., |(at, _)| *at <= until).collect();
        for (_, undo) in due {
            cluster.context.observer.note(format_args!("undo {undo:?}"));
            match undo {
                UndoAction::Start(machine) => cluster.start(&machine),
                UndoAction::Release(a, b) => cluster.sim.release(a.as_str(), b.as_str()),
                UndoAction::Repair(a, b) => cluster.sim.repair(a.as_str(), b.as_str()),
                UndoAction::Latency(machine) => cluster.set_latency(&machine, None),
                UndoAction::Disk(machine) => {
                    let machine = cluster.machine(&machine);
                    let ignores_sync = machine.device().faults().ignores_sync;
                    machine
                        .device()
                        .set_faults(DiskFaults { ignores_sync, ..DiskFaults::default() });
                }
                UndoAction::Connections => cluster.context.flakiness.set(0),
                UndoAction::DelayedPuts => cluster.context.delayed_puts.hold(None),
                UndoAction::Clock(machine) => cluster.machine(&machine).clock().set_ahead(0),
            }
        }
    }

    fn undo_later(&mut self, now: Duration, millis: std::ops::Range<u64>, undo: UndoAction) {
        let at = now + Duration::from_millis(self.rng.within(millis)) / self.speedup;
        self.undo.push((at, undo));
    }

    fn pick_machine(&mut self, cluster: &Cluster<'_>) -> String {
        let names = self.eligible_machines(cluster);
        self.rng.pick(&names).cloned().unwrap_or_default()
    }

    /// The machines that may get faults.
    fn eligible_machines(&self, cluster: &Cluster<'_>) -> Vec<String> {
        let spares_metas = self.losses.kind == LossKind::Replica;
        let active_machines = cluster.machines.iter().filter(|m| !cluster.is_retired(m.name()));
        let machines = active_machines.filter(|m| !spares_metas || m.stores().is_none());
        machines.map(|m| m.name().to_owned()).collect()
    }

    fn inject(&mut self, cluster: &mut Cluster<'_>, now: Duration) {
        if cluster.context.network && self.enabled_faults.network && self.rng.one_in(2) {
            let duration = Duration::from_millis(self.rng.within(300..8000));
            return self.inject_link_fault(cluster, now + duration);
        }
        let machine = self.pick_machine(cluster);
        match self.rng.below(27) {
            0..5 if self.enabled_faults.crashes => {
                let loses_power = self.rng.one_in(2);
                self.crash(cluster, now, &machine, loses_power);
            }
            5 if self.enabled_faults.crashes => {
                // Crash all machines simultaneously.
                let loses_power = !self.rng.one_in(4);
                for machine in self.eligible_machines(cluster) {
                    self.crash(cluster, now, &machine, loses_power);
                }
            }
            6..9 if self.enabled_faults.network => {
                let others = cluster.other_hosts(&machine);
                cluster.context.observer.note(format_args!("isolate {machine}"));
                let until = now + Duration::from_millis(self.rng.within(300..8000)) / self.speedup;
                for other in others {
                    cluster.sim.partition(machine.as_str(), other.as_str());
                    self.undo.push((until, UndoAction::Repair(machine.clone(), other)));
                }
            }
            9..11 if self.enabled_faults.network => {
                if let Some(other) = self.rng.pick(&cluster.other_hosts(&machine)).cloned() {
                    cluster.context.observer.note(format_args!("partition {machine} {other}"));
                    cluster.sim.partition(machine.as_str(), other.as_str());
                    self.undo_later(now, 300..8000, UndoAction::Repair(machine, other));
                }
            }
            11..13 if self.enabled_faults.network => {
                if let Some(other) = self.rng.pick(&cluster.other_hosts(&machine)).cloned() {
                    cluster.context.observer.note(format_args!("hold {machine} {other}"));
                    cluster.sim.hold(machine.as_str(), other.as_str());
                    self.undo_later(now, 100..6000, UndoAction::Release(machine, other));
                }
            }
            // A gateway has no disk to fail.
            13..17 if self.enabled_faults.disks && !cluster.machine(&machine).is_gateway() => {
                self.inject_disk_fault(cluster, now, machine)
            }
            17 | 22..24 if self.enabled_faults.losses => match self.losses.kind {
                LossKind::Bits => self.flip_chunk_bit(cluster),
                LossKind::Volume => self.lose_volume(cluster, now),
                LossKind::Replica => {}
            },
            20..22 if self.enabled_faults.network => {
                let max_reads = 1 << self.rng.within(1..7);
                cluster
                    .context
                    .observer
                    .note(format_args!("connections break within {max_reads} reads"));
                cluster.context.flakiness.set(max_reads);
                self.undo_later(now, 500..5000, UndoAction::Connections);
            }
            24..27 if self.enabled_faults.network => {
                cluster.context.delayed_puts.hold(Some(self.rng.fork("stragglers")));
                self.undo_later(now, 1000..8000, UndoAction::DelayedPuts);
            }
            18..20 if self.enabled_faults.clocks => {
                let max_millis = if self.rng.one_in(2) { 1_000 } else { 15_000 };
                let millis = self.rng.below(max_millis) as i64;
                let ahead = if self.rng.one_in(2) { millis } else { -millis };
                cluster
                    .context
                    .observer
                    .note(format_args!("clock of {machine} is ahead by {ahead} ms"));
                cluster.machine(&machine).clock().set_ahead(ahead * 1000);
                // Chunk servers evaluate neither expiry nor locks.
                if cluster.machine(&machine).volumes().is_empty() {
                    cluster.context.observer.clock_jumped(ahead * 1000);
                }
                self.undo_later(now, 500..10_000, UndoAction::Clock(machine));
            }
            _ => {}
        }
    }

    fn crash(
        &mut self,
        cluster: &mut Cluster<'_>,
        now: Duration,
        machine: &str,
        loses_power: bool,
    ) {
        if cluster.crash(machine, loses_power) {
            self.undo_later(now, 100..6000, UndoAction::Start(machine.to_owned()));
        }
    }

    /// Schedules the restart of a process that exited by itself, as a service manager would.
    pub fn restart_later(&mut self, cluster: &mut Cluster<'_>, machine: &str) {
        let now = cluster.elapsed();
        let loses_power = cluster.machine(machine).device().has_stopped();
        self.crash(cluster, now, machine, loses_power);
    }

    fn inject_disk_fault(&mut self, cluster: &mut Cluster<'_>, now: Duration, machine: String) {
        let before = cluster.machine(&machine).device().faults();
        let mut faults = DiskFaults { ignores_sync: before.ignores_sync, ..DiskFaults::default() };
        match self.rng.below(4) {
            0 => faults.failing_writes = 1 + self.rng.below(3) as u32,
            1 => faults.failing_reads = 1 + self.rng.below(20) as u32,
            2 => faults.full = true,
            _ => faults.max_latency = Duration::from_millis(1 << self.rng.within(2..12)),
        }
        cluster.context.observer.note(format_args!("disk of {machine} {faults:?}"));
        let slow_only = !faults.max_latency.is_zero();
        cluster.machine(&machine).device().set_faults(faults);
        self.undo_later(now, 500..6000, UndoAction::Disk(machine.clone()));
        if !slow_only {
            // A volume that had an error, or could not be opened at startup, is out of service until its server
            // restarts.
            let at = now + Duration::from_millis(self.rng.within(2000..9000));
            self.undo.push((at, UndoAction::Start(machine)));
        }
    }
}
