//! Copies of a single server's metadata on its data disks, so that the loss of the system disk costs no acknowledged
//! change. `meta/DECISIONS.md` has the reasons.
//!
//! All partitions share one log, so every prefix of the log, with a snapshot of each partition, is a state that a crash
//! could have left. A *cut* is such a state. A *round* appends the bytes of a cut that a volume lacks, and then writes
//! a *head* that names them. If only the log has grown, it adds a record to the head's *journal* instead. At a start, a
//! *takeover* replaces missing or older metadata with the newest copy.
//!
//! The *members* are the volumes whose copies count. The invariants, each with the module that keeps it:
//!
//! 1. A node can start from the bytes that a head names. They are synced and never overwritten (`round`).
//! 2. A reply waits until its change is copied, and fails if that cannot be done. Without any copy, the
//!    store takes no change, except those that free the space for one (`gate`).
//! 3. No chunk is deleted before the state that decided so is copied (`gate`).
//! 4. The members that make a change *copied* overlap with those that allow a takeover, also while the members change
//!    (`members`).
//! 5. A newer or forked copy is never overwritten (`history`).
//! 6. A node with peers is never taken over, because it would forget its votes (`copier`).

mod copier;
mod cut;
mod gate;
mod head;
mod history;
mod journal;
mod members;
mod record;
mod round;
mod slot;
mod takeover;

pub(crate) use copier::{Copier, CopyOwner, CopySource, KnownVolume, VolumeState};
pub(crate) use cut::{SourceFile, SourceFiles, SourceSnapshot};
pub(crate) use gate::{CopyGate, Urgency};
pub(crate) use record::CopyRecord;
pub use takeover::{
    FoundCopy, Start, Takeover, VolumeDir, find_copies, has_quorum, newest_directory, plan_start,
};

use disk::Disk;
use model::ClusterId;
use std::{sync::Arc, time::Duration};

/// The name of a copy's directory in its volume.
pub const DIRECTORY: &str = "metadata";

/// For how long an acknowledged change may be missing from the copies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lag {
    AtMost(Duration),
    /// There are no copies.
    Off,
}

impl Default for Lag {
    fn default() -> Self {
        Self::AtMost(Duration::ZERO)
    }
}

/// A local volume that the server has open.
#[derive(Clone)]
pub struct CopyTarget {
    pub identity: String,
    pub dir: VolumeDir,
    /// The volume's cluster, once the volume is registered.
    pub cluster: Option<ClusterId>,
    /// False while the disk has failed or hangs.
    pub is_working: bool,
    /// Whether the operator has declared that the volume is a disk apart from the others and from the metadata's. The
    /// volume then gets a copy whatever its device.
    pub is_declared_disk: bool,
}

/// What a server adds to its metadata node, so that the node can keep copies.
#[derive(Clone)]
pub struct CopySettings {
    pub lag: Lag,
    /// The server's volumes at this moment. Must not block.
    pub targets: Arc<dyn Fn() -> Vec<CopyTarget> + Send + Sync>,
    /// The names of the server's small files beside the node's directory, which a takeover must bring back too.
    pub server_files: &'static [&'static str],
    /// Whether the node's directory is on one of the data disks, whose volume is the only one that is no declared disk.
    /// The store then takes changes only with more than half of the disks that have the metadata.
    pub is_on_data_disk: bool,
}

/// Runs blocking work on a volume's disk, but not in its queue: a reply may wait for this work, and must not wait for
/// other requests' chunks. Callers run one job for each volume at a time.
async fn beside_queue<T: Send + 'static>(
    disk: Arc<dyn Disk>,
    work: impl FnOnce() -> T + Send + 'static,
) -> T {
    // `OsDisk` only supplies a blocking thread. A disk in memory needs none.
    let unqueued: &dyn Disk = if disk.blocks() { &disk::OsDisk } else { &*disk };
    disk::offload(unqueued, work).await
}

/// A deliberate bug that the tests' checker must find.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CopyFault {
    HeadWithoutSnapshot,
    UnsyncedFile,
    UnsyncedJournal,
    NoReplyWait,
    SuccessWithoutCopy,
    NoDeletionWait,
    TakeoverWithoutQuorum,
    ForgetOldMembers,
    OlderWins,
    CopiesBesidePeers,
}

impl CopyFault {
    #[cfg(not(test))]
    const fn is_planted(self) -> bool {
        false
    }

    #[cfg(test)]
    fn is_planted(self) -> bool {
        PLANTED.get() == Some(self)
    }
}

#[cfg(test)]
thread_local! {
    pub(crate) static PLANTED: std::cell::Cell<Option<CopyFault>> = const { std::cell::Cell::new(None) };
}
