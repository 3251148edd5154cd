//! Small objects: the location of their data, and inline data that is not packed yet.

use super::{MAX_PAGE_ENTRIES, object::existing};
use crate::{
    Failure, Fatal, LogTime, SmallVersion,
    kv::{
        self,
        chunks::chunk_map,
        containers::container::{self, ContainerRecord},
        objects::version::{self, VersionRecord},
        packs::{
            inline::{self, InlineRecord},
            pack,
        },
        partition::PartitionRecord,
    },
};
use kvstore::Read;
use model::{
    AccountName, ContainerId, ContainerName, Extent, Hash, Lookup, ObjectName, PolicyName,
    SmallBytes, SmallPlace,
};
use std::collections::{BTreeMap, btree_map::Entry};

/// A small object, with the attributes that a pack's table of contents holds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SmallObjectInfo {
    /// Its version and location.
    pub at: SmallVersion,
    pub account: AccountName,
    pub container: ContainerName,
    /// Its size in bytes; never 0.
    pub size: u64,
    /// The BLAKE3 of its data.
    pub hash: Hash,
    pub media_type: String,
    /// The policy it was written with.
    pub policy: PolicyName,
    /// Whether a gateway encrypted it.
    pub encrypted: bool,
}

/// A small object whose inline data is not packed yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnpackedObject {
    /// Its sequence number. Later objects have higher numbers.
    pub number: u64,
    /// Log time at which it was written.
    pub since: LogTime,
    pub object: SmallObjectInfo,
    pub bytes: SmallBytes,
}

/// The data of a small object, or the chunks that hold it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SmallSource {
    /// The data is inline.
    Waiting {
        /// Its sequence number.
        number: u64,
        /// Log time at which it was written.
        since: LogTime,
        bytes: SmallBytes,
    },
    /// The data is in a pack.
    Packed {
        /// The chunks of the whole pack.
        extent: Extent,
        /// The offset of the data in the pack.
        offset: u64,
    },
}

impl SmallSource {
    /// The location.
    pub fn place(&self) -> SmallPlace {
        match *self {
            Self::Waiting { number, .. } => SmallPlace::Waiting { number },
            Self::Packed { ref extent, offset } => SmallPlace::Packed { pack: extent.blob, offset },
        }
    }
}

/// The source at a location; `None` if the inline data or the pack is gone.
pub fn small_source(view: &dyn Read, place: SmallPlace) -> Result<Option<SmallSource>, Failure> {
    match place {
        SmallPlace::Waiting { number } => {
            let Some(record) = inline::read(view, number)? else { return Ok(None) };
            Ok(Some(SmallSource::Waiting { number, since: record.since, bytes: record.bytes }))
        }
        SmallPlace::Packed { pack, offset } => {
            let Some(record) = pack::read(view, &pack)? else { return Ok(None) };
            let extent = chunk_map::read(view, &record.extent)?;
            Ok(Some(SmallSource::Packed { extent, offset }))
        }
    }
}

/// The version that [`show_object`](super::show_object) finds, if it is a small object.
pub fn small_object(
    view: &dyn Read,
    container: &ContainerId,
    name: &ObjectName,
    lookup: impl Into<Lookup>,
) -> Result<Option<SmallObjectInfo>, Failure> {
    let (entry, record) = existing(view, container, name, lookup.into())?;
    let Some(place) = record.small_location() else { return Ok(None) };
    let at = SmallVersion {
        container: *container,
        object: entry.name,
        version: entry.version,
        location: place,
    };
    Ok(Some(SmallObjectReader::new(view).describe(at, record)?))
}

/// The unpacked objects with numbers above `after`, in order. The page ends after `limit` objects, or with the one that
/// reaches `max_bytes`.
pub fn inline_objects(
    view: &dyn Read,
    after: u64,
    limit: usize,
    max_bytes: u64,
) -> Result<Vec<UnpackedObject>, Failure> {
    let mut page = Vec::new();
    let mut bytes = 0;
    let mut reader = SmallObjectReader::new(view);
    let counters = PartitionRecord::read(view)?.small;
    let records = inline::after(view, &counters, after);
    for entry in records.take(limit.min(MAX_PAGE_ENTRIES as usize)) {
        let (number, record) = entry?;
        let next = reader.describe_unpacked(number, record)?;
        bytes += next.object.size;
        page.push(next);
        if bytes >= max_bytes {
            break;
        }
    }
    Ok(page)
}

/// The object with a sequence number, if it is still unpacked.
pub fn inline_object(view: &dyn Read, number: u64) -> Result<Option<UnpackedObject>, Failure> {
    let Some(record) = inline::read(view, number)? else { return Ok(None) };
    Ok(Some(SmallObjectReader::new(view).describe_unpacked(number, record)?))
}

/// The log time at which the oldest unpacked object was written.
pub fn oldest_unpacked(view: &dyn Read) -> Result<Option<LogTime>, Failure> {
    let counters = PartitionRecord::read(view)?.small;
    let Some(oldest) = inline::after(view, &counters, 0).next() else { return Ok(None) };
    let (_, record) = oldest?;
    Ok(Some(record.since))
}

/// Describes small objects, reading each of their containers only once.
pub(super) struct SmallObjectReader<'a> {
    view: &'a dyn Read,
    containers: BTreeMap<ContainerId, ContainerRecord>,
}

impl<'a> SmallObjectReader<'a> {
    pub(super) fn new(view: &'a dyn Read) -> Self {
        Self { view, containers: BTreeMap::new() }
    }

    pub(super) fn describe(
        &mut self,
        at: SmallVersion,
        record: VersionRecord,
    ) -> Result<SmallObjectInfo, Fatal> {
        let lacks = |part: &str| {
            let key = version::key(&at.container, at.object.as_str(), at.version);
            kv::unreadable(key.as_bytes(), format!("it has no {part}"))
        };
        let container = match self.containers.entry(at.container) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => {
                let stored = container::read_including_hidden(self.view, &at.container)?;
                new.insert(stored.ok_or_else(|| lacks("container"))?)
            }
        };
        let key = kv::properties::object_key(&at.container, &at.object, at.version);
        let (_, access) = kv::objects::metadata::read_all(self.view, &key, &record)?;
        Ok(SmallObjectInfo {
            encrypted: access.encryption.is_some(),
            account: container.account.clone(),
            container: container.name.clone(),
            size: record.size,
            hash: record.hash.ok_or_else(|| lacks("hash"))?,
            media_type: record.media_type,
            policy: record.policy,
            at,
        })
    }

    fn describe_unpacked(
        &mut self,
        number: u64,
        record: InlineRecord,
    ) -> Result<UnpackedObject, Fatal> {
        let InlineRecord { container, object, version, since, bytes, .. } = record;
        let at =
            SmallVersion { container, object, version, location: SmallPlace::Waiting { number } };
        let orphan = || {
            kv::unreadable(inline::key(number).as_bytes(), "no version record references it".into())
        };
        let version_record = version::read_if_unmoved(self.view, &at)?.ok_or_else(orphan)?;
        Ok(UnpackedObject { number, since, object: self.describe(at, version_record)?, bytes })
    }
}
