//! Reading the versions of queued names on both sides, and sending the differences.
//!
//! Names with small changes share their requests. A name with a large version, or with more than a page of versions, is
//! sent alone. If the queue knows a name's lowest changed version, the older ones are not read.

use super::{
    moves::Removal,
    transfer::{Failures, ReplicaWriter, Step},
};
use crate::bucket::target::{JobError, SendError, SendOutcome, Source};
use futures::{
    StreamExt,
    stream::{self, BoxStream},
};
use model::{
    Change, ContentId, DetailsPage, DetailsQuery, FailureReason, MAX_STEP_NAMES, Timeline, Version,
    VersionDetails, VersionPosition,
};
use replication::{Action, Entry, Page, Planner};

/// The result of a name in a batch; `None` if it must be sent alone.
type BatchResult = Option<Result<(), SendError>>;

/// The size of the first page of a name of which only the newest versions may have changed.
const SHORT_PAGE: u32 = 8;

/// Sends queued names, and yields the outcome of each.
pub fn send(writer: ReplicaWriter<'_>, mut changes: Vec<Change>) -> BoxStream<'_, SendOutcome> {
    changes.sort_by(|a, b| a.name.cmp(&b.name));
    let batches = stream::unfold(changes, move |mut changes| async move {
        if changes.is_empty() {
            return None;
        }
        let results = send_together(writer, &changes).await;
        let results = results.unwrap_or_else(|error| vec![Some(Err(error.into())); changes.len()]);
        let rest = changes.split_off(results.len());
        Some((stream::iter(changes.into_iter().zip(results)), rest))
    });
    let finish = move |(change, result): (Change, BatchResult)| async move {
        let result = match result {
            Some(result) => result,
            None => Box::pin(send_alone(writer, &change)).await,
        };
        writer.source.lost_without_hash.lock().retain(|at| at.name != change.name);
        (change, result)
    };
    batches.flatten().map(finish).buffer_unordered(MAX_STEP_NAMES).boxed()
}

/// Handles as many of the sorted names as fit into a page, and at least one.
async fn send_together(
    writer: ReplicaWriter<'_>,
    changes: &[Change],
) -> Result<Vec<BatchResult>, JobError> {
    let names = Vec::from_iter(changes.iter().map(|change| change.name.clone()));
    let limit = changes.iter().map(|change| first_page(writer.source, change)).max().unwrap_or(1);
    // One more version shows whether a name's page is truncated.
    let query = DetailsQuery {
        names: names.clone(),
        per_name: limit + 1,
        data: true,
        ..DetailsQuery::default()
    };
    let page = writer.source.details(query).await?;
    let covered = names.partition_point(|name| {
        page.next.as_ref().is_none_or(|next| VersionPosition::end_of(name.clone()) <= *next)
    });
    if covered == 0 {
        return Ok(vec![None]);
    }
    let wanted = names[..covered].iter().map(|name| (name.clone(), None)).collect();
    let stored = writer.session.versions(wanted, limit).await?;
    let (mut steps, mut batched, mut rest) = (Vec::new(), Vec::new(), &page.versions[..]);
    let (mut timelines, mut removed) = (Vec::new(), Vec::new());
    for (Change { name, lowest, .. }, stored) in changes.iter().zip(stored) {
        let versions;
        (versions, rest) =
            rest.split_at(rest.partition_point(|details| details.entry.name == *name));
        let mut planner = Planner::new(writer.source.replica_locks());
        let truncated = versions.len() > limit as usize;
        let current = current_with_data(&stored);
        let planned = plan(writer.source, &mut planner, versions, truncated, stored);
        let is_small = planner.is_done_down_to(*lowest) && !planned.iter().any(Step::is_large);
        // A name that waits for another gets its outcome alone.
        let is_batched = is_small && !page.queued.contains(name);
        batched.push(is_batched.then_some(name));
        if is_batched {
            timelines.extend(timelines_to_send(versions, &planned));
            let entry = current.filter(|current| is_removed(current, &planned));
            removed.extend(entry.map(|entry| Removal { entry, successor: latest(versions) }));
            steps.extend(planned);
        }
    }
    let mut failures = Failures::default();
    Box::pin(writer.keep_moved(removed, &mut failures)).await?;
    writer.apply(steps, &mut failures).await?;
    timelines.retain(|(at, _)| !failures.has_stopped(&at.name));
    writer.session.timelines(timelines).await?;
    Ok(batched.into_iter().map(|name| Some(failures.result_of(name?))).collect())
}

fn current_with_data(stored: &Page) -> Option<Entry> {
    stored.entries.iter().find(|entry| entry.current.is_some() && entry.has_data()).cloned()
}

fn latest(versions: &[VersionDetails]) -> Option<Version> {
    versions.iter().find(|details| details.entry.latest).map(|details| details.entry.version)
}

fn is_removed(entry: &Entry, steps: &[Step]) -> bool {
    steps.iter().any(|step| step.change.remove.contains(&entry.version))
}

/// The timelines in which the replica may differ after the steps. Entries have no timelines, so the plan does not show
/// that. Empty ones count too: a former source has turns that it never sent. Only a write is known to leave none.
fn timelines_to_send(
    versions: &[VersionDetails],
    steps: &[Step],
) -> Vec<(VersionPosition, Timeline)> {
    let is_written = |version| {
        let is_write =
            |action: &Action| matches!(action, Action::Write(entry) if entry.version == version);
        steps.iter().any(|step| is_write(&step.change.action))
    };
    let is_known_equal = |details: &VersionDetails| {
        details.timeline == Timeline::default() && is_written(details.entry.version)
    };
    if versions.iter().all(is_known_equal) {
        return Vec::new();
    }
    versions.iter().map(|details| (details.position(), details.timeline.clone())).collect()
}

fn first_page(source: &Source, change: &Change) -> u32 {
    let page = source.tuning().page;
    if change.lowest.is_some() { page.min(SHORT_PAGE) } else { page }
}

/// Sends one name, a page at a time. The pages are read only now, so waiting names take no memory.
async fn send_alone(writer: ReplicaWriter<'_>, change: &Change) -> Result<(), SendError> {
    let ReplicaWriter { source, session, .. } = writer;
    let name = &change.name;
    let mut limit = first_page(source, change);
    let _slot = source.stream_slot().await;
    let mut planner = Planner::new(source.replica_locks());
    let mut failures = Failures::default();
    // Its removal may be planned with a later page.
    let mut current = None;
    while !planner.is_done_down_to(change.lowest) && !failures.has_stopped(name) {
        let below = planner.below();
        let page = versions_of(source, change, below, false, limit).await?;
        let has_current = planner.has_current() || latest(&page.versions).is_some();
        // The current version may have moved to a page that is already done. The replica must not lose its own then.
        let seems_deleted = below.is_some() && page.next.is_none() && !has_current;
        if seems_deleted && !versions_of(source, change, None, true, 0).await?.versions.is_empty() {
            return Err(SendError::failed(FailureReason::Other, "the current version changed"));
        }
        let mut stored = session.versions(vec![(name.clone(), below)], limit).await?;
        let truncated = page.next.is_some();
        current = current.or(current_with_data(&stored[0]));
        let steps = plan(source, &mut planner, &page.versions, truncated, stored.remove(0));
        let timelines = timelines_to_send(&page.versions, &steps);
        let entry = current.take_if(|current| is_removed(current, &steps));
        let successor = latest(&page.versions);
        let removed = Vec::from_iter(entry.map(|entry| Removal { entry, successor }));
        Box::pin(writer.keep_moved(removed, &mut failures)).await?;
        writer.apply(steps, &mut failures).await?;
        if !failures.has_stopped(name) {
            session.timelines(timelines).await.map_err(JobError::from)?;
        }
        limit = source.tuning().page.min(limit.saturating_mul(SHORT_PAGE));
    }
    failures.result_of(name)
}

/// A page of a name's versions, or with its `current` one. It is empty only if it is the last.
async fn versions_of(
    source: &Source,
    change: &Change,
    below: Option<Version>,
    current: bool,
    limit: u32,
) -> Result<DetailsPage, SendError> {
    let name = &change.name;
    let mut after = below.map(|version| VersionPosition { name: name.clone(), version });
    loop {
        let query = DetailsQuery {
            names: vec![name.clone()],
            after,
            current,
            limit,
            ..DetailsQuery::default()
        };
        let page = source.details_to_send(change, query).await?;
        if !page.versions.is_empty() || page.next.is_none() {
            return Ok(page);
        }
        after = page.next;
    }
}

fn plan(
    source: &Source,
    planner: &mut Planner,
    versions: &[VersionDetails],
    truncated: bool,
    mut stored: Page,
) -> Vec<Step> {
    for entry in stored.entries.iter_mut().filter(|entry| entry.hash.is_none()) {
        // With other data in its entry, the version is written again.
        if source.lost_without_hash.lock().contains(&entry.position()) {
            entry.content = ContentId([0; ContentId::LEN]);
        }
    }
    let mut entries = Vec::from_iter(versions.iter().map(Entry::from));
    replication::keep_revocations(&mut entries, &stored.entries);
    let step = |change: replication::Change| {
        let details = change.needs_data().and_then(|entry| {
            versions.get(versions.partition_point(|details| details.entry.version > entry.version))
        });
        let key = details.and_then(|details| details.protection.encryption.clone());
        Step { change, key, inline: details.and_then(|details| details.data.clone()) }
    };
    planner.next(Page { entries, truncated }, stored).into_iter().map(step).collect()
}
