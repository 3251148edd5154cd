//! Rewinds one object.

use super::{
    by_key::{KeyDecision, KeyHistory},
    history::{Histories, History},
    in_place::{Reset, limit_grants},
};
use boxed::boxed;
use client::{Client, Error, Source, fetch_as_of, fetch_shown};
use model::{
    AccessKeyId, Condition, Container, Description, ErrorCause, Notes, Object, ObjectEntry,
    ObjectName, Precondition, Protection, Subject, Version, Which, redirects_of,
};

/// How often a rewind of one key's changes tries an object that is being written.
const MAX_ATTEMPTS: usize = 3;

/// The page size for the revisions of one object. The page continues with longer names, which are not needed.
const REVISIONS_PER_PAGE: u32 = 100;

const NOT_RECORDED: &str = "its tags, ACL or metadata were changed since then, and the earlier ones were not recorded: \
    check them by hand";
const RESTORED_WITHOUT_ACL: &str = "its tags, ACL or metadata were changed since then, and the earlier ones were not \
    recorded: the rewind restores its data without an ACL, so check them by hand";
const OLD_NOT_RECORDED: &str = "the tags, ACL or metadata of an old version were changed since then, and the earlier ones \
    were not recorded: check its versions by hand";
const CHANGE_STAYS: &str =
    "a version keeps its changed tags or ACL: an operator must run the rewind again";

pub(super) enum Outcome {
    Unchanged,
    Skipped,
    Marked,
    Restored { bytes: u64 },
    Kept { object: ObjectName, writer: String },
    Failed { object: ObjectName, reason: String },
}

pub(super) struct ObjectRewind<'a> {
    pub(super) client: &'a Client,
    pub(super) container: &'a Container,
    pub(super) to: u64,
    pub(super) began: u64,
    pub(super) applied: bool,
    pub(super) key: Option<&'a AccessKeyId>,
}

impl ObjectRewind<'_> {
    /// Returns an error only if the other objects would fail too, or the outcome is unknown.
    #[boxed]
    pub(super) async fn run(&self, history: History) -> Result<Outcome, Error> {
        let object = history.name.clone();
        let result = match self.key {
            Some(_) => self.revert_with_retries(history).await,
            None => self.rewind_all_versions(&history).await,
        };
        let error = match result {
            Ok(outcome) => return Ok(outcome),
            Err(Error::Precondition(_)) => return Ok(Outcome::Skipped),
            Err(error) => error,
        };
        match &error {
            Error::Exhausted(_) | Error::Indeterminate(_) => return Err(error),
            Error::Conflict(cause) if cause.subject == Subject::Container => return Err(error),
            _ if error.is_frozen() => return Err(error),
            _ => self.client.show_container(&self.container.account, &self.container.name).await?,
        };
        Ok(Outcome::Failed { object, reason: error.to_string() })
    }

    /// Rewinds the object, and then resets the tags and the ACL of its old versions: an ACL opens a version to readers
    /// who name it, and a tag can make a lifecycle rule delete it.
    async fn rewind_all_versions(&self, history: &History) -> Result<Outcome, Error> {
        let mut outcome = self.rewind(history).await?;
        if matches!(outcome, Outcome::Skipped | Outcome::Failed { .. }) {
            return Ok(outcome);
        }
        let Container { account, name: container, .. } = self.container;
        let name = &history.name;
        for &(version, date) in &history.edited {
            let Some(wanted) = self.show_then(name, version).await? else {
                outcome = failed(name, OLD_NOT_RECORDED);
                continue;
            };
            let present =
                self.client.show_object(account, container, name).version(version).await?;
            let Some(reset) = Reset::between(&present, &wanted, date) else { continue };
            let is_newer = date > self.began;
            if matches!(outcome, Outcome::Unchanged) {
                outcome = if is_newer { Outcome::Skipped } else { Outcome::Restored { bytes: 0 } };
            }
            if is_newer || !self.applied {
                continue;
            }
            match reset.apply(self.client, self.container, name).await {
                Ok(()) => {}
                Err(Error::Denied(_)) => outcome = failed(name, CHANGE_STAYS),
                Err(error) => return Err(error),
            }
        }
        Ok(outcome)
    }

    async fn rewind(&self, history: &History) -> Result<Outcome, Error> {
        let History { name, current, earlier, obstacle, is_modified, written, .. } = history;
        if let Some(reason) = obstacle {
            return Ok(Outcome::Failed { object: name.clone(), reason: (*reason).to_owned() });
        }
        if *is_modified
            && let Some(entry) = earlier
            && !self.has_same_data(entry).await?
        {
            let reason = "the data of its version was changed in place since then".to_owned();
            return Ok(Outcome::Failed { object: name.clone(), reason });
        }
        if let Some(entry) = earlier
            && (history.is_edited(entry.version) || !history.edited_later.is_empty())
        {
            return self.rewind_edited(history, entry).await;
        }
        if self.is_unchanged(current.as_ref(), earlier.as_ref()).await? {
            return Ok(Outcome::Unchanged);
        }
        if *written > self.began {
            return Ok(Outcome::Skipped);
        }
        self.replace(name, earlier.as_ref(), still_current(history)).await
    }

    /// Rewinds an object whose tags, ACL, metadata or expiry may have changed in place since the time.
    #[boxed]
    async fn rewind_edited(
        &self,
        history: &History,
        entry: &ObjectEntry,
    ) -> Result<Outcome, Error> {
        let present = self.show(entry).await?;
        let recorded = if history.is_edited(entry.version) {
            self.show_then(&entry.name, entry.version).await?
        } else {
            Some(present.clone())
        };
        let is_recorded = recorded.is_some();
        if !is_recorded && history.current == history.earlier {
            return Ok(failed(&entry.name, NOT_RECORDED));
        }
        // A change of the attributes must not keep the data from being restored, nor publish it.
        let mut wanted = recorded.unwrap_or_else(|| Object { grants: None, ..present.clone() });
        limit_grants(&mut wanted, present.grants.as_deref());
        if history.current != history.earlier {
            self.limit_to_later_versions(history, &mut wanted).await?;
        }
        let now = self.client.metadata().time.now().unwrap_or(self.began);
        if wanted.entry.delete_at.is_some_and(|seconds| seconds <= now / 1_000_000) {
            // The restored version would expire at once.
            wanted.entry.delete_at = present.entry.delete_at;
        }
        let needs_version = match &history.current {
            Some(current) => !is_same_object(&self.show(current).await?, &wanted),
            None => true,
        };
        if needs_version && history.written > self.began {
            return Ok(Outcome::Skipped);
        }
        if needs_version && self.applied {
            let description = Some(wanted.description.clone());
            self.restore(wanted, description, Condition::Latest(still_current(history))).await?;
        }
        Ok(match (is_recorded, needs_version) {
            (false, _) => failed(&entry.name, RESTORED_WITHOUT_ACL),
            (true, true) => Outcome::Restored { bytes: entry.size },
            (true, false) => Outcome::Unchanged,
        })
    }

    /// Removes the grants that may have been revoked at a later version of the object.
    async fn limit_to_later_versions(
        &self,
        history: &History,
        wanted: &mut Object,
    ) -> Result<(), Error> {
        let Container { account, name: container, .. } = self.container;
        for &version in &history.edited_later {
            if wanted.grants.is_none() {
                break;
            }
            let show = self.client.show_object(account, container, &history.name);
            let later = show.version(version).await?;
            limit_grants(wanted, later.grants.as_deref());
        }
        Ok(())
    }

    /// Reverts the key's changes. An object that changes meanwhile is read again, because the key may be its writer.
    #[boxed]
    async fn revert_with_retries(&self, first: History) -> Result<Outcome, Error> {
        let object = first.name.clone();
        let mut history = first;
        for _ in 0..MAX_ATTEMPTS {
            match self.revert(&history).await {
                Err(Error::Precondition(_)) => {}
                result => return result,
            }
            let listing = self.client.list_objects(&self.container.account, &self.container.name);
            let listing = listing.prefix(object.as_str()).limit(REVISIONS_PER_PAGE);
            let mut histories =
                Histories::new(self.client, self.container, listing, self.to, self.key);
            match histories.next().await? {
                Some(again) if again.name == object => history = again,
                _ => break,
            }
        }
        let reason = "the object changed during the rewind: run the rewind again".to_owned();
        Ok(Outcome::Failed { object, reason })
    }

    async fn revert(&self, history: &History) -> Result<Outcome, Error> {
        let Some(by_key) = &history.by_key else { return Ok(Outcome::Unchanged) };
        // The resets come first, because the version to restore may be among theirs.
        let mut is_denied = false;
        if self.applied {
            for reset in &by_key.resets {
                match reset.apply(self.client, self.container, &history.name).await {
                    Err(Error::Denied(_)) => is_denied = true,
                    result => result?,
                }
            }
        }
        Ok(match self.revert_writes(history, by_key).await? {
            _ if is_denied => failed(&history.name, CHANGE_STAYS),
            Outcome::Unchanged if !by_key.resets.is_empty() => Outcome::Restored { bytes: 0 },
            outcome => outcome,
        })
    }

    async fn revert_writes(
        &self,
        history: &History,
        by_key: &KeyHistory,
    ) -> Result<Outcome, Error> {
        let object = history.name.clone();
        let current = history.current.as_ref();
        let target = by_key.target();
        match by_key.decide() {
            KeyDecision::Untouched => Ok(Outcome::Unchanged),
            KeyDecision::Fail(reason) => Ok(Outcome::Failed { object, reason: reason.to_owned() }),
            // This includes an object whose last writer is an earlier rewind.
            KeyDecision::Keep(_) if self.is_unchanged(current, target).await? => {
                Ok(Outcome::Unchanged)
            }
            KeyDecision::Keep(writer) if by_key.is_key_change_current => {
                let reason = format!(
                    "{writer} repeated the key's write or deletion, perhaps by another rewind: restore a version by hand"
                );
                Ok(Outcome::Failed { object, reason })
            }
            KeyDecision::Keep(writer) => Ok(Outcome::Kept { object, writer: writer.to_string() }),
            KeyDecision::Revert { .. } if self.has_no_effect(current, target).await? => {
                Ok(Outcome::Unchanged)
            }
            // A delete marker is expected by its number too: `Absent` would undo somebody else's new deletion.
            KeyDecision::Revert { newest } => {
                self.replace(&object, target, Precondition::Version(newest)).await
            }
        }
    }

    /// Whether the key's revision may stay current. A copy onto itself can change just the lock or the storage class.
    pub(super) async fn has_no_effect(
        &self,
        current: Option<&ObjectEntry>,
        earlier: Option<&ObjectEntry>,
    ) -> Result<bool, Error> {
        if let (Some(current), Some(earlier)) = (current, earlier)
            && (current.lock != earlier.lock || current.policy != earlier.policy)
        {
            return Ok(false);
        }
        self.is_unchanged(current, earlier).await
    }

    async fn is_unchanged(
        &self,
        current: Option<&ObjectEntry>,
        earlier: Option<&ObjectEntry>,
    ) -> Result<bool, Error> {
        match (current, earlier) {
            (Some(current), Some(earlier)) => self.are_equal(current, earlier).await,
            (current, earlier) => Ok(current == earlier),
        }
    }

    /// Gives an object its earlier version, or a delete marker if there is none. A plan changes nothing.
    #[boxed]
    async fn replace(
        &self,
        name: &ObjectName,
        earlier: Option<&ObjectEntry>,
        expected: Precondition,
    ) -> Result<Outcome, Error> {
        let condition = Condition::Latest(expected);
        let Container { account, name: container, .. } = self.container;
        match earlier {
            _ if !self.applied => {}
            Some(earlier) => self.restore(self.show(earlier).await?, None, condition).await?,
            None => {
                self.client.remove_object(account, container, name).condition(condition).await?;
            }
        }
        Ok(earlier.map_or(Outcome::Marked, |entry| Outcome::Restored { bytes: entry.size }))
    }

    /// Whether a version that was changed in place is known to have the data that it had at the time of the rewind.
    async fn has_same_data(&self, entry: &ObjectEntry) -> Result<bool, Error> {
        let handle = self.client.handle(&self.container.account, &self.container.name);
        let changed =
            fetch_shown(&handle, &entry.name, Which::Number(entry.version)).await?.data_modified;
        if let Some(changed) = changed {
            return Ok(changed <= self.to);
        }
        // Appends and truncations drop the hash, and reject multipart objects.
        let was_never_resized = entry.hash.is_some() || entry.parts.is_some();
        let may_redirect = entry.size == 0
            || entry.notes.bytes.is_some()
            || !redirects_of(&self.show(entry).await?.properties).is_empty();
        Ok(was_never_resized && !may_redirect)
    }

    /// Whether two versions are known to have the same data, key, metadata and ACL.
    async fn are_equal(&self, a: &ObjectEntry, b: &ObjectEntry) -> Result<bool, Error> {
        if a.version == b.version {
            return Ok(true);
        }
        if !have_same_summary(a, b) {
            return Ok(false);
        }
        Ok(is_same_object(&self.show(a).await?, &self.show(b).await?))
    }

    /// A version with the attributes that it had at the time of the rewind, if a later change has recorded them.
    async fn show_then(
        &self,
        name: &ObjectName,
        version: Version,
    ) -> Result<Option<Object>, Error> {
        let handle = self.client.handle(&self.container.account, &self.container.name);
        fetch_as_of(&handle, name, Which::Number(version), self.to).await
    }

    async fn show(&self, entry: &ObjectEntry) -> Result<Object, Error> {
        let Container { account, name: container, .. } = self.container;
        self.client.show_object(account, container, &entry.name).version(entry.version).await
    }

    /// Links a version as a new one, with a `description` in place of its present metadata.
    async fn restore(
        &self,
        earlier: Object,
        description: Option<Description>,
        condition: Condition,
    ) -> Result<(), Error> {
        let (Container { account, name: container, .. }, entry) = (self.container, &earlier.entry);
        let link = self.client.link_object(account, container, &entry.name).version(entry.version);
        let link = link.to(account, container, &entry.name).protection(protection(&earlier));
        let mut link =
            link.delete_at(entry.delete_at).autocreate(false).keep_versions().may_lock_manifest();
        if let Some(description) = description {
            link = link.description(description);
        }
        match link.condition(condition.clone()).await {
            Err(error) if error.is(ErrorCause::NeedsEncryption) => {
                self.encrypt(earlier, condition).await
            }
            Err(Error::Denied(mut error)) if earlier.grants.is_some() || entry.owner.is_some() => {
                error.message += "; only an operator can restore a version with its ACL or owner";
                Err(Error::Denied(error))
            }
            result => result.map(drop),
        }
    }

    /// Stores a version anew that is older than the container's default encryption.
    async fn encrypt(&self, earlier: Object, condition: Condition) -> Result<(), Error> {
        let (Container { account, name: container, .. }, entry) = (self.container, &earlier.entry);
        let mut description = earlier.description.clone();
        if entry.parts.is_some() {
            description.notes = Notes::default();
            description.checksum.take_if(|checksum| checksum.composite);
        }
        let get = self.client.get_object(account, container, &entry.name).version(entry.version);
        let source = Source::reader(get.await?.into_reader()).sized(entry.size);
        let mut put = self.client.put_object(account, container, &entry.name, source);
        put = put.description(description).protection(protection(&earlier)).encrypt().md5(true);
        if let Some(seconds) = entry.delete_at {
            put = put.delete_at(seconds);
        }
        put.autocreate(false).as_version().condition(condition).await.map(drop)
    }
}

fn failed(object: &ObjectName, reason: &str) -> Outcome {
    Outcome::Failed { object: object.clone(), reason: reason.to_owned() }
}

/// The precondition that the object still has the current version that was listed.
fn still_current(history: &History) -> Precondition {
    history.current.as_ref().map_or(Precondition::Absent, |it| Precondition::Version(it.version))
}

/// Whether two entries are known to have the same data and expiry.
fn have_same_summary(a: &ObjectEntry, b: &ObjectEntry) -> bool {
    let summary = |it: &ObjectEntry| (it.size, it.hash, it.md5, it.drained, it.delete_at);
    // A multipart object has an ETag in place of a hash.
    let has_hash = a.hash.is_some() || (a.parts.is_some() && b.parts.is_some());
    (has_hash || a.version == b.version) && summary(a) == summary(b) && a.notes == b.notes
}

fn is_same_object(a: &Object, b: &Object) -> bool {
    have_same_summary(&a.entry, &b.entry)
        && a.description == b.description
        && protection(a) == protection(b)
}

fn protection(object: &Object) -> Protection {
    Protection {
        owner: object.entry.owner.clone(),
        grants: object.grants.clone(),
        encryption: object.encryption.clone(),
    }
}
