//! One step of a comparison.

use super::target::{JobError, Source, Target};
use model::{
    ComparedRange, Comparison, DetailsQuery, MAX_STEP_NAMES, PauseReason, ReplicationStep,
};

/// Compares the page after the cursor, and queues the names that differ.
///
/// No transfer may start meanwhile: the target would get changes that are newer than the page. Running transfers do no
/// harm, because their names are queued, and so are left out.
pub async fn compare_page(
    source: &Source,
    target: &dyn Target,
    comparison: &Comparison,
) -> Result<(), JobError> {
    let (after, current) = (comparison.cursor.as_ref(), !target.keeps_versions());
    let query = DetailsQuery { after: after.cloned(), current, ..DetailsQuery::default() };
    let page = source.details(query).await?;
    let mut result = target.compare(after, &page).await?;
    if let Some(name) = result.diverged.filter(|_| !comparison.initial) {
        // Queueing the name would remove what may be the only copy.
        tracing::warn!(object = %name, "the replica has a version that the source has not deleted");
        return Err(JobError::Pause(PauseReason::Diverged));
    }
    let range = ComparedRange { number: comparison.number, ..ComparedRange::default() };
    // The cursor moves last, so that a crash skips no difference.
    while result.differing.len() > MAX_STEP_NAMES {
        let differing = result.differing.drain(..MAX_STEP_NAMES).collect();
        source
            .record(ReplicationStep::Compared(ComparedRange { differing, ..range.clone() }))
            .await?;
    }
    let cursor = result.stopped_at.or(page.next);
    // A name that spans pages counts in the first of them.
    let skipped = page.queued.iter().filter(|name| {
        after.is_none_or(|after| after.name < **name)
            && cursor.as_ref().is_none_or(|cursor| **name <= cursor.name)
    });
    let range = ComparedRange {
        skipped: skipped.count() as u64,
        ended: cursor.is_none(),
        cursor,
        versions: result.versions,
        extra: result.extra,
        differing: result.differing,
        ..range
    };
    if range.ended {
        // A `promote` right after `verify` must print a time that covers the verified data.
        target.checkpoint().await?;
    }
    source.record(ReplicationStep::Compared(range)).await.map(drop)
}
