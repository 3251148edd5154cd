//! The cluster map and its parts.

use super::{
    missing, narrow,
    wire::{decode, encode},
};
use crate::v1;
use model::{
    Administrative, ClusterId, ClusterMap, Error, Liveness, Node, Partition, PartitionId,
    PartitionTable, Policy, Slot, SmallObjects, Volume, VolumeId, clock::ClockStep,
};

convert_infallible!(ClockStep <=> v1::ClockStep { before, after, micros });
convert!(Node <=> v1::Node { id, address });
convert!(Partition <=> v1::Partition { id, members });

impl TryFrom<v1::Administrative> for Administrative {
    type Error = Error;
    fn try_from(m: v1::Administrative) -> Result<Self, Error> {
        Ok(match m {
            v1::Administrative::Unspecified => return Err(missing("administrative state")),
            v1::Administrative::In => Self::In,
            v1::Administrative::Locked => Self::Locked,
            v1::Administrative::Draining => Self::Draining,
            v1::Administrative::Out => Self::Out,
        })
    }
}

impl From<Administrative> for v1::Administrative {
    fn from(a: Administrative) -> Self {
        match a {
            Administrative::In => Self::In,
            Administrative::Locked => Self::Locked,
            Administrative::Draining => Self::Draining,
            Administrative::Out => Self::Out,
        }
    }
}

impl TryFrom<v1::Volume> for Volume {
    type Error = Error;
    fn try_from(m: v1::Volume) -> Result<Self, Error> {
        let v1::Volume {
            id,
            identity,
            address,
            location,
            capacity,
            free,
            score,
            up,
            administrative,
            trouble,
            standing,
            vitals,
        } = m;
        Ok(Self {
            id: VolumeId(id),
            administrative: v1::Administrative::try_from(administrative)
                .unwrap_or_default()
                .try_into()?,
            identity,
            address,
            location: location.parse()?,
            capacity,
            free,
            score: narrow(score.min(100), "score")?,
            liveness: if up { Liveness::Up } else { Liveness::Down },
            trouble: (!trouble.is_empty()).then_some(trouble),
            standing: standing.unwrap_or_default().try_into()?,
            vitals: vitals.unwrap_or_default().try_into()?,
        })
    }
}

impl From<Volume> for v1::Volume {
    fn from(v: Volume) -> Self {
        Self {
            id: v.id.0,
            identity: v.identity,
            address: v.address,
            location: v.location.to_string(),
            capacity: v.capacity,
            free: v.free,
            score: v.score.into(),
            up: v.liveness == Liveness::Up,
            administrative: v1::Administrative::from(v.administrative).into(),
            trouble: v.trouble.unwrap_or_default(),
            standing: Some(v.standing.into()),
            vitals: Some(v.vitals.into()),
        }
    }
}

impl TryFrom<v1::Policy> for Policy {
    type Error = Error;
    fn try_from(m: v1::Policy) -> Result<Self, Error> {
        let v1::Policy { name, chunk_method, chunk_blocks, small_bytes, small_policy } = m;
        let small = match (small_bytes, small_policy) {
            (Some(bytes), Some(policy)) => Some(SmallObjects { bytes, policy: policy.parse()? }),
            (None, None) => None,
            _ => return Err(missing("small_bytes or no small_policy; set both or neither")),
        };
        Self { name: name.parse()?, method: chunk_method.parse()?, chunk_blocks, small }.checked()
    }
}

impl From<Policy> for v1::Policy {
    fn from(p: Policy) -> Self {
        let (small_bytes, small_policy) = p.small.map(|s| (s.bytes, s.policy.to_string())).unzip();
        Self {
            name: p.name.to_string(),
            chunk_method: p.method.to_string(),
            chunk_blocks: p.chunk_blocks,
            small_bytes,
            small_policy,
        }
    }
}

impl TryFrom<v1::ClusterMap> for ClusterMap {
    type Error = Error;
    fn try_from(m: v1::ClusterMap) -> Result<Self, Error> {
        let v1::ClusterMap {
            epoch,
            cluster,
            nodes,
            volumes,
            policies,
            default_policy,
            partitions,
            slots,
            time: _,
            small_bytes: _,
            classes,
            goals: _,
            level: _,
            policies_bind_all: _,
            clock_steps: _,
            log_time_ahead: _,
            partition_sets: _,
            private_buckets: _,
        } = m;
        let slot = |v1::SlotRange { first, partition }| {
            Ok((Slot(narrow(first, "slot")?), PartitionId(partition)))
        };
        Ok(Self {
            epoch,
            cluster: ClusterId::try_from(&cluster[..])?,
            nodes: decode(nodes)?,
            volumes: volumes.into_iter().map(TryInto::try_into).collect::<Result<_, _>>()?,
            policies: policies.into_iter().map(TryInto::try_into).collect::<Result<_, _>>()?,
            classes: classes
                .iter()
                .map(|(policy, class)| Ok((policy.parse()?, class.parse()?)))
                .collect::<Result<_, Error>>()?,
            default_policy: default_policy.parse()?,
            partitions: decode(partitions)?,
            slots: PartitionTable::from_ranges(
                slots.into_iter().map(slot).collect::<Result<_, Error>>()?,
            )?,
        })
    }
}

impl From<ClusterMap> for v1::ClusterMap {
    fn from(map: ClusterMap) -> Self {
        Self {
            time: 0,
            small_bytes: 0,
            goals: None,
            level: 0,
            policies_bind_all: false,
            clock_steps: Vec::new(),
            log_time_ahead: 0,
            partition_sets: Default::default(),
            private_buckets: false,
            epoch: map.epoch,
            cluster: map.cluster.0.to_vec(),
            nodes: encode(map.nodes),
            volumes: map.volumes.into_iter().map(Into::into).collect(),
            policies: map.policies.into_iter().map(Into::into).collect(),
            classes: map
                .classes
                .iter()
                .map(|(policy, class)| (policy.to_string(), class.to_string()))
                .collect(),
            default_policy: map.default_policy.to_string(),
            partitions: encode(map.partitions),
            slots: map
                .slots
                .ranges()
                .iter()
                .map(|(first, partition)| v1::SlotRange {
                    first: first.0.into(),
                    partition: partition.0,
                })
                .collect(),
        }
    }
}
