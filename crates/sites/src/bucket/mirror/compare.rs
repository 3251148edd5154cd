//! Comparing a page of the source with the same range of the replica.

use crate::bucket::target::{JobError, PageResult, Source};
use gateway::objects::error::Error;
use model::{DetailsPage, FailureReason, VersionPosition};
use replication::{Entry, Page, ReplicaLocks, Session, differences, digest};

/// A version that the source cannot decrypt differs too, whatever the replica has.
pub async fn compare(
    source: &Source,
    session: &Session,
    after: Option<&VersionPosition>,
    page: &DetailsPage,
) -> Result<PageResult, JobError> {
    let mut result = compare_with_replica(source, session, after, page).await?;
    let failed = |error: Error| JobError::retry(FailureReason::Unreadable, &error.to_string());
    for details in &page.versions {
        if let Some(sealed) = &details.protection.encryption
            && result.stopped_at.as_ref().is_none_or(|end| details.position() <= *end)
            && source.gateway.has_lost_key(sealed).await.map_err(failed)?
        {
            result.differing.push(details.entry.name.clone());
        }
    }
    Ok(result)
}

/// Compares digests. Only if they differ, it lists a page of the replica's entries.
async fn compare_with_replica(
    source: &Source,
    session: &Session,
    after: Option<&VersionPosition>,
    page: &DetailsPage,
) -> Result<PageResult, JobError> {
    let entries = page.versions.iter().map(Entry::from);
    let entries: Vec<_> = entries.filter(|entry| !is_queued(page, entry)).collect();
    let theirs = session.digest(after.cloned(), page.next.clone(), page.queued.clone()).await?;
    if theirs == Some(digest(&entries)) {
        return Ok(PageResult { versions: entries.len() as u64, ..PageResult::default() });
    }
    let replica = session.list(after.cloned(), source.tuning().page).await?;
    let Some(locks) = source.replica_locks() else {
        return Ok(compare_entries(page, entries, replica, None));
    };
    let is_initial = source.leased_status().await?.comparison.is_some_and(|it| it.initial);
    Ok(compare_entries(page, entries, replica, Some(Tolerance { locks, is_initial })))
}

/// What only the replica of an account mirror may have.
struct Tolerance {
    locks: ReplicaLocks,
    /// A later comparison must not take a version for divergence just because its lock has ended.
    is_initial: bool,
}

fn is_queued(page: &DetailsPage, entry: &Entry) -> bool {
    page.queued.binary_search(&entry.name).is_ok()
}

/// Compares the range that both pages cover.
fn compare_entries(
    page: &DetailsPage,
    mut source: Vec<Entry>,
    mut replica: Page,
    tolerance: Option<Tolerance>,
) -> PageResult {
    let replica_end = replica.entries.last().filter(|_| replica.truncated).map(Entry::position);
    let stopped_at = replica_end.filter(|end| page.next.as_ref().is_none_or(|next| end < next));
    let end = stopped_at.as_ref().or(page.next.as_ref());
    for entries in [&mut source, &mut replica.entries] {
        entries.retain(|entry| {
            !is_queued(page, entry) && end.is_none_or(|end| entry.position() <= *end)
        });
    }
    let revoked = replication::keep_revocations(&mut source, &replica.entries).len() as u64;
    let locked = tolerance.map_or(0, |Tolerance { locks, is_initial }| {
        locks.set_aside(&mut source, &mut replica.entries, !is_initial)
    });
    let found = differences(&source, &replica.entries);
    PageResult {
        versions: source.len() as u64,
        extra: revoked + locked,
        diverged: found.iter().find(|found| found.only_at_replica).map(|found| found.name.clone()),
        differing: found.into_iter().map(|found| found.name).collect(),
        stopped_at,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Version;
    use replication::EntryKind;

    /// One entry for each letter.
    fn entries(names: &str) -> Vec<Entry> {
        let entry = |name: char| {
            Entry::new(name.to_string().parse().unwrap(), Version(1), EntryKind::Whole, 1)
        };
        names.chars().filter(char::is_ascii_alphabetic).map(entry).collect()
    }

    #[test]
    fn only_the_common_range_is_compared_and_queued_names_are_left_out() {
        // A plus marks a truncated page. The name `q` is queued.
        for (source, replica, differing, diverged, stopped_at) in [
            ("abc+", "acde", "b", "", ""),
            ("acd", "ab+", "b", "b", "b"),
            ("abc+", "ac+", "b", "", ""),
            ("az", "aq+", "", "", "q"),
            ("a", "aqz", "z", "z", ""),
            ("ab", "", "ab", "", ""),
        ] {
            let next =
                entries(source).last().filter(|_| source.ends_with('+')).map(Entry::position);
            let page =
                DetailsPage { next, queued: vec!["q".parse().unwrap()], ..DetailsPage::default() };
            let listed = Page { entries: entries(replica), truncated: replica.ends_with('+') };
            let result = compare_entries(&page, entries(source), listed, None);
            let found: [String; 3] = [
                result.differing.iter().map(|name| name.as_str()).collect(),
                result.diverged.iter().map(|name| name.as_str()).collect(),
                result.stopped_at.iter().map(|position| position.name.as_str()).collect(),
            ];
            assert_eq!(found, [differing, diverged, stopped_at], "{source} {replica}");
        }
    }
}
