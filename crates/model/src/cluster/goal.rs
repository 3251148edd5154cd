//! Redundancy goals: the failures that the objects of a policy must survive.

use crate::{Method, PolicyName};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

/// The simultaneous loss of some hosts and of some more disks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Failures {
    /// The lost hosts.
    pub hosts: u8,
    /// The lost disks of the other hosts.
    pub disks: u8,
}

impl Failures {
    /// The most hosts whose loss the metadata can survive.
    pub const MAX_HOSTS: u8 = crate::MAX_VOTERS as u8 / 2;

    /// The number of voting metadata nodes that keep a majority without the lost hosts.
    pub fn voters(self) -> usize {
        2 * usize::from(self.hosts) + 1
    }

    /// The most chunks of a metachunk that one host may hold. `None` if no placement of `method` survives the failures.
    pub fn chunks_per_host(self, method: Method) -> Option<usize> {
        let for_hosts = method.parity().checked_sub(self.disks.into())?;
        let limit = for_hosts.checked_div(self.hosts.into()).unwrap_or(method.width());
        (limit > 0).then_some(limit)
    }
}

impl fmt::Display for Failures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let count = |n: u8, noun: &str| format!("{n} {noun}{}", if n == 1 { "" } else { "s" });
        match (self.hosts, self.disks) {
            (0, 0) => f.write_str("nothing"),
            (0, disks) => f.write_str(&count(disks, "disk")),
            (hosts, 0) => f.write_str(&count(hosts, "host")),
            (hosts, disks) => {
                write!(f, "{} and {}", count(hosts, "host"), count(disks, "more disk"))
            }
        }
    }
}

/// A method, with the limit that placement keeps if there are enough hosts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Spread {
    /// The erasure code or number of copies.
    pub method: Method,
    /// The most chunks of a metachunk on one host. At most the method's parity.
    pub per_host: usize,
}

/// Without a goal, a metachunk should survive the loss of one host.
impl From<Method> for Spread {
    fn from(method: Method) -> Self {
        Self { method, per_host: method.parity() }
    }
}

/// The redundancy goal of a policy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Goal {
    /// The policy, whose definition has the code that was chosen for the goal.
    pub policy: PolicyName,
    /// The failures to survive.
    pub failures: Failures,
    /// Other policies whose stored and new objects move to `policy`.
    pub replaces: BTreeSet<PolicyName>,
    /// The epoch of the cluster map in which the goal was set.
    pub epoch: u64,
}

impl Goal {
    /// Whether the goal applies to data that is stored under this policy name.
    pub fn covers(&self, policy: &PolicyName) -> bool {
        self.policy == *policy || self.replaces.contains(policy)
    }
}

/// The goals of a cluster. They change only with the epoch of the cluster map.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Goals {
    /// The goals, by policy name. At most one covers each policy.
    pub goals: Vec<Goal>,
    /// For each former default policy, when it last ceased to be the default, in microseconds since 1970. Its older
    /// objects keep the storage class `STANDARD`.
    pub former_defaults: BTreeMap<PolicyName, u64>,
    /// The first epoch after the last restore; 0 if there was none.
    pub restored_epoch: u64,
    /// The least parity that new data may have.
    pub min_parity: u8,
    /// Whether an operator has turned compression off.
    pub compression_off: bool,
}

impl Goals {
    /// The goal that applies to data under this policy name.
    pub fn covering(&self, policy: &PolicyName) -> Option<&Goal> {
        self.goals.iter().find(|goal| goal.covers(policy))
    }

    /// Whether a goal comes from a backup. Such a goal may be outdated, and rewrites nothing until it is set again.
    pub fn is_dormant(&self, goal: &Goal) -> bool {
        goal.epoch < self.restored_epoch
    }

    /// How to spread data of this policy name and method. A goal that the method cannot meet is ignored.
    pub fn spread(&self, policy: &PolicyName, method: Method) -> Spread {
        let limit = self.covering(policy).and_then(|goal| goal.failures.chunks_per_host(method));
        Spread { method, per_host: limit.unwrap_or(usize::MAX).min(method.parity()) }
    }

    /// The policy that replaces `policy`, or else `policy` itself.
    pub fn resolve<'a>(&'a self, policy: &'a PolicyName) -> &'a PolicyName {
        self.covering(policy).map_or(policy, |goal| &goal.policy)
    }
}
