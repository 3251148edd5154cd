//! Containers and the objects in them.

use super::{
    MAX_PAGE_ENTRIES,
    list::{self, Look, Rest, Rows},
    revisions::{Reader, Top},
};
use crate::{
    Failure, Fatal, VERSIONS_LEVEL,
    kv::{
        self, container, description, first_release, head, key::Key, partition::Partition,
        properties,
    },
};
use model::{
    AccountName, Container, ContainerId, ContainerName, Frozen, JobId, ListQuery, Listing,
    ObjectEntry, PolicyName, Properties, Version,
};
use std::{collections::BTreeSet, ops::Bound};
use store::{Pair, Read};

/// A container with its properties, or *not found*.
pub fn show_container(view: &dyn Read, id: &ContainerId) -> Result<Container, Failure> {
    let properties = properties::read(view, &properties::of_container(id))?;
    Ok(settled(view, id, container::existing(view, id)?)?.to_model(*id, properties))
}

/// A container without its properties, if there is one: a single small read.
pub fn find_container(view: &dyn Read, id: &ContainerId) -> Result<Option<Container>, Failure> {
    let found = container::read(view, id)?.map(|found| settled(view, id, found)).transpose()?;
    Ok(found.map(|found| found.to_model(*id, Properties::new())))
}

/// A container's record as the next command will read it.
fn settled(
    view: &dyn Read,
    id: &ContainerId,
    mut container: container::Container,
) -> Result<container::Container, Fatal> {
    if container.old_heads.is_none() && Partition::read(view)?.feature_level >= VERSIONS_LEVEL {
        first_release::settle(view, id, &mut container)?;
    }
    Ok(container)
}

/// Containers, each with its account.
type Found = Vec<(AccountName, ContainerName)>;

/// The containers of an account, or of all, among the next ones kept here behind `after`, whether
/// their account lists them or not; and behind which to go on, if there are more.
pub fn find_containers(
    view: &dyn Read,
    account: Option<&AccountName>,
    after: Option<&ContainerId>,
) -> Result<(Found, Option<ContainerId>), Failure> {
    let all = Key::new(kv::Kind::Container);
    let end = all.clone().successor();
    let from = after.map_or(all, container::key).into_bytes();
    let mut found = Vec::new();
    let rest = view.range(Bound::Excluded(&from), Bound::Excluded(&end), false);
    for (looked_at, pair) in (1..).zip(rest) {
        let (key, value) = pair?;
        let container: container::Container = kv::decode(&key, &value)?;
        let is_hidden = container.snapshot.as_ref().is_some_and(|snapshot| snapshot.hidden);
        let id = ContainerId::of(&container.account, &container.name);
        if account.is_none_or(|account| container.account == *account) && !is_hidden {
            found.push((container.account, container.name));
        }
        if looked_at == MAX_PAGE_ENTRIES {
            return Ok((found, Some(id)));
        }
    }
    Ok((found, None))
}

/// The policies that containers name which take writes, among the next `limit` containers kept here
/// behind `after`; and behind which to go on, if there may be more.
pub fn named_policies(
    view: &dyn Read,
    after: Option<&ContainerId>,
    limit: usize,
) -> Result<(BTreeSet<PolicyName>, Option<ContainerId>), Failure> {
    let all = Key::new(kv::Kind::Container);
    let end = all.clone().successor();
    let from = after.map_or(all, container::key).into_bytes();
    let mut named = BTreeSet::new();
    let rest = view.range(Bound::Excluded(&from), Bound::Excluded(&end), false);
    for (looked_at, pair) in (1..).zip(rest) {
        let (key, value) = pair?;
        let container: container::Container = kv::decode(&key, &value)?;
        if !container.is_hidden() && container.frozen != Frozen::Forever {
            named.extend(container.policy);
        }
        if looked_at >= limit {
            return Ok((named, Some(ContainerId::of(&container.account, &container.name))));
        }
    }
    Ok((named, None))
}

/// A page of a container's objects: the newest live versions, or what `versions`, `deleted` and
/// `with_deleted` ask for. `marker_version` counts with `versions` only, as only then can a page
/// end within a name.
pub fn list_objects(
    view: &dyn Read,
    container: &ContainerId,
    query: &ListQuery,
) -> Result<Listing<ObjectEntry>, Failure> {
    let record = container::existing(view, container)?;
    list_with(Reader::new(view, container, record, query.rules)?, query)
}

/// The hidden target of a snapshot, for the job that makes it. *Not found* for any other, and
/// once it is published.
pub fn show_snapshot_target(
    view: &dyn Read,
    id: &ContainerId,
    job: &JobId,
) -> Result<Container, Failure> {
    let properties = properties::read(view, &properties::of_container(id))?;
    Ok(target(view, id, job)?.to_model(*id, properties))
}

fn target(view: &dyn Read, id: &ContainerId, job: &JobId) -> Result<container::Container, Failure> {
    let of_job = |container: &container::Container| {
        container.snapshot.as_ref().is_some_and(|s| s.hidden && s.job == *job)
    };
    let found = container::any(view, id)?.filter(of_job);
    Ok(found.ok_or_else(|| container::missing(id))?)
}

/// A page of what is in the hidden target of a snapshot, for the job that makes it.
pub fn list_snapshot_target(
    view: &dyn Read,
    container: &ContainerId,
    job: &JobId,
    query: &ListQuery,
) -> Result<Listing<ObjectEntry>, Failure> {
    list_with(Reader::new(view, container, target(view, container, job)?, query.rules)?, query)
}

fn list_with(reader: Reader, query: &ListQuery) -> Result<Listing<ObjectEntry>, Failure> {
    let (view, container) = (reader.view, reader.id);
    let mut objects = Objects { reader, query, base: head::all(container), run: None };
    if let (true, Some(_), Ok(name)) = (query.versions, query.marker_version, query.marker.parse())
    {
        let rows = head::versions(container, &query.marker).into_bytes();
        let newest = head::latest(view, container, &name)?;
        objects.run = newest.map(|(version, head)| objects.run_of(&rows, version, &head));
    }
    list::page(view, query, objects)
}

struct Objects<'a> {
    reader: Reader<'a>,
    query: &'a ListQuery,
    base: Key,
    /// The name that the walk is at.
    run: Option<Run>,
}

/// The versions of one name.
struct Run {
    /// The key without the version.
    name: Vec<u8>,
    top: Top,
    listed: bool,
}

impl Objects<'_> {
    /// The versions of a name, of which this is the newest.
    fn run_of(&self, name: &[u8], version: Version, newest: &head::Head) -> Run {
        let top = self.reader.top(version, newest);
        let current = top.current();
        let is_deleted = current.is_none() || current == Some(version) && newest.is_marker();
        let listed = match (self.query.deleted, self.query.versions) {
            (true, _) => is_deleted,
            (false, true) => true,
            (false, false) => self.query.with_deleted || !is_deleted,
        };
        Run { name: name.to_vec(), top, listed }
    }
}

impl Rows for Objects<'_> {
    type Entry = ObjectEntry;

    fn base(&self) -> &Key {
        &self.base
    }

    fn name(&self, key: &[u8]) -> Result<String, Fatal> {
        head::name(key)
    }

    fn newest(&mut self, key: &[u8]) -> Result<Option<Pair>, Fatal> {
        let (name, _) = head::split(key)?;
        if self.query.versions && self.run.as_ref().is_some_and(|run| run.name == name) {
            return Ok(None);
        }
        let first = (Bound::Included(name), Bound::Included(key));
        let Some(newest) = self.reader.view.range(first.0, first.1, false).next().transpose()?
        else {
            return Ok(None);
        };
        let head = kv::decode(&newest.0, &newest.1)?;
        self.run = Some(self.run_of(name, head::split(&newest.0)?.1, &head));
        Ok((!self.query.versions).then_some(newest))
    }

    fn look(&mut self, key: &[u8], value: &[u8], folded: bool) -> Result<Look<ObjectEntry>, Fatal> {
        let (name, mut version) = head::split(key)?;
        let mut head: head::Head = kv::decode(key, value)?;
        let run = match self.run.take() {
            Some(run) if run.name == name => run,
            _ => self.run_of(name, version, &head),
        };
        let rest = if self.query.versions && run.listed { Rest::Look } else { Rest::Skip };
        let (top, mut listed) = (run.top, run.listed);
        self.run = Some(run);
        let Reader { view, id, rules, .. } = self.reader;
        let name = head::name(key)?.parse().map_err(|_| kv::misshapen(key))?;
        if listed
            && !self.query.versions
            && let Some(older) = top.current().filter(|current| *current != version)
        {
            match head::exact(view, id, &name, older)? {
                Some(found) => (version, head) = (older, found),
                None => listed = false,
            }
        }
        let (mut entry, mut bytes) = (None, key.len() + 128);
        if listed && head.is_shown(rules) {
            let entry = entry.insert(self.reader.entry(name, top, version, &head)?);
            if (self.query.properties || self.query.tags) && !folded {
                let key = properties::of_object(id, &entry.name, version);
                let description = description::read(view, &key, &head)?;
                entry.properties = self.query.properties.then(|| description.flat_properties());
                entry.tags = self.query.tags.then_some(description.tags);
            }
            let pairs = entry.properties.iter().chain(&entry.tags).flatten();
            bytes += pairs.map(|(key, value)| key.len() + value.len() + 8).sum::<usize>();
            bytes += entry.mime_type.len() + head.notes.etag.as_ref().map_or(0, String::len);
            bytes += head.checksum.as_ref().map_or(0, |checksum| checksum.value.len());
        }
        let version = self.query.versions.then_some(version);
        Ok(Look { entry, version, bytes, rest })
    }
}
