//! Objects and blobs.
//!
//! Queries that return the location of data report its stored size. All others report the size of the plaintext.

use super::{SmallSource, revisions::RevisionReader, small_source};
use crate::{
    Date, Failure, Fatal, MAX_EXTENTS, MAX_METACHUNKS, UnixSeconds,
    kv::{
        self,
        chunks::{chunk_map, owner, tombstone},
        containers::container,
        multipart::{layout, part},
        objects::{content, metadata, version},
        packs::pack,
        properties,
    },
    reason::Reason,
};
use kvstore::Read;
use model::{
    BlobId, Body, ChunkName, ContainerId, ContentId, Encryption, Error, ErrorKind, Lookup,
    Metachunk, Method, Object, ObjectEntry, ObjectName, PolicyName, Properties, Subject, Version,
    VolumeId, Which,
};
use std::borrow::Cow;

/// Maximum number of metachunks that one call returns: about 400 KB.
pub(super) const MAX_METACHUNKS_PER_CALL: u32 = 4096;

/// A version with its properties and its chunk map. A requested version may be a delete marker; the latest version is
/// *not found* if it is one. Fails with *drained* if the data was discarded, *exhausted* if a multipart object exceeds
/// the limits on extents or metachunks, and *unavailable* while the data is inline or packed (use [`locate_any`]).
pub fn locate(
    view: &dyn Read,
    container: &ContainerId,
    name: &ObjectName,
    lookup: impl Into<Lookup>,
) -> Result<Object, Failure> {
    let (entry, record) = with_stored_size(view, container, name, lookup.into())?;
    if record.parts().is_some_and(|parts| parts.count as usize > MAX_EXTENTS) {
        return Err(too_large(name).into());
    }
    let extents = extents_of(view, &record)?;
    let metachunks: u64 = extents.iter().map(|extent| u64::from(extent.metachunk_count)).sum();
    if metachunks > u64::from(MAX_METACHUNKS) {
        return Err(too_large(name).into());
    }
    with_chunk_maps(view, container, entry, &record, &extents)
}

/// As [`locate`], but also finds a small object, which has a source instead of extents. A multipart object has no
/// extents either: [`locate_parts`](super::locate_parts) returns those.
pub fn locate_any(
    view: &dyn Read,
    container: &ContainerId,
    name: &ObjectName,
    lookup: impl Into<Lookup>,
) -> Result<(Object, Option<SmallSource>), Failure> {
    let (entry, record) = with_stored_size(view, container, name, lookup.into())?;
    let Some(place) = record.small_location() else {
        let object = with_chunk_maps(view, container, entry, &record, record.extents())?;
        return Ok((object, None));
    };
    let source = small_source(view, place)?.ok_or_else(|| {
        let key = version::key(container, name.as_str(), entry.version);
        kv::unreadable(key.as_bytes(), "its inline data or its pack is missing".to_owned())
    })?;
    let mut object = with_metadata(view, container, entry, &record, Body::Extents(Vec::new()))?;
    if let SmallSource::Packed { extent, .. } = &source {
        object.method = Some(extent.method);
    }
    Ok((object, Some(source)))
}

fn too_large(name: &ObjectName) -> Error {
    let message = format!(
        "object {name} has more than {MAX_EXTENTS} parts or {MAX_METACHUNKS} metachunks, too many \
         for this client: read it with a client of the cluster's release"
    );
    Error::new(ErrorKind::Exhausted, Subject::Object, message)
}

/// The extents of a version, or those of its parts.
pub(crate) fn extents_of<'a>(
    view: &dyn Read,
    record: &'a version::VersionRecord,
) -> Result<Cow<'a, [version::ExtentRecord]>, Fatal> {
    let Some(parts) = record.parts() else { return Ok(record.extents().into()) };
    let layout = layout::referenced(view, &parts.upload)?;
    let mut extents = Vec::new();
    for entry in part::from(view, parts.upload, 0) {
        let (number, part) = entry?;
        // The parts that the completion left out are removed later.
        if layout.has(number)
            && let Some(extent) = part.extent
        {
            extents.push(extent);
        }
    }
    Ok(extents.into())
}

/// Builds the object with the chunk maps of `extents` as its body.
fn with_chunk_maps(
    view: &dyn Read,
    container: &ContainerId,
    entry: ObjectEntry,
    record: &version::VersionRecord,
    extents: &[version::ExtentRecord],
) -> Result<Object, Failure> {
    check_body(&entry.name, record)?;
    let body = if record.is_marker() {
        Body::Marker
    } else {
        let extents = extents.iter().map(|extent| chunk_map::read(view, extent));
        Body::Extents(extents.collect::<Result<_, _>>()?)
    };
    with_metadata(view, container, entry, record, body)
}

/// Builds the object from its entry, its body and its stored metadata.
fn with_metadata(
    view: &dyn Read,
    container: &ContainerId,
    entry: ObjectEntry,
    record: &version::VersionRecord,
    body: Body,
) -> Result<Object, Failure> {
    let key = properties::object_key(container, &entry.name, entry.version);
    let (description, metadata::VersionAccess { grants, encryption, .. }) =
        metadata::read_all(view, &key, record)?;
    let properties = description.flat_properties();
    let method = record.method();
    Ok(Object { entry, properties, description, grants, encryption, method, body })
}

/// As [`locate`], without the chunk map. Also finds versions whose data was discarded and small objects. Inline data
/// has no method. For a gateway, packed data has none either: the gateway would not use it, and reading the pack makes
/// the lookup 20% slower.
pub fn show_object(
    view: &dyn Read,
    container: &ContainerId,
    name: &ObjectName,
    lookup: impl Into<Lookup>,
) -> Result<Object, Failure> {
    let lookup = lookup.into();
    let is_for_gateway = lookup.rules.is_some();
    let (entry, record) = existing(view, container, name, lookup)?;
    let body = if record.is_marker() { Body::Marker } else { Body::Extents(Vec::new()) };
    let mut object = with_metadata(view, container, entry, &record, body)?;
    if !is_for_gateway && let version::VersionBody::Packed { pack, .. } = &record.body {
        object.method = pack::read(view, pack)?.map(|pack| pack.extent.method);
    }
    Ok(object)
}

/// The sealed data key of a version, if it is encrypted.
pub fn encryption(
    view: &dyn Read,
    container: &ContainerId,
    name: &ObjectName,
    version: Version,
) -> Result<Option<Encryption>, Failure> {
    let key = properties::object_key(container, name, version);
    let Some(value) = view.get(key.as_bytes()).map_err(Fatal::from)? else { return Ok(None) };
    Ok(metadata::decode_access(key.as_bytes(), &value)?.encryption)
}

/// A version with its properties and its extents, but not their metachunks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VersionOutline {
    /// Its listing entry.
    pub entry: ObjectEntry,
    /// User properties.
    pub properties: Properties,
    /// In the order of the data; empty for a delete marker.
    pub extents: Vec<ExtentOutline>,
}

/// An extent without its metachunks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExtentOutline {
    /// The prefix of its chunks' names.
    pub blob: BlobId,
    /// The blob under which its bytes were first written.
    pub origin: BlobId,
    /// The policy it was written with.
    pub policy: PolicyName,
    /// How its stripes were encoded.
    pub method: Method,
    /// Blocks of a full chunk.
    pub chunk_blocks: u32,
    /// How many metachunks it has.
    pub metachunk_count: u32,
    /// Bytes of data in it.
    pub bytes: u64,
}

/// As [`locate`], without the metachunks of the chunk map. [`metachunks`] returns those.
pub fn list_extents(
    view: &dyn Read,
    container: &ContainerId,
    name: &ObjectName,
    lookup: impl Into<Lookup>,
) -> Result<VersionOutline, Failure> {
    let (entry, record) = with_stored_size(view, container, name, lookup.into())?;
    check_body(name, &record)?;
    let extents = extents_of(view, &record)?.iter().map(outline).collect();
    let key = properties::object_key(container, name, entry.version);
    let properties = metadata::read(view, &key, &record)?.flat_properties();
    Ok(VersionOutline { entry, properties, extents })
}

fn outline(extent: &version::ExtentRecord) -> ExtentOutline {
    ExtentOutline {
        blob: extent.blob,
        origin: extent.origin,
        policy: extent.policy.clone(),
        method: extent.method,
        chunk_blocks: extent.chunk_blocks,
        metachunk_count: extent.metachunk_count,
        bytes: extent.bytes,
    }
}

/// Up to `limit` (and at most 4,096) metachunks of an extent of a version, from `first` on. *Not found* if the version
/// or the extent is gone. Returns fewer metachunks if the version was truncated in the meantime.
pub fn metachunks(
    view: &dyn Read,
    container: &ContainerId,
    name: &ObjectName,
    version: Version,
    blob: &BlobId,
    first: u32,
    limit: u32,
) -> Result<Vec<Metachunk>, Failure> {
    let (_, record) = existing(view, container, name, Some(version).into())?;
    check_body(name, &record)?;
    let missing = || {
        let message = format!("version {version} of object {name} no longer has the extent {blob}");
        Error::not_found(Subject::Object, message)
    };
    let owner = owner::resolve(view, (container, name, version), blob)?;
    let extent = owner.extent(view, blob)?.ok_or_else(missing)?;
    // The blob of a pack resolves whatever the object, and a pack holds the data of other accounts too.
    if owner.is_pack() {
        return Err(missing().into());
    }
    read_metachunks(view, &extent, first, limit.min(MAX_METACHUNKS_PER_CALL) as usize)
}

fn read_metachunks(
    view: &dyn Read,
    extent: &version::ExtentRecord,
    first: u32,
    limit: usize,
) -> Result<Vec<Metachunk>, Failure> {
    let mut metachunks = Vec::new();
    for run in chunk_map::runs_from(view, extent, first) {
        if metachunks.len() >= limit {
            break;
        }
        let (run_start, run) = run?;
        let before_first = first.saturating_sub(run_start) as usize;
        let room = limit - metachunks.len();
        metachunks.extend(run.into_iter().skip(before_first).take(room));
    }
    Ok(metachunks)
}

/// The version that has a content id; its data may have been discarded. *Not found* if no version has the id.
pub fn resolve_content(
    view: &dyn Read,
    container: &ContainerId,
    id: &ContentId,
) -> Result<(ObjectName, Version), Failure> {
    container::existing(view, container)?;
    let entry: Option<content::ContentIndexEntry> =
        kv::get(view, content::key(container, id).as_bytes())?;
    let message = || format!("no object in the bucket has the content id {id}");
    let entry = entry.ok_or_else(|| Error::not_found(Subject::Object, message()))?;
    Ok((entry.object, entry.version))
}

/// Rejects a version whose data is inline, packed or discarded.
fn check_body(name: &ObjectName, record: &version::VersionRecord) -> Result<(), Error> {
    // Without extents, a small object would look empty.
    if record.small_location().is_some() {
        let message = format!("object {name} has no chunks of its own yet: try again");
        return Err(Error::new(ErrorKind::Unavailable, Subject::Object, message));
    }
    if record.is_drained() {
        Err(Reason::ObjectDrained { object: name.clone() }.to_error())
    } else {
        Ok(())
    }
}

/// The bytes that authenticated encryption adds to a version that was found in the same view.
pub fn overhead(view: &dyn Read, container: &ContainerId, object: &Object) -> Result<u64, Failure> {
    if object.encryption.is_none() {
        return Ok(0);
    }
    let key = version::key(container, object.entry.name.as_str(), object.entry.version);
    Ok(kv::required::<version::VersionRecord>(view, &key)?.overhead)
}

/// As [`existing`], but the entry has the stored size instead of that of the plaintext.
fn with_stored_size(
    view: &dyn Read,
    id: &ContainerId,
    name: &ObjectName,
    lookup: Lookup,
) -> Result<(ObjectEntry, version::VersionRecord), Failure> {
    let (entry, record) = existing(view, id, name, lookup)?;
    Ok((ObjectEntry { size: record.size, ..entry }, record))
}

/// The entry and the record of the revision that a lookup selects, or *not found*.
pub(super) fn existing(
    view: &dyn Read,
    id: &ContainerId,
    name: &ObjectName,
    lookup: Lookup,
) -> Result<(ObjectEntry, version::VersionRecord), Failure> {
    let reader = RevisionReader::new(view, id, container::existing(view, id)?, lookup.rules)?;
    let missing = || Reason::missing_object(name, lookup.which);
    let found = reader.find(name, lookup.which)?.ok_or_else(missing)?;
    let accepts_marker = lookup.markers || lookup.which != Which::Current;
    if found.record.is_marker() && !accepts_marker {
        return Err(missing().into());
    }
    let entry = reader.entry(name.clone(), found.newest, found.version, &found.record)?;
    Ok((entry, found.record))
}

/// The version, part or pack that a blob became, if it was committed and still exists.
pub fn blob_owner(view: &dyn Read, blob: &BlobId) -> Result<Option<owner::BlobOwner>, Failure> {
    Ok(kv::get(view, owner::key(blob).as_bytes())?)
}

/// The extent of a blob as its version, part or pack records it.
pub(super) fn extent_record(
    view: &dyn Read,
    blob: &BlobId,
) -> Result<Option<version::ExtentRecord>, Failure> {
    let Some(owner) = blob_owner(view, blob)? else { return Ok(None) };
    Ok(owner.extent(view, blob)?)
}

/// Whether a blob has a tombstone, which prevents its commit.
pub fn has_tombstone(view: &dyn Read, blob: &BlobId) -> Result<bool, Failure> {
    Ok(view.get(tombstone::key(blob).as_bytes())?.is_some())
}

/// The volume of a chunk, if the chunk map of a version, part or pack references exactly this chunk. Any other chunk
/// may be garbage once the GC watermark has passed its write id.
pub fn find_chunk(view: &dyn Read, chunk: &ChunkName) -> Result<Option<VolumeId>, Failure> {
    let Some(extent) = extent_record(view, &chunk.blob)? else { return Ok(None) };
    let Some(metachunk) = chunk_map::read_metachunk(view, &extent, chunk.metachunk)? else {
        return Ok(None);
    };
    if metachunk.write_of(chunk.position) != chunk.write {
        return Ok(None);
    }
    Ok(metachunk.volumes.get(usize::from(chunk.position)).copied().flatten())
}

/// The bytes of a chunk's fragments, if a chunk map references exactly this chunk on this volume.
pub fn referenced_bytes(
    view: &dyn Read,
    chunk: &ChunkName,
    volume: VolumeId,
) -> Result<Option<u64>, Failure> {
    let Some(extent) = extent_record(view, &chunk.blob)? else { return Ok(None) };
    let Some(metachunk) = chunk_map::read_metachunk(view, &extent, chunk.metachunk)? else {
        return Ok(None);
    };
    let is_referenced = metachunk.write_of(chunk.position) == chunk.write
        && metachunk.volumes.get(usize::from(chunk.position)) == Some(&Some(volume));
    Ok(is_referenced.then(|| extent.method.chunk_bytes(metachunk.stored_length())))
}

/// When the data of a version was last changed, at the latest. `None` unless the version was changed in place since
/// feature level 13.
pub fn data_modified(
    view: &dyn Read,
    container: &ContainerId,
    name: &ObjectName,
    version: Version,
) -> Result<Option<u64>, Failure> {
    Ok(version::exact(view, container, name, version)?
        .and_then(|record| record.data_modified)
        .map(Date::as_micros))
}

/// Gives a version the tags, ACL, metadata and expiry that it had at a date, if a later change has recorded them. Returns
/// whether it has.
pub fn apply_earlier_attributes(
    view: &dyn Read,
    container: &ContainerId,
    object: &mut Object,
    date: Date,
) -> Result<bool, Failure> {
    let entry = &mut object.entry;
    let Some(record) = version::exact(view, container, &entry.name, entry.version)? else {
        return Ok(false);
    };
    let key = properties::object_key(container, &entry.name, entry.version);
    let (_, access) = metadata::read_all(view, &key, &record)?;
    let found = access.earlier.into_iter().rfind(|it| (it.since..it.until).contains(&date));
    let Some(found) = found else { return Ok(false) };
    let metadata::Attributes { description, grants, delete_at } = found.attributes;
    entry.mime_type = description.flat_media_type();
    entry.notes = description.notes.clone();
    entry.checksum.clone_from(&description.checksum);
    entry.delete_at = delete_at.map(UnixSeconds::as_secs);
    object.properties = description.flat_properties();
    object.description = description;
    object.grants = grants;
    Ok(true)
}

/// Whether replication has recorded a hash for a version that has none of its own.
pub fn has_mirror_hash(
    view: &dyn Read,
    container: &ContainerId,
    name: &ObjectName,
    version: Version,
) -> Result<bool, Failure> {
    let record = version::exact(view, container, name, version)?;
    Ok(record.is_some_and(|record| record.mirror_hash.is_some()))
}
