//! Data that an operator should move or re-encode after adding disks.

use super::volume_arguments;
use crate::{
    Finding, GoalRequest, Obstacle, Survey, Text, Topic, goal::goal_flags, health::is_target,
    words::format_count, words::text::text,
};
use model::{Administrative, Liveness, PolicyName, Volume, VolumeId, trial::is_trial};
use std::collections::BTreeSet;

/// Whether a volume has registered, and its server has not reported on it yet.
fn awaits_first_heartbeat(volume: &Volume) -> bool {
    is_target(volume) && !volume.is_remote() && volume.vitals.scrub.is_none()
}

impl Survey {
    /// Whether a trial volume has no chunks in use and gets none, so that its server is about to remove it.
    pub(crate) fn is_drained_trial(&self, volume: &Volume) -> bool {
        let is_leaving =
            matches!(volume.administrative, Administrative::Draining | Administrative::Out);
        is_trial(volume) && is_leaving && self.load(volume.id).chunks == 0
    }

    pub(crate) fn trial_warning(&self) -> Option<Finding> {
        let is_in_use = |volume: &&Volume| {
            is_trial(volume)
                && volume.liveness == Liveness::Up
                && volume.administrative != Administrative::Out
                && !self.is_drained_trial(volume)
        };
        let in_use = Vec::from_iter(self.volumes().filter(is_in_use));
        if in_use.is_empty() {
            return None;
        }
        let volumes = Vec::from_iter(in_use.iter().map(|volume| volume.id));
        let remedy = if in_use.iter().all(|it| it.administrative == Administrative::Draining) {
            "wait until the trial volumes are drained".into()
        } else if self.volumes().any(awaits_first_heartbeat) {
            // New volumes register one by one. Advice for only some of them would be a weaker code.
            "wait until all listed disks have reported".into()
        } else {
            self.step_to_drain(&volumes)
        };
        Some(Finding::TrialVolumes { volumes, remedy })
    }

    /// The former default policies whose objects cannot survive the loss of a disk, if new objects do.
    fn unprotected_policies(&self) -> BTreeSet<PolicyName> {
        let goals = self.goals();
        let survives = |policy: &PolicyName, method| self.disk_losses_with(policy, method, &[]) > 0;
        let default = self.map.policy(goals.resolve(&self.map.default_policy));
        if !default.is_ok_and(|default| survives(&default.name, default.method)) {
            return BTreeSet::new();
        }
        let counts = self.censuses().flat_map(|census| &census.policies);
        let former = counts.filter(|count| {
            goals.former_defaults.contains_key(&count.policy)
                && goals.covering(&count.policy).is_none()
                && count.now.losses >= count.method.parity() as i32
                && count.disk_losses == Some(0)
                && !survives(&count.policy, count.method)
        });
        former.map(|count| count.policy.clone()).collect()
    }

    pub(crate) fn unprotected_warning(&self) -> Option<Finding> {
        let policies = Vec::from_iter(self.unprotected_policies());
        if policies.is_empty() {
            return None;
        }
        let request = GoalRequest { include: policies.clone(), ..GoalRequest::default() };
        let plan = self.goal_plan(&request).ok().filter(|plan| !plan.weakens());
        let mut flags = match plan.filter(|plan| plan.method.parity() > 0) {
            Some(plan) => format!("--yes {}", goal_flags(&plan.policy, plan.failures, false)),
            None => "--plan".to_owned(),
        };
        flags.extend(policies.iter().map(|name| format!(" --include {name}")));
        let remedy = text!(Say "re-encode them with ", Run "redundancy set {flags}");
        Some(Finding::UnprotectedObjects { policies, remedy })
    }

    fn step_to_drain(&self, volumes: &[VolumeId]) -> Text {
        let plan = self.drain_plan(volumes);
        let ids = volume_arguments(volumes);
        let step = match &plan.obstacle {
            None => self.step_to_add_redundancy(volumes).or_else(|| Some(text!(
                Say "move the objects off the trial volumes with ", Run "volume drain {ids} --wait 1d"
            ))),
            Some(Obstacle::Volumes { .. } | Obstacle::Disks { .. } | Obstacle::Goal { .. }) => {
                self.step_to_reencode(volumes)
            }
            Some(_) => None,
        };
        step.unwrap_or_else(|| {
            let obstacle = crate::advice(Topic::Drain(&plan)).verdict;
            text!(Say "the trial volumes cannot be drained yet, because {obstacle}")
        })
    }

    /// A store that began on one volume has no redundancy, and more disks would only be more ways to lose it.
    fn step_to_add_redundancy(&self, leaving: &[VolumeId]) -> Option<Text> {
        let default = self.map.policy(&self.map.default_policy).ok()?;
        let staying = self.pool(None).filter(|it| it.takes_chunks() && !leaving.contains(&it.id));
        let has_goal = self.goals().covering(&default.name).is_some();
        let has_no_parity = !has_goal && default.method.parity() == 0 && staying.count() >= 2;
        if !has_no_parity && self.unprotected_policies().is_empty() {
            return None;
        }
        self.step_to_reencode(leaving)
    }

    /// The step that makes the objects fit the other volumes, if there is one.
    fn step_to_reencode(&self, leaving: &[VolumeId]) -> Option<Text> {
        let without = Vec::from_iter(leaving.iter().map(ToString::to_string));
        let request = GoalRequest { without, ..GoalRequest::default() };
        let request = GoalRequest { force: self.goal_plan(&request).is_err(), ..request };
        let blocking = self.goal_plan(&request).ok()?.blocking;
        let include = Vec::from_iter(&blocking | &self.unprotected_policies());
        let request = GoalRequest { include, ..request };
        let plan = self.goal_plan(&request).ok()?;
        if plan.locks_block_drain {
            let step = "locked versions need more volumes than are listed: list more disks in \
                        `volumes`, or keep the trial volumes until the locks end";
            return Some(step.into());
        }
        let has_code = self.map.policy(&plan.policy).is_ok_and(|it| it.method == plan.method);
        if plan.previous.is_some() && has_code && request.include.is_empty() {
            let wait = text!(Say "wait for the re-encoding with ", Run "redundancy show --wait 1d");
            return (plan.bytes_to_rewrite > 0).then_some(wait);
        }
        let flags = plan.flags();
        let outcome = match plan.method.parity() {
            0 => "without redundancy".to_owned(),
            losses => format!("to survive the loss of {}", format_count(losses as u64, "disk")),
        };
        let alternative =
            if plan.method.parity() < 2 { "list more disks in `volumes`, or " } else { "" };
        Some(text!(
            Say "{alternative}re-encode the objects for the listed disks, {outcome}, with ",
            Run "redundancy set --yes {flags}"
        ))
    }

    /// Warns of full volumes that a rebalance would relieve.
    pub(crate) fn rebalance_warning(&self) -> Option<Finding> {
        if !self.volumes().any(Volume::is_full) {
            return None;
        }
        let balances = self.balances();
        let counts = self.censuses().flat_map(|census| &census.policies);
        let metachunks: u64 = counts.map(|count| count.metachunks).sum();
        let has_surplus = |volume: &Volume| balances.iter().any(|it| it.surplus(volume.id) > 0);
        // No volume may have two chunks of a metachunk, however large it is.
        let can_take_more = |volume: &Volume| {
            volume.takes_chunks()
                && !has_surplus(volume)
                && self.load(volume.id).chunks < metachunks
        };
        let can_be_relieved = |volume: &&Volume| {
            volume.is_full() && has_surplus(volume) && self.pool(volume.class()).any(can_take_more)
        };
        let volumes = Vec::from_iter(self.volumes().filter(can_be_relieved).map(|it| it.id));
        (!volumes.is_empty()).then_some(Finding::RebalanceNeeded { volumes })
    }
}
