//! Targeted faults: each waits for a small object or a conversion to reach a given stage, and is injected in the same tick.

use super::{FaultSchedule, LossKind, UndoAction};
use crate::{cluster::Cluster, machine::Machine, random::Rng, small::DATA_MARKER, stage::Stage};
use disk::testing::DiskFaults;
use std::time::Duration;

/// A fault that can be targeted at a stage.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FaultKind {
    /// All machines lose power.
    Blackout,
    /// The leader loses power.
    LeaderOff,
    /// The leader's process crashes.
    LeaderKilled,
    /// A chunk server loses power.
    ChunkServerOff,
    /// The leader is partitioned from its peers. Its packer keeps running concurrently with the next leader's.
    LeaderDeposed,
    /// Packers cannot reach any volume, but clients can.
    PackerCutOff,
    /// All volumes are full.
    VolumesFull,
    /// The disks of all metadata nodes are full.
    MetadataFull,
    /// A volume is lost, if every metachunk tolerates that.
    VolumeLost,
    /// A bit flips in a chunk, if its metachunk tolerates that.
    BitFlipped,
}

/// A fault, and when to inject it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TargetedFault {
    /// The fault.
    pub fault_kind: FaultKind,
    /// The fault is injected the first time this stage is reached after `delay`.
    pub stage: Stage,
    /// Measured from the previous targeted fault, or from the start of the workload.
    pub delay: Duration,
}

impl TargetedFault {
    /// Targets a fault at a stage. The stage with two packers needs a leader change first.
    pub fn at(stage: Stage, fault_kind: FaultKind, delay: Duration) -> Vec<Self> {
        if stage != Stage::InTwoPacks {
            return vec![Self { fault_kind, stage, delay }];
        }
        let depose =
            Self { fault_kind: FaultKind::LeaderDeposed, stage: Stage::PackWritten, delay };
        vec![depose, Self { fault_kind, stage, delay: Duration::ZERO }]
    }

    /// Picks random targeted faults that are compatible with the run's kind of data loss.
    pub(super) fn draw(rng: &mut Rng, loss: LossKind) -> Vec<Self> {
        use FaultKind::*;
        let fault_kinds: &[FaultKind] = match loss {
            LossKind::Bits => &[Blackout, LeaderOff, LeaderDeposed, PackerCutOff, MetadataFull],
            LossKind::Volume => &[Blackout, LeaderOff, VolumesFull, VolumeLost, VolumeLost],
            LossKind::Replica => &[PackerCutOff, VolumesFull],
        };
        // A fault at these stages would hit the peers of the corrupted replica, which must stay healthy.
        let excluded = [Stage::Unsynced, Stage::InTwoPacks];
        let stages = Stage::CRITICAL.into_iter();
        let stages: Vec<_> =
            stages.filter(|stage| loss != LossKind::Replica || !excluded.contains(stage)).collect();
        let delay = Duration::from_millis(rng.below(1500));
        let drawn = rng.pick(&stages).zip(rng.pick(fault_kinds));
        drawn.map(|(stage, fault_kind)| Self::at(*stage, *fault_kind, delay)).unwrap_or_default()
    }

    /// Picks a fault at a stage of re-encoding, and sometimes a second one.
    pub(super) fn draw_for_reencoding(rng: &mut Rng, loss: LossKind) -> Vec<Self> {
        use FaultKind::*;
        let loss = if loss == LossKind::Volume { VolumeLost } else { BitFlipped };
        let kinds = [
            Blackout,
            Blackout,
            LeaderOff,
            LeaderKilled,
            LeaderKilled,
            LeaderDeposed,
            ChunkServerOff,
            PackerCutOff,
            VolumesFull,
            MetadataFull,
            loss,
            loss,
            loss,
        ];
        let count = 1 + rng.below(2);
        let draw = |_| {
            // Half of the faults wait for a stage that every step reaches.
            let common =
                [Stage::SegmentStarted, Stage::SegmentWritten, Stage::SwapUnsynced, Stage::Swapped];
            let stages: &[_] = if rng.one_in(2) { &common } else { &Stage::REENCODING };
            let (fault_kind, stage) = (*rng.pick(&kinds)?, *rng.pick(stages)?);
            Some(Self { fault_kind, stage, delay: Duration::from_millis(rng.below(700)) })
        };
        (0..count).filter_map(draw).collect()
    }
}

/// The remaining targeted faults, in order.
pub(super) struct PendingTargets {
    pub(super) remaining: Vec<TargetedFault>,
    /// When the previous fault was injected.
    pub(super) since: Duration,
    /// Once the next fault's delay has elapsed: how often its stage had been reached by then.
    pub(super) armed: Option<u64>,
}

impl FaultSchedule {
    /// Whether a fault is still waiting for its stage.
    pub fn has_pending_target(&self) -> bool {
        !self.targets.remaining.is_empty()
    }

    pub(super) fn inject_targeted(&mut self, cluster: &mut Cluster<'_>, now: Duration) {
        let Some(&TargetedFault { fault_kind, stage, delay }) = self.targets.remaining.first()
        else {
            return;
        };
        let reached = cluster.context.observer.times_reached(stage);
        match self.targets.armed {
            None if now >= self.targets.since + delay => {
                self.targets.armed = Some(reached);
            }
            Some(before) if reached > before => {
                self.targets.remaining.remove(0);
                self.disarm(cluster, now);
                cluster.context.observer.count(&format!("fault {fault_kind:?}"));
                cluster.context.observer.count(&format!("fault at {stage:?}"));
                self.inject_now(cluster, now, fault_kind);
            }
            _ => {}
        }
        let marker = match stage {
            _ if self.targets.armed.is_none() => return,
            Stage::Unsynced => Some(DATA_MARKER.to_vec()),
            Stage::SwapUnsynced => {
                cluster.context.observer.layouts().last_written.map(|blob| blob.0.to_vec())
            }
            _ => return,
        };
        for meta in cluster.metas() {
            meta.stop_before_sync_of(marker.clone(), stage);
        }
    }

    /// Stops waiting for a stage. A machine whose disk has stopped before a sync loses power.
    pub(super) fn disarm(&mut self, cluster: &mut Cluster<'_>, now: Duration) {
        (self.targets.since, self.targets.armed) = (now, None);
        for meta in cluster.metas() {
            if meta.device().has_stopped() {
                self.crash(cluster, now, meta.name(), true);
            }
            meta.device().stop_before_sync(None);
        }
    }

    fn inject_now(&mut self, cluster: &mut Cluster<'_>, now: Duration, fault_kind: FaultKind) {
        let (metas, servers) = (cluster.metas(), cluster.chunk_servers());
        let leader = cluster.machine(&cluster.context.observer.leader()).clone();
        // Long enough for an election, or for a connection to time out.
        let long_fault_end = now + Duration::from_millis(self.rng.within(3000..6000));
        let short_fault_end = now + Duration::from_millis(self.rng.within(500..2500));
        match fault_kind {
            FaultKind::Blackout => {
                for machine in cluster.machines.clone() {
                    self.crash(cluster, now, machine.name(), true);
                }
            }
            FaultKind::LeaderDeposed if metas.len() > 1 => {
                self.isolate(cluster, &[leader], &metas, long_fault_end)
            }
            FaultKind::LeaderOff | FaultKind::LeaderDeposed => {
                self.crash(cluster, now, leader.name(), true)
            }
            FaultKind::LeaderKilled => self.crash(cluster, now, leader.name(), false),
            FaultKind::ChunkServerOff => {
                if let Some(server) = self.rng.pick(&servers) {
                    self.crash(cluster, now, server.name(), true);
                }
            }
            FaultKind::BitFlipped => self.flip_chunk_bit(cluster),
            FaultKind::PackerCutOff => self.isolate(cluster, &metas, &servers, long_fault_end),
            FaultKind::VolumesFull => self.fill(&servers, short_fault_end),
            FaultKind::MetadataFull => self.fill(&metas, short_fault_end),
            FaultKind::VolumeLost => self.lose_volume(cluster, now),
        }
    }

    fn isolate(
        &mut self,
        cluster: &Cluster<'_>,
        one_side: &[Machine],
        other_side: &[Machine],
        until: Duration,
    ) {
        for one in one_side.iter().map(Machine::name) {
            for other in other_side.iter().map(Machine::name).filter(|other| *other != one) {
                cluster.sim.partition(one, other);
                self.undo.push((until, UndoAction::Repair(one.to_owned(), other.to_owned())));
            }
        }
    }

    fn fill(&mut self, machines: &[Machine], until: Duration) {
        for machine in machines {
            machine.device().set_faults(DiskFaults { full: true, ..machine.device().faults() });
            self.undo.push((until, UndoAction::Disk(machine.name().to_owned())));
        }
    }
}
