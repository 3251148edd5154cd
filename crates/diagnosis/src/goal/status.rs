//! Whether the goals are met, and the warnings about them.

use super::{
    GoalRequest, goal_flags,
    hardware::{Hardware, is_cheaper},
    implies,
};
use crate::{
    Finding, Kind, Survey,
    words::text::text,
    words::{format_bytes, format_method},
};
use model::{
    Class, Failures, Goal, Goals, Method, PolicyCount, PolicyName, Worker, trial::is_trial,
};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// The state of a goal. Sizes are bytes of object data, as of the last censuses.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct GoalStatus {
    /// The goal's policy.
    pub policy: PolicyName,
    /// The failures to survive.
    pub failures: Failures,
    /// The policy's code.
    pub method: Method,
    /// The policy's volume class.
    pub class: Option<Class>,
    /// The aliases of the policy.
    pub replaces: BTreeSet<PolicyName>,
    /// Whether it is proved that all covered objects survive the failures, and the metadata the loss of the hosts.
    pub met: bool,
    /// Whether the goal is met, and nothing remains to be rewritten.
    pub done: bool,
    /// Whether the censuses reflect the current state.
    pub exact: bool,
    /// When the oldest census began, in microseconds since 1970.
    pub counted_at: Option<u64>,
    /// The number of voting metadata nodes.
    pub voters: usize,
    /// Whether a majority of them would serve after the loss of the hosts.
    pub keeps_majority: bool,
    /// Whether the goal counts volumes on one device as separate disks.
    pub shared_disks: bool,
    /// The size of the objects that the goal covers.
    pub bytes: u64,
    /// The data that would not survive the failures.
    pub bytes_below: u64,
    /// The data that still has to get another code or volume class.
    pub bytes_to_rewrite: u64,
    /// The locked versions that keep their code until their locks end, because the goal's code has less redundancy.
    pub locked_objects: u64,
    /// Their size.
    pub locked_bytes: u64,
    /// The data that re-encoding has skipped, for all goals and transitions.
    pub stuck_bytes: u64,
    /// The small objects that are not packed yet. They are as durable as the metadata.
    pub inline_bytes: u64,
    /// The open multipart uploads, which the goal covers only once they are complete.
    pub upload_bytes: u64,
    /// The size of the other policies in the volume class that have no goal.
    pub omits: BTreeMap<PolicyName, u64>,
    /// The time that the remaining data needs at the rate limit.
    pub seconds: Option<u64>,
    /// The warnings that concern this goal.
    pub warnings: Vec<Finding>,
}

impl Survey {
    /// The state of each goal. No goal for hosts is met unless the survey has the status of the nodes.
    pub fn goal_statuses(&self) -> Vec<GoalStatus> {
        let goals = self.goals();
        goals.goals.iter().filter_map(|goal| self.goal_status(goal, &goals)).collect()
    }

    fn goal_status(&self, goal: &Goal, goals: &Goals) -> Option<GoalStatus> {
        let Goal { policy, failures, replaces, .. } = goal.clone();
        let (method, class) =
            (self.map.policy(&policy).ok()?.method, self.map.classes.get(&policy));
        let (count, hardware) =
            (self.goal_count(self.stored(), goal, method, class), self.hardware(class, &[]));
        // Restored chunk maps may name chunks that are gone, and a repair can find a loss that no chunk map shows.
        let is_in_doubt = self.has(Kind::Recovering) || self.has(Kind::ObjectsLost);
        let exact = self.is_exact()
            && goal.epoch <= self.map.epoch
            && self.partitions.values().all(|report| report.proves_goals(self.map.epoch))
            && !is_in_doubt;
        let keeps_majority = failures.hosts == 0 || hardware.keeps_majority(failures.hosts);
        // `count` is in volumes, and older chunks may still be together on one disk.
        let on_real_disks = hardware.fits_despite_sharing(failures, method);
        let is_spread = |count: &PolicyCount| {
            let losses = i32::from(failures.hosts) + i32::from(failures.disks);
            !goal.covers(&count.policy) || (count.crowded == 0 && count.disk_losses >= Some(losses))
        };
        let mut counts = self.censuses().flat_map(|census| &census.policies);
        let survives = count.below_bytes == 0 && (!on_real_disks || counts.all(is_spread));
        let met = exact && keeps_majority && survives;

        let below = (count.below_bytes > 0).then(|| Finding::BelowGoal {
            policy: policy.clone(),
            failures,
            bytes: count.below_bytes,
            bytes_to_move: count.move_bytes,
        });
        let stuck = match goals.is_dormant(goal) {
            _ if count.rewrite_bytes == 0 => None,
            true => {
                let flags = goal_flags(&policy, failures, hardware.shares_disks());
                Some(Finding::ReencodeStuck {
                    reason: format!(
                        "the goal of {policy} comes from a backup, and may be outdated"
                    ),
                    remedy: text!(Say "confirm it with ", Run "redundancy set {flags}", Say ", or set another"),
                })
            }
            false => self.reencode_stuck(),
        };
        let fit = if on_real_disks { Vec::new() } else { fit_warnings(&hardware, goal, method) };
        let warnings = below.into_iter().chain(stuck).chain(fit);
        Some(GoalStatus {
            met,
            done: met && count.rewrite_bytes == 0,
            exact,
            counted_at: self.worker(model::Worker::Census).proof,
            voters: hardware.voters(),
            keeps_majority,
            shared_disks: failures.disks > 0 && hardware.shares_disks() && !on_real_disks,
            bytes: count.bytes,
            bytes_below: count.below_bytes,
            bytes_to_rewrite: count.rewrite_bytes,
            locked_objects: count.kept.objects,
            locked_bytes: count.kept.bytes,
            stuck_bytes: self.stuck_bytes(),
            inline_bytes: count.inline_bytes,
            upload_bytes: count.upload_bytes,
            omits: self.omitted_by(goal, class),
            seconds: self.rewrite_seconds(goal, method, class),
            warnings: warnings.collect(),
            class: class.cloned(),
            policy,
            failures,
            method,
            replaces,
        })
    }

    /// The warnings about all goals and transitions.
    pub(crate) fn goal_warnings(&self) -> Vec<Finding> {
        let of_goals = self.goal_statuses().into_iter().flat_map(|status| status.warnings);
        let mut warnings = Vec::new();
        for warning in of_goals.chain(self.reencode_stuck()).chain(self.first_goal()) {
            if !warnings.contains(&warning) {
                warnings.push(warning);
            }
        }
        warnings
    }

    fn stuck_bytes(&self) -> u64 {
        self.partitions.values().map(|report| report.reencode.stuck_bytes).sum()
    }

    fn reencode_stuck(&self) -> Option<Finding> {
        const RETRIES: &str = "Cairn continues by itself once the cause is gone";
        let reports = || self.partitions.values().map(|report| &report.reencode);
        let (reason, remedy) = if self.settings.pause(Worker::Reencode, self.time).is_some() {
            (
                "its worker is paused".to_owned(),
                text!(Run "worker set reencode --resume", Say " resumes it"),
            )
        } else if let Some(why) = reports().find_map(|report| report.stuck_reason.as_ref()) {
            (format!("it skips {}: {why}", format_bytes(self.stuck_bytes())), RETRIES.into())
        } else if let Some(why) = reports().find_map(|report| report.trouble.clone()) {
            (why, "see the logs of the metadata nodes".into())
        } else {
            (reports().find_map(|report| report.waiting.clone())?, RETRIES.into())
        };
        Some(Finding::ReencodeStuck { reason, remedy })
    }

    /// Suggests a goal to a cluster that has none and has outgrown its default policy.
    fn first_goal(&self) -> Option<Finding> {
        let goals = Some(self.goals()).filter(|goals| goals.goals.is_empty())?;
        let (goal, default) = self.draft_goal(&GoalRequest::default(), &goals).ok()?;
        let class = self.map.classes.get(&default.name);
        self.check_class(class).ok()?;
        let hardware = self.hardware(class, &[]);
        let expected = match hardware.has_voters_for(1) {
            _ if self.uncounted() > 0 => return None,
            true => Failures { hosts: 1, disks: 0 },
            false if hardware.shares_disks() => return None,
            false => Failures { hosts: 0, disks: 1 },
        };
        if hardware.assess(expected, default.method).is_some() {
            return None;
        }
        let failures = hardware.recommend(&goal, default.method)?;
        implies(failures, expected)
            .then_some(Finding::StrongerGoal { policy: goal.policy, failures })
    }
}

/// Warns if the hardware no longer suffices for a goal and its code, or allows a better one.
fn fit_warnings(hardware: &Hardware<'_>, goal: &Goal, method: Method) -> Vec<Finding> {
    let (policy, failures) = (|| goal.policy.clone(), goal.failures);
    let current =
        hardware.assess(failures, method).filter(|_| hardware.missing_voters(failures).is_none());
    let best = hardware.code_for(goal, method);
    let Some(current) = current else {
        let missing = best
            .err()
            .unwrap_or_else(|| format!("more disks for its code, {}", format_method(method)));
        let possible = hardware.nearest(goal, method);
        return vec![Finding::GoalUnreachable { policy: policy(), failures, missing, possible }];
    };
    // Trial volumes are about to be drained, and a code that counts on them would block that.
    if hardware.volumes.iter().any(|volume| is_trial(volume)) {
        return Vec::new();
    }
    let cheaper = best.ok().filter(|best| is_cheaper(best, &current)).map(|best| {
        let (usable, usable_now) = (best.usable, current.usable);
        Finding::CheaperCode { policy: policy(), failures, method: best.method, usable, usable_now }
    });
    let stronger = hardware.recommend(goal, method).filter(|other| {
        let is_real = other.hosts > failures.hosts || !hardware.shares_disks();
        is_real && *other != failures && implies(*other, failures)
    });
    let stronger = stronger.map(|failures| Finding::StrongerGoal { policy: policy(), failures });
    stronger.into_iter().chain(cheaper).collect()
}
