//! The default policy of a single server whose operator has chosen none.

use crate::disk_losses_after_placing;
use model::{
    Administrative, ClusterMap, Goals, Liveness, Policy, Volume, fitting_policy, trial::is_trial,
    volumes_by_disk,
};

/// The policy that should become the default, if there is one: the policy of a new store on these disks, if its
/// objects survive the loss of more disks. Otherwise a wider and cheaper code, if it leaves one disk spare, so that a
/// disk which was added to replace another one does not block the drain.
pub fn better_default<'a>(map: &'a ClusterMap, goals: &Goals) -> Option<&'a Policy> {
    let built_in = Policy::built_in();
    let is_untouched = |policy: &&Policy| {
        built_in.contains(policy)
            && !map.classes.contains_key(&policy.name)
            && goals.covering(&policy.name).is_none()
    };
    let fitting = |disks: usize| {
        let policy = map.policies.iter().find(|it| it.name.as_str() == fitting_policy(disks));
        policy.filter(is_untouched).filter(|policy| goals.allows(map, &policy.name))
    };
    let current = map.policy(&map.default_policy).ok()?;
    let width = current.method.width();
    if fitting(width) != Some(current) {
        return None;
    }

    let pool = map.volumes.iter().filter(|volume| volume.exists() && volume.class().is_none());
    let counts = |volume: &&Volume| {
        volume.liveness == Liveness::Up
            && volume.administrative == Administrative::In
            && volume.vitals.disk.is_some()
            && !is_trial(volume)
    };
    let volumes: Vec<_> = pool.clone().filter(counts).collect();
    let disks = volumes_by_disk(volumes.iter().copied()).len();
    let losses = |policy: &Policy| disk_losses_after_placing(&volumes, policy.method);
    // A narrower code is safer where volumes share disks. A missing disk is no reason for one.
    let is_complete = volumes.len() == pool.count() && volumes.len() >= width;
    let is_wider = |policy: &&Policy| policy.method.width() > width;
    let safer = fitting(disks).filter(|policy| losses(policy) > losses(current));
    let safer = safer.filter(|policy| is_complete || is_wider(policy));
    safer.or_else(|| fitting(disks.saturating_sub(1)).filter(is_wider))
}
