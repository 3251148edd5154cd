//! Which revisions a listing of objects shows.

use crate::{
    Failure, Fatal,
    kv::{
        self,
        key::RecordKey,
        objects::{
            metadata,
            version::{self, StoredRevision, VersionRecord},
        },
        properties,
    },
    read::{
        list::{self, ListDecision, ListSource, PROPERTY_OVERHEAD_BYTES, RemainingRecords},
        revisions::{NewestRevision, RevisionReader},
    },
};
use kvstore::Pair;
use model::{ListQuery, Listing, ObjectEntry, ObjectName, Version};
use std::{borrow::Cow, ops::Bound};

/// The estimated size of an entry's fields of fixed length, in a response.
const FIXED_ENTRY_BYTES: usize = 128;

/// A page of the objects in the reader's container.
pub(super) fn page(
    reader: RevisionReader,
    query: &ListQuery,
) -> Result<Listing<ObjectEntry>, Failure> {
    page_of(reader, query, |entry, _| entry)
}

/// As [`page`], with the items that `to_item` makes of each entry and its version record.
pub(super) fn page_of<E>(
    reader: RevisionReader,
    query: &ListQuery,
    to_item: fn(ObjectEntry, VersionRecord) -> E,
) -> Result<Listing<E>, Failure> {
    list::page(reader.view, query, source(reader, query, to_item)?)
}

/// The records that a listing of the reader's container visits.
pub(super) fn source<'a, E>(
    reader: RevisionReader<'a>,
    query: &'a ListQuery,
    to_item: fn(ObjectEntry, VersionRecord) -> E,
) -> Result<impl ListSource<Entry = E>, Fatal> {
    let view = reader.view;
    let container = reader.id;
    let mut source =
        ObjectListSource { reader, query, base: version::all(container), object: None, to_item };
    // A page that starts among the versions of an object does not begin with its newest revision.
    let starts_within_object = query.versions && query.marker_version.is_some();
    if starts_within_object
        && let Ok(name) = query.marker.parse::<ObjectName>()
        && let Some((version, record)) = version::latest(view, container, &name)?
    {
        let key_prefix = version::versions(container, &query.marker);
        source.object = Some(source.object_state(key_prefix.as_bytes(), version, &record));
    }
    Ok(source)
}

struct ObjectListSource<'a, E> {
    reader: RevisionReader<'a>,
    query: &'a ListQuery,
    base: RecordKey,
    /// The object whose revisions are being visited.
    object: Option<ObjectState>,
    to_item: fn(ObjectEntry, VersionRecord) -> E,
}

/// What the newest revision of an object decides for all its revisions.
struct ObjectState {
    /// The key without the version.
    key_prefix: Vec<u8>,
    newest: NewestRevision,
    /// Whether the query selects the object.
    is_selected: bool,
}

impl<E> ObjectListSource<'_, E> {
    /// The state of an object, given its newest revision.
    fn object_state(
        &self,
        key_prefix: &[u8],
        version: Version,
        record: &VersionRecord,
    ) -> ObjectState {
        let newest = self.reader.newest_revision(version, record);
        let is_deleted = match newest.current() {
            Some(current) => current == version && record.is_marker(),
            None => true,
        };
        let query = self.query;
        let is_selected = if is_deleted {
            query.deleted || query.with_deleted || query.versions
        } else {
            !query.deleted
        };
        ObjectState { key_prefix: key_prefix.to_vec(), newest, is_selected }
    }

    /// The revision to list for a visited one. A listing without versions visits only the newest revision of an
    /// object, and lists the current version in its place.
    fn revision_to_list(
        &self,
        name: &ObjectName,
        newest: NewestRevision,
        visited: Version,
        record: VersionRecord,
    ) -> Result<Option<StoredRevision>, Fatal> {
        if !self.query.versions
            && let Some(current) = newest.current()
            && current != visited
        {
            let current_record = version::exact(self.reader.view, self.reader.id, name, current)?;
            return Ok(current_record.map(|record| (current, record)));
        }
        Ok(Some((visited, record)))
    }

    /// Adds the properties and the tags, if the query asks for them.
    fn add_metadata(&self, entry: &mut ObjectEntry, record: &VersionRecord) -> Result<(), Fatal> {
        if !self.query.properties && !self.query.tags {
            return Ok(());
        }
        let key = properties::object_key(self.reader.id, &entry.name, entry.version);
        let description = metadata::read(self.reader.view, &key, record)?;
        if self.query.properties {
            entry.properties = Some(description.flat_properties());
        }
        if self.query.tags {
            entry.tags = Some(description.tags);
        }
        Ok(())
    }
}

impl<E> ListSource for ObjectListSource<'_, E> {
    type Entry = E;

    fn base(&self) -> &RecordKey {
        &self.base
    }

    fn name<'k>(&self, key: &'k [u8]) -> Result<Cow<'k, str>, Fatal> {
        version::borrowed_name(key)
    }

    fn read_ahead(&mut self, key: &[u8]) -> Result<Option<Pair>, Fatal> {
        let (key_prefix, _) = version::split(key)?;
        let is_known = self.object.as_ref().is_some_and(|object| object.key_prefix == key_prefix);
        if self.query.versions && is_known {
            return Ok(None);
        }
        let view = self.reader.view;
        let newest = view.range(Bound::Included(key_prefix), Bound::Included(key), false).next();
        let Some(newest) = newest else { return Ok(None) };
        let (newest_key, newest_value) = newest?;
        let record: VersionRecord = kv::decode(&newest_key, &newest_value)?;
        let (_, version) = version::split(&newest_key)?;
        self.object = Some(self.object_state(key_prefix, version, &record));
        if self.query.versions {
            // Every revision is listed in its turn, so the newest one replaces no other.
            return Ok(None);
        }
        Ok(Some((newest_key, newest_value)))
    }

    fn decide(
        &mut self,
        key: &[u8],
        value: &[u8],
        prefix_only: bool,
    ) -> Result<ListDecision<E>, Fatal> {
        let (key_prefix, version) = version::split(key)?;
        let record: VersionRecord = kv::decode(key, value)?;
        let name: ObjectName =
            version::borrowed_name(key)?.parse().map_err(|_| kv::malformed_key(key))?;
        let object = match self.object.take() {
            Some(object) if object.key_prefix == key_prefix => object,
            // The first record of another object is its newest revision.
            _ => self.object_state(key_prefix, version, &record),
        };

        let lists_all_versions = self.query.versions && object.is_selected;
        let mut decision = ListDecision {
            entry: None,
            version: if self.query.versions { Some(version) } else { None },
            bytes: key.len() + FIXED_ENTRY_BYTES,
            rest: if lists_all_versions { RemainingRecords::Visit } else { RemainingRecords::Skip },
        };
        if object.is_selected
            && let Some((version, record)) =
                self.revision_to_list(&name, object.newest, version, record)?
            && record.is_visible(self.reader.rules)
        {
            let mut entry = self.reader.entry(name, object.newest, version, &record)?;
            if !prefix_only {
                self.add_metadata(&mut entry, &record)?;
            }
            decision.bytes += variable_bytes(&entry);
            decision.entry = Some((self.to_item)(entry, record));
        }
        self.object = Some(object);
        Ok(decision)
    }
}

/// The estimated size of an entry's fields of variable length, except its name.
fn variable_bytes(entry: &ObjectEntry) -> usize {
    let mut bytes = entry.mime_type.len();
    bytes += entry.notes.etag.as_ref().map_or(0, String::len);
    bytes += entry.checksum.as_ref().map_or(0, |checksum| checksum.value.len());
    let properties = entry.properties.iter().flatten();
    let tags = entry.tags.iter().flatten();
    for (key, value) in properties.chain(tags) {
        bytes += key.len() + value.len() + PROPERTY_OVERHEAD_BYTES;
    }
    bytes
}
