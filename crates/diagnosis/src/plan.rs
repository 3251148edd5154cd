//! The effect of a drain, a rebuild or a rebalance, before it begins.

use crate::{Survey, VolumeName, health::is_target};
use model::{Administrative, Liveness, Load, PolicyName, Volume, VolumeId, Worker};
use placement::Balance;
use serde::Serialize;
use std::collections::BTreeMap;

/// The effect of draining some volumes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct DrainPlan {
    /// The volumes.
    pub volumes: Vec<VolumeName>,
    /// Their chunks.
    #[serde(flatten)]
    pub load: Load,
    /// The limit of the moves in bytes a second for each volume; 0 is none.
    pub rate: u64,
    /// How long it takes at that rate.
    pub seconds: Option<u64>,
    /// How full the other volumes will be, in per cent.
    pub fill_after: u64,
    /// A policy that the remaining hosts cannot keep so that it survives the loss of one of them,
    /// although the present ones can.
    pub crowds: Option<PolicyName>,
    /// Why it is refused.
    pub obstacle: Option<Obstacle>,
}

/// The reason for which volumes cannot be drained.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum Obstacle {
    /// Some partitions have no count.
    Uncounted,
    /// A volume is down or out: its chunks can only be rebuilt.
    Lost {
        /// The volume.
        volume: VolumeId,
    },
    /// Too few volumes would be left.
    Volumes {
        /// For this policy.
        policy: PolicyName,
        /// Its width.
        needed: usize,
        /// The volumes that would be left.
        left: usize,
    },
    /// The others lack room.
    Bytes {
        /// So many bytes.
        lacking: u64,
    },
}

/// The effect of declaring a volume lost.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct RebuildPlan {
    /// The volume.
    pub volume: VolumeName,
    /// Its chunks; unknown while some partitions have no count.
    pub load: Option<Load>,
    /// Whether it still answers, so that a drain would cost no protection.
    pub is_up: bool,
    /// The limit of repairs in bytes a second; 0 is none.
    pub rate: u64,
    /// The volumes or bytes that repairs will wait for.
    pub obstacle: Option<Obstacle>,
}

/// The effect of a rebalance, at most: chunks that find no better place stay.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct RebalancePlan {
    /// Bytes that move to even the volumes out.
    pub bytes: u64,
    /// Bytes of all chunks.
    pub total_bytes: u64,
    /// Metachunks that will survive the loss of any host and rack, and do not now.
    pub crowded: u64,
    /// How full the fullest volume is, in per cent.
    pub fullest: u64,
    /// The same afterwards.
    pub fullest_after: u64,
}

impl Survey {
    /// The effect of draining volumes, beside those that are draining already.
    pub fn drain_plan(&self, ids: &[VolumeId]) -> DrainPlan {
        let of_class = |class| {
            let (named, all) = (|it: &&Volume| ids.contains(&it.id), self.map.pool(class));
            let ids: Vec<_> = all.iter().filter(named).map(|it| it.id).collect();
            (!ids.is_empty()).then(|| self.drain_within(class, &ids))
        };
        let join = |mut all: DrainPlan, it: DrainPlan| {
            all.volumes.extend(it.volumes);
            all.load += it.load;
            (all.seconds, all.fill_after) =
                (all.seconds.max(it.seconds), all.fill_after.max(it.fill_after));
            DrainPlan {
                crowds: all.crowds.or(it.crowds),
                obstacle: all.obstacle.or(it.obstacle),
                ..all
            }
        };
        let plans = self.map.volume_classes().into_iter().filter_map(of_class);
        plans.reduce(join).unwrap_or_else(|| self.drain_within(None, ids))
    }

    /// The effect of rebuilding a volume's chunks on the others.
    pub fn rebuild_plan(&self, volume: &Volume) -> RebuildPlan {
        let load = (self.uncounted() == 0).then(|| self.load(volume.id));
        let others = self.pool(volume.class()).filter(|it| is_target(it) && it.id != volume.id);
        RebuildPlan {
            volume: volume.into(),
            load,
            is_up: volume.liveness == Liveness::Up,
            rate: self.settings.rate(Worker::Repair),
            obstacle: self.shortage(volume.class(), others, load.unwrap_or_default().bytes),
        }
    }

    /// The volumes or bytes that `others` lack to take more chunks.
    fn shortage<'a>(
        &self,
        class: Option<&model::Class>,
        others: impl Iterator<Item = &'a Volume>,
        bytes: u64,
    ) -> Option<Obstacle> {
        let (left, free) = others.fold((0, 0), |sum, it| (sum.0 + 1, sum.1 + it.free));
        match self.widest(class) {
            Some((policy, method)) if left < method.width() => {
                Some(Obstacle::Volumes { policy, needed: method.width(), left })
            }
            _ => (bytes > free).then(|| Obstacle::Bytes { lacking: bytes - free }),
        }
    }

    fn drain_within(&self, class: Option<&model::Class>, ids: &[VolumeId]) -> DrainPlan {
        let named = || self.map.volumes.iter().filter(|volume| ids.contains(&volume.id));
        let before = || self.pool(class).filter(|volume| is_target(volume));
        let others = || before().filter(|volume| !ids.contains(&volume.id));
        let mut load = Load::default();
        named().for_each(|volume| load += self.load(volume.id));
        let draining = self.pool(class).filter(|it| it.administrative == Administrative::Draining);
        let earlier = draining.filter(|it| !ids.contains(&it.id)).map(|it| self.load(it.id).bytes);
        let bytes = load.bytes + earlier.sum::<u64>();
        let (capacity, free) =
            others().fold((0, 0), |sum, it| (sum.0 + it.capacity, sum.1 + it.free));

        let is_lost = |it: &&Volume| {
            it.liveness == Liveness::Down || it.administrative == Administrative::Out
        };
        let obstacle = match named().find(is_lost) {
            _ if self.uncounted() > 0 => Some(Obstacle::Uncounted),
            Some(volume) => Some(Obstacle::Lost { volume: volume.id }),
            None => self.shortage(class, others(), bytes),
        };
        let counts = self.censuses().flat_map(|census| &census.policies);
        let mut counts = counts.filter(|it| self.map.classes.get(&it.policy) == class);
        let crowds =
            counts.find(|it| spreads(before(), it.method) && !spreads(others(), it.method));
        let rate = self.settings.rate(Worker::Moves);
        // Each source and each target has the rate.
        let largest = named().map(|volume| self.load(volume.id).bytes).max().unwrap_or(0);
        DrainPlan {
            volumes: named().map(Into::into).collect(),
            load,
            rate,
            seconds: largest.max(load.bytes / others().count().max(1) as u64).checked_div(rate),
            fill_after: percent(capacity.saturating_sub(free) + bytes, capacity),
            crowds: crowds.map(|count| count.policy.clone()),
            obstacle,
        }
    }

    /// The effect of a rebalance.
    pub fn rebalance_plan(&self) -> RebalancePlan {
        let balances: Vec<_> =
            self.censuses().map(|it| Balance::new(&self.map.volumes, &it.volumes)).collect();
        let surplus =
            |it: &Volume| balances.iter().map(|balance| balance.surplus(it.id)).sum::<u64>();
        let serving = || self.volumes().filter(|volume| is_target(volume) && !volume.is_remote());
        let used = |it: &Volume| it.capacity.saturating_sub(it.free);
        let mean = percent(serving().map(used).sum(), serving().map(|it| it.capacity).sum());
        let after = |it: &Volume| percent(used(it).saturating_sub(surplus(it)), it.capacity);
        RebalancePlan {
            bytes: serving().map(surplus).sum(),
            total_bytes: self.volumes().map(|volume| self.load(volume.id).bytes).sum(),
            crowded: self.crowded(),
            fullest: serving().map(|it| percent(used(it), it.capacity)).max().unwrap_or(0),
            fullest_after: serving().map(after).fold(mean, u64::max),
        }
    }
}

/// Whether some volumes can take a metachunk so that it survives the loss of any of their hosts.
fn spreads<'a>(volumes: impl Iterator<Item = &'a Volume>, method: model::Method) -> bool {
    let mut hosts = BTreeMap::<_, usize>::new();
    volumes.for_each(|volume| *hosts.entry(volume.location.host()).or_default() += 1);
    hosts.values().map(|count| method.parity().min(*count)).sum::<usize>() >= method.width()
}

fn percent(part: u64, whole: u64) -> u64 {
    (part as f64 * 100.0 / whole.max(1) as f64).round() as u64
}
