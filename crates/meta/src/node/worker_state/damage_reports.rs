//! Damaged chunks that scrubs have reported, until the partition's leader has verified them.
//!
//! A chunk server's *scrub* rereads its chunks, and the server repeats each report until it is acknowledged. A report
//! is *pending* until the leader takes it, and *handled* until the response to the volume's next heartbeat acknowledges
//! it.

use model::{ChunkName, PartitionId, VolumeId};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum pending reports per partition, and maximum acknowledgements per volume. Chunk servers resend the rest.
const MAX_REPORTS: usize = 1024;

pub(crate) type ReportedChunk = (ChunkName, VolumeId);

/// The damage that scrubs have reported.
#[derive(Default)]
pub(crate) struct DamageInbox {
    pending: Mutex<BTreeMap<PartitionId, BTreeSet<ReportedChunk>>>,
    handled: Mutex<BTreeMap<VolumeId, BTreeSet<ChunkName>>>,
}

impl DamageInbox {
    /// Adds a report for a partition that this node leads.
    pub(crate) fn add(&self, partition: PartitionId, chunk: ReportedChunk) {
        let mut reports = self.pending.lock();
        let pending = reports.entry(partition).or_default();
        if pending.len() < MAX_REPORTS {
            pending.insert(chunk);
        }
    }

    /// Removes and returns the pending reports of a partition.
    pub(crate) fn take_pending(&self, partition: PartitionId) -> Option<BTreeSet<ReportedChunk>> {
        self.pending.lock().remove(&partition)
    }

    /// Removes and returns the reports of a volume that were handled since its last heartbeat.
    pub(crate) fn take_handled(&self, volume: VolumeId) -> BTreeSet<ChunkName> {
        self.handled.lock().remove(&volume).unwrap_or_default()
    }

    pub(crate) fn mark_handled(&self, (chunk, volume): ReportedChunk) {
        let mut reports = self.handled.lock();
        let handled = reports.entry(volume).or_default();
        if handled.len() < MAX_REPORTS {
            handled.insert(chunk);
        }
    }
}
