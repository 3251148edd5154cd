//! Versions with all their attributes, and the queued names among them.

use crate::{
    Failure, Fatal,
    kv::{
        self,
        containers::container,
        key::RecordKey,
        objects::{
            metadata::{self, VersionAccess},
            version::{self, VersionBody, VersionRecord},
        },
        packs::inline,
        properties,
        replication::{queue, renames, replica, source},
    },
    read::{
        cursor::key_after,
        revisions::{FoundRevision, NewestRevision, RevisionReader},
    },
};
use kvstore::Read;
use model::{
    ContainerId, DetailsPage, DetailsQuery, Error, MAX_DETAILS, ObjectName, Protection, Rules,
    Version, VersionDetails, VersionPosition, Which,
};
use std::{
    collections::BTreeSet,
    ops::{Bound, Range},
};

/// A page ends once its versions have about this many bytes.
const MAX_BYTES: usize = 2 << 20;

/// A page of versions and delete markers, as S3 shows them: without the pointers of release 0.1.
pub fn version_details(
    view: &dyn Read,
    id: &ContainerId,
    query: &DetailsQuery,
) -> Result<DetailsPage, Failure> {
    if query.names.len() > MAX_DETAILS {
        let message = format!("one request can list at most {MAX_DETAILS} names");
        return Err(Error::invalid(message).into());
    }
    let container = container::existing(view, id)?;
    let is_source = container.role.rule.is_some();
    // A job may read only while it holds the source's lease or the replica's session.
    if query.job.is_some() {
        if is_source {
            source::running(view, id, query.job)?;
        } else {
            replica::existing(view, id, &container, query.job)?;
        }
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
    if query.names.is_empty() {
        builder.scan(version::all(id))?;
        if is_source {
            builder.add_queued()?;
        }
    } else {
        let sorted_names = BTreeSet::from_iter(&query.names);
        for name in sorted_names {
            if query.job.is_some() && renames::first_to_send(view, id, name)?.is_some() {
                builder.page.queued.push(name.clone());
            }
            builder.scan(version::versions(id, name.as_str()))?;
            if builder.page.next.is_some() {
                break;
            }
        }
    }
    Ok(builder.page)
}

struct PageBuilder<'a> {
    reader: RevisionReader<'a>,
    query: &'a DetailsQuery,
    limit: usize,
    page: DetailsPage,
    last: Option<LastVisit>,
    /// The number of revisions that were visited.
    steps: usize,
    /// The approximate size of the page.
    bytes: usize,
}

/// The last position that a page covers so far, and the newest revision of its object.
struct LastVisit {
    position: VersionPosition,
    newest: NewestRevision,
}

impl PageBuilder<'_> {
    /// Adds the versions whose keys have a prefix, until the page is full.
    fn scan(&mut self, prefix: RecordKey) -> Result<(), Fatal> {
        let view = self.reader.view;
        let keys = self.requested_keys(prefix);
        let pairs_from =
            |from: &[u8]| view.range(Bound::Included(from), Bound::Excluded(&keys.end), false);
        let mut pairs = pairs_from(&keys.start);
        let end = self.page.versions.len() + self.query.per_name as usize;
        let has_limit = self.query.per_name > 0 && !self.query.names.is_empty();
        while let Some(pair) = pairs.next() {
            if has_limit && self.page.versions.len() >= end {
                break;
            }
            let (key, value) = pair?;
            let (_, name, version) = version::parse(&key)?;
            // The first visit of an object finds its current version, so its other revisions are skipped.
            if self.query.current
                && let Some(last) = &self.last
                && last.position.name == name
            {
                pairs = pairs_from(&self.key_after_position(&last.position));
                continue;
            }
            let is_full = self.steps >= self.limit || self.bytes >= MAX_BYTES;
            if is_full {
                self.page.next = self.last.take().map(|last| last.position);
                break;
            }

            let record: VersionRecord = kv::decode(&key, &value)?;
            let newest = self.newest_of_object(&name, version, &record)?;
            let visited = FoundRevision { newest, version, record };
            if self.query.current {
                self.add_current(&name, visited, &keys)?;
                self.last = Some(LastVisit { position: VersionPosition::end_of(name), newest });
            } else {
                self.add(&name, visited)?;
                self.last = Some(LastVisit { position: VersionPosition { name, version }, newest });
            }
            self.steps += 1;
        }
        Ok(())
    }

    /// The keys with a prefix that are within the query's positions.
    fn requested_keys(&self, prefix: RecordKey) -> Range<Vec<u8>> {
        let mut from = prefix.clone().into_bytes();
        let mut end = prefix.successor();
        if let Some(after) = &self.query.after {
            from = from.max(self.key_after_position(after));
        }
        if let Some(through) = &self.query.through {
            end = end.min(self.key_after_position(through));
        }
        from..end
    }

    fn key_after_position(&self, at: &VersionPosition) -> Vec<u8> {
        key_after(version::key(self.reader.id, at.name.as_str(), at.version)).into_bytes()
    }

    /// The newest revision of an object, given the revision that the scan has reached.
    fn newest_of_object(
        &self,
        name: &ObjectName,
        version: Version,
        record: &VersionRecord,
    ) -> Result<NewestRevision, Fatal> {
        if let Some(last) = &self.last
            && last.position.name == *name
        {
            return Ok(last.newest);
        }
        let page_starts_within_object =
            self.query.after.as_ref().is_some_and(|after| after.name == *name);
        if page_starts_within_object
            && let Some((newest, record)) = version::latest(self.reader.view, self.reader.id, name)?
        {
            return Ok(self.reader.newest_revision(newest, &record));
        }
        // The revisions of an object sort newest first.
        Ok(self.reader.newest_revision(version, record))
    }

    /// Adds the current version of the visited revision's object, if that version is within `keys`.
    fn add_current(
        &mut self,
        name: &ObjectName,
        visited: FoundRevision,
        keys: &Range<Vec<u8>>,
    ) -> Result<(), Fatal> {
        if visited.newest.current() == Some(visited.version) {
            return self.add(name, visited);
        }
        let Some(current) = self.reader.find(name, Which::Current)? else { return Ok(()) };
        let key = version::key(self.reader.id, name.as_str(), current.version).into_bytes();
        if keys.contains(&key) {
            self.add(name, current)?;
        }
        Ok(())
    }

    /// Adds a revision with all its attributes, unless S3 does not show it.
    fn add(&mut self, name: &ObjectName, revision: FoundRevision) -> Result<(), Fatal> {
        let FoundRevision { newest, version, record } = revision;
        let RevisionReader { view, id, .. } = self.reader;
        if !record.is_visible(self.reader.rules) {
            return Ok(());
        }
        let mut entry = self.reader.entry(name.clone(), newest, version, &record)?;
        // Snapshots and pointers can give the newest version a `current_since`, but a replica cannot store it.
        if entry.current_since.is_some()
            && entry.current_until.is_none()
            && self.is_newest_visible(name, version)?
        {
            entry.current_since = None;
        }
        let key = properties::object_key(id, name, version);
        let (description, VersionAccess { grants, encryption, .. }) =
            metadata::read_all(view, &key, &record)?;
        let data = match record.body {
            VersionBody::Waiting { number } if self.query.data && entry.latest => {
                inline::read(view, number)?.map(|inline| inline.bytes)
            }
            _ => None,
        };
        let fields_of_variable_size =
            (name, &description, &grants, &record.foreign, &record.timeline);
        self.bytes += postcard::serialized_size(&fields_of_variable_size).unwrap_or(0);
        self.bytes += data.as_ref().map_or(0, |data| data.len());
        self.page.versions.push(VersionDetails {
            null: self.reader.is_stored_null(name, newest, version, &record)?,
            stored_size: if entry.drained { entry.size } else { record.size },
            entry,
            description,
            protection: Protection { owner: record.owner, grants, encryption },
            foreign: record.foreign,
            timeline: record.timeline,
            data,
        });
        Ok(())
    }

    /// Whether only pointers are newer than a version.
    fn is_newest_visible(&self, name: &ObjectName, version: Version) -> Result<bool, Fatal> {
        for pair in kv::scan(self.reader.view, &version::versions(self.reader.id, name.as_str())) {
            let (key, value) = pair?;
            let record: VersionRecord = kv::decode(&key, &value)?;
            if record.is_visible(self.reader.rules) {
                let (_, newest_visible) = version::split(&key)?;
                return Ok(newest_visible == version);
            }
        }
        Ok(false)
    }

    /// Adds the queued names in the page's range, and shortens the range if it has too many.
    fn add_queued(&mut self) -> Result<(), Fatal> {
        let RevisionReader { view, id, .. } = self.reader;
        let from = match &self.query.after {
            Some(after) if is_end_of_name(after) => key_after(queue::pointer_key(id, &after.name)),
            Some(after) => queue::pointer_key(id, &after.name),
            None => queue::pointers(id),
        };
        let page_end = self.page.next.as_ref().or(self.query.through.as_ref());
        let through = match page_end {
            Some(end) => queue::pointer_key(id, &end.name),
            None => queue::pointers(id),
        };
        for pair in kv::between(view, &from, &through) {
            if self.page.queued.len() >= self.limit {
                self.end_at_last_queued_name();
                break;
            }
            let (key, _) = pair?;
            let (_, name) = queue::parse_pointer(&key)?;
            self.page.queued.push(name);
        }
        Ok(())
    }

    fn end_at_last_queued_name(&mut self) {
        let Some(last) = self.page.queued.last() else { return };
        self.page.versions.retain(|version| version.entry.name <= *last);
        self.page.next = Some(VersionPosition::end_of(last.clone()));
    }
}

/// Whether a position is after all versions of its name, as [`VersionPosition::end_of`] makes it.
fn is_end_of_name(position: &VersionPosition) -> bool {
    position.version == Version(0)
}
