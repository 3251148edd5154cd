//! Redundancy goals: which ones the hardware allows, the plan for setting one, and whether one is met.

mod hardware;
mod plan;
mod refusal;
mod status;

pub use plan::{GoalPlan, GoalRequest};
pub use refusal::{GoalRefusal, GoalRemedy};
pub use status::GoalStatus;

use crate::{Survey, WorkerHealth, leaders};
use model::{
    Class, DataKind, Encoding, Failures, Goal, GoalCount, Goals, Method, PolicyName, StoredData,
    Worker,
};
use std::collections::BTreeMap;

/// The policy of a goal for which the operator names none.
pub(crate) const STANDARD: &str = "STANDARD";

/// The options of `cairn redundancy set` that select a goal. A goal about disks needs `--force` if volumes share one.
pub(crate) fn goal_flags(policy: &PolicyName, failures: Failures, shared_disks: bool) -> String {
    let Failures { hosts, disks } = failures;
    let force = if shared_disks && disks > 0 { " --force" } else { "" };
    let flags = format!("--host-failures {hosts} --disk-failures {disks}{force}");
    if policy.as_str() == STANDARD { flags } else { format!("{flags} --policy {policy}") }
}

/// Whether data that survives `first` also survives `second`. A lost disk does no more harm than the loss of its host.
pub(crate) fn implies(first: Failures, second: Failures) -> bool {
    let total = |failures: Failures| failures.hosts.saturating_add(failures.disks);
    first.hosts >= second.hosts && total(first) >= total(second)
}

impl Survey {
    /// The health of every worker, with re-encoding and those in gateways.
    pub fn all_workers(&self, gateways: &[crate::GatewayWorker]) -> Vec<WorkerHealth> {
        let reports = self.partitions.values().map(|report| &report.reencode);
        let reencode = WorkerHealth {
            busy: reports.clone().any(|report| report.busy),
            trouble: reports.clone().find_map(|report| report.trouble.clone()),
            per_second: reports.map(|report| report.per_second).sum(),
            permille: self.goal_statuses().iter().filter_map(GoalStatus::permille).min(),
            ..self.worker(Worker::Reencode)
        };
        let in_gateways = Worker::IN_GATEWAYS.iter().map(|&id| self.gateway_worker(id, gateways));
        self.worker_health().into_iter().chain([reencode]).chain(in_gateways).collect()
    }

    /// The newest goals that any partition's leader knows.
    pub(crate) fn goals(&self) -> Goals {
        let known = self.partitions.values().map(|report| &report.goals);
        let newest = known.max_by_key(|goals| goals.goals.iter().map(|goal| goal.epoch).max());
        newest.cloned().unwrap_or_default()
    }

    /// Whether an operator has turned compression off.
    pub fn is_compression_off(&self) -> bool {
        self.partitions.values().any(|report| report.goals.compression_off)
    }

    /// The bytes of objects that compression saves, before redundancy, as of the last census.
    pub fn saved_by_compression(&self) -> u64 {
        self.stored().map(|data| data.saved_bytes).sum()
    }

    fn stored(&self) -> impl Iterator<Item = &StoredData> + Clone {
        self.censuses().flat_map(|census| &census.stored)
    }

    /// Compares data with a goal that has this code and class.
    fn goal_count<'a>(
        &self,
        data: impl IntoIterator<Item = &'a StoredData>,
        goal: &Goal,
        method: Method,
        class: Option<&Class>,
    ) -> GoalCount {
        let new = Encoding { method, class };
        GoalCount::of(data, goal, method, class, |data| self.is_weakened(data, new))
    }

    /// Whether `new` has less redundancy than some data. Inline data counts with the parity of its policy.
    fn is_weakened(&self, data: &StoredData, new: Encoding<'_>) -> bool {
        let Some(method) = data.method else {
            let policy = self.map.policy(&data.policy);
            return policy.is_ok_and(|policy| self.map.parity(new) < policy.method.parity());
        };
        self.map.weakens(Encoding { method, class: data.class.as_ref() }, new)
    }

    /// The data of objects, without open uploads.
    fn object_data(&self) -> impl Iterator<Item = &StoredData> + Clone {
        self.stored().filter(|data| data.kind != DataKind::Upload)
    }

    /// The bytes of each policy in a volume class that neither `goal` nor another goal covers.
    fn omitted_by(&self, goal: &Goal, class: Option<&Class>) -> BTreeMap<PolicyName, u64> {
        let (goals, mut omitted) = (self.goals(), BTreeMap::new());
        for data in self.object_data().filter(|data| self.map.classes.get(&data.policy) == class) {
            if !goal.covers(&data.policy) && goals.covering(&data.policy).is_none() {
                *omitted.entry(data.policy.clone()).or_default() += data.bytes;
            }
        }
        omitted
    }

    /// The time that re-encoding needs at its rate limit. Each node converts the partitions that it leads.
    fn rewrite_seconds(&self, goal: &Goal, method: Method, class: Option<&Class>) -> Option<u64> {
        let (leaders, mut bytes_by_node) = (leaders(&self.nodes), BTreeMap::<_, u64>::new());
        for (id, report) in &self.partitions {
            let data = report.census.iter().flat_map(|census| &census.stored);
            *bytes_by_node.entry(leaders.get(id).map(|leader| leader.0)).or_default() +=
                self.goal_count(data, goal, method, class).rewrite_bytes;
        }
        bytes_by_node.into_values().max()?.checked_div(self.settings.rate(Worker::Reencode))
    }

    /// The goals whose codes fit the cluster now, but not without these volumes.
    pub(crate) fn goals_that_need(&self, ids: &[model::VolumeId]) -> impl Iterator<Item = Goal> {
        self.goals().goals.into_iter().filter(move |goal| {
            let Ok(policy) = self.map.policy(&goal.policy) else { return false };
            let fits_without = |ids| {
                let hardware = self.hardware(self.map.classes.get(&goal.policy), ids);
                hardware.assess(goal.failures, policy.method).is_some()
            };
            fits_without(&[]) && !fits_without(ids)
        })
    }
}
