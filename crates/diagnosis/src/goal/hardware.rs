//! The goals and codes that a cluster's disks and metadata nodes allow.

use super::implies;
use crate::{
    NodeStatus, Survey,
    node_hosts::{hosts_depended_on, nodes_left},
    quorums::Quorums,
    words::{format_bytes, format_count},
};
use model::{
    Administrative, Class, Failures, Goal, MAX_VOTERS, Method, NodeId, SetsReport, Volume,
    VolumeId, volumes_by_disk,
};
use placement::{CodeChoice, assess_code, choose_code};
use std::collections::{BTreeMap, BTreeSet};

/// The goals that Cairn recommends, the strongest first.
const RECOMMENDED: [(u8, u8); 6] = [(2, 1), (1, 1), (1, 0), (0, 2), (0, 1), (0, 0)];

/// The disks of one volume class, and the metadata nodes.
#[derive(Clone)]
pub(super) struct Hardware<'a> {
    survey: &'a Survey,
    class: Option<&'a Class>,
    /// The volumes that stay in service. They may be down, so that a reboot does not change the choice of a code.
    pub volumes: Vec<&'a Volume>,
    /// If a code must give each chunk a disk of its own: one volume for each disk, with the capacity of all its volumes.
    disks: Option<Vec<Volume>>,
    /// The possible hosts of each metadata node that is sure to stay.
    hosts: BTreeMap<NodeId, BTreeSet<&'a str>>,
    /// The voters that may stay, by replica set. Never empty. A voter that may also leave counts as lost.
    sets: BTreeSet<BTreeSet<NodeId>>,
}

impl Survey {
    /// The hardware without some volumes, and without the hosts that have no others.
    pub(super) fn hardware<'a>(
        &'a self,
        class: Option<&'a Class>,
        without: &[VolumeId],
    ) -> Hardware<'a> {
        let stays = |volume: &&Volume| {
            matches!(volume.administrative, Administrative::In | Administrative::Locked)
                && !without.contains(&volume.id)
        };
        let is_leaving = |host: &str| {
            let mut volumes = self.volumes().filter(|volume| volume.location.host() == host);
            volumes.clone().next().is_some() && volumes.all(|volume| without.contains(&volume.id))
        };
        let mut hosts = BTreeMap::new();
        let mut may_stay = BTreeSet::new();
        for node in &self.map.nodes {
            let possible = hosts_depended_on(&self.map, &node.address);
            if !possible.iter().all(|host| is_leaving(host)) {
                may_stay.insert(node.id);
            }
            if !possible.iter().any(|host| is_leaving(host)) {
                hosts.insert(node.id, possible);
            }
        }
        Hardware {
            survey: self,
            class,
            volumes: self.pool(class).filter(stays).collect(),
            disks: None,
            sets: self.voters_by_set(&may_stay),
            hosts,
        }
    }

    /// The voters among the `staying` nodes. A further set that leaves as a whole is omitted.
    fn voters_by_set(&self, staying: &BTreeSet<NodeId>) -> BTreeSet<BTreeSet<NodeId>> {
        let Some(quorums) = Quorums::new(self, &SetsReport::default()) else {
            let is_learner = |status: &NodeStatus| {
                status.replicas.iter().any(|replica| replica.state == "learner")
            };
            let mut voters = staying.clone();
            voters.retain(|id| !self.status_of(*id).is_some_and(is_learner));
            return BTreeSet::from([voters]);
        };
        let mut sets = BTreeSet::from([&quorums.directory_voters() & staying]);
        for partition in &self.map.partitions {
            let is_changing_sets = partition.members.len() > MAX_VOTERS;
            let members: BTreeSet<_> = partition.members.iter().copied().collect();
            if !is_changing_sets && !members.is_disjoint(staying) {
                sets.insert(&members & staying);
            }
        }
        sets
    }

    fn status_of(&self, id: NodeId) -> Option<&NodeStatus> {
        self.nodes.iter().find(|status| status.id == id)
    }
}

impl Hardware<'_> {
    /// The usable space of a code, if the disks can hold it so that it survives the failures.
    pub fn assess(&self, failures: Failures, method: Method) -> Option<CodeChoice> {
        assess_code(&self.places(), failures, method)
    }

    pub fn capacity(&self) -> u64 {
        model::Capacity::of(self.volumes.iter().copied()).total
    }

    /// Whether volumes on one disk are counted as separate disks.
    pub fn shares_disks(&self) -> bool {
        self.disks.is_none()
            && volumes_by_disk(self.volumes.iter().copied()).len() < self.volumes.len()
    }

    /// The same hardware, with the volumes on one disk counted once. `None` if that changes nothing.
    pub fn on_real_disks(&self) -> Option<Self> {
        let merge = |disk: Vec<&Volume>| Volume {
            capacity: disk.iter().map(|volume| volume.capacity).sum(),
            ..disk[0].clone()
        };
        let disks =
            || volumes_by_disk(self.volumes.iter().copied()).into_iter().map(merge).collect();
        self.shares_disks().then(|| Self { disks: Some(disks()), ..self.clone() })
    }

    /// Whether volumes share disks, and the code survives a goal's lost disks all the same.
    pub fn fits_despite_sharing(&self, failures: Failures, method: Method) -> bool {
        let fits = |real: Self| real.assess(failures, method).is_some();
        failures.disks > 0 && self.on_real_disks().is_some_and(fits)
    }

    /// The volumes or disks that can each hold one chunk of a metachunk.
    fn places(&self) -> Vec<&Volume> {
        self.disks.as_ref().map_or_else(|| self.volumes.clone(), |disks| disks.iter().collect())
    }

    /// The number of voters in the smallest replica set.
    pub fn voters(&self) -> usize {
        self.sets.iter().map(BTreeSet::len).min().unwrap_or_default()
    }

    /// Whether a majority of each set's voters remains after the loss of any `hosts` hosts.
    pub fn has_voters_for(&self, hosts: u8) -> bool {
        self.set_too_small_for(hosts).is_none()
    }

    fn set_too_small_for(&self, hosts: u8) -> Option<&BTreeSet<NodeId>> {
        self.sets
            .iter()
            .find(|voters| 2 * nodes_left(&self.hosts_of(voters), hosts) <= voters.len())
    }

    fn hosts_of(&self, nodes: &BTreeSet<NodeId>) -> Vec<&BTreeSet<&str>> {
        nodes.iter().filter_map(|id| self.hosts.get(id)).collect()
    }

    /// Like [`Self::has_voters_for`], but counts only the voters that serve now.
    pub fn keeps_majority(&self, hosts: u8) -> bool {
        let serving = self.survey.working_nodes(&[]).into_iter();
        let serving: BTreeSet<_> = serving.map(|status| status.id).collect();
        let survives = |voters: &BTreeSet<NodeId>| {
            2 * nodes_left(&self.hosts_of(&(voters & &serving)), hosts) > voters.len()
        };
        match Quorums::new(self.survey, &SetsReport::default()) {
            Some(quorums) => quorums.all_voter_sets().iter().all(survives),
            None => self.sets.iter().all(survives),
        }
    }

    /// The code for a goal, or else what the goal needs. The `current` code stays unless another is clearly better,
    /// because a change rewrites all data.
    pub fn code_for(&self, goal: &Goal, current: Method) -> Result<CodeChoice, String> {
        let failures = goal.failures;
        let best = match (self.missing_voters(failures), choose_code(&self.places(), failures)) {
            (None, Some(best)) => best,
            (None, None) => return Err(self.missing_disks(failures)),
            (Some(voters), Some(_)) => return Err(voters),
            (Some(voters), None) => {
                return Err(format!("{voters}, and {}", self.missing_disks(failures)));
            }
        };
        let current = self.assess(failures, current).filter(|current| {
            let is_worse =
                is_cheaper(&best, current) || (best.keeps_quorum && !current.keeps_quorum);
            !is_worse || self.missing_bytes(goal, &best) > self.missing_bytes(goal, current)
        });
        let code = current.unwrap_or(best);
        match self.missing_bytes(goal, &code) {
            0 => Ok(code),
            bytes => Err(format!("at least {} more disk space", format_bytes(bytes))),
        }
    }

    /// The strongest goal of [`RECOMMENDED`] that is possible. Two hosts must not cost more than half the data's size.
    pub fn recommend(&self, goal: &Goal, current: Method) -> Option<Failures> {
        let mut goals = RECOMMENDED.into_iter().map(|(hosts, disks)| Failures { hosts, disks });
        goals.find(|&failures| {
            self.possible_code(goal, failures, current)
                .is_some_and(|method| failures.hosts < 2 || 2 * method.parity() <= method.data())
        })
    }

    /// The strongest possible goal that asks for no more than `goal` does.
    pub fn nearest(&self, goal: &Goal, current: Method) -> Option<Failures> {
        let with_hosts =
            |hosts| (0..model::MAX_WIDTH as u8).rev().map(move |disks| Failures { hosts, disks });
        (0..=Failures::MAX_HOSTS).rev().flat_map(with_hosts).find(|&failures| {
            implies(goal.failures, failures)
                && self.possible_code(goal, failures, current).is_some()
        })
    }

    fn possible_code(&self, goal: &Goal, failures: Failures, current: Method) -> Option<Method> {
        let goal =
            self.missing_voters(failures).is_none().then(|| Goal { failures, ..goal.clone() });
        Some(self.code_for(&goal?, current).ok()?.method)
    }

    pub fn missing_voters(&self, failures: Failures) -> Option<String> {
        let needed = 2 * usize::from(failures.hosts) + 1;
        if failures.hosts > Failures::MAX_HOSTS {
            let most = 2 * Failures::MAX_HOSTS + 1;
            return Some(format!("{needed} metadata nodes (Cairn supports {most})"));
        }
        let set = self.set_too_small_for(failures.hosts).filter(|_| failures.hosts > 0)?;
        let voters = set.len();
        let has_known_host = |id| self.hosts.get(id).is_some_and(|possible| possible.len() == 1);
        let hosts = match set.iter().all(has_known_host) {
            true => format_count(BTreeSet::from_iter(self.hosts_of(set)).len() as u64, "host"),
            false => "hosts that share a name: advertise a name of its own for each".to_owned(),
        };
        let owner = if self.sets.len() > 1 { "one replica set" } else { "the cluster" };
        Some(format!("{needed} metadata nodes on {needed} hosts ({owner} has {voters} on {hosts})"))
    }

    fn missing_disks(&self, Failures { hosts, disks }: Failures) -> String {
        let left =
            left_without(self.places().into_iter().map(|volume| volume.location.host()), hosts);
        let needed = format_count(u64::from(disks) + 1, "disk");
        match hosts {
            _ if left > disks.into() => {
                "more chunks than a code can have on these hosts".to_owned()
            }
            0 => format!("{needed} (the cluster has {left})"),
            1 => format!("{needed} outside the largest host (the cluster has {left})"),
            _ => format!("{needed} outside the {hosts} largest hosts (the cluster has {left})"),
        }
    }

    /// The disk space that is lacking for the goal's data in this code. Re-encoding lets data grow until the disks are
    /// 90 % full.
    fn missing_bytes(&self, goal: &Goal, code: &CodeChoice) -> u64 {
        let Self { survey, class, .. } = *self;
        let count = survey.goal_count(survey.stored(), goal, code.method, class);
        let in_class = survey.stored().filter(|data| data.class.as_ref() == class);
        let freed = survey.goal_count(in_class, goal, code.method, class).stored_bytes;
        let staying: BTreeSet<_> = self.volumes.iter().map(|volume| volume.id).collect();
        let leaving = survey.pool(class).filter(|volume| !staying.contains(&volume.id));
        let displaced: u64 = leaving.map(|volume| survey.load(volume.id).bytes).sum();
        let growth = (count.stored_bytes_after + displaced).saturating_sub(freed);
        let free = model::Capacity::of(self.volumes.iter().copied()).free;
        // On unequal disks, a code cannot use all free space.
        let placeable = code.method.chunk_bytes(code.usable) * code.method.width() as u64;
        growth
            .saturating_sub(free.saturating_sub(self.capacity() / 10))
            .max(count.stored_bytes_after.saturating_sub(placeable))
    }
}

/// Whether a code gives at least 10 % more usable space than another.
pub(super) fn is_cheaper(code: &CodeChoice, other: &CodeChoice) -> bool {
    code.usable > other.usable && code.usable - other.usable >= other.usable / 10
}

/// The items that remain without the `lost` hosts that have the most. `hosts` has the host of each item.
fn left_without<'a>(hosts: impl Iterator<Item = &'a str>, lost: u8) -> usize {
    let mut counts = BTreeMap::<_, usize>::new();
    hosts.for_each(|host| *counts.entry(host).or_default() += 1);
    let mut counts: Vec<_> = counts.into_values().collect();
    counts.sort_unstable();
    counts.iter().rev().skip(lost.into()).sum()
}
