//! The revisions of an object: its versions and delete markers. Nothing else writes or removes
//! their heads, so counters, expiry index, owners and contents always fit them.
//!
//! From feature level 2 on the newest revision says which version is current, and which revision is
//! the null revision ([`Links`]). Below, the newest one is current, and none is the null revision.

mod access;
mod find;
mod links;

pub(super) use find::stored;

use super::{
    Context, container,
    extents::Place,
    leftover, lock,
    remove::{self, disown},
    small,
};
use crate::{
    Failure, Fatal,
    kv::{
        self, Present, chunks,
        container::Container,
        content::{self, Content},
        description, expiry,
        head::{self, Body, Current, Head, Links, Versioned},
        owner,
        partition::SMALL_LEVEL,
        properties,
    },
};
use model::{BlobId, ContainerId, Description, ObjectName, PolicyName, Revision, Rules, Version};

/// An object of a container.
#[derive(Clone, Copy)]
pub(super) struct Object<'a> {
    pub(super) container: &'a ContainerId,
    pub(super) name: &'a ObjectName,
}

impl<'a> Object<'a> {
    /// One of its versions.
    pub(super) fn at(self, version: Version) -> Place<'a> {
        Place { container: self.container, object: self.name, version }
    }
}

/// Which version is current once the current one is removed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Next {
    /// The newest revision that is left.
    Newest,
    /// None.
    None,
}

/// Writes the head of a version that has changed in nothing but the place of its content.
pub(super) fn rewrite(cx: &mut Context, place: Place, head: &Head) -> Result<(), Fatal> {
    kv::put(&mut cx.txn, head::key(place.container, place.object.as_str(), place.version), head)
}

/// Removes the first delete markers of a container that has nothing else in it. Whether none is
/// left.
pub(super) fn remove_markers(
    cx: &mut Context,
    container: &ContainerId,
    limit: usize,
) -> Result<bool, Fatal> {
    let all = kv::scan(&cx.txn, &head::all(container)).take(limit + 1);
    let markers: Vec<_> = all.collect::<Result<_, _>>()?;
    let complete = markers.len() <= limit;
    for (key, _) in markers.into_iter().take(limit) {
        cx.txn.delete(key);
    }
    Ok(complete)
}

/// Runs a command on the revisions of one object, and saves the container if that changed.
pub(super) fn edit<T>(
    cx: &mut Context,
    object: Object,
    rules: Rules,
    command: impl FnOnce(&mut Context, &mut Revisions) -> Result<T, Failure>,
) -> Result<T, Failure> {
    let mut container = container::writable(cx, object.container)?;
    let counters = |it: &Container| [it.objects, it.bytes, it.live_objects, it.live_bytes];
    let before = counters(&container);
    let mut revisions = Revisions::open(cx, &mut container, object)?;
    revisions.rules = rules;
    let answer = command(cx, &mut revisions)?;
    if revisions.modifies || counters(&container) != before {
        container.modified = cx.now();
        container::save(cx, object.container, &container)?;
    }
    Ok(answer)
}

/// The revisions of an object. Changes of the container's counters are made in its record, which
/// the caller writes. Opening them may change the counters too.
pub(super) struct Revisions<'a> {
    pub(super) container: &'a mut Container,
    pub(super) object: Object<'a>,
    /// The protocol whose rules apply.
    pub(super) rules: Rules,
    /// Whether versions under governance retention may be removed.
    pub(super) bypass: bool,
    /// Whether the command modifies the container even if the counters stay.
    pub(super) modifies: bool,
    /// The pointer of the first release that was on top, and was removed by opening the revisions.
    /// Callers may have seen it as the latest version.
    pub(super) pointer: Option<Version>,
    newest: Option<Versioned>,
    /// False only if no revision is below the newest, whose removal then needs no second scan.
    may_have_older: bool,
    /// The newest version that there has been.
    last: Option<Version>,
    /// The current version, with its size, as the container counts it.
    counted: Option<(Version, u64)>,
}

impl<'a> Revisions<'a> {
    pub(super) fn open(
        cx: &mut Context,
        container: &'a mut Container,
        object: Object<'a>,
    ) -> Result<Self, Failure> {
        let (newest, may_have_older) = head::top(&cx.txn, object.container, object.name)?;
        let last = newest.as_ref().map(|(version, _)| *version);
        let mut revisions = Self {
            container,
            object,
            rules: Rules::S3,
            bypass: false,
            modifies: false,
            pointer: None,
            newest,
            may_have_older,
            last,
            counted: None,
        };
        revisions.counted = revisions.seen(cx)?;
        revisions.adopt(cx, false)?;
        Ok(revisions)
    }

    /// The number of a revision that is written now: log time in steps of 10 microseconds, after
    /// every number that was given before, so that none is ever given twice.
    pub(super) fn next_version(&self, cx: &mut Context) -> Version {
        let last = cx.partition.last_version.max(self.last.map_or(0, |version| version.0));
        let now = cx.now().div_ceil(10).saturating_mul(10);
        cx.partition.last_version = now.max(last.saturating_add(10));
        Version(cx.partition.last_version)
    }

    /// Writes a revision above the others. It is the null revision unless it is `numbered`.
    pub(super) fn add(
        &mut self,
        cx: &mut Context,
        numbered: bool,
        version: Version,
        mut head: Head,
        description: Description,
    ) -> Result<(), Fatal> {
        if cx.has_links() {
            let mut covered = Links { current: None, ..self.links() };
            if !numbered || self.rules == Rules::Swift {
                self.number_null(cx)?;
                covered.null_revision = None;
            }
            self.link(cx, covered)?;
            let null_revision = if numbered { covered.null_revision } else { Some(version) };
            head.links = Some(Links { null_revision, current: None });
        }
        self.insert(cx, version, head, description)
    }

    /// Writes a delete marker above the others. It says when the object was over if nobody deleted
    /// it.
    pub(super) fn mark(
        &mut self,
        cx: &mut Context,
        numbered: bool,
        policy: PolicyName,
        over: Option<u64>,
    ) -> Result<Revision, Fatal> {
        let version = self.next_version(cx);
        let marker = Head { delete_at: over, ..Head::marker(policy, cx.now(), cx.now()) };
        self.add(cx, numbered, version, marker, Description::default())?;
        Ok(Revision { version, id: self.container.id_of(version, !numbered), marker: true })
    }

    /// Writes a new revision among the others, with all that leads to it.
    fn insert(
        &mut self,
        cx: &mut Context,
        version: Version,
        mut head: Head,
        description: Description,
    ) -> Result<(), Fatal> {
        let Place { container, object, .. } = self.object.at(version);
        self.may_have_older |= self.newest.is_some();
        if !head.is_marker() {
            self.container.objects += 1;
            self.container.bytes = self.container.bytes.saturating_add(head.size);
            let key = properties::of_object(container, object, version);
            description::write_new(&mut cx.txn, key, &mut head, description)?;
            let of_content = Content { object: object.clone(), version };
            kv::put(&mut cx.txn, content::key(container, &head.content), &of_content)?;
            if head.blob != BlobId::NONE || cx.partition.feature_level < SMALL_LEVEL {
                kv::put(&mut cx.txn, owner::key(&head.blob), &self.object.at(version).owner())?;
            }
        }
        self.schedule(cx, version, None, head.due())?;
        self.write(cx, version, head)
    }

    /// Writes a revision that has changed, with its description if that has.
    pub(super) fn change(
        &mut self,
        cx: &mut Context,
        (version, mut head): Versioned,
        description: Option<Description>,
    ) -> Result<(), Fatal> {
        if cx.has_links() {
            head.links.get_or_insert_default();
        }
        if let Some(description) = description {
            let key = properties::of_object(self.object.container, self.object.name, version);
            let (_, access) = description::read_all(&cx.txn, &key, &head)?;
            description::write(&mut cx.txn, key, &mut head, (description, access))?;
        }
        let before = self.find(cx, version)?.map(|(_, head)| (head.size, head.due()));
        let (size, due) = before.unwrap_or_default();
        self.container.bytes = self.container.bytes.saturating_add(head.size).saturating_sub(size);
        self.schedule(cx, version, due, head.due())?;
        self.write(cx, version, head)
    }

    /// Removes a revision with all that belongs to it; its chunks are kept for `grace`.
    pub(super) fn take(
        &mut self,
        cx: &mut Context,
        revision: Versioned,
        next: Next,
        grace: u64,
    ) -> Result<(), Failure> {
        let (version, current) = (revision.0, self.links().current);
        let named = current.map_or(self.newest_version(), |current| current.version);
        let current = match next {
            _ if named != Some(version) => current,
            Next::None => Some(Current { version: None, until: None, since: cx.now() }),
            Next::Newest => None,
        };
        let null_revision = self.null(cx)?.map(|(null, _)| null).filter(|null| *null != version);
        self.erase(cx, revision, grace)?;
        self.adopt(cx, true)?;
        self.link(cx, Links { null_revision, current })?;
        Ok(self.count(cx)?)
    }

    /// Removes the records of a revision, if its lock permits. The caller sees to the links.
    fn erase(
        &mut self,
        cx: &mut Context,
        (version, head): Versioned,
        grace: u64,
    ) -> Result<(), Failure> {
        let Object { container, name } = self.object;
        lock::permit(cx, (name, version), &head, self.bypass)?;
        cx.txn.delete(head::key(container, name.as_str(), version).into_bytes());
        cx.txn.delete(properties::of_object(container, name, version).into_bytes());
        self.schedule(cx, version, head.due(), None)?;
        if self.newest_version() == Some(version) {
            self.newest = match self.may_have_older {
                true => head::latest(&cx.txn, container, name)?,
                false => None,
            };
        }
        if head.is_marker() {
            return Ok(());
        }
        self.container.objects = self.container.objects.saturating_sub(1);
        self.container.bytes = self.container.bytes.saturating_sub(head.size);
        cx.txn.delete(content::key(container, &head.content).into_bytes());
        small::release(cx, &head, grace)?;
        for extent in head.extents() {
            remove::extent(cx, extent, grace)?;
        }
        if let Some(parts) = head.parts() {
            leftover::drop_parts(cx, &parts.upload, grace)?;
        }
        for blob in head.blobs() {
            disown(cx, &blob)?;
        }
        Ok(())
    }

    /// Drops what is behind the first `extents` of a version, and behind the first `rows` of the
    /// last one that stays; of parts or a small content, all. The caller writes the head.
    pub(super) fn cut(
        &self,
        cx: &mut Context,
        (version, head): &mut Versioned,
        (extents, rows): (usize, u32),
        grace: u64,
    ) -> Result<(), Failure> {
        lock::permit(cx, (self.object.name, *version), head, false)?;
        small::release(cx, head, grace)?;
        if let Some(parts) = head.parts() {
            leftover::drop_parts(cx, &parts.upload, grace)?;
        }
        let Body::Extents(all) = &mut head.body else { return Ok(()) };
        for dropped in all.split_off(extents) {
            remove::extent(cx, &dropped, grace)?;
            // The blob that the version was made with goes with the version.
            if dropped.blob != head.blob {
                disown(cx, &dropped.blob)?;
            }
        }
        if let Some(last) = all.last_mut()
            && rows < last.rows
        {
            last.bytes = chunks::bytes(&cx.txn, last, rows)?;
            remove::rows(cx, last, rows, grace)?;
        }
        Ok(())
    }

    fn write(&mut self, cx: &mut Context, version: Version, head: Head) -> Result<(), Fatal> {
        rewrite(cx, self.object.at(version), &head)?;
        if self.newest_version().is_none_or(|newest| newest <= version) {
            self.newest = Some((version, head));
        }
        self.count(cx)
    }

    /// Moves the entry of a revision in the index of what expires.
    fn schedule(
        &self,
        cx: &mut Context,
        version: Version,
        before: Option<u64>,
        after: Option<u64>,
    ) -> Result<(), Fatal> {
        let Object { container, name } = self.object;
        let key = |at| expiry::key(at, container, name.as_str(), version);
        if let Some(before) = before {
            cx.txn.delete(key(before).into_bytes());
        }
        after.map_or(Ok(()), |after| kv::put(&mut cx.txn, key(after), &Present))
    }

    /// The current version, unless it is a delete marker.
    fn seen(&self, cx: &Context) -> Result<Option<(Version, u64)>, Fatal> {
        let seen =
            |(version, head): &Versioned| (!head.is_marker()).then_some((*version, head.size));
        match &self.newest {
            Some((_, head)) if head.current().is_some() => {
                Ok(self.named(cx)?.as_ref().and_then(seen))
            }
            newest => Ok(newest.as_ref().and_then(seen)),
        }
    }

    /// Updates the container's live counters with the version that is current now.
    fn count(&mut self, cx: &Context) -> Result<(), Fatal> {
        let after = self.seen(cx)?;
        let before = std::mem::replace(&mut self.counted, after);
        let Container { live_objects, live_bytes, .. } = &mut *self.container;
        match (before, after) {
            (Some((before, was)), Some((after, is))) if before == after => {
                *live_bytes = live_bytes.saturating_add(is).saturating_sub(was);
            }
            _ => {
                if let Some((_, size)) = before {
                    *live_objects = live_objects.saturating_sub(1);
                    *live_bytes = live_bytes.saturating_sub(size);
                }
                if let Some((_, size)) = after {
                    *live_objects += 1;
                    *live_bytes = live_bytes.saturating_add(size);
                }
            }
        }
        Ok(())
    }
}
