//! Brings one name up to date: first the unsent older versions, oldest first, and then the current version and its tags.

use super::{
    bucket::{TargetBucket, is_ambiguous, is_invalid_name},
    head::{TargetObject, headers_for},
    upload::upload,
};
use crate::bucket::target::{JobError, SendError, Source};
use client::{ObjectEntry, OpenObject, Version, types::KeyHolder};
use gateway::objects::resolve::IndirectKind;
use http::Method;
use model::{Change, DetailsQuery, FailureReason, PauseReason, VersionPosition, clock::is_future};
use s3::{replication::PrefixRule, settings::tags};
use std::collections::VecDeque;

/// Maximum number of a name's version numbers in memory, in pages.
const MAX_HISTORY_PAGES: usize = 16;

/// The transfer of one queued name.
pub struct ObjectCopy<'a> {
    source: &'a Source,
    bucket: &'a TargetBucket,
    rule: &'a PrefixRule,
    change: &'a mut Change,
    target: TargetObject,
}

/// How long after its queue entry was read a name's history is read at most, in microseconds.
const MAX_READ_DELAY: u64 = 3600 * 1_000_000;

/// Whether a version was written before its name was queued. The queue has log time. While that is ahead of the dates,
/// only the version's number shows its log time; but the number of an imported version can be from another log.
fn predates(entry: &ObjectEntry, change: &Change) -> bool {
    let since_queued = change.since..change.read.saturating_add(MAX_READ_DELAY);
    let is_numbered_since =
        is_future(entry.version.0, entry.created) && since_queued.contains(&entry.version.0);
    entry.created < change.since && !is_numbered_since
}

/// Where the unsent versions begin.
#[derive(Clone, Copy, PartialEq, Eq)]
enum HistoryStart {
    /// After this version.
    After(Version),
    /// At the time of the queue's entry.
    Queued,
    /// Earlier than that, if the target's current version is an earlier one: a crash has interrupted the first copy of
    /// an existing object.
    AtTarget,
}

impl<'a> ObjectCopy<'a> {
    /// A transfer that records its progress in [`Change::sent`].
    pub fn new(
        source: &'a Source,
        bucket: &'a TargetBucket,
        rule: &'a PrefixRule,
        change: &'a mut Change,
    ) -> Self {
        Self { source, bucket, rule, change, target: TargetObject::Missing }
    }

    /// Sends what the target lacks. `with_history` says whether both sides keep versions, if that is known.
    pub async fn run(mut self, with_history: Option<bool>) -> Result<(), SendError> {
        use FailureReason::{Rejected, Unreadable, Unsupported};
        let query = DetailsQuery { current: true, ..self.query(None) };
        let mut page = self.source.details_to_send(self.change, query).await?;
        let current = page.versions.pop().map(|details| details.entry);
        let is_deleted = current.as_ref().is_none_or(|entry| entry.marker);
        if is_ambiguous(self.change.name.as_str()) {
            let text = "the name begins with a slash or has a segment . or .., so the target might overwrite \
                        another object; rename it, or use a mirror";
            return if is_deleted { Ok(()) } else { Err(SendError::failed(Unsupported, text)) };
        }
        self.target = match self.bucket.head(&self.change.name).await {
            // Deleting an object whose name the target rejects ends its failure.
            Err(error) if is_deleted && is_invalid_name(&error) => return Ok(()),
            head => head?,
        };
        if self.is_outdated(current.as_ref(), with_history == Some(true)) {
            return Err(JobError::Pause(PauseReason::Diverged).into());
        }
        // A comparison queues a name that the target has and does not list.
        let may_be_unlisted = !is_deleted
            && (self.change.failure.is_some()
                || current.as_ref().is_some_and(|entry| self.target.has_data_of(entry)));
        let history = if with_history != Some(false) {
            self.send_history(current.as_ref()).await
        } else {
            Ok(())
        };
        match &history {
            // An old version that may never arrive fails the name, but does not hold the current version back.
            Err(SendError::Failed(failure))
                if matches!(failure.reason, Rejected | Unreadable | Unsupported) => {}
            Err(_) => return history,
            Ok(()) => {}
        }
        match &current {
            Some(entry) if !entry.marker => self.send_current(entry).await?,
            _ => self.delete().await?,
        }
        history?;
        self.change.sent = self.change.sent.max(current.map(|entry| entry.version));
        if may_be_unlisted
            && let Some(parent) = self.bucket.hiding_object(&self.change.name).await?
        {
            let text = format!(
                "the target stores the object, but does not list it beside {parent}, so an import \
                 from there would miss it; rename one of the two, or use a mirror"
            );
            return Err(SendError::failed(Unsupported, &text));
        }
        Ok(())
    }

    /// Whether the name was queued in a disk image that is older than the target's object, which sending would destroy.
    fn is_outdated(&self, current: Option<&ObjectEntry>, target_keeps_versions: bool) -> bool {
        let status = &self.source.status;
        let would_delete = current.is_none_or(|entry| entry.marker);
        if status.discard || target_keeps_versions || (would_delete && !self.rule.deletes) {
            return false;
        }
        let changed = match self.change.changed {
            Some(changed) => changed,
            // An entry that release 0.3 has queued lacks the time of a deletion, also of one that made an older version current.
            None if current.is_none() || status.versioning.has_ids() => return false,
            None => self.change.since,
        };
        let written = current.and_then(|entry| entry.current_since.max(Some(entry.modified)));
        self.target.copied_from(self.source) > written.max(Some(changed))
    }

    fn query(&self, after: Option<VersionPosition>) -> DetailsQuery {
        DetailsQuery { names: vec![self.change.name.clone()], after, ..DetailsQuery::default() }
    }

    async fn send_history(&mut self, current: Option<&ObjectEntry>) -> Result<(), SendError> {
        let may_lack_old_versions = self.source.status.complete_up_to.is_none()
            && !current.is_some_and(|entry| self.target.has_data_of(entry));
        let mut start = match (&self.target, self.change.sent) {
            (TargetObject::Missing, _) => HistoryStart::After(Version(0)),
            (_, Some(sent)) => HistoryStart::After(sent),
            _ if may_lack_old_versions => HistoryStart::AtTarget,
            _ => HistoryStart::Queued,
        };
        // Unless an older version was made current, those above `current` were written after it was read.
        let below =
            current.filter(|entry| entry.current_since.is_none()).map(|entry| entry.version);
        loop {
            let Some((versions, has_more)) = self.read_history(start, below).await? else {
                start = HistoryStart::Queued;
                continue;
            };
            for (version, is_marker) in versions {
                self.change.sent = Some(Version(version.0.saturating_sub(1)));
                if is_marker {
                    self.delete().await?;
                } else {
                    match self.open(version).await {
                        Err(client::Error::NoSuchObject(_) | client::Error::Drained(_)) => {}
                        opened => self.put(opened?).await?,
                    }
                }
                (self.change.sent, start) = (Some(version), HistoryStart::After(version));
            }
            if !has_more {
                return Ok(());
            }
        }
    }

    /// The oldest versions from `start` on, each with whether it is a delete marker, and whether more follow. `None` if
    /// there is no such start.
    async fn read_history(
        &self,
        start: HistoryStart,
        below: Option<Version>,
    ) -> Result<Option<(VecDeque<(Version, bool)>, bool)>, JobError> {
        let name = &self.change.name;
        let max = MAX_HISTORY_PAGES * self.source.gateway.config.s3.replication.page as usize;
        let after = below.map(|version| VersionPosition { name: name.clone(), version });
        // Usually the first version read was sent already.
        let mut query = DetailsQuery { limit: 2, ..self.query(after) };
        let (mut versions, mut has_more) = (VecDeque::new(), false);
        loop {
            let page = self.source.details(query).await?;
            for entry in page.versions.iter().map(|details| &details.entry) {
                let was_sent = match start {
                    HistoryStart::After(sent) => entry.version <= sent,
                    HistoryStart::Queued => predates(entry, self.change),
                    HistoryStart::AtTarget => {
                        predates(entry, self.change) && self.target.has_data_of(entry)
                    }
                };
                if was_sent {
                    return Ok(Some((versions, has_more)));
                }
                versions.push_front((entry.version, entry.marker));
                has_more |= versions.len() > max;
                versions.truncate(max);
            }
            if page.next.is_none() {
                return Ok((start != HistoryStart::AtTarget).then_some((versions, has_more)));
            }
            query = self.query(page.next);
        }
    }

    async fn send_current(&mut self, entry: &ObjectEntry) -> Result<(), SendError> {
        if entry.drained && self.target.has_data_of(entry) {
            return Ok(());
        }
        let opened = self.open(entry.version).await?;
        let tags = opened.object().description.tags.clone();
        self.put(opened).await?;
        if self.bucket.options.tags && !self.target.has_tags(&tags) {
            let request = match tags.is_empty() {
                true => self.bucket.request(Method::DELETE, &entry.name),
                false => {
                    self.bucket.request(Method::PUT, &entry.name).document(tags::to_xml(&tags))
                }
            };
            match self.bucket.send(request.query("tagging", "")).await {
                Err(error) if error.status == 501 => {
                    let text = "the data is copied, but the target does not support tags: set \
                                tags = false in the remote's settings";
                    return Err(SendError::failed(FailureReason::Unsupported, text));
                }
                response => response?,
            };
        }
        Ok(())
    }

    async fn open(&self, version: Version) -> Result<OpenObject, client::Error> {
        let Source { client, account, container, .. } = self.source;
        let get = client.get_object(account, container, &self.change.name);
        Box::pin(get.version(version).open()).await
    }

    /// Stores a version, unless it equals the target's current one.
    async fn put(&mut self, opened: OpenObject) -> Result<(), SendError> {
        let object = opened.object();
        let unsupported = |what: &str| {
            let text =
                format!("version {} is {what}; only a mirror transfers it", object.entry.version);
            Err(SendError::failed(FailureReason::Unsupported, &text))
        };
        if let Some(kind) = IndirectKind::of_version(&object.properties) {
            return unsupported(&format!("a Swift {kind}"));
        }
        if object.encryption.as_ref().is_some_and(|sealed| sealed.by == KeyHolder::Customer) {
            return unsupported("encrypted with SSE-C");
        }
        if self.target.has_other_source(self.source) {
            let text = "the target has this name from the copy of another bucket; give each bucket its own \
                        target, or delete the object there";
            return Err(SendError::failed(FailureReason::Rejected, text));
        }
        let class = self.rule.storage_class.as_deref();
        let headers = headers_for(self.source, self.bucket.options, object, class);
        if !(self.target.has_data_of(&object.entry) && self.target.has_metadata(&headers)) {
            let sent = Box::pin(upload(self.source, self.bucket, opened.clone(), headers)).await?;
            self.target = TargetObject::stored(&object.entry, sent);
        }
        Ok(())
    }

    /// Deletes only what this copy wrote. Never names a version, so a target with versioning loses nothing.
    async fn delete(&mut self) -> Result<(), SendError> {
        if self.rule.deletes && self.target.copied_from(self.source).is_some() {
            self.bucket.send(self.bucket.request(Method::DELETE, &self.change.name)).await?;
            self.target = TargetObject::Deleted;
        }
        Ok(())
    }
}
