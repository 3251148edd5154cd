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
    /// A metadata node does not respond.
    NodeSilent = "node_silent",
    /// A metadata node is running but cannot serve: its clock is off, or it is not admitted.
    NodeNotReady = "node_not_ready",
    /// Work waits for a replica or a listing of a metadata node, and none of it completes.
    NodeStalled = "node_stalled",
    /// The disk of a metadata node is below its reserve: the node accepts only deletes.
    NodeDiskLow = "node_disk_low",
    /// The disk of a metadata node hangs: the node accepts no changes.
    NodeDiskHangs = "node_disk_hangs",
    /// A partition has no leader.
    NoLeader = "no_leader",
    /// The cluster has no volumes.
    NoVolumes = "no_volumes",
    /// A volume is down.
    VolumeDown = "volume_down",
    /// A metadata node has no recent heartbeat from a volume.
    VolumeUnheard = "volume_unheard",
    /// A remote volume's provider fails or rejects uploads or deletes, or its server has no lease on it yet.
    BucketTrouble = "bucket_trouble",
    /// A volume accepts no chunks because it is full.
    VolumeFull = "volume_full",
    /// The store accepts only deletes: the default policy's volumes are full, or all metadata nodes' disks.
    StoreFull = "store_full",
    /// The store is full, and is about to free the space of deleted data or of the metadata's log.
    FreeingSpace = "freeing_space",
    /// A chunk server does not serve one of its configured volumes.
    VolumeLeftOut = "volume_left_out",
    /// A volume is out, and some of its chunks are not on other volumes yet.
    VolumeNotEmpty = "volume_not_empty",
    /// Too few volumes accept chunks for the default policy, a container's policy or a small-object policy.
    PolicyUnwritable = "policy_unwritable",
    /// Metachunks have lost chunks and wait for repair.
    RepairsWaiting = "repairs_waiting",
    /// Repairs are waiting for another volume to rebuild chunks on.
    RepairsWithoutVolume = "repairs_without_volume",
    /// Metachunks have too few chunks left to be read.
    ObjectsLost = "objects_lost",
    /// A search is running for the chunks of a down volume, or for more losses on a volume that lost a chunk.
    Searching = "searching",
    /// Nothing is repaired while too many volumes are down.
    RepairsPaused = "repairs_paused",
    /// An inline object has waited ten minutes to be packed.
    PackingStalled = "packing_stalled",
    /// The cluster was restored, and no garbage is deleted until an operator finishes the recovery.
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
    /// Its kind, for programs.
    pub kind: Kind,
    /// The fault and its remedy, for people.
    pub text: String,
}

/// Precedes the next step in the text of [`Kind::Recovering`].
const NEXT: &str = "; next, ";

/// The problem of an unfinished recovery, with the text of its next step if that is known.
pub(crate) fn recovering(step: Option<String>) -> Problem {
    let step = step.as_deref().unwrap_or("see `cairn recovery show`");
    let text = format!(
        "the cluster was restored, and neither deletes chunks nor makes backups until the recovery is \
         finished{NEXT}{step}"
    );
    Problem { kind: Kind::Recovering, text }
}

/// The next step in the text of a [`recovering`] problem.
pub(crate) fn recovery_step_in(text: &str) -> Option<&str> {
    text.split_once(NEXT).map(|(_, step)| step)
}
