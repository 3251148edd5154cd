//! The effect of a drain, a rebuild or a rebalance, before it begins.

use crate::{Survey, VolumeName, health::is_target};
use model::{Administrative, Liveness, Load, PolicyName, Volume, VolumeId, Worker};
use placement::VolumeBalance;
use serde::Serialize;
use std::collections::BTreeMap;

/// The effect of draining some volumes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct DrainPlan {
    /// The volumes to drain.
    pub volumes: Vec<VolumeName>,
    /// The number and size of their chunks.
    #[serde(flatten)]
    pub load: Load,
    /// The rate limit of moves, in bytes per second per volume; 0 is unlimited.
    pub rate: u64,
    /// The duration at that rate.
    pub seconds: Option<u64>,
    /// How full the other volumes will be, in per cent.
    pub fill_after: u64,
    /// A policy that can be placed to survive a host loss now, but not after the drain.
    pub crowds: Option<PolicyName>,
    /// Why the drain is rejected.
    pub obstacle: Option<Obstacle>,
}

/// The reason for which volumes cannot be drained.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum Obstacle {
    /// Some partitions have no census.
    Uncounted,
    /// A volume is down or out: its chunks can only be rebuilt.
    Lost {
        /// The volume.
        volume: VolumeId,
    },
    /// Too few volumes would be left.
    Volumes {
        /// The policy that would have too few volumes.
        policy: PolicyName,
        /// The policy's width.
        needed: usize,
        /// The volumes that would be left.
        left: usize,
    },
    /// The remaining volumes lack free space.
    Bytes {
        /// The shortfall in bytes.
        lacking: u64,
    },
    /// The remaining volumes cannot hold a goal's code so that it survives the goal's failures.
    Goal {
        /// The goal's policy.
        policy: PolicyName,
    },
    /// The remaining volumes share so few disks that objects would no longer survive the loss of one.
    Disks {
        /// The policy of those objects.
        policy: PolicyName,
    },
}

/// The effect of declaring a volume lost.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct RebuildPlan {
    /// The volume.
    pub volume: VolumeName,
    /// The volume's chunks; unknown while some partitions have no census.
    pub load: Option<Load>,
    /// Whether the volume is still up, so that a drain would cost no redundancy.
    pub is_up: bool,
    /// The rate limit of repairs, in bytes per second; 0 is unlimited.
    pub rate: u64,
    /// The shortage of volumes or free space that will delay repairs, if any.
    pub obstacle: Option<Obstacle>,
}

/// An upper bound on the effect of a rebalance: chunks without a better placement stay.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct RebalancePlan {
    /// The bytes that move to even out the volumes.
    pub bytes: u64,
    /// Bytes of all chunks.
    pub total_bytes: u64,
    /// The number of metachunks that will be spread to survive the loss of any host or rack.
    pub crowded: u64,
    /// How full the fullest volume is, in per cent.
    pub fullest: u64,
    /// How full the fullest volume will be afterwards, in per cent.
    pub fullest_after: u64,
}

impl Survey {
    /// The effect of draining volumes, in addition to those that are already draining.
    pub fn drain_plan(&self, ids: &[VolumeId]) -> DrainPlan {
        let plan_for_class = |class| {
            let (selected, pool) =
                (|volume: &&Volume| ids.contains(&volume.id), self.map.pool(class));
            let ids: Vec<_> = pool.iter().filter(selected).map(|volume| volume.id).collect();
            (!ids.is_empty()).then(|| self.drain_plan_for_class(class, &ids))
        };
        let join = |mut combined: DrainPlan, plan: DrainPlan| {
            combined.volumes.extend(plan.volumes);
            combined.load += plan.load;
            (combined.seconds, combined.fill_after) =
                (combined.seconds.max(plan.seconds), combined.fill_after.max(plan.fill_after));
            DrainPlan {
                crowds: combined.crowds.or(plan.crowds),
                obstacle: combined.obstacle.or(plan.obstacle),
                ..combined
            }
        };
        let plans = self.map.volume_classes().into_iter().filter_map(plan_for_class);
        plans.reduce(join).unwrap_or_else(|| self.drain_plan_for_class(None, ids))
    }

    /// The effect of rebuilding a volume's chunks on the others.
    pub fn rebuild_plan(&self, volume: &Volume) -> RebuildPlan {
        let load = (self.uncounted() == 0).then(|| self.load(volume.id));
        let others =
            self.pool(volume.class()).filter(|other| is_target(other) && other.id != volume.id);
        RebuildPlan {
            volume: self.name_of(volume),
            load,
            is_up: volume.liveness == Liveness::Up,
            rate: self.settings.rate(Worker::Repair),
            obstacle: self.shortage(volume.class(), others, load.unwrap_or_default().bytes),
        }
    }

    /// The shortage of volumes or free space, if any, that keeps `others` from accepting `bytes` of chunks.
    fn shortage<'a>(
        &self,
        class: Option<&model::Class>,
        others: impl Iterator<Item = &'a Volume>,
        bytes: u64,
    ) -> Option<Obstacle> {
        let (left, free) = others.fold((0, 0), |sum, volume| (sum.0 + 1, sum.1 + volume.free));
        match self.widest_policy(class) {
            Some((policy, method)) if left < method.width() => {
                Some(Obstacle::Volumes { policy, needed: method.width(), left })
            }
            _ => (bytes > free).then(|| Obstacle::Bytes { lacking: bytes - free }),
        }
    }

    /// Whether a single server's objects survive the loss of a disk only with these volumes. In a cluster, the plan
    /// warns of crowded hosts instead.
    fn disk_shortage(&self, class: Option<&model::Class>, ids: &[VolumeId]) -> Option<Obstacle> {
        let (policy, method) = self.widest_policy(class).filter(|_| self.hosts().len() == 1)?;
        let survives = |without| self.disk_losses_with(&policy, method, without) > 0;
        let needs_volumes = survives(&[]) && !survives(ids);
        needs_volumes.then_some(Obstacle::Disks { policy })
    }

    fn drain_plan_for_class(&self, class: Option<&model::Class>, ids: &[VolumeId]) -> DrainPlan {
        let selected = || self.map.volumes.iter().filter(|volume| ids.contains(&volume.id));
        let current_targets = || self.pool(class).filter(|volume| is_target(volume));
        let others = || current_targets().filter(|volume| !ids.contains(&volume.id));
        let mut load = Load::default();
        selected().for_each(|volume| load += self.load(volume.id));
        let draining =
            self.pool(class).filter(|volume| volume.administrative == Administrative::Draining);
        let already_draining = draining
            .filter(|volume| !ids.contains(&volume.id))
            .map(|volume| self.load(volume.id).bytes);
        let bytes = load.bytes + already_draining.sum::<u64>();
        let (capacity, free) =
            others().fold((0, 0), |sum, volume| (sum.0 + volume.capacity, sum.1 + volume.free));

        let is_lost = |volume: &&Volume| {
            volume.liveness == Liveness::Down || volume.administrative == Administrative::Out
        };
        let obstacle = match selected().find(is_lost) {
            _ if self.uncounted() > 0 => Some(Obstacle::Uncounted),
            Some(volume) => Some(Obstacle::Lost { volume: volume.id }),
            None => self
                .goals_that_need(ids)
                .next()
                .map(|goal| Obstacle::Goal { policy: goal.policy })
                .or_else(|| self.shortage(class, others(), bytes))
                .or_else(|| self.disk_shortage(class, ids)),
        };
        let counts = self.censuses().flat_map(|census| &census.policies);
        let mut counts = counts.filter(|count| self.map.classes.get(&count.policy) == class);
        let crowds = counts.find(|count| {
            can_survive_host_loss(current_targets(), count.method)
                && !can_survive_host_loss(others(), count.method)
        });
        let rate = self.settings.rate(Worker::Moves);
        // The rate limit applies to each source and each target separately.
        let largest = selected().map(|volume| self.load(volume.id).bytes).max().unwrap_or(0);
        DrainPlan {
            volumes: selected().map(|volume| self.name_of(volume)).collect(),
            load,
            rate,
            seconds: largest.max(load.bytes / others().count().max(1) as u64).checked_div(rate),
            fill_after: percent(capacity.saturating_sub(free) + bytes, capacity),
            crowds: crowds.map(|count| count.policy.clone()),
            obstacle,
        }
    }

    /// The balance of each partition that has a census.
    pub(crate) fn balances(&self) -> Vec<VolumeBalance> {
        self.censuses()
            .map(|census| VolumeBalance::new(&self.map.volumes, &census.volumes))
            .collect()
    }

    /// The effect of a rebalance.
    pub fn rebalance_plan(&self) -> RebalancePlan {
        let balances = self.balances();
        let surplus = |volume: &Volume| {
            balances.iter().map(|balance| balance.surplus(volume.id)).sum::<u64>()
        };
        let serving = || self.volumes().filter(|volume| is_target(volume) && !volume.is_remote());
        let used = |volume: &Volume| volume.capacity.saturating_sub(volume.free);
        let mean =
            percent(serving().map(used).sum(), serving().map(|volume| volume.capacity).sum());
        let fill_after_rebalance = |volume: &Volume| {
            percent(used(volume).saturating_sub(surplus(volume)), volume.capacity)
        };
        RebalancePlan {
            bytes: serving().map(surplus).sum(),
            total_bytes: self.volumes().map(|volume| self.load(volume.id).bytes).sum(),
            crowded: self.crowded(),
            fullest: serving()
                .map(|volume| percent(used(volume), volume.capacity))
                .max()
                .unwrap_or(0),
            fullest_after: serving().map(fill_after_rebalance).fold(mean, u64::max),
        }
    }
}

/// Whether a metachunk can be placed on `volumes` so that it survives the loss of any one host.
fn can_survive_host_loss<'a>(
    volumes: impl Iterator<Item = &'a Volume>,
    method: model::Method,
) -> bool {
    let mut hosts = BTreeMap::<_, usize>::new();
    volumes.for_each(|volume| *hosts.entry(volume.location.host()).or_default() += 1);
    hosts.values().map(|count| method.parity().min(*count)).sum::<usize>() >= method.width()
}

fn percent(part: u64, total: u64) -> u64 {
    (part as f64 * 100.0 / total.max(1) as f64).round() as u64
}
