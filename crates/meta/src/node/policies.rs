//! Finds the policies that a partition's containers use. There is no counter for this, so each status
//! request scans a few more containers. The node's own gauges request the status every second.

use diagnosis::{MAX_NAMED_BUCKETS, PolicyUse};
use kvstore::Read;
use model::{ContainerId, PartitionId, PolicyName};
use parking_lot::Mutex;
use state::read;
use std::{
    collections::{BTreeMap, BTreeSet},
    mem::take,
};

/// Containers scanned per status request and partition, which takes a fraction of a millisecond. The result is exact
/// for a partition with fewer containers.
const STEP_CONTAINERS: usize = 100;

/// The policies that containers use, by partition.
#[derive(Default)]
pub(crate) struct PoliciesInUse {
    scans: Mutex<BTreeMap<PartitionId, PolicyScan>>,
}

/// One scan of all containers of a partition.
#[derive(Default)]
struct PolicyScan {
    /// The last container that was scanned.
    cursor: Option<ContainerId>,
    /// The examples that this scan has found of each policy. It keeps one more than [`MAX_NAMED_BUCKETS`], so that a
    /// message which names that many buckets can add "and more".
    current: BTreeSet<PolicyUse>,
    /// The result of the previous complete scan.
    previous: BTreeSet<PolicyUse>,
}

impl PoliciesInUse {
    /// Scans the next containers of a partition, and returns the policies known to be in use.
    pub(crate) fn scan(
        &self,
        partition: PartitionId,
        view: &dyn Read,
    ) -> Result<Vec<PolicyName>, state::Failure> {
        let mut scans = self.scans.lock();
        let scan = scans.entry(partition).or_default();
        let (found, next) = read::policies_in_use(view, scan.cursor.as_ref(), STEP_CONTAINERS)?;
        let uses = found.into_iter().map(|(policy, account, bucket)| PolicyUse {
            policy,
            account,
            bucket,
        });
        Ok(scan.add(uses, next))
    }

    /// Some of a partition's containers for each policy that [`Self::scan`] has returned last.
    pub(crate) fn examples(&self, partition: PartitionId) -> Vec<PolicyUse> {
        let scans = self.scans.lock();
        scans.get(&partition).into_iter().flat_map(PolicyScan::known).cloned().collect()
    }
}

impl PolicyScan {
    /// Adds the results of one step, and returns the policies in use. `next` is `None` after the last container.
    fn add(
        &mut self,
        uses: impl Iterator<Item = PolicyUse>,
        next: Option<ContainerId>,
    ) -> Vec<PolicyName> {
        for found in uses {
            let kept = self.current.iter().filter(|kept| kept.policy == found.policy).count();
            if kept <= MAX_NAMED_BUCKETS {
                self.current.insert(found);
            }
        }
        self.cursor = next;
        if self.cursor.is_none() {
            self.previous = take(&mut self.current);
        }
        let mut policies = Vec::from_iter(self.known().map(|found| found.policy.clone()));
        policies.dedup();
        policies
    }

    /// The examples of the current and the previous scan, sorted by policy.
    fn known(&self) -> impl Iterator<Item = &PolicyUse> {
        self.current.union(&self.previous)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bucket_with(policy: &str, number: usize) -> PolicyUse {
        PolicyUse {
            policy: policy.parse().unwrap(),
            account: "a".parse().unwrap(),
            bucket: number.to_string().parse().unwrap(),
        }
    }

    #[test]
    fn only_a_few_containers_of_each_policy_are_kept() {
        let mut scan = PolicyScan::default();
        let uses = (0..100).map(|number| bucket_with("EC63", number));
        assert_eq!(scan.add(uses.chain([bucket_with("EC84", 0)]), None).len(), 2);
        assert_eq!(scan.known().count(), MAX_NAMED_BUCKETS + 2);
    }

    #[test]
    fn a_policy_is_in_use_until_a_complete_scan_has_not_found_it() {
        let mut scan = PolicyScan::default();
        let mut add = |policies: &[&str], is_last: bool| {
            let uses = policies.iter().map(|policy| bucket_with(policy, 0));
            let known = scan.add(uses, (!is_last).then_some(ContainerId([1; 32])));
            known.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ")
        };
        assert_eq!(add(&["EC63"], false), "EC63");
        assert_eq!(add(&["EC84"], true), "EC63 EC84");
        assert_eq!(add(&[], false), "EC63 EC84");
        assert_eq!(add(&["EC84"], true), "EC84");
        assert_eq!(add(&[], true), "");
    }
}
