//! Redundancy goals. A name that a goal replaces stays an alias for ever, because stored data keeps that name.

use super::{class, cluster};
use crate::{
    CommandResponse, SetGoal,
    error::ApplyError,
    kv::{
        self,
        admin::goal::{self, GoalRecord},
    },
    machine::ApplyContext,
    read,
    reason::Reason,
};
use model::{Class, Goal, Policy};

pub(crate) fn set(cx: &mut ApplyContext, command: &SetGoal) -> Result<CommandResponse, ApplyError> {
    let SetGoal { ref policy, failures, make_default, .. } = *command;
    check(cx, command)?;
    let mut covered = command.replaces.clone();
    covered.insert(policy.name.clone());
    for earlier in read::goals(&cx.txn)?.goals {
        if covered.contains(&earlier.policy) {
            cx.txn.delete(goal::key(&earlier.policy).into_bytes());
            covered.extend(earlier.replaces);
        } else if let Some(policy) = covered.intersection(&earlier.replaces).next().cloned() {
            return Err(Reason::PolicyFollowsGoal { policy, goal: earlier.policy }.into());
        }
    }
    covered.remove(&policy.name);
    class::set_policy(cx, policy, command.class.as_ref(), make_default)?;
    let cluster = cluster::existing(cx)?;
    let epoch = cluster.epoch + 1;
    let goal = Goal { policy: policy.name.clone(), failures, replaces: covered, epoch };
    kv::put(&mut cx.txn, goal::key(&policy.name), &GoalRecord { goal, reserved: None })?;
    cluster::save_changed(cx, cluster)?;
    cluster::check_min_parity(cx, &policy.name)?;
    Ok(CommandResponse::Done)
}

fn check(cx: &ApplyContext, command: &SetGoal) -> Result<(), ApplyError> {
    let SetGoal { ref policy, failures, ref replaces, .. } = *command;
    let map = read::cluster_map(&cx.txn)?.ok_or(Reason::ClusterNotInitialized)?;
    let mut unknown = replaces.clone();
    for known in map.policies.iter().chain([policy]) {
        unknown.remove(&known.name);
    }
    let pool = map.pool(command.class.as_ref());
    let reason = if map.epoch != command.epoch {
        Reason::PlanOutdated
    } else if pool.iter().any(|volume| volume.exists() && volume.is_remote()) {
        Reason::GoalAtProvider
    } else if failures.chunks_per_host(policy.method).is_none() {
        Reason::TooLittleParity { method: policy.method, failures }
    } else if let Some(policy) = unknown.pop_first() {
        Reason::NoSuchPolicy { policy }
    } else {
        return Ok(());
    };
    Err(reason.into())
}

/// Rejects another definition for a policy that a goal covers. `class` is `None` if the command keeps the class.
pub(crate) fn permit_definition(
    cx: &ApplyContext,
    policy: &Policy,
    class: Option<Option<&Class>>,
) -> Result<(), ApplyError> {
    let goals = read::goals(&cx.txn)?;
    let Some(goal) = goals.covering(&policy.name) else { return Ok(()) };
    let map = read::cluster_map(&cx.txn)?.ok_or(Reason::ClusterNotInitialized)?;
    let keeps_class = class.is_none_or(|class| class == map.classes.get(&policy.name));
    if keeps_class && map.policies.contains(policy) {
        return Ok(());
    }
    Err(Reason::PolicyFollowsGoal { policy: policy.name.clone(), goal: goal.policy.clone() }.into())
}
