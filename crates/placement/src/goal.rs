//! Compares stored extents with the redundancy goals.

use crate::FailureDomains;
use model::{ClusterMap, Extent, Failures, Goals, Spread, VolumeId};
use std::{collections::BTreeSet, sync::Arc};

/// The goals of one cluster map. The census, moves and re-encoding all judge by these rules.
#[derive(Debug, Clone)]
pub struct GoalRules {
    map: Arc<ClusterMap>,
    goals: Arc<Goals>,
    domains: FailureDomains,
}

impl GoalRules {
    /// The map and the goals must have the same epoch.
    pub fn new(map: Arc<ClusterMap>, goals: Arc<Goals>) -> Self {
        Self { domains: FailureDomains::new(&map.volumes), map, goals }
    }

    /// The failure domains of the map.
    pub fn domains(&self) -> &FailureDomains {
        &self.domains
    }

    /// The further volumes that an extent can lose after its goal's hosts. Every referenced chunk counts.
    pub fn margin(&self, extent: &Extent) -> i32 {
        let goal = self.goals.covering(&extent.policy);
        self.margin_without(
            extent,
            goal.map(|goal| goal.failures).unwrap_or_default(),
            &BTreeSet::new(),
        )
    }

    /// Whether an extent survives the failures of its goal, or has no goal. Every referenced chunk counts.
    pub fn survives(&self, extent: &Extent) -> bool {
        self.survives_without(extent, &BTreeSet::new())
    }

    /// As [`Self::survives`], without the chunks on some volumes.
    pub fn survives_without(&self, extent: &Extent, off: &BTreeSet<VolumeId>) -> bool {
        self.goals.covering(&extent.policy).is_none_or(|goal| {
            self.margin_without(extent, goal.failures, off) >= goal.failures.disks.into()
        })
    }

    fn margin_without(&self, extent: &Extent, failures: Failures, off: &BTreeSet<VolumeId>) -> i32 {
        let margins = self.domains.margins(extent, |_, _, volume| !off.contains(&volume));
        margins.get(usize::from(failures.hosts)).copied().unwrap_or(-1)
    }

    /// Whether an extent has another method or volume class than its goal.
    pub fn needs_rewrite(&self, extent: &Extent) -> bool {
        let goal = self.goals.covering(&extent.policy);
        goal.and_then(|goal| self.map.policy(&goal.policy).ok()).is_some_and(|policy| {
            policy.method != extent.method
                || self.map.classes.get(&policy.name) != self.domains.class_of_extent(extent)
        })
    }

    /// Whether the code of an extent's goal has less redundancy than the extent. Locked versions then keep their code.
    pub fn weakens(&self, extent: &Extent) -> bool {
        let goal = self.goals.covering(&extent.policy);
        goal.and_then(|goal| self.map.policy(&goal.policy).ok()).is_some_and(|policy| {
            self.map.weakens(self.map.encoding_of(extent), self.map.encoding_for(policy))
        })
    }

    /// The spread that moves aim at. A goal moves no extent that it is going to rewrite.
    pub fn spread(&self, extent: &Extent) -> Spread {
        match self.needs_rewrite(extent) {
            true => extent.method.into(),
            false => self.goals.spread(&extent.policy, extent.method),
        }
    }
}
