//! Redundancy goals.

use super::{narrow, wire::Narrow};
use crate::v1;
use model::{Error, Failures, Goal, Goals};

impl From<Goal> for v1::Goal {
    fn from(goal: Goal) -> Self {
        Self {
            policy: goal.policy.to_string(),
            hosts: goal.failures.hosts.into(),
            disks: goal.failures.disks.into(),
            replaces: goal.replaces.iter().map(ToString::to_string).collect(),
            epoch: goal.epoch,
        }
    }
}

impl TryFrom<v1::Goal> for Goal {
    type Error = Error;

    fn try_from(m: v1::Goal) -> Result<Self, Error> {
        let v1::Goal { policy, hosts, disks, replaces, epoch } = m;
        Ok(Self {
            policy: policy.parse()?,
            failures: Failures {
                hosts: narrow(hosts, "the number of host failures")?,
                disks: narrow(disks, "the number of disk failures")?,
            },
            replaces: replaces.iter().map(|name| name.parse()).collect::<Result<_, _>>()?,
            epoch,
        })
    }
}

impl_wire!(Goal: TryFrom<v1::Goal>);

convert!(Goals <=> v1::Goals {
    goals, former_defaults, restored_epoch, compression_off,
    min_parity: Narrow("the minimum parity"),
});
