//! Faults that wait for a stage of a small content, and strike in the tick in which it is seen.

use super::{Loss, Schedule, Undo};
use crate::{
    cluster::Cluster,
    disk::Faults,
    machine::Machine,
    random::Rng,
    small::{MARK, Stage},
};
use std::time::Duration;

/// A fault that can be aimed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Blow {
    /// All machines lose power.
    Blackout,
    /// The leader loses power.
    LeaderOff,
    /// The leader is cut off from its peers. Its packer goes on beside that of the next leader.
    LeaderDeposed,
    /// No packer reaches a volume; clients do.
    PackerCutOff,
    /// All volumes are full.
    VolumesFull,
    /// The disks of all metadata nodes are full.
    MetadataFull,
    /// A volume is lost, if every metachunk can bear it.
    VolumeLost,
}

/// A fault and its moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Aim {
    /// The fault.
    pub blow: Blow,
    /// It comes with the first such stage after `rest`.
    pub stage: Stage,
    /// Counted from the aim before, or from the start of the work.
    pub rest: Duration,
}

impl Aim {
    /// A fault at a stage. Two packers need a change of the leader first.
    pub fn at(stage: Stage, blow: Blow, rest: Duration) -> Vec<Self> {
        if stage != Stage::TakenTwice {
            return vec![Self { blow, stage, rest }];
        }
        let depose = Self { blow: Blow::LeaderDeposed, stage: Stage::PackWritten, rest };
        vec![depose, Self { blow, stage, rest: Duration::ZERO }]
    }

    /// The aims of a seed, within the losses that it can bear.
    pub(super) fn draw(rng: &mut Rng, loss: Loss) -> Vec<Self> {
        use Blow::*;
        let blows: &[Blow] = match loss {
            Loss::Bits => &[Blackout, LeaderOff, LeaderDeposed, PackerCutOff, MetadataFull],
            Loss::Volume => &[Blackout, LeaderOff, VolumesFull, VolumeLost, VolumeLost],
            Loss::Replica => &[PackerCutOff, VolumesFull],
        };
        // These would trouble the peers of a damaged replica.
        let spared = [Stage::Unsynced, Stage::TakenTwice];
        let stages = Stage::CRITICAL.into_iter();
        let stages: Vec<_> =
            stages.filter(|it| loss != Loss::Replica || !spared.contains(it)).collect();
        let rest = Duration::from_millis(rng.below(1500));
        let drawn = rng.pick(&stages).zip(rng.pick(blows));
        drawn.map(|(stage, blow)| Self::at(*stage, *blow, rest)).unwrap_or_default()
    }
}

/// The aims that are left, in order.
pub(super) struct Aims {
    pub(super) left: Vec<Aim>,
    /// When the last one struck.
    pub(super) since: Duration,
    /// How often the next one's stage had been reached when its rest ended.
    pub(super) armed: Option<u64>,
}

impl Schedule {
    /// Whether a fault still waits for its stage.
    pub fn is_aiming(&self) -> bool {
        !self.aims.left.is_empty()
    }

    pub(super) fn aim(&mut self, cluster: &mut Cluster<'_>, now: Duration) {
        let Some(&Aim { blow, stage, rest }) = self.aims.left.first() else { return };
        let reached = cluster.site.observer.reached(stage);
        match self.aims.armed {
            None if now >= self.aims.since + rest => {
                self.aims.armed = Some(reached);
                let mark = (stage == Stage::Unsynced).then_some(MARK);
                cluster.metas().iter().for_each(|meta| meta.platter().stop_before_sync_of(mark));
            }
            Some(before) if reached > before => {
                self.aims.left.remove(0);
                self.disarm(cluster, now);
                cluster.site.observer.count(&format!("fault {blow:?}"));
                cluster.site.observer.count(&format!("fault at {stage:?}"));
                self.strike(cluster, now, blow);
            }
            _ => {}
        }
    }

    /// A disk that has stopped before a sync loses power.
    pub(super) fn disarm(&mut self, cluster: &mut Cluster<'_>, now: Duration) {
        (self.aims.since, self.aims.armed) = (now, None);
        for meta in cluster.metas() {
            if meta.platter().has_stopped() {
                self.crash(cluster, now, meta.name(), true);
            }
            meta.platter().stop_before_sync_of(None);
        }
    }

    fn strike(&mut self, cluster: &mut Cluster<'_>, now: Duration, blow: Blow) {
        let (metas, servers) = (cluster.metas(), cluster.chunk_servers());
        let leader = cluster.machine(&cluster.site.observer.leader()).clone();
        // Long enough for an election, or for a connection to time out.
        let long = now + Duration::from_millis(self.rng.within(3000..6000));
        let short = now + Duration::from_millis(self.rng.within(500..2500));
        match blow {
            Blow::Blackout => {
                for machine in cluster.machines.clone() {
                    self.crash(cluster, now, machine.name(), true);
                }
            }
            Blow::LeaderDeposed if metas.len() > 1 => self.part(cluster, &[leader], &metas, long),
            Blow::LeaderOff | Blow::LeaderDeposed => self.crash(cluster, now, leader.name(), true),
            Blow::PackerCutOff => self.part(cluster, &metas, &servers, long),
            Blow::VolumesFull => self.fill(&servers, short),
            Blow::MetadataFull => self.fill(&metas, short),
            Blow::VolumeLost => self.lose_volume(cluster, now),
        }
    }

    fn part(
        &mut self,
        cluster: &Cluster<'_>,
        these: &[Machine],
        those: &[Machine],
        until: Duration,
    ) {
        for one in these.iter().map(Machine::name) {
            for other in those.iter().map(Machine::name).filter(|other| *other != one) {
                cluster.sim.partition(one, other);
                self.undo.push((until, Undo::Repair(one.to_owned(), other.to_owned())));
            }
        }
    }

    fn fill(&mut self, machines: &[Machine], until: Duration) {
        for machine in machines {
            machine.platter().set_faults(Faults { full: true, ..machine.platter().faults() });
            self.undo.push((until, Undo::Disk(machine.name().to_owned())));
        }
    }
}
