//! What a seed of the scenario of replica sets does: one partition moves to another set, and one node loses power.

pub mod tracker;

use crate::{cluster::ClusterSize, random::Rng};
use meta::PlantedFault;
use model::MAX_SMALL_BYTES;

/// The number of nodes in each set.
pub const SET_SIZE: usize = 3;

/// The number of consecutive seeds that cover each step with each victim.
pub const SEEDS_PER_VARIANT: u64 = (MoveStep::ALL.len() * MoveVictim::ALL.len()) as u64;

/// The steps of a partition's move.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum MoveStep {
    /// A target has opened an empty replica.
    Open,
    /// A target has received entries or a snapshot.
    Copy,
    /// The joint membership of both sets is committed.
    Switch,
    /// Only the targets vote, and the sources are to be removed.
    Remove,
    /// The directory has finished the move, and the sources are to discard their replicas.
    Discard,
}

impl MoveStep {
    /// All steps, in order.
    pub const ALL: [Self; 5] = [Self::Open, Self::Copy, Self::Switch, Self::Remove, Self::Discard];
}

/// The role of the node that loses power during a move.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MoveVictim {
    /// The directory's leader.
    DirectoryLeader,
    /// The leader of the moving partition.
    PartitionLeader,
    /// A follower in the set that the partition leaves.
    Source,
    /// A follower in the set that receives the partition.
    Target,
}

impl MoveVictim {
    /// All roles.
    pub const ALL: [Self; 4] =
        [Self::DirectoryLeader, Self::PartitionLeader, Self::Source, Self::Target];
}

/// What happens besides the move.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Variant {
    /// Nothing.
    Plain,
    /// The partition moves back, while a source that missed the first move campaigns with its old membership.
    StaleSource,
    /// The partition moves back to the node that was once its only voter, which restarts in that part of the history.
    Founder,
    /// An earlier move is cancelled.
    Cancel,
    /// The second set is drained and removed.
    Drain,
    /// A node dies during the move, and is replaced.
    Replace,
    /// A target's disk is rolled back to before the move.
    Rollback,
    /// All nodes are lost, and a backup is restored.
    Restore,
    /// An account races for its quota in both sets.
    Quota,
    /// A volume loses chunks of both sets, and only one set notices.
    LostChunks,
    /// Jobs are listed throughout. Then the second set is off, and jobs and a backup are requested.
    SilentSet,
    /// An operator asks for a goal of two hosts, and which hosts may stop while a node is off.
    MayStop,
    /// The cluster begins the move by itself, to balance three partitions.
    Balance,
    /// The balance must leave the only partition where it is.
    OnePartition,
}

impl Variant {
    /// All variants.
    pub const ALL: [Self; 14] = [
        Self::Plain,
        Self::StaleSource,
        Self::Founder,
        Self::Cancel,
        Self::Drain,
        Self::Replace,
        Self::Rollback,
        Self::Restore,
        Self::Quota,
        Self::LostChunks,
        Self::SilentSet,
        Self::MayStop,
        Self::Balance,
        Self::OnePartition,
    ];
}

/// The choices that a caller makes in place of the seed.
#[derive(Debug, Clone, Copy, Default)]
pub struct SetsOptions {
    /// With `None`, the seed decides.
    pub variant: Option<Variant>,
    /// A deliberate bug in the metadata nodes.
    pub fault: Option<PlantedFault>,
}

/// The choices of one seed.
#[derive(Debug, Clone, Copy)]
pub struct SetsPlan {
    /// When the power is cut.
    pub step: MoveStep,
    /// Whose power is cut.
    pub victim: MoveVictim,
    /// What else happens.
    pub variant: Variant,
    /// Whether the logs are purged before the move, so that the targets need a snapshot.
    pub purges_logs: bool,
    /// A deliberate bug in the metadata nodes.
    pub fault: Option<PlantedFault>,
}

impl SetsPlan {
    /// Derives the choices from a seed.
    pub fn new(seed: u64, options: SetsOptions) -> Self {
        let by_seed = Variant::ALL[(seed / SEEDS_PER_VARIANT) as usize % Variant::ALL.len()];
        let variant = options.variant.unwrap_or(by_seed);
        Self {
            // The two lengths are coprime.
            step: MoveStep::ALL[seed as usize % MoveStep::ALL.len()],
            victim: MoveVictim::ALL[seed as usize % MoveVictim::ALL.len()],
            variant,
            purges_logs: match variant {
                Variant::Founder => true,
                Variant::LostChunks => false,
                _ => Rng::new(seed).fork("purge").one_in(3),
            },
            fault: options.fault,
        }
    }

    /// The number of data partitions.
    pub fn partitions(&self) -> u32 {
        match self.variant {
            Variant::OnePartition => 1,
            Variant::Balance => 3,
            _ => 2,
        }
    }

    /// The machines at the first start.
    pub fn cluster_size(&self) -> ClusterSize {
        ClusterSize {
            metas: if self.variant == Variant::Founder { 1 } else { SET_SIZE },
            volumes: if self.variant == Variant::MayStop { vec![1; 4] } else { vec![4] },
            gateways: 0,
        }
    }

    /// The maximum size of a small object. Inline data fills the logs, but waiting for packs takes time.
    pub fn small_bytes(&self) -> u64 {
        if self.purges_logs { MAX_SMALL_BYTES } else { 0 }
    }

    /// Whether all groups take snapshots as often as they can. A founder must get an old snapshot.
    pub fn snapshots_often(&self) -> bool {
        self.purges_logs && self.variant != Variant::Founder
    }
}
