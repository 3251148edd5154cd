//! Redundancy goals, and the census's sums of stored data.

use super::{missing, narrow};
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
        Ok(Self {
            policy: m.policy.parse()?,
            failures: Failures {
                hosts: narrow(m.hosts, "the number of host failures")?,
                disks: narrow(m.disks, "the number of disk failures")?,
            },
            replaces: m.replaces.iter().map(|name| name.parse()).collect::<Result<_, _>>()?,
            epoch: m.epoch,
        })
    }
}

impl From<Goals> for v1::Goals {
    fn from(value: Goals) -> Self {
        let former = value.former_defaults.iter().map(|(name, time)| (name.to_string(), *time));
        Self {
            goals: value.goals.into_iter().map(Into::into).collect(),
            former_defaults: former.collect(),
            restored_epoch: value.restored_epoch,
            min_parity: value.min_parity.into(),
        }
    }
}

impl TryFrom<v1::Goals> for Goals {
    type Error = Error;

    fn try_from(m: v1::Goals) -> Result<Self, Error> {
        let former = m.former_defaults.iter().map(|(name, time)| Ok((name.parse()?, *time)));
        Ok(Self {
            goals: m.goals.into_iter().map(TryInto::try_into).collect::<Result<_, _>>()?,
            former_defaults: former.collect::<Result<_, Error>>()?,
            restored_epoch: m.restored_epoch,
            min_parity: narrow(m.min_parity, "the minimum parity")?,
        })
    }
}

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
        Ok(Self {
            kind: match m.kind() {
                Kind::Plain => DataKind::Plain,
                Kind::Linked => DataKind::Linked,
                Kind::Packed => DataKind::Packed,
                Kind::Inline => DataKind::Inline,
                Kind::Upload => DataKind::Upload,
            },
            policy: m.policy.parse()?,
            method: m.method.map(|method| method.parse()).transpose()?,
            class: m.class.map(|class| class.parse()).transpose()?,
            margins: m.margins.first_chunk().copied().ok_or_else(|| missing("margins"))?,
            objects: m.objects,
            bytes: m.bytes,
            stored_bytes: m.stored_bytes,
            locked: LockedData { objects: m.locked_objects, bytes: m.locked_bytes },
        })
    }
}
