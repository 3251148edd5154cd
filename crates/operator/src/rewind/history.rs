//! Reduces a listing of all versions to what a rewind needs to know of each object.

use super::{
    by_key::KeyHistory, current_then::CurrentThen, dates::DateCheck, in_place::EditReview,
};
use client::{Client, Error, ListObjects};
use futures::{
    StreamExt, TryStreamExt,
    stream::{BoxStream, Fuse},
};
use model::{AccessKeyId, AuthoredEntry, Container, ObjectEntry, ObjectName, Version};
use transport::ClusterTime;

/// An object now, and at the time of the rewind.
pub(super) struct History {
    pub(super) name: ObjectName,
    /// The version that reads return now.
    pub(super) current: Option<ObjectEntry>,
    /// The version that reads returned then.
    pub(super) earlier: Option<ObjectEntry>,
    /// Why the earlier state is lost.
    pub(super) obstacle: Option<&'static str>,
    /// Whether the data or the metadata of the earlier version was changed since then.
    pub(super) is_modified: bool,
    /// The versions of that time whose tags, ACL, metadata or expiry may have changed since, with the date of the change.
    pub(super) edited: Vec<(Version, u64)>,
    /// The versions that were current later, and may have lost a grant since.
    pub(super) edited_later: Vec<Version>,
    /// When the object last got a revision or another current version, or its current version was changed in place.
    pub(super) written: u64,
    /// Present if only one key's changes are reverted.
    pub(super) by_key: Option<Box<KeyHistory>>,
}

impl History {
    pub(super) fn is_edited(&self, version: Version) -> bool {
        self.edited.iter().any(|(edited, _)| *edited == version)
    }
}

pub(super) struct Histories {
    client: Client,
    container: Container,
    entries: Fuse<BoxStream<'static, Result<AuthoredEntry, Error>>>,
    /// The newest entry of the next object.
    peeked: Option<AuthoredEntry>,
    time: u64,
    key: Option<AccessKeyId>,
    /// The cluster's time. It advances, because objects are written during the rewind.
    clock: ClusterTime,
}

impl Histories {
    pub(super) fn new(
        client: &Client,
        container: &Container,
        listing: ListObjects,
        time: u64,
        key: Option<&AccessKeyId>,
    ) -> Self {
        let entries = listing.versions(true).entries_with_writers();
        let clock = client.metadata().time.clone();
        Self {
            client: client.clone(),
            container: container.clone(),
            entries: entries.fuse(),
            peeked: None,
            time,
            key: key.cloned(),
            clock,
        }
    }

    pub(super) async fn next(&mut self) -> Result<Option<History>, Error> {
        while self.peeked.as_ref().is_none_or(|newest| is_set_aside(&newest.entry)) {
            self.peeked = self.entries.try_next().await?;
            if self.peeked.is_none() {
                return Ok(None);
            }
        }
        let Some(newest) = &self.peeked else { return Ok(None) };
        let name = newest.entry.name.clone();
        let mut by_key =
            self.key.clone().map(|key| Box::new(KeyHistory::new(key, self.time, newest)));
        let mut current = None;
        let mut written = 0;
        let mut edited = Vec::new();
        let mut edited_later = Vec::new();
        let mut then = CurrentThen::new(self.time);
        // Whether the first revision after the time is the marker that an expired version left.
        let mut has_expired = false;
        let mut has_reached_time = false;
        let mut dates = DateCheck::new(self.time, self.clock.now().unwrap_or(u64::MAX));
        while let Some(mut revision) = self.peeked.take_if(|revision| revision.entry.name == name) {
            if is_set_aside(&revision.entry) {
                self.peeked = self.entries.try_next().await?;
                continue;
            }
            if let Some(by_key) = &mut by_key {
                if by_key.may_be_edited_by_key(&revision)
                    && let Some(review) =
                        EditReview::read(&self.client, &self.container, &revision, self.time)
                            .await?
                {
                    by_key.settle_edit(&mut revision, review);
                }
                by_key.add(&revision);
            }
            then.add(&revision);
            dates.add(&revision.entry);
            let changes = change_dates(&revision).filter(|date| !dates.is_future(*date));
            written = changes.fold(written, u64::max);
            let AuthoredEntry { entry, authorship, timeline, .. } = revision;
            let last_edit = timeline.last_edit(entry.modified, Some(&authorship));
            if !entry.marker && entry.created <= self.time && last_edit > self.time {
                edited.push((entry.version, last_edit));
            }
            let was_current_later = entry.created > self.time || entry.latest;
            if !entry.marker && was_current_later && last_edit > self.time.max(entry.created) {
                edited_later.push(entry.version);
            }
            has_reached_time |= entry.created <= self.time;
            if !has_reached_time {
                has_expired = entry.marker && entry.delete_at.is_some();
            }
            if entry.latest && !entry.marker {
                current = Some(entry);
            }
            self.peeked = self.entries.try_next().await?;
        }
        if let Some(by_key) = &mut by_key {
            by_key.has_unclear_dates = dates.is_unclear();
        }
        let is_unknown = then.is_unknown();
        let earlier = then.into_version();
        let obstacle = match &earlier {
            _ if dates.is_unclear() => Some(
                "a wrong clock has dated one of its versions, so the version of that time is unknown",
            ),
            _ if is_unknown => Some(
                "its current version has changed too often since then, so the version of that time is unknown",
            ),
            _ if has_expired => Some("a version has expired since then"),
            Some(entry) if entry.drained && (entry.modified > self.time || !entry.latest) => {
                Some("the data of its version was discarded")
            }
            _ => None,
        };
        let is_modified = earlier.as_ref().is_some_and(|entry| entry.modified > self.time);
        Ok(Some(History {
            name,
            current,
            earlier,
            obstacle,
            is_modified,
            edited,
            edited_later,
            written,
            by_key,
        }))
    }
}

/// The dates at which a revision has changed what reads of its object return.
fn change_dates(revision: &AuthoredEntry) -> impl Iterator<Item = u64> + '_ {
    let AuthoredEntry { entry, timeline, .. } = revision;
    let edited = timeline.edited.filter(|_| entry.latest);
    let turns = timeline.turns.iter().map(|turn| turn.date);
    turns.chain(edited).chain([entry.current_since.unwrap_or(entry.created)])
}

/// Whether a mirror has given the version up, so that it is no part of its object's history.
fn is_set_aside(entry: &ObjectEntry) -> bool {
    entry.delete_at == Some(model::sites::SET_ASIDE) && !entry.marker && !entry.latest
}
