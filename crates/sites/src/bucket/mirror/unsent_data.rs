//! Finds the data that a mirror's buckets have under names that are still queued.
//!
//! No call reads all queues at one time, so an object can move from a name that is read later to one that was read
//! earlier. But then it has left a queued name, and each source records that in its status.

use crate::bucket::target::Source;
use client::{Error, admin::Replication};
use futures::TryStreamExt;
use model::{
    Change, ChangesQuery, ContainerEntry, DetailsQuery, Fingerprint, ObjectEntry, ObjectName,
    ReplicationStatus, Version, sites::account_remote,
};

/// The number of names in a request.
const PAGE: usize = 1000;

/// Maximum number of buckets whose queues are read.
const MAX_QUEUES: usize = 16;

/// Up to this many buckets, a call for each costs less than the list of all sources.
const FEW_BUCKETS: usize = 16;

/// An older bucket without a rule is not mirrored, like the site's own buckets after a switch. In microseconds.
const NEW_BUCKET_AGE: u64 = 24 * 3600 * 1_000_000;

/// The current version of a queued name, or one that was current a moment ago.
pub struct UnsentObject {
    /// The name and the version, if they are known and in the job's own bucket.
    pub own: Option<(ObjectName, Version)>,
    pub data: Fingerprint,
}

/// The unsent objects of the account, or of the bucket if that is mirrored alone. `None` if there may be others than it
/// can read, or if over `max_names` are queued.
pub async fn read(source: &Source, max_names: usize) -> Option<Vec<UnsentObject>> {
    read_account(source, max_names).await.unwrap_or_else(|error| {
        tracing::debug!(%error, "cannot read the replication queues of an account");
        None
    })
}

/// Finds every object that is unsent between the first two readings of the statuses, unless it is sent meanwhile.
async fn read_account(
    source: &Source,
    max_names: usize,
) -> Result<Option<Vec<UnsentObject>>, Error> {
    let Some(before) = statuses(source).await? else { return Ok(None) };
    let Some(mut behind) = statuses(source).await? else { return Ok(None) };
    behind.retain(|status| status.queued + status.failed > 0);
    let names: u64 = behind.iter().map(|status| status.queued + status.failed).sum();
    if behind.len() > MAX_QUEUES || names > max_names as u64 {
        return Ok(None);
    }
    let mut unsent = Vec::new();
    for status in behind {
        let replication = source.client.replication(&source.account, &status.container);
        let is_own = status.container == source.container;
        let room = max_names.saturating_sub(unsent.len());
        let Some(changes) = queued(&replication, room).await? else { return Ok(None) };
        for page in changes.chunks(PAGE) {
            for entry in current_versions(&replication, page).await? {
                let data = Fingerprint { size: entry.size, md5: entry.md5 };
                unsent.push(UnsentObject {
                    own: is_own.then_some((entry.name, entry.version)),
                    data,
                });
            }
        }
    }
    let Some(after) = statuses(source).await? else { return Ok(None) };
    let Some(superseded) = superseded_between(&before, &after) else { return Ok(None) };
    unsent.extend(superseded.into_iter().map(|data| UnsentObject { own: None, data }));
    Ok(Some(unsent))
}

/// The mirror's buckets in the order of their names; `None` if one has unsent objects that are not queued.
async fn statuses(source: &Source) -> Result<Option<Vec<ReplicationStatus>>, Error> {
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
    let are_all_queued = !buckets.iter().any(awaits_rule) && !sources.iter().any(is_uncompared);
    Ok(are_all_queued.then_some(sources))
}

/// The data that queued names have lost between two readings; `None` if it is too much, or if the buckets have changed.
fn superseded_between(
    before: &[ReplicationStatus],
    after: &[ReplicationStatus],
) -> Option<Vec<Fingerprint>> {
    if before.len() != after.len() {
        return None;
    }
    let mut superseded = Vec::new();
    for (before, after) in before.iter().zip(after) {
        if (&before.container, before.revision) != (&after.container, after.revision) {
            return None;
        }
        superseded.extend(after.superseded().since(before.superseded_count)?);
    }
    Some(superseded)
}

/// The entries of a queue; `None` if a list has more than `max_names`.
async fn queued(replication: &Replication, max_names: usize) -> Result<Option<Vec<Change>>, Error> {
    let mut changes = Vec::new();
    // A name can fail, or become pending again, between two calls.
    'lists: for failed in [true, false, true] {
        let mut query = ChangesQuery { failed, limit: PAGE as u32, ..ChangesQuery::default() };
        for _ in 0..=max_names / PAGE {
            let page = replication.changes(&query).await?;
            query.after = page.get(PAGE - 1).map(|last| (last.since, last.name.clone()));
            changes.extend(page);
            if query.after.is_none() {
                continue 'lists;
            }
        }
        return Ok(None);
    }
    changes.sort_by(|a, b| a.name.cmp(&b.name));
    changes.dedup_by(|a, b| a.name == b.name);
    Ok(Some(changes))
}

async fn current_versions(
    replication: &Replication,
    changes: &[Change],
) -> Result<Vec<ObjectEntry>, Error> {
    let names = changes.iter().map(|change| change.name.clone()).collect();
    let mut query = DetailsQuery { names, current: true, ..DetailsQuery::default() };
    let mut found = Vec::new();
    loop {
        let page = replication.details(&query).await?;
        let entries = page.versions.into_iter().map(|details| details.entry);
        found.extend(entries.filter(|entry| !entry.marker));
        query.after = page.next;
        if query.after.is_none() {
            return Ok(found);
        }
    }
}
