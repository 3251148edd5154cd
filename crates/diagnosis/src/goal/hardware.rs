//! The goals and codes that a cluster's disks and metadata nodes allow.

use super::implies;
use crate::{
    NodeStatus, Survey, Warning,
    stop::strip_port,
    words::{format_bytes, format_count},
};
use model::{Administrative, Class, Failures, Goal, Method, Node, Volume, VolumeId};
use placement::{CodeChoice, assess_code, choose_code};
use std::collections::{BTreeMap, BTreeSet};

/// The goals that Cairn recommends, the strongest first.
const RECOMMENDED: [(u8, u8); 6] = [(2, 1), (1, 1), (1, 0), (0, 2), (0, 1), (0, 0)];

/// The disks of one volume class, and the metadata nodes.
pub(super) struct Hardware<'a> {
    survey: &'a Survey,
    class: Option<&'a Class>,
    /// The volumes that stay in service. They may be down, so that a reboot does not change the choice of a code.
    pub volumes: Vec<&'a Volume>,
    /// The voters, each with its host.
    pub voters: Vec<(&'a Node, &'a str)>,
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
        let is_learner =
            |status: &NodeStatus| status.replicas.iter().any(|replica| replica.state == "learner");
        let voters =
            self.map.nodes.iter().filter(|node| !self.status_of(node).is_some_and(is_learner));
        let voters = voters.map(|node| (node, self.host_of(node)));
        Hardware {
            survey: self,
            class,
            volumes: self.pool(class).filter(stays).collect(),
            voters: voters.filter(|(_, host)| !is_leaving(host)).collect(),
        }
    }

    fn status_of(&self, node: &Node) -> Option<&NodeStatus> {
        self.nodes.iter().find(|status| status.id == node.id)
    }

    /// The host of a metadata node: that of the disks in its process or at its machine's name.
    fn host_of<'a>(&'a self, node: &'a Node) -> &'a str {
        let machine = strip_port(&node.address);
        let mut disks = self
            .volumes()
            .filter(|volume| !volume.is_remote() && strip_port(&volume.address) == machine);
        let hosts: BTreeSet<_> = disks.clone().map(|volume| volume.location.host()).collect();
        match disks.find(|volume| hosts.len() == 1 || volume.address == node.address) {
            Some(volume) => volume.location.host(),
            None if hosts.is_empty() => machine,
            // A name that several hosts share, such as a proxy's, does not identify a host.
            None => &node.address,
        }
    }
}

impl Hardware<'_> {
    /// The usable space of a code, if the disks can hold it so that it survives the failures.
    pub fn assess(&self, failures: Failures, method: Method) -> Option<CodeChoice> {
        assess_code(&self.volumes, failures, method)
    }

    pub fn capacity(&self) -> u64 {
        self.volumes.iter().map(|volume| volume.capacity).sum()
    }

    /// Whether two of the volumes are on one device.
    pub fn shares_disks(&self) -> bool {
        let is_used = |id: &&VolumeId| self.volumes.iter().any(|volume| volume.id == **id);
        self.survey.shared_disks().iter().any(|warning| {
            matches!(warning, Warning::SharedDisk { volumes, .. } if volumes.iter().filter(is_used).count() > 1)
        })
    }

    /// Whether a majority of the voters remains after the loss of any `hosts` hosts.
    pub fn has_voters_for(&self, hosts: u8) -> bool {
        2 * left_without(self.voters.iter().map(|voter| voter.1), hosts) > self.voters.len()
    }

    /// Like [`Self::has_voters_for`], but counts only the voters that serve now.
    pub fn keeps_majority(&self, hosts: u8) -> bool {
        let serving = self.voters.iter().filter(|(node, _)| {
            self.survey.status_of(node).is_some_and(|status| status.trouble.is_none())
        });
        2 * left_without(serving.map(|voter| voter.1), hosts) > self.voters.len()
    }

    /// The code for a goal, or else what the goal needs. The `current` code stays unless another is clearly better,
    /// because a change rewrites all data.
    pub fn code_for(&self, goal: &Goal, current: Method) -> Result<CodeChoice, String> {
        let failures = goal.failures;
        let best = match (self.missing_voters(failures), choose_code(&self.volumes, failures)) {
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
        let hosts: BTreeSet<_> = self.voters.iter().map(|voter| voter.1).collect();
        (failures.hosts > 0 && !self.has_voters_for(failures.hosts)).then(|| {
            let (voters, hosts) = (self.voters.len(), format_count(hosts.len() as u64, "host"));
            format!(
                "{needed} metadata nodes on {needed} hosts (the cluster has {voters} on {hosts})"
            )
        })
    }

    fn missing_disks(&self, Failures { hosts, disks }: Failures) -> String {
        let left = left_without(self.volumes.iter().map(|volume| volume.location.host()), hosts);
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
        let free: u64 = self.volumes.iter().map(|volume| volume.free).sum();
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
