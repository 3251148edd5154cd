//! The effect of a goal, before it is set.

use super::{GoalRefusal, GoalRemedy, STANDARD, goal_flags, hardware::Hardware, implies};
use crate::{Survey, domain, health::is_target, volumes_in};
use model::{
    Class, Encoding, Error, Failures, Goal, Goals, Method, Policy, PolicyName, StoredData, Volume,
    VolumeId, Worker,
};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// The goal that an operator asks for. The default asks for a recommendation for the default policy.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct GoalRequest {
    /// The failures to survive; `None` for a recommendation.
    pub failures: Option<Failures>,
    /// The policy, which is created if necessary. `None` is `STANDARD`, whose first goal replaces the default policy.
    pub policy: Option<PolicyName>,
    /// The volume class. `None` keeps the policy's class, and `Some(None)` selects the volumes without a class.
    pub class: Option<Option<Class>>,
    /// The hosts, racks, sites and volume IDs that will leave the cluster.
    pub without: Vec<String>,
    /// Further policies that the goal replaces.
    pub include: Vec<PolicyName>,
    /// Whether volumes on one device count as separate disks.
    pub force: bool,
}

/// The effect of setting a goal. Sizes are bytes of object data, unless they are said to be disk space.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct GoalPlan {
    /// The goal's policy.
    pub policy: PolicyName,
    /// The failures to survive.
    pub failures: Failures,
    /// The failures of the policy's present goal.
    pub previous: Option<Failures>,
    /// The chosen code.
    pub method: Method,
    /// The policy's chunk size, in blocks.
    pub chunk_blocks: u32,
    /// The most chunks of a metachunk that one host may hold.
    pub chunks_per_host: usize,
    /// Whether writes continue after the failures.
    pub keeps_quorum: bool,
    /// The present code, if it survives the failures too, but is replaced because writes would stop after them.
    pub code_without_quorum: Option<Method>,
    /// The volume class.
    pub class: Option<Class>,
    /// Whether the policy becomes the default.
    pub make_default: bool,
    /// The policies that are aliases of `policy` afterwards.
    pub replaces: BTreeSet<PolicyName>,
    /// The size of the other policies in the volume class that have no goal.
    pub omits: BTreeMap<PolicyName, u64>,
    /// The other policies that still need the leaving volumes, and so block their drain.
    pub blocking: BTreeSet<PolicyName>,
    /// The size of the objects that the goal covers.
    pub bytes: u64,
    /// The disk losses that their weakest survives now, after the loss of 0, 1 and 2 hosts; negative if it is lost.
    pub margins: Option<[i32; 3]>,
    /// The data that gets another code or volume class.
    pub bytes_to_rewrite: u64,
    /// The data that only needs some chunks moved or repaired.
    pub bytes_to_move: u64,
    /// The data that survives the loss of more disks or more hosts now than afterwards.
    pub weakened_bytes: u64,
    /// The policies of that data.
    pub weakened_policies: BTreeSet<PolicyName>,
    /// The locked versions that keep their code until their locks end, because the new code has less redundancy.
    pub locked_objects: u64,
    /// Their size.
    pub locked_bytes: u64,
    /// Whether their code needs the leaving volumes, so that they block the drain.
    pub locks_block_drain: bool,
    /// The hard links and snapshots that get their own copy.
    pub linked_bytes: u64,
    /// The disk space of rewritten packs, which is freed only after `pack_grace`.
    pub old_pack_bytes: u64,
    /// The disk space that the objects use now.
    pub stored_before: u64,
    /// The disk space that they use afterwards.
    pub stored_after: u64,
    /// The disk space of the volumes.
    pub capacity: u64,
    /// The data that the volumes can hold in this code.
    pub usable: u64,
    /// The rate limit of re-encoding, per second and metadata node; 0 is unlimited.
    pub rate: u64,
    /// The duration at that rate.
    pub seconds: Option<u64>,
    /// The volumes that the plan counts on, but that are down or locked.
    pub unavailable: Vec<VolumeId>,
    /// Whether the plan counts volumes on one device as separate disks.
    pub shared_disks: bool,
    /// The number of voting metadata nodes.
    pub voters: usize,
    /// The epoch of the cluster map for which the plan is valid.
    pub epoch: u64,
    /// Whether the present goal would leave some of the weakened data stronger.
    #[serde(skip)]
    weakens_further: bool,
    #[serde(skip)]
    request: GoalRequest,
}

impl GoalPlan {
    /// The options with which `cairn redundancy set` makes this plan.
    pub(crate) fn flags(&self) -> String {
        let GoalRequest { class, without, include, .. } = &self.request;
        let mut flags = goal_flags(&self.policy, self.failures, self.shared_disks);
        if let Some(class) = class {
            flags += &format!(" --volume-class {}", class_name(class.as_ref()));
        }
        flags.extend(without.iter().map(|name| format!(" --without {name}")));
        flags.extend(include.iter().map(|name| format!(" --include {name}")));
        flags
    }

    /// The plan for the same request in a newer survey, if that still decides what this one does.
    pub fn renewed(&self, survey: &Survey) -> Option<Self> {
        let new = survey.goal_plan(&self.request).ok()?;
        let has_same_goal = new.policy == self.policy
            && new.failures == self.failures
            && new.previous == self.previous
            && new.replaces == self.replaces
            && new.make_default == self.make_default;
        let has_same_layout = new.method == self.method
            && new.chunk_blocks == self.chunk_blocks
            && new.class == self.class;
        let has_same_risks = new.keeps_quorum == self.keeps_quorum
            && new.shared_disks == self.shared_disks
            && new.weakens() == self.weakens()
            && new.unavailable.iter().all(|volume| self.unavailable.contains(volume));
        (has_same_goal && has_same_layout && has_same_risks).then_some(new)
    }

    /// Whether the plan lowers the present goal, or the redundancy of stored data further than that goal does.
    pub fn weakens(&self) -> bool {
        self.weakens_further
            || self.previous.is_some_and(|previous| !implies(self.failures, previous))
    }
}

impl Survey {
    /// The effect of setting a goal. The survey must have the status of the nodes.
    ///
    /// # Errors
    /// A conflict if the goal is impossible. It names what is missing, and the nearest possible goal.
    pub fn goal_plan(&self, request: &GoalRequest) -> Result<GoalPlan, GoalRefusal> {
        self.check_ready_for_goals()?;
        let goals = self.goals();
        let (mut goal, base) = self.draft_goal(request, &goals)?;
        let previous = goals.covering(&goal.policy).map(|goal| goal.failures);
        let class = request.class.as_ref().map_or(self.map.classes.get(&base.name), Option::as_ref);
        self.check_class(class)?;
        let leaving = self.volumes_named(&request.without)?;
        let hardware = self.hardware(class, &leaving);
        // A goal counts real disks. If they are too few, the refusal below offers to count volumes.
        let allows_goal = |real: &Hardware<'_>| {
            let failures =
                request.failures.or_else(|| recommendation(real, &goal, previous, base.method));
            let goal = Goal { failures: failures.unwrap_or_default(), ..goal.clone() };
            !request.force && goal.failures.disks > 0 && real.code_for(&goal, base.method).is_ok()
        };
        let hardware = hardware.on_real_disks().filter(allows_goal).unwrap_or(hardware);
        goal.failures = request
            .failures
            .or_else(|| recommendation(&hardware, &goal, previous, base.method))
            .unwrap_or_default();
        let failures = goal.failures;
        let code = hardware.code_for(&goal, base.method).map_err(|missing| {
            let nearest = recommendation(&hardware, &goal, Some(failures), base.method);
            let remedy = nearest.map(|failures| GoalRemedy::Nearest {
                policy: goal.policy.clone(),
                failures,
                force: failures.disks > 0 && hardware.shares_disks(),
            });
            let advice = if remedy.is_none() { ". Add disks first" } else { "" };
            GoalRefusal::conflict(format!("this goal needs {missing}{advice}"), remedy)
        })?;
        let shared_disks = failures.disks > 0 && hardware.shares_disks();
        if shared_disks && !request.force {
            let message = format!(
                "some volumes share a disk, so objects may not survive the loss of {failures}. Give each \
                 volume its own disk"
            );
            return Err(GoalRefusal::conflict(message, Some(GoalRemedy::Force)));
        }

        let method = code.method;
        if !goals.allows_encoding(&self.map, Encoding { method, class }) {
            let message = format!(
                "the code for this goal, {method}, is below the cluster's minimum parity of {}: lower \
                 the minimum with `cairn cluster set --min-parity NUMBER`",
                goals.min_parity
            );
            return Err(GoalRefusal::conflict(message, Some(GoalRemedy::MoreDiskFailures)));
        }
        let count = self.goal_count(self.stored(), &goal, method, class);
        let encoded =
            self.object_data().filter(|data| data.method.is_some() && goal.covers(&data.policy));
        let fatal_hosts = (1..=Failures::MAX_HOSTS)
            .find(|&hosts| hardware.assess(Failures { hosts, disks: 0 }, method).is_none());
        let weakened = encoded.clone().filter(|data| {
            data.method.is_some_and(|old| old.parity() > method.parity())
                || fatal_hosts.is_some_and(|hosts| data.margins[usize::from(hosts)] >= 0)
        });
        let kept_bytes = |data: &StoredData| {
            if self.is_weakened(data, Encoding { method, class }) { data.locked_bytes } else { 0 }
        };
        // The operator has agreed already to what the present goal has yet to rewrite.
        let is_no_weaker = base.method.parity() <= method.parity()
            && fatal_hosts.is_none_or(|hosts| {
                hardware.assess(Failures { hosts, disks: 0 }, base.method).is_none()
            });
        let is_agreed = |data: &StoredData| {
            let present = goals.covering(&goal.policy);
            is_no_weaker
                && data.method != Some(base.method)
                && present.is_some_and(|present| present.covers(&data.policy))
        };
        let weakens_further =
            weakened.clone().any(|data| data.bytes > kept_bytes(data) && !is_agreed(data));
        let locks_block_drain =
            encoded.clone().any(|data| kept_bytes(data) > 0 && self.needs_volumes(data, &leaving));
        let lowest = |a: [i32; 3], b: [i32; 3]| [0, 1, 2].map(|hosts| a[hosts].min(b[hosts]));
        let unavailable = hardware.volumes.iter().filter(|volume| !is_target(volume));
        Ok(GoalPlan {
            failures,
            previous,
            method,
            chunk_blocks: base.chunk_blocks,
            chunks_per_host: failures.chunks_per_host(method).unwrap_or(method.width()),
            keeps_quorum: code.keeps_quorum,
            code_without_quorum: hardware
                .assess(failures, base.method)
                .filter(|present| code.keeps_quorum && !present.keeps_quorum)
                .map(|present| present.method),
            class: class.cloned(),
            make_default: goal.covers(&self.map.default_policy),
            omits: self.omitted_by(&goal, class),
            blocking: self.blocking_policies(&goal, &leaving),
            bytes: count.bytes,
            margins: encoded.map(|data| data.margins).reduce(lowest),
            bytes_to_rewrite: count.rewrite_bytes,
            bytes_to_move: count.move_bytes,
            weakened_policies: weakened
                .clone()
                .filter(|data| data.bytes > kept_bytes(data))
                .map(|data| data.policy.clone())
                .collect(),
            weakened_bytes: weakened.map(|data| data.bytes.saturating_sub(kept_bytes(data))).sum(),
            locked_objects: count.kept.objects,
            locked_bytes: count.kept.bytes,
            locks_block_drain,
            linked_bytes: count.linked_bytes,
            old_pack_bytes: count.old_pack_bytes,
            stored_before: count.stored_bytes,
            stored_after: count.stored_bytes_after,
            capacity: hardware.capacity(),
            usable: code.usable,
            rate: self.settings.rate(Worker::Reencode),
            seconds: self.rewrite_seconds(&goal, method, class),
            unavailable: unavailable.map(|volume| volume.id).collect(),
            shared_disks,
            voters: hardware.voters(),
            epoch: self.map.epoch,
            policy: goal.policy.clone(),
            replaces: goal.replaces.clone(),
            weakens_further,
            request: request.clone(),
        })
    }

    /// Whether the code of some data is too wide for the volumes that stay.
    fn needs_volumes(&self, data: &StoredData, leaving: &[VolumeId]) -> bool {
        let left = || self.hardware(data.class.as_ref(), leaving).volumes.len();
        !leaving.is_empty() && data.method.is_some_and(|method| method.width() > left())
    }

    fn blocking_policies(&self, goal: &Goal, leaving: &[VolumeId]) -> BTreeSet<PolicyName> {
        let too_wide = self.object_data().filter(|data| self.needs_volumes(data, leaving));
        let of_goals = self.goals_that_need(leaving).map(|other| other.policy);
        let names = too_wide.map(|data| data.policy.clone()).chain(of_goals);
        names.filter(|name| !goal.covers(name)).collect()
    }

    fn check_ready_for_goals(&self) -> Result<(), Error> {
        let message =
            "the redundancy scan has not finished yet: try again, or see `cairn cluster health`";
        if self.uncounted() > 0 { Err(Error::unavailable(message)) } else { Ok(()) }
    }

    /// The requested goal without its failures, and the policy whose code, class and chunk size it starts from.
    pub(super) fn draft_goal(
        &self,
        request: &GoalRequest,
        goals: &Goals,
    ) -> Result<(Goal, &Policy), Error> {
        let policy = request.policy.clone().map_or_else(|| STANDARD.parse(), Ok)?;
        for name in request.include.iter().chain([&policy]) {
            let owner = goals.resolve(name);
            if owner != name && *owner != policy {
                return Err(Error::invalid(format!(
                    "the goal of policy {owner} has replaced {name}: name {owner} instead"
                )));
            }
        }
        let default = self.map.policy(goals.resolve(&self.map.default_policy))?;
        let mut base = self.map.policy(&policy).unwrap_or(default);
        let mut covered = BTreeSet::from([&policy]);
        if policy.as_str() == STANDARD && goals.covering(&policy).is_none() {
            base = default;
            covered.insert(&default.name);
            let small = default.small.iter().map(|small| &small.policy);
            covered.extend(small.filter(|name| goals.covering(name).is_none()));
        }
        for name in &request.include {
            covered.insert(&self.map.policy(name)?.name);
        }
        let aliases =
            covered.iter().filter_map(|name| goals.covering(name)).flat_map(|goal| &goal.replaces);
        let names = aliases.chain(covered.iter().copied());
        let replaces = names.filter(|name| **name != policy).cloned().collect();
        let (failures, epoch) = (Failures::default(), self.map.epoch);
        Ok((Goal { policy: policy.clone(), failures, replaces, epoch }, base))
    }

    pub(super) fn check_class(&self, class: Option<&Class>) -> Result<(), Error> {
        let name = class_name(class);
        let problem = match self.pool(class).next().map(Volume::is_remote) {
            Some(false) => return Ok(()),
            Some(true) => "is at a provider, whose redundancy Cairn does not control",
            None => "has no volumes",
        };
        Err(Error::invalid(format!(
            "the volume class {name} {problem}: choose a class of disks with \
             `cairn redundancy set --volume-class CLASS`; `cairn volume list` shows them"
        )))
    }

    /// The volumes that have these IDs, or are in these hosts, racks and sites.
    fn volumes_named(&self, names: &[String]) -> Result<Vec<VolumeId>, Error> {
        let mut ids = Vec::new();
        for name in names {
            let numbered = self.volumes().find(|volume| volume.id.to_string() == *name);
            match domain(&self.map, name) {
                Ok(domain) => ids.extend(volumes_in(&self.map, &domain).map(|volume| volume.id)),
                Err(error) => ids.push(numbered.ok_or(error)?.id),
            }
        }
        Ok(ids)
    }
}

/// The recommended goal. It gives up no more of the `previous` goal than the hardware requires.
fn recommendation(
    hardware: &Hardware<'_>,
    goal: &Goal,
    previous: Option<Failures>,
    current: Method,
) -> Option<Failures> {
    let recommended = hardware.recommend(goal, current)?;
    let kept =
        previous.and_then(|failures| hardware.nearest(&Goal { failures, ..goal.clone() }, current));
    Some(kept.filter(|kept| !implies(recommended, *kept)).unwrap_or(recommended))
}

fn class_name(class: Option<&Class>) -> String {
    class.map_or("none".to_owned(), ToString::to_string)
}
