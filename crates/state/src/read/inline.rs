//! Small contents: their places, and the bytes of those that wait.

use super::{MAX_PAGE_ENTRIES, object::existing};
use crate::{
    Failure, Fatal, SmallVersion,
    kv::{
        self, chunks,
        container::{self, Container},
        head::{self, Head},
        pack,
        partition::Partition,
        waiting::{self, Waiting},
    },
};
use model::{
    AccountName, ContainerId, ContainerName, Extent, Hash, Lookup, ObjectName, PolicyName,
    SmallBytes, SmallPlace,
};
use std::collections::{BTreeMap, btree_map::Entry};
use store::Read;

/// A small content, with the facts that the directory of a pack holds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SmallContent {
    /// Its version and place.
    pub at: SmallVersion,
    /// The account.
    pub account: AccountName,
    /// The container's name.
    pub container: ContainerName,
    /// Bytes of content; never 0.
    pub size: u64,
    /// Their BLAKE3.
    pub hash: Hash,
    /// The media type.
    pub media_type: String,
    /// The policy it was written with.
    pub policy: PolicyName,
}

/// A content that waits for a pack.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WaitingContent {
    /// Its number. Later contents have higher ones.
    pub number: u64,
    /// Log time at which it began to wait, in microseconds.
    pub since: u64,
    /// The content.
    pub content: SmallContent,
    /// Its bytes.
    pub bytes: SmallBytes,
}

/// The bytes of a small content, or the chunks that hold them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SmallSource {
    /// It waits.
    Waiting {
        /// Its number.
        number: u64,
        /// Log time at which it began to wait, in microseconds.
        since: u64,
        /// Its bytes.
        bytes: SmallBytes,
    },
    /// It is in a pack.
    Packed {
        /// The chunks of the whole pack.
        extent: Extent,
        /// The content's first byte in the pack.
        offset: u64,
    },
}

impl SmallSource {
    /// The place.
    pub fn place(&self) -> SmallPlace {
        match *self {
            Self::Waiting { number, .. } => SmallPlace::Waiting { number },
            Self::Packed { ref extent, offset } => SmallPlace::Packed { pack: extent.blob, offset },
        }
    }
}

/// The source for a place; `None` if the content waits no longer, or the pack is gone.
pub fn small_source(view: &dyn Read, place: SmallPlace) -> Result<Option<SmallSource>, Failure> {
    Ok(match place {
        SmallPlace::Waiting { number } => waiting::read(view, number)?
            .map(|Waiting { since, bytes, .. }| SmallSource::Waiting { number, since, bytes }),
        SmallPlace::Packed { pack, offset } => {
            let extent = pack::read(view, &pack)?.map(|pack| chunks::read(view, &pack.extent));
            extent.transpose()?.map(|extent| SmallSource::Packed { extent, offset })
        }
    })
}

/// The content of the version that [`show_object`](super::show_object) finds, if that content is small.
pub fn small_content(
    view: &dyn Read,
    container: &ContainerId,
    name: &ObjectName,
    lookup: impl Into<Lookup>,
) -> Result<Option<SmallContent>, Failure> {
    let (entry, head) = existing(view, container, name, lookup.into())?;
    let Some(place) = head.small_place() else { return Ok(None) };
    let at =
        SmallVersion { container: *container, object: entry.name, version: entry.version, place };
    Ok(Some(Describer::new(view).describe(at, head)?))
}

/// The waiting contents with numbers above `after`, in order. The page ends with `limit` contents, or with
/// the one that brings it to `max_bytes`.
pub fn waiting(
    view: &dyn Read,
    after: u64,
    limit: usize,
    max_bytes: u64,
) -> Result<Vec<WaitingContent>, Failure> {
    let (mut page, mut bytes, mut describer) = (Vec::new(), 0, Describer::new(view));
    let records = waiting::after(view, &Partition::read(view)?.small, after);
    for found in records.take(limit.min(MAX_PAGE_ENTRIES as usize)) {
        let next = describer.waiting(found?)?;
        bytes += next.content.size;
        page.push(next);
        if bytes >= max_bytes {
            break;
        }
    }
    Ok(page)
}

/// The content with a number, while it waits.
pub fn waiting_content(view: &dyn Read, number: u64) -> Result<Option<WaitingContent>, Failure> {
    let record = waiting::read(view, number)?;
    Ok(record.map(|record| Describer::new(view).waiting((number, record))).transpose()?)
}

/// The log time since which the oldest waiting content waits, in microseconds.
pub fn oldest_waiting(view: &dyn Read) -> Result<Option<u64>, Failure> {
    let first = waiting::after(view, &Partition::read(view)?.small, 0).next().transpose()?;
    Ok(first.map(|(_, record)| record.since))
}

/// Describes small contents, and reads each of their containers once.
pub(super) struct Describer<'a> {
    view: &'a dyn Read,
    containers: BTreeMap<ContainerId, Container>,
}

impl<'a> Describer<'a> {
    pub(super) fn new(view: &'a dyn Read) -> Self {
        Self { view, containers: BTreeMap::new() }
    }

    pub(super) fn describe(&mut self, at: SmallVersion, head: Head) -> Result<SmallContent, Fatal> {
        let lacks = |part: &str| {
            let key = head::key(&at.container, at.object.as_str(), at.version);
            kv::unreadable(key.as_bytes(), format!("it has no {part}"))
        };
        let container = match self.containers.entry(at.container) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => {
                let found = container::any(self.view, &at.container)?;
                new.insert(found.ok_or_else(|| lacks("container"))?)
            }
        };
        Ok(SmallContent {
            account: container.account.clone(),
            container: container.name.clone(),
            size: head.size,
            hash: head.hash.ok_or_else(|| lacks("hash"))?,
            media_type: head.media_type,
            policy: head.policy,
            at,
        })
    }

    fn waiting(&mut self, (number, record): (u64, Waiting)) -> Result<WaitingContent, Fatal> {
        let Waiting { container, object, version, since, bytes, .. } = record;
        let at = SmallVersion { container, object, version, place: SmallPlace::Waiting { number } };
        let orphan = || kv::unreadable(waiting::key(number).as_bytes(), "no head names it".into());
        let head = head::at_place(self.view, &at)?.ok_or_else(orphan)?;
        Ok(WaitingContent { number, since, content: self.describe(at, head)?, bytes })
    }
}
