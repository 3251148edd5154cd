//! Revisions as readers see them: with their ids, and whether they are current.

use crate::{
    Failure, Fatal,
    kv::{
        container::{self, Container, OldHeads},
        first_release,
        head::{self, Current, Head, Versioned},
    },
};
use model::{ContainerId, ObjectEntry, ObjectName, Rules, Version, Versioning, Which};
use store::Read;

/// Reads the revisions of a container's objects.
pub(super) struct Reader<'a> {
    pub(super) view: &'a dyn Read,
    pub(super) id: &'a ContainerId,
    pub(super) rules: Option<Rules>,
    container: Container,
}

/// The facts that the newest revision holds about its object.
#[derive(Clone, Copy)]
pub(super) struct Top {
    pub(super) newest: Version,
    named: Option<Current>,
}

impl Top {
    /// The current version, or the delete marker in its place.
    pub(super) fn current(self) -> Option<Version> {
        self.named.map_or(Some(self.newest), |current| current.version)
    }
}

impl<'a> Reader<'a> {
    pub(super) fn new(
        view: &'a dyn Read,
        id: &'a ContainerId,
        mut container: Container,
        rules: Option<Rules>,
    ) -> Result<Self, Fatal> {
        first_release::settle(view, id, &mut container)?;
        Ok(Self { view, id, rules, container })
    }

    pub(super) fn top(&self, newest: Version, head: &Head) -> Top {
        Top { newest, named: head.current().or_else(|| self.rules.and_then(|_| head.pointer())) }
    }

    /// A revision that the reader's protocol shows.
    pub(super) fn find(
        &self,
        name: &ObjectName,
        which: Which,
    ) -> Result<Option<(Top, Versioned)>, Fatal> {
        let Some((newest, head)) = head::latest(self.view, self.id, name)? else { return Ok(None) };
        let top = self.top(newest, &head);
        let wanted = match which {
            Which::Current => top.current(),
            Which::Null => head.links.map_or(Some(newest), |links| links.null_revision),
            Which::Number(version) => Some(version),
        };
        let Some(version) = wanted else { return Ok(None) };
        let found = match version == newest {
            true => Some(head),
            false => head::exact(self.view, self.id, name, version)?,
        };
        let Some(head) = found.filter(|head| head.is_shown(self.rules)) else { return Ok(None) };
        let fits = which != Which::Null || self.is_null(name, top, version, &head)?;
        Ok(fits.then_some((top, (version, head))))
    }

    fn is_null(
        &self,
        name: &ObjectName,
        top: Top,
        version: Version,
        head: &Head,
    ) -> Result<bool, Fatal> {
        if head.links.is_some() || version != top.newest {
            return Ok(head.is_null(version));
        }
        // The next write replaces it in any case, so listings need not read its properties.
        if !self.container.versioning.has_ids() && self.container.old_heads == Some(OldHeads::Null)
        {
            return Ok(!head.is_marker());
        }
        first_release::is_null(self.view, (self.id, &self.container), name, (version, head))
    }

    /// The entry of a revision, without properties and tags.
    pub(super) fn entry(
        &self,
        name: ObjectName,
        top: Top,
        version: Version,
        head: &Head,
    ) -> Result<ObjectEntry, Fatal> {
        let latest = top.current() == Some(version);
        let named = top.named.filter(|_| latest);
        Ok(ObjectEntry {
            id: self.container.id_of(version, self.is_null(&name, top, version, head)?),
            name,
            version,
            latest,
            current_since: named.map(|current| current.since),
            current_until: named.and_then(|current| current.until),
            marker: head.is_marker(),
            drained: head.is_drained(),
            content: head.content,
            size: head.size,
            hash: head.hash,
            md5: head.md5,
            mime_type: head.flat_media_type(),
            notes: head.notes.clone(),
            checksum: head.checksum.clone(),
            lock: head.lock,
            owner: head.owner.clone(),
            parts: head.parts(),
            policy: head.policy.clone(),
            created: head.created,
            modified: head.modified,
            delete_at: head.delete_at,
            properties: None,
            tags: None,
        })
    }
}

/// Bytes of the versions that a new version of an object would remove at `now`, in microseconds
/// since 1970.
pub fn replaced_bytes(
    view: &dyn Read,
    id: &ContainerId,
    name: &ObjectName,
    now: u64,
) -> Result<u64, Failure> {
    let reader = Reader::new(view, id, container::existing(view, id)?, None)?;
    let replaced = match reader.container.versioning {
        Versioning::Suspended | Versioning::Disabled => {
            let newest = head::latest(view, id, name)?;
            Vec::from_iter(newest.filter(|(version, head)| head.is_replaceable(*version)))
        }
        Versioning::Paused => Vec::from_iter(reader.find(name, Which::Null)?.map(|found| found.1)),
        Versioning::Newest(kept) => head::surplus(view, id, name, kept.saturating_sub(1), now)?,
        Versioning::Unlimited | Versioning::Keep(_) => Vec::new(),
    };
    Ok(replaced.iter().fold(0, |sum, (_, head)| sum.saturating_add(head.size)))
}
