//! Redundancy goals: how many hosts and disks may fail.
//!
//! A goal has a storage policy that meets it, and may *replace* other policies, whose data then follows the goal. The
//! goal *covers* its own policy and the replaced ones. The name of a replaced policy stays an alias for ever,
//! because stored data keeps that name.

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
use model::{Class, Goal, Policy, PolicyName};
use std::collections::BTreeSet;

/// Sets a goal, together with the definition of the policy that meets it.
pub(crate) fn set(cx: &mut ApplyContext, command: &SetGoal) -> Result<CommandResponse, ApplyError> {
    let policy = &command.policy;
    check(cx, command)?;
    let replaces = take_over_earlier_goals(cx, command)?;
    class::set_policy(cx, policy, command.class.as_ref(), command.make_default)?;
    let cluster = cluster::existing(cx)?;
    let epoch = cluster.epoch + 1;
    let goal = Goal { policy: policy.name.clone(), failures: command.failures, replaces, epoch };
    kv::put(&mut cx.txn, goal::key(&policy.name), &GoalRecord { goal, reserved: None })?;
    cluster::save_changed(cx, cluster)?;
    cluster::check_min_parity(cx, &policy.name)?;
    Ok(CommandResponse::Done)
}

/// Deletes the goals of the policies that the new goal covers. Returns all policies that the new goal replaces: those
/// in the command, and those that the deleted goals replaced.
fn take_over_earlier_goals(
    cx: &mut ApplyContext,
    command: &SetGoal,
) -> Result<BTreeSet<PolicyName>, ApplyError> {
    let mut covered = command.replaces.clone();
    covered.insert(command.policy.name.clone());
    for earlier in read::goals(&cx.txn)?.goals {
        if covered.contains(&earlier.policy) {
            cx.txn.delete(goal::key(&earlier.policy).into_bytes());
            covered.extend(earlier.replaces);
            continue;
        }
        // The earlier goal stays, and a policy can follow only one goal.
        let covered_twice = covered.intersection(&earlier.replaces).next().cloned();
        if let Some(policy) = covered_twice {
            return Err(Reason::PolicyFollowsGoal { policy, goal: earlier.policy }.into());
        }
    }
    covered.remove(&command.policy.name);
    Ok(covered)
}

fn check(cx: &ApplyContext, command: &SetGoal) -> Result<(), ApplyError> {
    let map = read::cluster_map(&cx.txn)?.ok_or(Reason::ClusterNotInitialized)?;
    if map.epoch != command.epoch {
        return Err(Reason::PlanOutdated.into());
    }
    let volumes = map.pool(command.class.as_ref());
    if volumes.iter().any(|volume| volume.exists() && volume.is_remote()) {
        return Err(Reason::GoalAtProvider.into());
    }
    let method = command.policy.method;
    let survives_failures = command.failures.chunks_per_host(method).is_some();
    if !survives_failures {
        return Err(Reason::TooLittleParity { method, failures: command.failures }.into());
    }
    for name in &command.replaces {
        let exists = map.policies.iter().any(|policy| policy.name == *name);
        if !exists && *name != command.policy.name {
            return Err(Reason::NoSuchPolicy { policy: name.clone() }.into());
        }
    }
    Ok(())
}

/// Rejects a change of the definition or the class of a policy that a goal covers. `class` is `None` if the command
/// keeps the class, and `Some(None)` if the command removes it.
pub(crate) fn permit_definition(
    cx: &ApplyContext,
    policy: &Policy,
    class: Option<Option<&Class>>,
) -> Result<(), ApplyError> {
    let goals = read::goals(&cx.txn)?;
    let Some(goal) = goals.covering(&policy.name) else { return Ok(()) };
    let map = read::cluster_map(&cx.txn)?.ok_or(Reason::ClusterNotInitialized)?;
    let keeps_class = match class {
        None => true,
        Some(new_class) => new_class == map.classes.get(&policy.name),
    };
    let keeps_definition = map.policies.contains(policy);
    if keeps_class && keeps_definition {
        return Ok(());
    }
    Err(Reason::PolicyFollowsGoal { policy: policy.name.clone(), goal: goal.policy.clone() }.into())
}
