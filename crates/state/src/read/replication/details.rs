//! Versions with all their attributes, and the queued names among them.

use crate::{
    Failure, Fatal,
    kv::{
        self,
        containers::container,
        key::RecordKey,
        objects::{
            metadata::{self, VersionAccess},
            version::{self, StoredRevision, VersionBody, VersionRecord},
        },
        packs::inline,
        properties,
        replication::{queue, replica, source},
    },
    read::revisions::{NewestRevision, RevisionReader},
};
use kvstore::Read;
use model::{
    ContainerId, DetailsPage, DetailsQuery, Error, MAX_DETAILS, ObjectName, Protection, Rules,
    Version, VersionDetails, VersionPosition, Which,
};
use std::{collections::BTreeSet, ops::Bound};

/// A page ends once its versions have about this many bytes.
const MAX_BYTES: usize = 2 << 20;

/// A page of versions and delete markers, as S3 shows them: without the pointers of release 0.1.
pub fn version_details(
    view: &dyn Read,
    id: &ContainerId,
    query: &DetailsQuery,
) -> Result<DetailsPage, Failure> {
    if query.names.len() > MAX_DETAILS {
        return Err(
            Error::invalid(format!("one request can list at most {MAX_DETAILS} names")).into()
        );
    }
    let container = container::existing(view, id)?;
    let is_source = container.role.rule.is_some();
    if query.job.is_some() && is_source {
        source::running(view, id, query.job)?;
    } else if query.job.is_some() {
        replica::existing(view, (id, &container), query.job)?;
    }
    let mut builder = PageBuilder {
        reader: RevisionReader::new(view, id, container, Some(Rules::S3))?,
        query,
        limit: if query.limit == 0 { MAX_DETAILS } else { MAX_DETAILS.min(query.limit as usize) },
        page: DetailsPage::default(),
        last: None,
        steps: 0,
        bytes: 0,
    };
    for name in BTreeSet::from_iter(&query.names) {
        if builder.page.next.is_none() {
            builder.scan(version::versions(id, name.as_str()))?;
        }
    }
    if query.names.is_empty() {
        builder.scan(version::all(id))?;
        if is_source {
            builder.add_queued()?;
        }
    }
    Ok(builder.page)
}

struct PageBuilder<'a> {
    reader: RevisionReader<'a>,
    query: &'a DetailsQuery,
    limit: usize,
    page: DetailsPage,
    /// The last position that was visited, and the newest revision of its object.
    last: Option<(VersionPosition, NewestRevision)>,
    steps: usize,
    bytes: usize,
}

impl PageBuilder<'_> {
    /// Adds the versions whose keys have a prefix, until the page is full.
    fn scan(&mut self, prefix: RecordKey) -> Result<(), Fatal> {
        let (view, id, query) = (self.reader.view, self.reader.id, self.query);
        let beyond = |at: &VersionPosition| {
            version::key(id, at.name.as_str(), at.version).u8(0).into_bytes()
        };
        let from = query.after.iter().map(beyond).fold(prefix.clone().into_bytes(), Ord::max);
        let end = query.through.iter().map(beyond).fold(prefix.successor(), Ord::min);
        let seek = |from: &[u8]| view.range(Bound::Included(from), Bound::Excluded(&end), false);
        let mut pairs = seek(&from);
        while let Some(pair) = pairs.next() {
            let (key, value) = pair?;
            let (_, name, version) = version::parse(&key)?;
            let same_name = self.last.as_ref().filter(|(last, _)| last.name == name);
            if let Some((last, _)) = same_name.filter(|_| query.current) {
                pairs = seek(&beyond(last));
                continue;
            }
            if self.steps >= self.limit || self.bytes >= MAX_BYTES {
                self.page.next = self.last.take().map(|(last, _)| last);
                break;
            }
            let record: VersionRecord = kv::decode(&key, &value)?;
            let top = match same_name {
                Some((_, top)) => *top,
                None => self.newest(&name, version, &record)?,
            };
            if !query.current || top.current() == Some(version) {
                self.add(&name, top, (version, record))?;
            } else if let Some((_, current)) = self.reader.find(&name, Which::Current)?
                && (&from..&end).contains(&&version::key(id, name.as_str(), current.0).into_bytes())
            {
                self.add(&name, top, current)?;
            }
            let last = if query.current {
                VersionPosition::end_of(name)
            } else {
                VersionPosition { name, version }
            };
            self.last = Some((last, top));
            self.steps += 1;
        }
        Ok(())
    }

    /// The newest revision of an object, given its first revision in the page.
    fn newest(
        &self,
        name: &ObjectName,
        version: Version,
        record: &VersionRecord,
    ) -> Result<NewestRevision, Fatal> {
        if self.query.after.as_ref().is_some_and(|after| after.name == *name)
            && let Some((newest, record)) = version::latest(self.reader.view, self.reader.id, name)?
        {
            return Ok(self.reader.newest_revision(newest, &record));
        }
        Ok(self.reader.newest_revision(version, record))
    }

    fn add(
        &mut self,
        name: &ObjectName,
        top: NewestRevision,
        (version, record): StoredRevision,
    ) -> Result<(), Fatal> {
        let (view, id) = (self.reader.view, self.reader.id);
        if !record.is_visible(self.reader.rules) {
            return Ok(());
        }
        let mut entry = self.reader.entry(name.clone(), top, version, &record)?;
        // Snapshots and pointers can give the newest version such a time, but a replica cannot store it.
        if entry.current_since.is_some()
            && entry.current_until.is_none()
            && self.is_newest(name, version)?
        {
            entry.current_since = None;
        }
        let key = properties::object_key(id, name, version);
        let (description, VersionAccess { grants, encryption }) =
            metadata::read_all(view, &key, &record)?;
        let data = match record.body {
            VersionBody::Waiting { number } if self.query.data && entry.latest => {
                inline::read(view, number)?.map(|inline| inline.bytes)
            }
            _ => None,
        };
        let variable = (name, &description, &grants, &record.foreign);
        self.bytes += postcard::experimental::serialized_size(&variable).unwrap_or(0);
        self.bytes += data.as_ref().map_or(0, |data| data.len());
        self.page.versions.push(VersionDetails {
            null: self.reader.is_stored_null(name, top, version, &record)?,
            stored_size: if entry.drained { entry.size } else { record.size },
            entry,
            description,
            protection: Protection { owner: record.owner, grants, encryption },
            foreign: record.foreign,
            data,
        });
        Ok(())
    }

    /// Whether only pointers are newer than a version.
    fn is_newest(&self, name: &ObjectName, version: Version) -> Result<bool, Fatal> {
        for pair in kv::scan(self.reader.view, &version::versions(self.reader.id, name.as_str())) {
            let (key, value) = pair?;
            if kv::decode::<VersionRecord>(&key, &value)?.is_visible(self.reader.rules) {
                return Ok(version::split(&key)?.1 == version);
            }
        }
        Ok(false)
    }

    /// Adds the queued names in the page's range, and shortens the range if it has too many.
    fn add_queued(&mut self) -> Result<(), Fatal> {
        let (view, id, page) = (self.reader.view, self.reader.id, &mut self.page);
        let key = |at: &VersionPosition| queue::pointer_key(id, &at.name);
        let from = match &self.query.after {
            Some(after) if after.version == Version(0) => key(after).u8(0),
            Some(after) => key(after),
            None => queue::pointers(id),
        };
        let last = page.next.as_ref().or(self.query.through.as_ref());
        let last = last.map_or_else(|| queue::pointers(id), key);
        for pair in kv::between(view, &from, &last) {
            if let Some(last) = page.queued.get(self.limit - 1) {
                page.versions.retain(|version| version.entry.name <= *last);
                page.next = Some(VersionPosition::end_of(last.clone()));
                break;
            }
            page.queued.push(queue::parse_pointer(&pair?.0)?.1);
        }
        Ok(())
    }
}
