//! Reduces a listing of all versions to what a rewind needs to know of each object.

use super::dates::DateCheck;
use crate::Error;
use futures::{
    StreamExt, TryStreamExt,
    stream::{BoxStream, Fuse},
};
use model::{ObjectEntry, ObjectName};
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
    /// When the object last got a revision or another current version.
    pub(super) written: u64,
}

impl History {
    /// Whether the rewind replaces a version that was explicitly made current.
    pub(super) fn is_current_by_choice(&self) -> bool {
        self.current != self.earlier && self.current.iter().any(|it| it.current_since.is_some())
    }
}

pub(super) struct Histories {
    entries: Fuse<BoxStream<'static, Result<ObjectEntry, Error>>>,
    /// The newest entry of the next object.
    peeked: Option<ObjectEntry>,
    time: u64,
    /// The cluster's time. It advances, because objects are written during the rewind.
    clock: ClusterTime,
}

impl Histories {
    pub(super) fn new(
        entries: BoxStream<'static, Result<ObjectEntry, Error>>,
        time: u64,
        clock: ClusterTime,
    ) -> Self {
        Self { entries: entries.fuse(), peeked: None, time, clock }
    }

    pub(super) async fn next(&mut self) -> Result<Option<History>, Error> {
        if self.peeked.is_none() {
            self.peeked = self.entries.try_next().await?;
        }
        let Some(name) = self.peeked.as_ref().map(|entry| entry.name.clone()) else {
            return Ok(None);
        };
        let (mut current, mut earlier, mut written) = (None, None, 0);
        // Whether the first revision after the time is the marker that an expired version left.
        let mut has_expired = false;
        let mut dates = DateCheck::new(self.time, self.clock.now().unwrap_or(u64::MAX));
        while let Some(entry) = self.peeked.take_if(|entry| entry.name == name) {
            dates.add(&entry);
            let since = entry.current_since.unwrap_or(entry.created);
            written = written.max(if dates.is_future(since) { 0 } else { since });
            if entry.latest && !entry.marker {
                current = Some(entry.clone());
            }
            let is_newest_then = earlier.is_none() && entry.created <= self.time;
            if is_newest_then || (entry.current_since.is_some() && since <= self.time) {
                earlier = Some(entry);
            } else if earlier.is_none() {
                has_expired = entry.marker && entry.delete_at.is_some();
            }
            self.peeked = self.entries.try_next().await?;
        }
        let earlier = earlier.filter(|entry: &ObjectEntry| !entry.marker);
        let obstacle = match &earlier {
            _ if dates.is_unclear() => Some(
                "a wrong clock has dated one of its versions, so the version of that time is unknown",
            ),
            _ if has_expired => Some("a version has expired since then"),
            Some(entry) if entry.drained && (entry.modified > self.time || !entry.latest) => {
                Some("the data of its version was discarded")
            }
            _ => None,
        };
        let is_modified = earlier.as_ref().is_some_and(|entry| entry.modified > self.time);
        Ok(Some(History { name, current, earlier, obstacle, is_modified, written }))
    }
}
