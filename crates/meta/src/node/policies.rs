//! Which policies the containers of a partition name. Nothing keeps count of that: the containers are
//! looked through bit by bit, a few whenever somebody asks for the status of the node, as its own
//! gauges do every second.

use model::{ContainerId, PartitionId, PolicyName};
use parking_lot::Mutex;
use state::read;
use std::{
    collections::{BTreeMap, BTreeSet},
    mem::take,
};
use store::Read;

/// Containers that one status looks at in each partition, in a fraction of a millisecond. The answer
/// of a partition with fewer is exact.
const AT_ONCE: usize = 100;

/// The policies that containers name, by partition.
#[derive(Default)]
pub(crate) struct PoliciesInUse(Mutex<BTreeMap<PartitionId, Round>>);

/// One look through all containers of a partition.
#[derive(Default)]
struct Round {
    /// The last container that was looked at.
    at: Option<ContainerId>,
    found: BTreeSet<PolicyName>,
    /// The policies found in the previous round.
    before: BTreeSet<PolicyName>,
}

impl PoliciesInUse {
    /// Looks at the next containers of a partition; the policies that are known to be in use.
    pub(crate) fn look(
        &self,
        partition: PartitionId,
        view: &dyn Read,
    ) -> Result<Vec<PolicyName>, state::Failure> {
        let mut rounds = self.0.lock();
        let round = rounds.entry(partition).or_default();
        let (found, next) = read::named_policies(view, round.at.as_ref(), AT_ONCE)?;
        Ok(round.add(found, next))
    }
}

impl Round {
    fn add(&mut self, found: BTreeSet<PolicyName>, next: Option<ContainerId>) -> Vec<PolicyName> {
        self.found.extend(found);
        self.at = next;
        if self.at.is_none() {
            self.before = take(&mut self.found);
        }
        self.found.union(&self.before).cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_policy_is_in_use_until_a_whole_round_has_not_found_it() {
        let mut round = Round::default();
        let mut add = |found: &[&str], is_last: bool| {
            let found = found.iter().map(|name| name.parse().unwrap()).collect();
            let known = round.add(found, (!is_last).then_some(ContainerId([1; 32])));
            known.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ")
        };
        assert_eq!(add(&["EC63"], false), "EC63");
        assert_eq!(add(&["EC84"], true), "EC63 EC84");
        assert_eq!(add(&[], false), "EC63 EC84");
        assert_eq!(add(&["EC84"], true), "EC84");
        assert_eq!(add(&[], true), "");
    }
}
