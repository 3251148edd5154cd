//! Finds the data that a mirror's buckets have under names that are still queued.

use crate::bucket::target::Source;
use client::{Error, admin::Replication};
use futures::TryStreamExt;
use model::{
    Change, ChangesQuery, ContainerEntry, DetailsQuery, ObjectName, ReplicationStatus,
    sites::account_remote,
};
use replication::wire::Fingerprint;

/// The number of names in a request.
const PAGE: usize = 1000;

/// Maximum number of pages of a bucket's pending names, and of its failed ones. One request of a client can delete a whole
/// page at one time, and the reading must get past that.
const MAX_PAGES: usize = 3;

/// Maximum number of buckets whose queues are read.
const MAX_QUEUES: usize = 16;

/// Up to this many buckets, a call for each costs less than the list of all sources.
const FEW_BUCKETS: usize = 16;

/// An older bucket without a rule is not mirrored, like the site's own buckets after a switch. In microseconds.
const NEW_BUCKET_AGE: u64 = 24 * 3600 * 1_000_000;

/// The current version of a queued name.
pub struct UnsentObject {
    /// The name, if it is in the job's own bucket.
    pub own_name: Option<ObjectName>,
    pub data: Fingerprint,
}

/// The unsent objects of the account, or of the bucket if that is mirrored alone; `None` if there may be others than it can read.
///
/// If the caller is about to remove the objects of `removed` names, a long queue of their own bucket is no obstacle: an
/// object gets its new name no later than it loses the old one, and the queue is in order of time.
pub async fn read(source: &Source, removed: &[ObjectName]) -> Option<Vec<UnsentObject>> {
    read_account(source, removed).await.unwrap_or_else(|error| {
        tracing::debug!(%error, "cannot read the replication queues of an account");
        None
    })
}

async fn read_account(
    source: &Source,
    removed: &[ObjectName],
) -> Result<Option<Vec<UnsentObject>>, Error> {
    let Some(behind) = buckets_behind(source).await? else { return Ok(None) };
    let mut unsent = Vec::new();
    for status in behind {
        let replication = source.client.replication(&source.account, &status.container);
        let is_own = status.container == source.container;
        // A comparison queues its differences in the order of their names.
        let is_in_order = is_own && status.complete_up_to.is_some();
        let removed = if is_in_order { removed } else { &[] };
        let Some(changes) = queued(&replication, removed).await? else { return Ok(None) };
        for page in changes.chunks(PAGE) {
            for (name, data) in current_data(&replication, page).await? {
                unsent.push(UnsentObject { own_name: is_own.then_some(name), data });
            }
        }
    }
    Ok(Some(unsent))
}

/// The buckets with queued names; `None` if there are too many, or if a bucket has unsent objects that are not queued.
async fn buckets_behind(source: &Source) -> Result<Option<Vec<ReplicationStatus>>, Error> {
    let Source { client, account, status: own, .. } = source;
    let is_uncompared =
        |it: &ReplicationStatus| it.comparison.as_ref().is_some_and(|running| running.initial);
    if account_remote(&own.rule.remote).is_none() {
        let status = client.replication(account, &source.container).status().await?;
        return Ok(status.filter(|it| !is_uncompared(it)).map(|it| vec![it]));
    }
    let buckets: Vec<ContainerEntry> =
        client.list_containers(account).entries().try_collect().await?;
    let filter = (buckets.len() <= FEW_BUCKETS).then_some(account);
    let mut sources = client.list_replications(filter).await?.sources;
    sources.retain(|it| it.account == *account && account_remote(&it.rule.remote).is_some());
    sources.sort_by(|a, b| a.container.cmp(&b.container));

    let new_since = own.date.saturating_sub(own.lag()).saturating_sub(NEW_BUCKET_AGE);
    let awaits_rule = |bucket: &ContainerEntry| {
        let has_rule = sources.binary_search_by(|it| it.container.cmp(&bucket.name)).is_ok();
        !has_rule && bucket.created.is_some_and(|created| created > new_since)
    };
    if buckets.iter().any(awaits_rule) || sources.iter().any(is_uncompared) {
        return Ok(None);
    }
    sources.retain(|it| it.queued + it.failed > 0);
    Ok((sources.len() <= MAX_QUEUES).then_some(sources))
}

/// The entries of a queue, at least up to the last change of the `removed` names, if there are such. `None` if they are
/// too many.
async fn queued(
    replication: &Replication,
    removed: &[ObjectName],
) -> Result<Option<Vec<Change>>, Error> {
    let mut changes = Vec::new();
    'lists: for failed in [false, true] {
        let mut query = ChangesQuery { failed, limit: PAGE as u32, ..ChangesQuery::default() };
        for _ in 0..MAX_PAGES {
            let page = replication.changes(&query).await?;
            query.after = page.get(PAGE - 1).map(|last| (last.since, last.name.clone()));
            changes.extend(page);
            let horizon = last_change(&changes, removed).unwrap_or(u64::MAX);
            if query.after.as_ref().is_none_or(|(since, _)| *since > horizon) {
                continue 'lists;
            }
        }
        return Ok(None);
    }
    Ok(Some(changes))
}

/// When the last of the names has changed, if the entries have that time for each.
fn last_change(changes: &[Change], names: &[ObjectName]) -> Option<u64> {
    let mut last = None;
    for name in names {
        let change = changes.iter().find(|change| change.name == *name)?;
        last = last.max(Some(change.changed?));
    }
    last
}

async fn current_data(
    replication: &Replication,
    changes: &[Change],
) -> Result<Vec<(ObjectName, Fingerprint)>, Error> {
    let names = changes.iter().map(|change| change.name.clone()).collect();
    let mut query = DetailsQuery { names, current: true, ..DetailsQuery::default() };
    let mut found = Vec::new();
    loop {
        let page = replication.details(&query).await?;
        for entry in page.versions.into_iter().map(|details| details.entry) {
            if !entry.marker {
                found.push((entry.name, Fingerprint { size: entry.size, md5: entry.md5 }));
            }
        }
        query.after = page.next;
        if query.after.is_none() {
            return Ok(found);
        }
    }
}
