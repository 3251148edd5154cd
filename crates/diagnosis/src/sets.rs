//! The warnings about replica sets and the moves between them.

use crate::{Finding, words::format_bytes};
use model::{SetReport, SetsReport};

/// Less metadata never calls for another set: the disk is filled by something else, or the load is a short burst.
const MIN_BYTES: u64 = 1 << 30;

/// A partition takes the space of its store and two snapshots.
const COPIES_ON_DISK: u64 = 3;

const MAX_APPLY_PERMILLE: u32 = 700;

impl Finding {
    /// The warnings that follow from a report of the replica sets.
    pub(crate) fn of_sets(report: &SetsReport) -> Vec<Self> {
        let mut warnings = Vec::new();
        warnings.extend(shortage(report).map(|reason| Self::SetNeeded { reason }));
        for set in &report.sets {
            if voters(set) == 0 && set.nodes.iter().any(|node| !node.leaving) {
                warnings.push(Self::SetIncomplete { set: set.set.0 });
            }
        }
        // One obstacle usually holds up many moves.
        let mut reasons = Vec::new();
        for moving in &report.moves {
            let Some(reason) = &moving.waits_for else { continue };
            if !reasons.contains(&reason) {
                reasons.push(reason);
                let partition = moving.partition.0;
                warnings.push(Self::MoveStuck { partition, reason: reason.clone() });
            }
        }
        warnings
    }
}

fn voters(set: &SetReport) -> usize {
    set.nodes.iter().filter(|node| node.votes).count()
}

/// Why the cluster needs another set, if it does. No further set relieves a set that has one partition.
fn shortage(report: &SetsReport) -> Option<String> {
    let in_service = || report.sets.iter().filter(|set| voters(set) >= 3 && !set.draining);
    let divisible =
        || in_service().filter(|set| set.bytes >= MIN_BYTES && set.partitions.len() > 1);
    let is_half_full = |set: &SetReport| {
        set.free.is_some_and(|free| set.bytes.saturating_mul(COPIES_ON_DISK) > free)
    };
    if in_service().all(is_half_full)
        && let Some(set) = divisible().min_by_key(|set| set.free)
    {
        return Some(format!(
            "replica set {} holds {} of metadata, and its fullest node has only {} free",
            set.set,
            format_bytes(set.bytes),
            format_bytes(set.free.unwrap_or_default())
        ));
    }
    let busy = divisible().find(|set| set.apply_permille > MAX_APPLY_PERMILLE)?;
    let percent = busy.apply_permille / 10;
    Some(format!("replica set {} spends {percent} % of its time applying changes", busy.set))
}
