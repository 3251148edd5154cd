//! Finds the warnings that follow from a [`Survey`] alone, such as shared disks and too few hosts.

use crate::{Finding, Health, PolicyHealth, Survey};
use model::{Administrative, PolicyName, Volume, volumes_by_disk};
use std::collections::BTreeMap;

impl Survey {
    /// The warnings that accompany the [health](Self::health) of this survey.
    pub(crate) fn warnings(&self, health: &Health) -> Vec<Finding> {
        let (goals, rows) = (self.goals(), health.policies.iter().enumerate());
        // A goal states whether its objects must survive the loss of a host.
        let rows = rows.filter(|(_, row)| goals.covering(&row.policy).is_none());
        let hosts = rows.filter_map(|(index, row)| self.host_needed(health, index, row));
        // The steps for trial volumes include the re-encoding.
        let growth = self.trial_warning().or_else(|| self.unprotected_warning());
        let moves = growth.into_iter().chain(self.rebalance_warning());
        let layout = moves.chain(self.shared_disks()).chain(hosts);
        layout.chain(self.goal_warnings()).chain(self.gateway_pauses()).collect()
    }

    /// Recommends a minimum parity once users have chosen a policy below the default.
    pub(crate) fn min_parity_warning(&self) -> Option<Finding> {
        let goals = self.goals();
        let map = &self.map;
        let parity_of = |name: &PolicyName| {
            let policy = map.policy(goals.resolve(name)).ok()?;
            Some(map.parity(map.encoding_for(policy)))
        };
        let default = map.policy(goals.resolve(&map.default_policy)).ok()?;
        let is_chosen = |name: &&PolicyName| {
            let is_for_small = default.small.as_ref().is_some_and(|small| small.policy == **name);
            !is_for_small && !goals.former_defaults.contains_key(*name)
        };
        let used = self.censuses().flat_map(|census| &census.stored).map(|data| &data.policy);
        let used = used.filter(is_chosen).filter_map(|name| Some((parity_of(name)?, name)));
        let (least, policy) = used.min()?;
        let parity = default.method.parity();
        (goals.min_parity == 0 && least < parity)
            .then(|| Finding::NoMinParity { policy: policy.clone(), parity })
    }

    pub(crate) fn shared_disks(&self) -> Vec<Finding> {
        let serving = self.volumes().filter(|volume| {
            volume.administrative != Administrative::Out && !self.is_drained_trial(volume)
        });
        let count = serving.clone().count();
        let shared = volumes_by_disk(serving).into_iter().filter(|disk| disk.len() > 1);
        let ids = shared.map(|disk| Vec::from_iter(disk.iter().map(|volume| volume.id)));
        ids.map(|volumes| Finding::SharedDisk { all: volumes.len() == count, volumes }).collect()
    }

    /// Warns if the policy `row`, at `index` in `health.policies`, cannot survive a host loss for lack of disks. A host
    /// may hold as many chunks of a metachunk as the policy has parity chunks. A cluster with one host gets no warning:
    /// nobody expects it to survive the loss of that host.
    fn host_needed(&self, health: &Health, index: usize, row: &PolicyHealth) -> Option<Finding> {
        let is_in_service = |volume: &&Volume| {
            matches!(volume.administrative, Administrative::In | Administrative::Locked)
        };
        let mut volumes_per_host = BTreeMap::<&str, usize>::new();
        for volume in self.pool(self.map.classes.get(&row.policy)).filter(is_in_service) {
            *volumes_per_host.entry(volume.location.host()).or_default() += 1;
        }
        let parity = row.method.parity();
        let safe_slots: usize = volumes_per_host.values().map(|size| parity.min(*size)).sum();
        let mut lacking = row.method.width().saturating_sub(safe_slots);
        let critical_hosts = health.domains.iter().filter(|domain| {
            volumes_per_host.get(&*domain.name).is_some_and(|size| *size > parity)
                && domain.survives.get(index).is_some_and(|losses| *losses < 0)
        });
        let hosts: Vec<_> = critical_hosts.map(|domain| domain.name.clone()).collect();
        if parity == 0 || lacking == 0 || volumes_per_host.len() < 2 || hosts.is_empty() {
            return None;
        }
        let mut add_disks = BTreeMap::new();
        for (host, size) in volumes_per_host {
            if let more @ 1.. = parity.saturating_sub(size).min(lacking) {
                add_disks.insert(host.to_owned(), more);
                lacking -= more;
            }
        }
        let add_hosts = lacking.div_ceil(parity);
        let disks_per_host = lacking.div_ceil(add_hosts.max(1));
        let policy = row.policy.clone();
        Some(Finding::HostNeeded { policy, hosts, add_disks, add_hosts, disks_per_host })
    }
}
