//! Redundancy goals, and the census's sums of stored data.

use super::{missing, narrow, wire::Narrow};
use crate::v1::{
    self,
    census::{Kind, Stored},
};
use model::{DataKind, Error, Failures, Goal, Goals, LockedData, StoredData};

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
    goals, former_defaults, restored_epoch,
    min_parity: Narrow("the minimum parity"),
});

impl From<StoredData> for Stored {
    fn from(data: StoredData) -> Self {
        let kind = match data.kind {
            DataKind::Plain => Kind::Plain,
            DataKind::Linked => Kind::Linked,
            DataKind::Packed => Kind::Packed,
            DataKind::Inline => Kind::Inline,
            DataKind::Upload => Kind::Upload,
        };
        Self {
            policy: data.policy.to_string(),
            method: data.method.map(|method| method.to_string()),
            class: data.class.map(|class| class.to_string()),
            kind: kind.into(),
            margins: data.margins.to_vec(),
            objects: data.objects,
            bytes: data.bytes,
            stored_bytes: data.stored_bytes,
            locked_objects: data.locked.objects,
            locked_bytes: data.locked.bytes,
        }
    }
}

impl TryFrom<Stored> for StoredData {
    type Error = Error;

    fn try_from(m: Stored) -> Result<Self, Error> {
        let Stored {
            policy,
            method,
            class,
            kind,
            margins,
            objects,
            bytes,
            stored_bytes,
            locked_objects,
            locked_bytes,
        } = m;
        Ok(Self {
            kind: match Kind::try_from(kind).unwrap_or_default() {
                Kind::Plain => DataKind::Plain,
                Kind::Linked => DataKind::Linked,
                Kind::Packed => DataKind::Packed,
                Kind::Inline => DataKind::Inline,
                Kind::Upload => DataKind::Upload,
            },
            policy: policy.parse()?,
            method: method.map(|method| method.parse()).transpose()?,
            class: class.map(|class| class.parse()).transpose()?,
            margins: margins.first_chunk().copied().ok_or_else(|| missing("margins"))?,
            objects,
            bytes,
            stored_bytes,
            locked: LockedData { objects: locked_objects, bytes: locked_bytes },
        })
    }
}

impl_wire!(StoredData: TryFrom<Stored>);
