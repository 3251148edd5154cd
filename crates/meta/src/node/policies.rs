//! Finds the policies that a partition's containers use. There is no counter for this, so each status
//! request scans a few more containers. The node's own gauges request the status every second.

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
    current_policies: BTreeSet<PolicyName>,
    /// The policies found by the previous complete scan.
    previous_policies: BTreeSet<PolicyName>,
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
        let (policies, next) = read::policies_in_use(view, scan.cursor.as_ref(), STEP_CONTAINERS)?;
        Ok(scan.add(policies, next))
    }
}

impl PolicyScan {
    fn add(
        &mut self,
        policies: BTreeSet<PolicyName>,
        next: Option<ContainerId>,
    ) -> Vec<PolicyName> {
        self.current_policies.extend(policies);
        self.cursor = next;
        if self.cursor.is_none() {
            self.previous_policies = take(&mut self.current_policies);
        }
        self.current_policies.union(&self.previous_policies).cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_policy_is_in_use_until_a_complete_scan_has_not_found_it() {
        let mut scan = PolicyScan::default();
        let mut add = |policies: &[&str], is_last: bool| {
            let policies = policies.iter().map(|name| name.parse().unwrap()).collect();
            let known = scan.add(policies, (!is_last).then_some(ContainerId([1; 32])));
            known.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ")
        };
        assert_eq!(add(&["EC63"], false), "EC63");
        assert_eq!(add(&["EC84"], true), "EC63 EC84");
        assert_eq!(add(&[], false), "EC63 EC84");
        assert_eq!(add(&["EC84"], true), "EC84");
        assert_eq!(add(&[], true), "");
    }
}
