//! The kinds of problems.

use serde::{Serialize, Serializer};

macro_rules! kinds {
    ($($(#[$doc:meta])* $kind:ident = $name:literal,)*) => {
        /// The kind of a problem.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Kind {
            $($(#[$doc])* $kind,)*
        }

        impl Kind {
            /// Every kind.
            pub const ALL: &'static [Self] = &[$(Self::$kind,)*];

            /// Its name in JSON and in metrics.
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$kind => $name,)*
                }
            }
        }
    };
}

kinds! {
    /// A metadata node does not answer.
    NodeSilent = "node_silent",
    /// A metadata node runs and cannot serve: its clock is off, or the others do not admit it.
    NodeNotReady = "node_not_ready",
    /// The disk of a metadata node is below its reserve: the node takes only deletes.
    NodeDiskLow = "node_disk_low",
    /// The disk of a metadata node hangs: the node takes no changes.
    NodeDiskHangs = "node_disk_hangs",
    /// A partition has no leader.
    NoLeader = "no_leader",
    /// The cluster has no volumes.
    NoVolumes = "no_volumes",
    /// A volume is down.
    VolumeDown = "volume_down",
    /// A metadata node has not heard of a volume yet.
    VolumeUnheard = "volume_unheard",
    /// A bucket takes no changes: its provider fails or refuses, or its server does not hold it yet.
    BucketTrouble = "bucket_trouble",
    /// A volume takes no chunks because it is full.
    VolumeFull = "volume_full",
    /// The default policy cannot be written because volumes are full: the store takes only deletes.
    StoreFull = "store_full",
    /// A chunk server leaves out a volume that it was given.
    VolumeLeftOut = "volume_left_out",
    /// A volume is out, and some of its chunks are not on other volumes yet.
    VolumeNotEmpty = "volume_not_empty",
    /// Too few volumes take chunks for the default policy, one that a container names, or that of
    /// small objects.
    PolicyUnwritable = "policy_unwritable",
    /// Metachunks have lost chunks and wait for repair.
    RepairsWaiting = "repairs_waiting",
    /// Metachunks wait for another volume.
    RepairsWithoutVolume = "repairs_without_volume",
    /// Metachunks have too few chunks left to be read.
    ObjectsLost = "objects_lost",
    /// The chunks of a volume that is down are searched for.
    Searching = "searching",
    /// Nothing is repaired while too many volumes are down.
    RepairsPaused = "repairs_paused",
    /// A small content has waited for a pack for ten minutes.
    PackingStalled = "packing_stalled",
    /// The cluster was restored, and no garbage goes until an operator finishes the recovery.
    Recovering = "recovering",
}

impl Serialize for Kind {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

/// Something that is wrong with a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Problem {
    /// Its kind, for machines.
    pub kind: Kind,
    /// The fault and its remedy, for people.
    pub text: String,
}
