//! Containers and the objects in them.

mod objects;
mod search;

pub use search::search_objects;

use super::{MAX_PAGE_ENTRIES, revisions::RevisionReader};
use crate::{
    Failure, Fatal,
    kv::{
        self,
        containers::{
            container::{self, ContainerRecord},
            irreversible::{self, ChangeKind, IrreversibleChange},
        },
        format1,
        key::RecordKey,
        partition::PartitionRecord,
        properties,
    },
};
use kvstore::{Pairs, Read};
use model::{
    AccountName, AuthoredEntry, Authorship, BucketUsage, Container, ContainerId, ContainerName,
    Frozen, JobId, ListQuery, Listing, ObjectEntry, PolicyName, Properties,
};
use std::ops::{Bound, Range};

/// The buckets in a page of [`bucket_usages`]. Each costs a second read, for its quota.
const USAGE_PAGE: usize = 1000;

/// A container with its properties, or *not found*.
pub fn show_container(view: &dyn Read, id: &ContainerId) -> Result<Container, Failure> {
    let properties = properties::read(view, &properties::container_key(id))?;
    let record = container::existing(view, id)?;
    Ok(upgraded(view, id, record)?.to_model(*id, properties))
}

/// The periods for which permanent deletions have removed a part of a container's history, in microseconds since 1970.
pub fn lost_history(view: &dyn Read, id: &ContainerId) -> Result<Vec<Range<u64>>, Failure> {
    Ok(container::existing(view, id)?.lost_history.0)
}

/// The changes to a container that a rewind of one key cannot revert: the last of each writer and kind.
pub fn irreversible_changes(
    view: &dyn Read,
    id: &ContainerId,
) -> Result<Vec<IrreversibleChange>, Failure> {
    let mut changes = irreversible::read(view, id)?.into_list();
    if let Some(deleted) = irreversible::last_deletion(view, id)? {
        // A later deletion in the slot was that of another container.
        let date = deleted.min(container::existing(view, id)?.created);
        changes.push(IrreversibleChange::by_unknown_writer(ChangeKind::ContainerDeletion, date));
    }
    Ok(changes)
}

/// A container without its properties, if it exists. Needs a single small read.
pub fn find_container(view: &dyn Read, id: &ContainerId) -> Result<Option<Container>, Failure> {
    let Some(record) = container::read(view, id)? else { return Ok(None) };
    Ok(Some(upgraded(view, id, record)?.to_model(*id, Properties::new())))
}

/// A container's record as the next command will read it.
fn upgraded(
    view: &dyn Read,
    id: &ContainerId,
    mut container: ContainerRecord,
) -> Result<ContainerRecord, Fatal> {
    let has_format1 = container.format1_ids.is_none();
    if has_format1 && PartitionRecord::read(view)?.features().has_revision_links() {
        format1::upgrade_container(view, id, &mut container)?;
    }
    Ok(container)
}

/// Containers, each with its account.
type ContainerNames = Vec<(AccountName, ContainerName)>;

/// Scans one page of this partition's containers after `after`, and returns those of an account or of all accounts,
/// whether or not the account lists them. Also returns the next cursor, if there are more.
pub fn find_containers(
    view: &dyn Read,
    account: Option<&AccountName>,
    after: Option<&ContainerId>,
) -> Result<(ContainerNames, Option<ContainerId>), Failure> {
    let mut matching = Vec::new();
    let mut bytes = 0;
    for (visited, pair) in (1..).zip(containers_after(view, after)) {
        let (key, value) = pair?;
        bytes += value.len();
        let container: ContainerRecord = kv::decode(&key, &value)?;
        let id = ContainerId::of(&container.account, &container.name);
        let is_in_account = account.is_none_or(|account| container.account == *account);
        if is_in_account && !container.is_hidden() {
            matching.push((container.account, container.name));
        }
        if visited == MAX_PAGE_ENTRIES || bytes >= crate::read::MAX_PAGE_BYTES {
            return Ok((matching, Some(id)));
        }
    }
    Ok((matching, None))
}

/// A policy, and the account and the name of a container that has it.
type ContainerPolicy = (PolicyName, AccountName, ContainerName);

/// Scans up to `limit` of this partition's containers after `after`, and returns the writable ones that have a policy.
/// Also returns the next cursor, if there may be more.
pub fn policies_in_use(
    view: &dyn Read,
    after: Option<&ContainerId>,
    limit: usize,
) -> Result<(Vec<ContainerPolicy>, Option<ContainerId>), Failure> {
    let mut used = Vec::new();
    for (visited, pair) in (1..).zip(containers_after(view, after)) {
        let (key, value) = pair?;
        let container: ContainerRecord = kv::decode(&key, &value)?;
        let is_writable = !container.is_hidden() && container.frozen != Frozen::Forever;
        if is_writable && let Some(policy) = container.policy {
            used.push((policy, container.account.clone(), container.name.clone()));
        }
        if visited >= limit {
            return Ok((used, Some(ContainerId::of(&container.account, &container.name))));
        }
    }
    Ok((used, None))
}

/// The usage of a page of this partition's containers after `after`, and the next cursor if there may be more.
/// Unfinished snapshots are included, because they count against quotas and take space.
pub fn bucket_usages(
    view: &dyn Read,
    after: Option<&ContainerId>,
) -> Result<(Vec<BucketUsage>, Option<ContainerId>), Failure> {
    let mut page = Vec::new();
    let mut bytes = 0;
    for pair in containers_after(view, after) {
        let (key, value) = pair?;
        bytes += value.len();
        let record: ContainerRecord = kv::decode(&key, &value)?;
        let id = ContainerId::of(&record.account, &record.name);
        page.push(usage_of(view, &id, &record)?);
        if page.len() == USAGE_PAGE || bytes >= crate::read::MAX_PAGE_BYTES {
            return Ok((page, Some(id)));
        }
    }
    Ok((page, None))
}

/// Whether the partition may have data in chunks, by the counters of its first containers. A search for a blob could
/// pass millions of deleted ones.
pub fn may_have_blobs(view: &dyn Read) -> bool {
    const MAX_CONTAINERS: usize = 64;
    containers_after(view, None).enumerate().any(|(index, pair)| {
        let record =
            pair.ok().and_then(|(key, value)| kv::decode::<ContainerRecord>(&key, &value).ok());
        index == MAX_CONTAINERS || record.is_none_or(|record| record.bytes > 0)
    })
}

/// The usage of a container, if it exists.
pub fn bucket_usage(view: &dyn Read, id: &ContainerId) -> Result<Option<BucketUsage>, Failure> {
    container::read(view, id)?.map(|record| usage_of(view, id, &record)).transpose()
}

fn usage_of(
    view: &dyn Read,
    id: &ContainerId,
    record: &ContainerRecord,
) -> Result<BucketUsage, Failure> {
    let properties = properties::read(view, &properties::container_key(id))?;
    Ok(BucketUsage::of(&record.to_model(*id, properties)))
}

fn containers_after<'a>(view: &'a dyn Read, after: Option<&ContainerId>) -> Pairs<'a> {
    let all = RecordKey::new(kv::RecordKind::Container);
    let end = all.clone().successor();
    let from = after.map_or(all, container::key);
    view.range(Bound::Excluded(from.as_bytes()), Bound::Excluded(&end), false)
}

/// A page of a container's objects: the current versions, or what `versions`, `deleted` and `with_deleted` select.
/// `marker_version` applies only with `versions`, because only then can a page end within a name.
pub fn list_objects(
    view: &dyn Read,
    container: &ContainerId,
    query: &ListQuery,
) -> Result<Listing<ObjectEntry>, Failure> {
    let record = container::existing(view, container)?;
    objects::page(RevisionReader::new(view, container, record, query.rules)?, query)
}

/// As [`list_objects`], with the writers and the timeline of each entry.
pub fn list_objects_with_writers(
    view: &dyn Read,
    container: &ContainerId,
    query: &ListQuery,
) -> Result<Listing<AuthoredEntry>, Failure> {
    let record = container::existing(view, container)?;
    let reader = RevisionReader::new(view, container, record, query.rules)?;
    page_with_writers(reader, query)
}

fn page_with_writers(
    reader: RevisionReader,
    query: &ListQuery,
) -> Result<Listing<AuthoredEntry>, Failure> {
    objects::page_of(reader, query, |entry, record| {
        let authorship = record.authorship.unwrap_or_else(Authorship::unknown);
        let mut authored = AuthoredEntry::new(entry, authorship);
        authored.timeline = record.timeline;
        authored
    })
}

/// The hidden target of a snapshot. *Not found* for any job but the one that makes it, and once it is published.
pub fn show_snapshot_target(
    view: &dyn Read,
    id: &ContainerId,
    job: &JobId,
) -> Result<Container, Failure> {
    let properties = properties::read(view, &properties::container_key(id))?;
    Ok(snapshot_target(view, id, job)?.to_model(*id, properties))
}

fn snapshot_target(
    view: &dyn Read,
    id: &ContainerId,
    job: &JobId,
) -> Result<ContainerRecord, Failure> {
    if let Some(record) = container::read_including_hidden(view, id)?
        && let Some(snapshot) = &record.snapshot
        && snapshot.hidden
        && snapshot.job == *job
    {
        return Ok(record);
    }
    Err(container::missing(id).into())
}

/// The source and the job of the unfinished snapshot with this target.
pub fn unfinished_snapshot(
    view: &dyn Read,
    target: &ContainerId,
) -> Result<Option<(ContainerId, JobId)>, Failure> {
    let record = container::read_including_hidden(view, target)?;
    let snapshot = record.and_then(|record| record.snapshot).filter(|snapshot| snapshot.hidden);
    Ok(snapshot.map(|snapshot| (snapshot.source, snapshot.job)))
}

/// A page of the objects in the hidden target of a snapshot, for the job that makes it.
pub fn list_snapshot_target(
    view: &dyn Read,
    container: &ContainerId,
    job: &JobId,
    query: &ListQuery,
) -> Result<Listing<AuthoredEntry>, Failure> {
    let record = snapshot_target(view, container, job)?;
    page_with_writers(RevisionReader::new(view, container, record, query.rules)?, query)
}
