//! When a comparison is due, and one step of it.

use super::target::{JobError, Source, Target};
use jobs::schedule::REST_FACTOR;
use model::{
    ComparedRange, Comparison, DataCheck, DetailsPage, DetailsQuery, MAX_STEP_NAMES, PauseReason,
    ReplicationStep, VersionDetails, VersionPosition,
};
use std::time::Duration;
use tokio::time::Instant;

/// A page whose data is read ends with the version that brings it to this size, because the queue waits meanwhile.
const READ_BYTES: u64 = 256 << 20;

/// How long the end of a comparison heals. The remaining losses are differences, and are healed in the background.
const HEALING_TIME: Duration = Duration::from_secs(30);

/// The time of a comparison includes outages, pauses and the reading of data. So at most this much counts for a version.
const MAX_TIME_PER_VERSION: Duration = Duration::from_millis(1);

/// A difference stays unknown no longer than bit rot does between two scrubs.
const MAX_REST: Duration = Duration::from_secs(30 * 24 * 3600);

/// The time from the end of the `last` comparison until the next one that no operator has requested.
pub fn pause_after(last: Option<&Comparison>, period: Duration) -> Duration {
    // An initial comparison has mostly waited for its transfers.
    let Some(last) = last.filter(|last| !last.initial) else { return period };
    let took = Duration::from_micros(last.ended.unwrap_or(0).saturating_sub(last.started));
    let versions = u32::try_from(last.versions).unwrap_or(u32::MAX);
    let rest = took.min(MAX_TIME_PER_VERSION * versions) * REST_FACTOR;
    rest.min(MAX_REST).max(period)
}

/// Compares the page after the cursor, and queues the names that differ.
///
/// No transfer may start meanwhile: the target would get changes that are newer than the page. Running transfers do no
/// harm, because their names are queued, and so are left out.
pub async fn compare_page(
    source: &Source,
    target: &dyn Target,
    comparison: &Comparison,
    reads_data: bool,
) -> Result<(), JobError> {
    let (after, current) = (comparison.cursor.as_ref(), !target.keeps_versions());
    let query = DetailsQuery { after: after.cloned(), current, ..DetailsQuery::default() };
    let mut page = source.details(query).await?;
    if reads_data {
        shorten(&mut page, current);
    }
    let mut result = target.compare(after, &page).await?;
    if let Some(name) = result.diverged.filter(|_| !comparison.initial) {
        // Queueing the name would remove what may be the only copy.
        tracing::warn!(object = %name, "the replica has a version that the source has not deleted");
        return Err(JobError::Pause(PauseReason::Diverged));
    }
    let cursor = result.stopped_at.or(page.next.clone());
    let mut check = DataCheck { number: comparison.number, ..Default::default() };
    if reads_data {
        let is_equal = |details: &&VersionDetails| {
            let name = &details.entry.name;
            cursor.as_ref().is_none_or(|cursor| details.position() <= *cursor)
                && !page.queued.contains(name)
                && !result.differing.contains(name)
        };
        let equal = Vec::from_iter(page.versions.iter().filter(is_equal));
        if let Some(differing) = target.read_data(&equal).await? {
            result.differing.extend(differing);
            check.versions_read = result.versions;
        }
    }
    if cursor.is_none() {
        let losses = target.heal(Some(Instant::now() + HEALING_TIME)).await?;
        result.differing.extend(losses.remaining);
        check.source_losses = true;
        check.target_losses = losses.includes_target;
    }
    if reads_data || cursor.is_none() {
        source.record_data_check(check).await?;
    }
    result.differing.sort();
    result.differing.dedup();
    let range = ComparedRange { number: comparison.number, ..ComparedRange::default() };
    // The cursor moves last, so that a crash skips no difference.
    while result.differing.len() > MAX_STEP_NAMES {
        let differing = result.differing.drain(..MAX_STEP_NAMES).collect();
        source
            .record(ReplicationStep::Compared(ComparedRange { differing, ..range.clone() }))
            .await?;
    }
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

/// Ends a page after [`READ_BYTES`].
fn shorten(page: &mut DetailsPage, has_only_current: bool) {
    let mut bytes = 0;
    let last = page.versions.iter().position(|details| {
        bytes += details.stored_size;
        bytes >= READ_BYTES
    });
    let Some(last) = last else { return };
    page.versions.truncate(last + 1);
    let position = page.versions[last].position();
    page.queued.retain(|name| *name <= position.name);
    page.next =
        Some(if has_only_current { VersionPosition::end_of(position.name) } else { position });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_large_and_long_comparison_postpones_the_next() {
        let pause_hours = |versions, hours: u64, initial| {
            let mut last = Comparison::default();
            (last.versions, last.initial) = (versions, initial);
            (last.started, last.ended) = (7, Some(7 + hours * 3_600_000_000));
            pause_after(Some(&last), Duration::from_secs(24 * 3600)).as_secs() / 3600
        };
        assert_eq!(pause_hours(1_000_000_000, 1, false), 24);
        assert_eq!(pause_hours(1_000_000_000, 11, false), 19 * 11);
        assert_eq!(pause_hours(1_000_000_000, 11, true), 24);
        assert_eq!(pause_hours(u64::MAX, 1000, false), 30 * 24);
        assert_eq!(pause_hours(1_000_000, 200, false), 24, "the target was down");
    }
}
