//! What the nodes report to operators. Each struct is generated from a message in `proto/`, where it is defined.

use crate::*;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

include!("../generated/report.rs");

/// What the probes of a link have found.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProbeFault {
    /// The link works, but slowly.
    Slow,
    /// Connections are refused.
    Refused,
    /// No response arrives.
    Silent,
    /// Only small messages arrive.
    LosesLargePackets,
}

impl DiskStatus {
    /// The free bytes that a node needs to accept all writes again after falling below `reserve`.
    pub fn resumes_at(reserve: u64) -> u64 {
        reserve.saturating_add(reserve / 4)
    }
}

impl WaitingStatus {
    /// The sum over the replicas of different partitions.
    pub fn sum<'a>(replicas: impl IntoIterator<Item = &'a ReplicaStatus>) -> Self {
        let backlogs = replicas.into_iter().filter_map(|replica| replica.waiting.as_ref());
        backlogs.fold(Self::default(), |sum, backlog| Self {
            contents: sum.contents + backlog.contents,
            bytes: sum.bytes + backlog.bytes,
            oldest_seconds: sum.oldest_seconds.max(backlog.oldest_seconds),
            trouble: sum.trouble.or_else(|| backlog.trouble.clone()),
        })
    }
}
