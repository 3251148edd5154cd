//! Containers and the objects in them.

use super::{
    MAX_PAGE_ENTRIES,
    list::{self, ListDecision, ListSource, RemainingRecords},
    revisions::{NewestRevision, RevisionReader},
};
use crate::{
    Failure, Fatal,
    compat::format1,
    kv::{
        self,
        containers::container,
        key::RecordKey,
        objects::{metadata, version},
        partition::PartitionRecord,
        properties,
    },
};
use kvstore::{Pair, Read};
use model::{
    AccountName, Container, ContainerId, ContainerName, Frozen, JobId, ListQuery, Listing,
    ObjectEntry, PolicyName, Properties, Version, level,
};
use std::{
    collections::BTreeSet,
    ops::{Bound, Range},
};

/// A container with its properties, or *not found*.
pub fn show_container(view: &dyn Read, id: &ContainerId) -> Result<Container, Failure> {
    let properties = properties::read(view, &properties::container_key(id))?;
    Ok(upgraded(view, id, container::existing(view, id)?)?.to_model(*id, properties))
}

/// The periods for which permanent deletions have removed a part of a container's history, in microseconds since 1970.
pub fn lost_history(view: &dyn Read, id: &ContainerId) -> Result<Vec<Range<u64>>, Failure> {
    Ok(container::existing(view, id)?.lost_history.0)
}

/// A container without its properties, if it exists. Needs a single small read.
pub fn find_container(view: &dyn Read, id: &ContainerId) -> Result<Option<Container>, Failure> {
    let record = container::read(view, id)?.map(|record| upgraded(view, id, record)).transpose()?;
    Ok(record.map(|record| record.to_model(*id, Properties::new())))
}

/// A container's record as the next command will read it.
fn upgraded(
    view: &dyn Read,
    id: &ContainerId,
    mut container: container::ContainerRecord,
) -> Result<container::ContainerRecord, Fatal> {
    if container.format1_ids.is_none()
        && PartitionRecord::read(view)?.feature_level >= level::VERSIONS
    {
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
    let all = RecordKey::new(kv::RecordKind::Container);
    let end = all.clone().successor();
    let from = after.map_or(all, container::key).into_bytes();
    let mut matching = Vec::new();
    let rest = view.range(Bound::Excluded(&from), Bound::Excluded(&end), false);
    for (visited, pair) in (1..).zip(rest) {
        let (key, value) = pair?;
        let container: container::ContainerRecord = kv::decode(&key, &value)?;
        let is_hidden = container.snapshot.as_ref().is_some_and(|snapshot| snapshot.hidden);
        let id = ContainerId::of(&container.account, &container.name);
        if account.is_none_or(|account| container.account == *account) && !is_hidden {
            matching.push((container.account, container.name));
        }
        if visited == MAX_PAGE_ENTRIES {
            return Ok((matching, Some(id)));
        }
    }
    Ok((matching, None))
}

/// Scans up to `limit` of this partition's containers after `after`, and returns the policies of the writable ones.
/// Also returns the next cursor, if there may be more.
pub fn policies_in_use(
    view: &dyn Read,
    after: Option<&ContainerId>,
    limit: usize,
) -> Result<(BTreeSet<PolicyName>, Option<ContainerId>), Failure> {
    let all = RecordKey::new(kv::RecordKind::Container);
    let end = all.clone().successor();
    let from = after.map_or(all, container::key).into_bytes();
    let mut used = BTreeSet::new();
    let rest = view.range(Bound::Excluded(&from), Bound::Excluded(&end), false);
    for (visited, pair) in (1..).zip(rest) {
        let (key, value) = pair?;
        let container: container::ContainerRecord = kv::decode(&key, &value)?;
        if !container.is_hidden() && container.frozen != Frozen::Forever {
            used.extend(container.policy);
        }
        if visited >= limit {
            return Ok((used, Some(ContainerId::of(&container.account, &container.name))));
        }
    }
    Ok((used, None))
}

/// A page of a container's objects: the current versions, or what `versions`, `deleted` and `with_deleted` select.
/// `marker_version` applies only with `versions`, because only then can a page end within a name.
pub fn list_objects(
    view: &dyn Read,
    container: &ContainerId,
    query: &ListQuery,
) -> Result<Listing<ObjectEntry>, Failure> {
    let record = container::existing(view, container)?;
    list_with(RevisionReader::new(view, container, record, query.rules)?, query)
}

/// The hidden target of a snapshot. *Not found* for any job but the one that makes it, and once it is published.
pub fn show_snapshot_target(
    view: &dyn Read,
    id: &ContainerId,
    job: &JobId,
) -> Result<Container, Failure> {
    let properties = properties::read(view, &properties::container_key(id))?;
    Ok(target(view, id, job)?.to_model(*id, properties))
}

fn target(
    view: &dyn Read,
    id: &ContainerId,
    job: &JobId,
) -> Result<container::ContainerRecord, Failure> {
    let belongs_to_job = |container: &container::ContainerRecord| {
        container.snapshot.as_ref().is_some_and(|s| s.hidden && s.job == *job)
    };
    let target = container::read_including_hidden(view, id)?.filter(belongs_to_job);
    Ok(target.ok_or_else(|| container::missing(id))?)
}

/// A page of the objects in the hidden target of a snapshot, for the job that makes it.
pub fn list_snapshot_target(
    view: &dyn Read,
    container: &ContainerId,
    job: &JobId,
    query: &ListQuery,
) -> Result<Listing<ObjectEntry>, Failure> {
    list_with(
        RevisionReader::new(view, container, target(view, container, job)?, query.rules)?,
        query,
    )
}

fn list_with(reader: RevisionReader, query: &ListQuery) -> Result<Listing<ObjectEntry>, Failure> {
    let (view, container) = (reader.view, reader.id);
    let mut objects = ObjectListSource { reader, query, base: version::all(container), run: None };
    if let (true, Some(_), Ok(name)) = (query.versions, query.marker_version, query.marker.parse())
    {
        let versions_prefix = version::versions(container, &query.marker).into_bytes();
        let newest = version::latest(view, container, &name)?;
        objects.run =
            newest.map(|(version, record)| objects.run_of(&versions_prefix, version, &record));
    }
    list::page(view, query, objects)
}

struct ObjectListSource<'a> {
    reader: RevisionReader<'a>,
    query: &'a ListQuery,
    base: RecordKey,
    /// The object that is being listed.
    run: Option<ObjectRun>,
}

/// The listing state for the versions of one object.
struct ObjectRun {
    /// The key without the version.
    name: Vec<u8>,
    newest: NewestRevision,
    listed: bool,
}

impl ObjectListSource<'_> {
    /// Starts listing an object, given its newest revision.
    fn run_of(&self, name: &[u8], version: Version, newest: &version::VersionRecord) -> ObjectRun {
        let top = self.reader.newest_revision(version, newest);
        let current = top.current();
        let is_deleted = current.is_none() || current == Some(version) && newest.is_marker();
        let listed = match (self.query.deleted, self.query.versions) {
            (true, _) => is_deleted,
            (false, true) => true,
            (false, false) => self.query.with_deleted || !is_deleted,
        };
        ObjectRun { name: name.to_vec(), newest: top, listed }
    }
}

impl ListSource for ObjectListSource<'_> {
    type Entry = ObjectEntry;

    fn base(&self) -> &RecordKey {
        &self.base
    }

    fn name(&self, key: &[u8]) -> Result<String, Fatal> {
        version::name(key)
    }

    fn newest(&mut self, key: &[u8]) -> Result<Option<Pair>, Fatal> {
        let (name, _) = version::split(key)?;
        if self.query.versions && self.run.as_ref().is_some_and(|run| run.name == name) {
            return Ok(None);
        }
        let first = (Bound::Included(name), Bound::Included(key));
        let Some(newest) = self.reader.view.range(first.0, first.1, false).next().transpose()?
        else {
            return Ok(None);
        };
        let record = kv::decode(&newest.0, &newest.1)?;
        self.run = Some(self.run_of(name, version::split(&newest.0)?.1, &record));
        Ok((!self.query.versions).then_some(newest))
    }

    fn decide(
        &mut self,
        key: &[u8],
        value: &[u8],
        folded: bool,
    ) -> Result<ListDecision<ObjectEntry>, Fatal> {
        let (name, mut version) = version::split(key)?;
        let mut record: version::VersionRecord = kv::decode(key, value)?;
        let run = match self.run.take() {
            Some(run) if run.name == name => run,
            _ => self.run_of(name, version, &record),
        };
        let rest = if self.query.versions && run.listed {
            RemainingRecords::Visit
        } else {
            RemainingRecords::Skip
        };
        let (top, mut listed) = (run.newest, run.listed);
        self.run = Some(run);
        let RevisionReader { view, id, rules, .. } = self.reader;
        let name = version::name(key)?.parse().map_err(|_| kv::malformed_key(key))?;
        if listed
            && !self.query.versions
            && let Some(older) = top.current().filter(|current| *current != version)
        {
            match version::exact(view, id, &name, older)? {
                Some(current) => (version, record) = (older, current),
                None => listed = false,
            }
        }
        let (mut entry, mut bytes) = (None, key.len() + 128);
        if listed && record.is_visible(rules) {
            let entry = entry.insert(self.reader.entry(name, top, version, &record)?);
            if (self.query.properties || self.query.tags) && !folded {
                let key = properties::object_key(id, &entry.name, version);
                let description = metadata::read(view, &key, &record)?;
                entry.properties = self.query.properties.then(|| description.flat_properties());
                entry.tags = self.query.tags.then_some(description.tags);
            }
            let pairs = entry.properties.iter().chain(&entry.tags).flatten();
            bytes += pairs.map(|(key, value)| key.len() + value.len() + 8).sum::<usize>();
            bytes += entry.mime_type.len() + record.notes.etag.as_ref().map_or(0, String::len);
            bytes += record.checksum.as_ref().map_or(0, |checksum| checksum.value.len());
        }
        let version = self.query.versions.then_some(version);
        Ok(ListDecision { entry, version, bytes, rest })
    }
}
