//! The links of the newest revision: which version is current, and which is the null revision.

use super::{Context, Revisions};
use crate::{
    Failure, Fatal,
    kv::{
        first_release,
        head::{Current, Links, Versioned},
    },
};
use model::{Description, Version};

impl Revisions<'_> {
    /// Makes a version current, for good or until a time in seconds since 1970; or none. A null
    /// revision that it covers gets its number as id, or the next one would take its place.
    pub(crate) fn make_current(
        &mut self,
        cx: &mut Context,
        version: Option<Version>,
        until: Option<u64>,
    ) -> Result<(), Fatal> {
        let (newest, mut null_revision) = (self.newest_version(), self.links().null_revision);
        if version.is_some() && version != newest && null_revision == newest {
            null_revision = None;
        }
        let current = Some(Current { version, until, since: cx.now() });
        self.link(cx, Links { null_revision, current })
    }

    /// Changes when `version`, the current one, ceases to be current. All ids stay.
    pub(crate) fn set_current_until(
        &mut self,
        cx: &mut Context,
        version: Version,
        until: Option<u64>,
    ) -> Result<(), Fatal> {
        let current = Some(Current { version: Some(version), until, since: cx.now() });
        self.link(cx, Links { current, ..self.links() })
    }

    /// Writes a revision of a snapshot among the others. No version is current until one comes with
    /// `current`, so the order does not matter.
    pub(crate) fn import(
        &mut self,
        cx: &mut Context,
        (version, mut head): Versioned,
        description: Description,
        (is_null, current): (bool, Option<Current>),
    ) -> Result<(), Fatal> {
        if is_null {
            self.number_null(cx)?;
        }
        let own = is_null.then_some(version);
        // Without a current version, the object counts as deleted from now on: no purge takes it early.
        let since = self.newest.as_ref().map_or(cx.now(), |(_, newest)| newest.created);
        let implied = Current { version: self.newest_version(), until: None, since };
        let links = Links {
            null_revision: own.or(self.links().null_revision),
            current: current.or(self.links().current).or(Some(implied)),
        };
        if self.newest_version() < Some(version) {
            self.link(cx, Links { current: None, ..self.links() })?;
        }
        head.links = Some(Links { null_revision: own, current: None });
        self.insert(cx, version, head, description)?;
        self.link(cx, links)
    }

    /// Writes a head of format 1 among the others. On top it names no other revision.
    pub(crate) fn import_flat(
        &mut self,
        cx: &mut Context,
        (version, head): Versioned,
        description: Description,
    ) -> Result<(), Fatal> {
        if self.newest_version() < Some(version) {
            self.number_null(cx)?;
            self.link(cx, Links::default())?;
        }
        self.insert(cx, version, head, description)
    }

    /// Gives the null revision its number as id.
    pub(super) fn number_null(&mut self, cx: &mut Context) -> Result<(), Fatal> {
        let Some((null, mut head)) = self.null(cx)? else { return Ok(()) };
        head.links = Some(Links { null_revision: None, current: head.current() });
        self.change(cx, (null, head), None)
    }

    pub(super) fn newest_version(&self) -> Option<Version> {
        self.newest.as_ref().map(|(version, _)| *version)
    }

    pub(super) fn links(&self) -> Links {
        self.newest.as_ref().and_then(|(_, head)| head.links).unwrap_or_default()
    }

    /// Changes the links of the newest revision, if it has any.
    pub(super) fn link(&mut self, cx: &mut Context, mut links: Links) -> Result<(), Fatal> {
        let Some((version, head)) = &self.newest else { return Ok(()) };
        links.current.take_if(|current| {
            // In the target of a snapshot newer revisions may follow, and need its time.
            let is_needed = self.container.is_hidden() && current.since != head.created;
            current.version == Some(*version) && current.until.is_none() && !is_needed
        });
        if head.links.is_none_or(|before| before == links) {
            return Ok(());
        }
        let (version, mut head) = (*version, head.clone());
        head.links = Some(links);
        self.change(cx, (version, head), None)
    }

    /// Gives the newest head format 2, and removes the pointers above it. A head that was covered has
    /// its number as id, and a pointer that was covered names nothing any more.
    ///
    /// The target of a snapshot stays as it is: it must have the revisions of its source.
    pub(super) fn adopt(&mut self, cx: &mut Context, mut was_covered: bool) -> Result<(), Failure> {
        if !cx.has_links() || self.container.is_hidden() {
            return Ok(());
        }
        let mut current = None;
        while let Some(pointer) = self.newest.as_ref().filter(|(_, it)| it.pointer().is_some()) {
            if !std::mem::replace(&mut was_covered, true) {
                (self.pointer, current) = (Some(pointer.0), pointer.1.pointer());
            }
            self.erase(cx, pointer.clone(), 0)?;
        }
        if let Some((version, head)) = self.newest.as_ref().filter(|(_, it)| it.links.is_none()) {
            let (version, mut head) = (*version, head.clone());
            let container = (self.object.container, &*self.container);
            let is_null = !was_covered
                && first_release::is_null(&cx.txn, container, self.object.name, (version, &head))?;
            head.links = Some(Links { null_revision: is_null.then_some(version), current: None });
            self.change(cx, (version, head), None)?;
        }
        if let Some(mut current) = current {
            let named = self.shown(cx, current.version.into())?;
            if named.is_none_or(|(_, head)| head.is_marker()) {
                (current.version, current.until) = (None, None);
            }
            self.link(cx, Links { current: Some(current), ..self.links() })?;
            self.count(cx)?;
        }
        Ok(())
    }
}
