//! 25. Each change of a replicated object is queued in its own log entry.
//!
//! Checked across every log entry of a source. The queue's entries, pointers and counts must agree too, which
//! `state::read::audit_replication` establishes.

use crate::sites::bucket::BucketState;
use model::PauseReason;

/// Checks a bucket across a log entry.
pub fn check(before: &BucketState, after: &BucketState) -> Option<String> {
    let (earlier, status) = (before.source.as_ref()?, after.source.as_ref()?);
    if earlier.revision != status.revision || status.paused == Some(PauseReason::Stopping) {
        return None;
    }
    let mut changed =
        after.objects.iter().filter(|(name, object)| before.objects[*name] != **object);
    let (name, _) = changed.find(|(name, _)| !after.queued.contains(*name))?;
    Some(format!("{name} has changed, but is not queued"))
}
