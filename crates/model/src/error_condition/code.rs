//! The numbers of conditions on the wire.

use super::{ErrorCondition, ReplicaRefusal};
use crate::PartitionId;

impl ErrorCondition {
    /// The condition's permanent number in the upper half, and its argument in the lower.
    pub fn to_wire(self) -> u64 {
        let (number, argument): (u64, u32) = match self {
            Self::Frozen => (1, 0),
            Self::QuotaExceeded => (2, 0),
            Self::Replica(refusal) => (3, refusal as u32),
            Self::NeedsLevel => (4, 0),
            Self::NeedsEncryption => (5, 0),
            Self::Suspended => (6, 0),
            Self::LoginThrottled { seconds } => (7, seconds),
            Self::JoinClockSkew => (8, 0),
            Self::LeaderUnresponsive(partition) => (9, partition.0),
            Self::OtherPublicKey => (10, 0),
            Self::Overloaded => (11, 0),
            Self::VolumesStayDown => (12, 0),
            Self::DeletesRefused => (13, 0),
            Self::SetStaysDown => (14, 0),
            Self::WrongPassword => (15, 0),
            Self::Unreachable => (16, 0),
        };
        (number << 32) | u64::from(argument)
    }

    /// `None` for 0, and for a condition of a later release.
    pub fn from_wire(wire: u64) -> Option<Self> {
        let argument = wire as u32;
        Some(match wire >> 32 {
            1 => Self::Frozen,
            2 => Self::QuotaExceeded,
            3 => Self::Replica(*ReplicaRefusal::ALL.get(argument as usize)?),
            4 => Self::NeedsLevel,
            5 => Self::NeedsEncryption,
            6 => Self::Suspended,
            7 => Self::LoginThrottled { seconds: argument },
            8 => Self::JoinClockSkew,
            9 => Self::LeaderUnresponsive(PartitionId(argument)),
            10 => Self::OtherPublicKey,
            11 => Self::Overloaded,
            12 => Self::VolumesStayDown,
            13 => Self::DeletesRefused,
            14 => Self::SetStaysDown,
            15 => Self::WrongPassword,
            16 => Self::Unreachable,
            _ => return None,
        })
    }
}
