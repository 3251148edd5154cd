//! Objects and blobs.

use super::{SmallSource, revisions::Reader, small_source};
use crate::{
    Failure, Fatal, MAX_EXTENTS, MAX_ROWS,
    kv::{
        self, barred, chunks, container, content, description, head, layout, owner, pack, part,
        properties,
    },
};
use model::{
    BlobId, Body, ChunkName, ContainerId, ContentId, Error, ErrorKind, Lookup, Metachunk, Method,
    Object, ObjectEntry, ObjectName, PolicyName, Properties, Subject, Version, VolumeId, Which,
};
use std::borrow::Cow;
use store::Read;

/// Most rows that one call for them gives: about 400 KB.
pub(super) const MAX_ROWS_AT_ONCE: u32 = 4096;

/// A version with its properties and its chunk table: the one asked for, which may be a delete
/// marker, or the latest, which is *not found* if it is one. *Drained* if its content was, and
/// *exhausted* if it has more parts or rows than a version of extents can have. *Unavailable* while
/// its content is small: [`locate_any`] finds that.
pub fn locate(
    view: &dyn Read,
    container: &ContainerId,
    name: &ObjectName,
    lookup: impl Into<Lookup>,
) -> Result<Object, Failure> {
    let (entry, head) = existing(view, container, name, lookup.into())?;
    if head.parts().is_some_and(|parts| parts.count as usize > MAX_EXTENTS) {
        return Err(too_large(name).into());
    }
    let extents = extents_of(view, &head)?;
    if extents.iter().map(|extent| u64::from(extent.rows)).sum::<u64>() > MAX_ROWS.into() {
        return Err(too_large(name).into());
    }
    located(view, container, entry, &head, &extents)
}

/// As [`locate`], but a version made of parts comes without extents:
/// [`locate_parts`](super::locate_parts) has them.
pub fn locate_plain(
    view: &dyn Read,
    container: &ContainerId,
    name: &ObjectName,
    lookup: impl Into<Lookup>,
) -> Result<Object, Failure> {
    let (entry, head) = existing(view, container, name, lookup.into())?;
    located(view, container, entry, &head, head.extents())
}

/// As [`locate_plain`], but a small content is found too: it has a source in place of extents.
pub fn locate_any(
    view: &dyn Read,
    container: &ContainerId,
    name: &ObjectName,
    lookup: impl Into<Lookup>,
) -> Result<(Object, Option<SmallSource>), Failure> {
    let (entry, head) = existing(view, container, name, lookup.into())?;
    let Some(place) = head.small_place() else {
        return Ok((located(view, container, entry, &head, head.extents())?, None));
    };
    let source = small_source(view, place)?.ok_or_else(|| {
        let key = head::key(container, name.as_str(), entry.version);
        kv::unreadable(key.as_bytes(), format!("its content is not at {place:?}"))
    })?;
    let mut object = described(view, container, entry, &head, Body::Extents(Vec::new()))?;
    if let SmallSource::Packed { extent, .. } = &source {
        object.method = Some(extent.method);
    }
    Ok((object, Some(source)))
}

fn too_large(name: &ObjectName) -> Error {
    let message = format!(
        "object {name} has more than {MAX_EXTENTS} parts or {MAX_ROWS} metachunks, too many to be \
         located at once: read it with a client of the cluster's release"
    );
    Error::new(ErrorKind::Exhausted, Subject::Object, message)
}

/// The extents of a version, or those of its parts.
fn extents_of<'a>(view: &dyn Read, head: &'a head::Head) -> Result<Cow<'a, [head::Extent]>, Fatal> {
    let Some(parts) = head.parts() else { return Ok(head.extents().into()) };
    let layout = layout::named(view, &parts.upload)?;
    let mut extents = Vec::new();
    for found in part::from(view, parts.upload, 0) {
        let (number, part) = found?;
        extents.extend(part.extent.filter(|_| layout.has(number)));
    }
    Ok(extents.into())
}

fn located(
    view: &dyn Read,
    container: &ContainerId,
    entry: ObjectEntry,
    head: &head::Head,
    extents: &[head::Extent],
) -> Result<Object, Failure> {
    check_body(&entry.name, head)?;
    let body = if head.is_marker() {
        Body::Marker
    } else {
        let extents = extents.iter().map(|extent| chunks::read(view, extent));
        Body::Extents(extents.collect::<Result<_, _>>()?)
    };
    described(view, container, entry, head, body)
}

fn described(
    view: &dyn Read,
    container: &ContainerId,
    entry: ObjectEntry,
    head: &head::Head,
    body: Body,
) -> Result<Object, Failure> {
    let key = properties::of_object(container, &entry.name, entry.version);
    let (description, description::Access { grants, encryption }) =
        description::read_all(view, &key, head)?;
    let (properties, method) = (description.flat_properties(), head.method());
    Ok(Object { entry, properties, description, grants, encryption, method, body })
}

/// As [`locate`], without the chunk table. It finds drained versions and small contents too; a content
/// that waits has no method. Nor has a packed one for a gateway, which would not use it: reading the
/// pack makes the look-up a fifth slower.
pub fn show_object(
    view: &dyn Read,
    container: &ContainerId,
    name: &ObjectName,
    lookup: impl Into<Lookup>,
) -> Result<Object, Failure> {
    let lookup = lookup.into();
    let wants_method = lookup.rules.is_none();
    let (entry, head) = existing(view, container, name, lookup)?;
    let body = if head.is_marker() { Body::Marker } else { Body::Extents(Vec::new()) };
    let mut object = described(view, container, entry, &head, body)?;
    if wants_method && let head::Body::Packed { pack, .. } = &head.body {
        object.method = pack::read(view, pack)?.map(|pack| pack.extent.method);
    }
    Ok(object)
}

/// A version with its properties and its extents, but not their rows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outline {
    /// What listings show of it.
    pub entry: ObjectEntry,
    /// User properties.
    pub properties: Properties,
    /// In the order of the content; none for a delete marker.
    pub extents: Vec<ExtentOutline>,
}

/// An extent without its rows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExtentOutline {
    /// Names its chunks.
    pub blob: BlobId,
    /// The blob under which its bytes were first written.
    pub origin: BlobId,
    /// The policy it was written with.
    pub policy: PolicyName,
    /// How its stripes were encoded.
    pub method: Method,
    /// Blocks of a full chunk.
    pub chunk_blocks: u32,
    /// How many rows it has.
    pub rows: u32,
    /// Bytes of content in it.
    pub bytes: u64,
}

/// What [`locate`] finds, without the rows of its chunk table: those come with [`rows`].
pub fn outline(
    view: &dyn Read,
    container: &ContainerId,
    name: &ObjectName,
    lookup: impl Into<Lookup>,
) -> Result<Outline, Failure> {
    let (entry, head) = existing(view, container, name, lookup.into())?;
    check_body(name, &head)?;
    let extents = extents_of(view, &head)?;
    let extents = extents.iter().map(|extent| ExtentOutline {
        blob: extent.blob,
        origin: extent.origin,
        policy: extent.policy.clone(),
        method: extent.method,
        chunk_blocks: extent.chunk_blocks,
        rows: extent.rows,
        bytes: extent.bytes,
    });
    let extents = extents.collect();
    let key = properties::of_object(container, name, entry.version);
    Ok(Outline {
        properties: description::read(view, &key, &head)?.flat_properties(),
        entry,
        extents,
    })
}

/// Rows of an extent of a version, from `first` on, at most `limit` (and at most 4,096). *Not
/// found* if the version or the extent is gone; fewer rows if it was cut short meanwhile.
pub fn rows(
    view: &dyn Read,
    container: &ContainerId,
    name: &ObjectName,
    version: Version,
    blob: &BlobId,
    first: u32,
    limit: u32,
) -> Result<Vec<Metachunk>, Failure> {
    let (_, head) = existing(view, container, name, Some(version).into())?;
    check_body(name, &head)?;
    let gone = || {
        let message = format!("version {version} of object {name} has no extent {blob} any more");
        Error::not_found(Subject::Object, message)
    };
    let owner = owner::meant(view, (container, name, version), blob)?;
    let extent = owner.extent(view, blob)?.filter(|_| !owner.is_pack()).ok_or_else(gone)?;
    let mut rows = Vec::new();
    let wanted = limit.min(MAX_ROWS_AT_ONCE) as usize;
    for run in chunks::runs_from(view, &extent, first) {
        if rows.len() >= wanted {
            break;
        }
        let (start, run) = run?;
        let skipped = first.saturating_sub(start) as usize;
        rows.extend(run.into_iter().skip(skipped).take(wanted - rows.len()));
    }
    Ok(rows)
}

/// The version that has a content id, which may be drained. *Not found* if none has.
pub fn resolve_content(
    view: &dyn Read,
    container: &ContainerId,
    id: &ContentId,
) -> Result<(ObjectName, Version), Failure> {
    container::existing(view, container)?;
    let found: Option<content::Content> = kv::get(view, content::key(container, id).as_bytes())?;
    let message = || format!("no object of the container has the content id {id}");
    let found = found.ok_or_else(|| Error::not_found(Subject::Object, message()))?;
    Ok((found.object, found.version))
}

fn check_body(name: &ObjectName, head: &head::Head) -> Result<(), Error> {
    // Without extents it would pass for an empty content.
    if head.small_place().is_some() {
        let message = format!("object {name} has no chunks of its own yet: try again");
        return Err(Error::new(ErrorKind::Unavailable, Subject::Object, message));
    }
    if head.is_drained() { Err(drained(name)) } else { Ok(()) }
}

/// The refusal of what needs the content of a drained object.
pub(crate) fn drained(name: &ObjectName) -> Error {
    let message = format!("the content of object {name} was drained");
    Error::new(ErrorKind::Drained, Subject::Object, message)
}

pub(super) fn existing(
    view: &dyn Read,
    id: &ContainerId,
    name: &ObjectName,
    Lookup { which, rules, markers }: Lookup,
) -> Result<(ObjectEntry, head::Head), Failure> {
    let reader = Reader::new(view, id, container::existing(view, id)?, rules)?;
    let markers = markers || which != Which::Current;
    let found = reader.find(name, which)?.filter(|(_, (_, head))| markers || !head.is_marker());
    let (top, (version, head)) = found.ok_or_else(|| missing(name, which))?;
    Ok((reader.entry(name.clone(), top, version, &head)?, head))
}

/// The object, or the revision of it, is *not found*.
pub(crate) fn missing(name: &ObjectName, which: Which) -> Error {
    let message = match which {
        Which::Number(version) => format!("there is no version {version} of object {name}"),
        Which::Null => format!("object {name} has no null version"),
        Which::Current => format!("there is no object {name}"),
    };
    Error::not_found(Subject::Object, message)
}

/// The version, part or pack that a blob became, if it was committed and is there still.
pub fn blob_owner(view: &dyn Read, blob: &BlobId) -> Result<Option<owner::Owner>, Failure> {
    Ok(kv::get(view, owner::key(blob).as_bytes())?)
}

/// Whether a blob is barred from being committed.
pub fn is_barred(view: &dyn Read, blob: &BlobId) -> Result<bool, Failure> {
    Ok(view.get(barred::key(blob).as_bytes())?.is_some())
}

/// The volume on which a chunk is, if the chunk table of a version, part or pack names exactly this
/// chunk. Any other chunk may be garbage, once the fence is behind its write id.
pub fn find_chunk(view: &dyn Read, chunk: &ChunkName) -> Result<Option<VolumeId>, Failure> {
    let Some(owner) = blob_owner(view, &chunk.blob)? else { return Ok(None) };
    let Some(extent) = owner.extent(view, &chunk.blob)? else { return Ok(None) };
    let row = chunks::row(view, &extent, chunk.metachunk)?;
    let row = row.filter(|row| row.write_of(chunk.position) == chunk.write);
    Ok(row.and_then(|row| row.volumes.get(usize::from(chunk.position)).copied().flatten()))
}
