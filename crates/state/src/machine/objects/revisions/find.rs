//! Finding a revision reads three heads at most, however many the object has.

use super::{Context, Revisions};
use crate::{
    Failure, Fatal, Stored,
    kv::{
        container::Container,
        description,
        head::{self, Head, Versioned},
        properties,
    },
    read::missing_object,
};
use model::{Description, MAX_WIDTH, Revision, Rules, Version, Which};

impl Revisions<'_> {
    /// The newest revision.
    pub(crate) fn newest(&self) -> Option<&Versioned> {
        self.newest.as_ref()
    }

    /// The revision that the newest one names as current. It may be a delete marker, or have expired.
    pub(crate) fn named(&self, cx: &Context) -> Result<Option<Versioned>, Fatal> {
        let Some(newest) = self.newest.clone() else { return Ok(None) };
        head::named(&cx.txn, self.object.container, self.object.name, newest)
    }

    /// The same, unless it has ceased to be current.
    pub(crate) fn current(&self, cx: &Context) -> Result<Option<Versioned>, Fatal> {
        match &self.newest {
            Some((_, newest)) if newest.has_let_go(cx.passed()) => Ok(None),
            _ => self.named(cx),
        }
    }

    /// The version that a read gets. From level 2 on an expired one is none.
    pub(crate) fn live(&self, cx: &Context) -> Result<Option<Versioned>, Fatal> {
        let is_over = |head: &Head| cx.has_links() && head.is_over(cx.passed());
        Ok(self.current(cx)?.filter(|(_, head)| !head.is_marker() && !is_over(head)))
    }

    /// When the current version ceases to be current, in seconds since 1970.
    pub(crate) fn current_until(&self) -> Option<u64> {
        self.links().current.and_then(|current| current.until)
    }

    /// Whether a version stays when its time has come, and only ceases to be current.
    pub(crate) fn outlives(&self, numbered: bool) -> bool {
        numbered && self.rules == Rules::Swift && self.container.versioning.has_ids()
    }

    /// The revision with a number.
    pub(crate) fn find(&self, cx: &Context, version: Version) -> Result<Option<Versioned>, Fatal> {
        if let Some(newest) = self.newest.as_ref().filter(|(newest, _)| *newest == version) {
            return Ok(Some(newest.clone()));
        }
        let head = head::exact(&cx.txn, self.object.container, self.object.name, version)?;
        Ok(head.map(|head| (version, head)))
    }

    /// The null revision.
    pub(crate) fn null(&self, cx: &Context) -> Result<Option<Versioned>, Fatal> {
        let Some(version) = self.links().null_revision else { return Ok(None) };
        Ok(self.find(cx, version)?.filter(|(version, head)| head.is_null(*version)))
    }

    /// The revision that a write without a number replaces, and a deletion without a marker removes.
    /// A container without ids may have versions from a time when it kept them: those that are not
    /// current stay.
    pub(crate) fn replaced(&self, cx: &Context) -> Result<Option<Versioned>, Fatal> {
        if self.container.versioning.has_ids() {
            return self.null(cx);
        }
        Ok(self.newest.clone().filter(|(version, head)| head.is_replaceable(*version)))
    }

    /// The revision that a request names, if its protocol shows it.
    pub(crate) fn shown(&self, cx: &Context, which: Which) -> Result<Option<Versioned>, Fatal> {
        let found = match which {
            Which::Current => self.current(cx)?,
            Which::Null => self.null(cx)?,
            Which::Number(version) => self.find(cx, version)?,
        };
        Ok(found.filter(|(_, head)| head.is_shown(cx.has_links().then_some(self.rules))))
    }

    /// A version that is no delete marker, or *not found*.
    pub(crate) fn version(&self, cx: &Context, which: Which) -> Result<Versioned, Failure> {
        let found = self.shown(cx, which)?.filter(|(_, head)| !head.is_marker());
        Ok(found.ok_or_else(|| missing_object(self.object.name, which))?)
    }

    /// The same, but an expired version is *not found* either.
    pub(crate) fn unexpired(&self, cx: &Context, which: Which) -> Result<Versioned, Failure> {
        let found = Some(self.version(cx, which)?).filter(|(_, head)| !head.is_over(cx.passed()));
        Ok(found.ok_or_else(|| missing_object(self.object.name, which))?)
    }

    pub(crate) fn description(
        &self,
        cx: &Context,
        (version, head): &Versioned,
    ) -> Result<Description, Fatal> {
        let key = properties::of_object(self.object.container, self.object.name, *version);
        description::read(&cx.txn, &key, head)
    }

    /// A revision as answers name it.
    pub(crate) fn revision(&self, (version, head): &Versioned) -> Revision {
        let id = self.container.id_of(*version, head.is_null(*version));
        Revision { version: *version, id, marker: head.is_marker() }
    }

    /// The answer about a version, of a command that brought no chunks.
    pub(crate) fn stored(&self, version: Version, head: &Head) -> Stored {
        stored(self.container, version, head)
    }
}

/// As [`Revisions::stored`].
pub(crate) fn stored(container: &Container, version: Version, head: &Head) -> Stored {
    Stored {
        id: container.id_of(version, head.is_null(version)),
        version,
        time: head.modified,
        etag: head.content_etag(),
        blob: head.blob,
        content: head.content,
        size: head.size,
        tolerance: MAX_WIDTH as u32,
        dropped: 0,
    }
}
